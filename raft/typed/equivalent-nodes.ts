/** A node of a graph that may have cycles. */
export interface GraphNode {
  /** Stands for everything about the node, except its children. */
  readonly label: number;
  /** Each node that has this one as a child, and the position of the child there. */
  readonly parents: (readonly [parent: GraphNode, position: number])[];
}

/**
 * Returns each node's group. Two nodes are in one group if the same path from each always leads to
 * the same label. This is Hopcroft's minimization of an automaton, which takes O(m log n) time.
 */
export function groupEquivalent(nodes: Iterable<GraphNode>): ReadonlyMap<GraphNode, object> {
  const groupOf = new Map<GraphNode, Set<GraphNode>>();
  const newGroup = (members: readonly GraphNode[]): Set<GraphNode> => {
    const group = new Set(members);
    for (const node of members) {
      groupOf.get(node)?.delete(node);
      groupOf.set(node, group);
    }
    return group;
  };
  /** The groups whose parents may have to be told apart. The loop also visits what it adds. */
  const pending = new Set(Array.from(Map.groupBy(nodes, ({ label }) => label).values(), newGroup));
  for (const children of pending) {
    pending.delete(children);
    const edges = [...children].flatMap(({ parents }) => parents);
    const byParent = Map.groupBy(edges, ([parent]) => parent);
    const positionsIn = (parent: GraphNode) =>
      String(
        byParent
          .get(parent)
          ?.map(([, position]) => position)
          .sort(),
      );
    for (const [group, parents] of Map.groupBy(byParent.keys(), (node) => groupOf.get(node))) {
      if (group === undefined || group.size === 1) continue;
      const parts = Array.from(Map.groupBy(parents, positionsIn).values(), newGroup);
      if (!pending.has(group)) {
        // The largest part splits nothing that the others and the former group do not.
        parts.push(group);
        parts.sort((a, b) => b.size - a.size).shift();
      }
      for (const part of parts) pending.add(part);
    }
  }
  return groupOf;
}
