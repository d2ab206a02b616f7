import { Comment, type DeclarationReflection, type ProjectReflection } from 'typedoc';
import { type Member, readSurface } from '../parity/surface-list.ts';

/** The names in hashicorp/raft, such as `Raft.AddVoter`. */
export type GoNames = ReadonlyMap<DeclarationReflection, string>;

const GO_REFERENCE = 'https://pkg.go.dev/github.com/hashicorp/raft';

/** The Go library that corresponds to each module. */
const LIBRARIES: Readonly<Record<string, string>> = {
  'quorate/store/lmdb': 'raft-boltdb',
  'quorate/store/wal': 'raft-wal',
  'quorate/autopilot': 'raft-autopilot',
  'quorate/gossip': 'memberlist and serf',
};

function membersOf({ children, type }: DeclarationReflection): DeclarationReflection[] {
  // Constants are the members of a frozen object, whose type is `Readonly<{ ... }>`.
  const shape =
    type?.type === 'reference' && type.name === 'Readonly' ? type.typeArguments?.[0] : type;
  return children ?? (shape?.type === 'reflection' ? shape.declaration.children : undefined) ?? [];
}

/** A symbol that two modules export is documented in one, and referenced from the other. */
function original(symbol: DeclarationReflection): DeclarationReflection {
  const target = symbol.isReference() ? symbol.getTargetReflectionDeep() : symbol;
  return target.isDeclaration() ? target : symbol;
}

/** A type and a value may share a name, so a path can resolve to several symbols. */
function find(owners: DeclarationReflection[], path: readonly string[]): DeclarationReflection[] {
  const step = (found: DeclarationReflection[], name: string) =>
    found
      .flatMap(membersOf)
      .filter((member) => member.name === name)
      .map(original);
  return path.reduce(step, owners);
}

/** Finds the symbols that dev/parity lists. */
export function findGoNames(project: ProjectReflection): GoNames {
  const names = new Map<DeclarationReflection, string>();
  const exported = ({ from, name }: Member) =>
    find(project.children?.filter((module) => module.name === from) ?? [], name.split('.'));
  const { functions, errors, constants, types } = readSurface();
  for (const item of [...functions, ...errors, ...constants, ...types]) {
    for (const symbol of exported(item)) names.set(symbol, item.go);
  }
  for (const type of types) {
    for (const member of [...(type.methods ?? []), ...(type.fields ?? [])]) {
      const symbols = member.from ? exported(member) : find(exported(type), [member.name]);
      for (const symbol of symbols) names.set(symbol, `${type.go}.${member.go}`);
    }
  }
  return names;
}

/** Appends `note` to the docstring, unless the docstring already matches `existingNote`. */
function addNote(symbol: DeclarationReflection, note: string, existingNote: RegExp): void {
  const comment = symbol.comment ?? (symbol.signatures?.[0] ?? symbol.getSignature)?.comment;
  if (comment === undefined || existingNote.test(Comment.combineDisplayParts(comment.summary)))
    return;
  comment.summary.push({ kind: 'text', text: `\n\n${note}` });
}

/** Annotates exports and members with their Go counterpart, or notes that there is none. */
export function addGoNotes(project: ProjectReflection, names: GoNames): void {
  for (const [symbol, name] of names) {
    const existingNote = new RegExp(`Go:\\s+\`[^\`]*${name.split('.').at(-1)}\\b`);
    addNote(symbol, `Go: [\`${name}\`](${GO_REFERENCE}#${name}).`, existingNote);
  }
  const modules = project.children ?? [];
  for (const owner of [...modules, ...find(modules, ['Raft'])]) {
    const library = LIBRARIES[owner.name];
    const note = `Go: not in hashicorp/raft${library ? `; compare ${library}` : ''}.`;
    for (const symbol of membersOf(owner)) {
      if (!names.has(symbol)) addNote(symbol, note, /\bGo:|Beyond\s+Go|No\s+Go\s+equivalent/);
    }
  }
}
