interface Node<T> {
  /** The items registered under this node's prefix. */
  items: Set<T> | null;
  /** Keyed by the next UTF-16 code unit. */
  readonly children: Map<number, Node<T>>;
}

const newNode = <T>(): Node<T> => ({ items: null, children: new Map() });

/** A trie of items by prefix. Lookup cost depends only on the text length and the matches. */
export class PrefixTree<T> {
  readonly #root = newNode<T>();

  add(prefix: string, item: T): void {
    let node = this.#root;
    for (let at = 0; at < prefix.length; at += 1) {
      node = node.children.getOrInsertComputed(prefix.charCodeAt(at), newNode);
    }
    node.items = (node.items ?? new Set<T>()).add(item);
  }

  /** Removes an item, and prunes empty nodes. */
  delete(prefix: string, item: T): void {
    const path = [this.#root];
    for (let at = 0; at < prefix.length; at += 1) {
      const child = path[at]?.children.get(prefix.charCodeAt(at));
      if (child === undefined) return;
      path.push(child);
    }
    let node = path.pop();
    node?.items?.delete(item);
    if (node?.items?.size === 0) node.items = null;
    while (node?.items === null && node.children.size === 0) {
      node = path.pop();
      node?.children.delete(prefix.charCodeAt(path.length));
    }
  }

  /** Visits the items registered under any prefix of `text`. */
  forEachMatch(text: string, visit: (item: T) => void): void {
    let node: Node<T> | undefined = this.#root;
    for (let at = 0; node !== undefined; at += 1) {
      node.items?.forEach(visit);
      node = at < text.length ? node.children.get(text.charCodeAt(at)) : undefined;
    }
  }
}
