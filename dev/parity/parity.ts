import type { GoType, Member, Surface } from './surface-list.ts';

const HEAD = `# API of hashicorp/raft, and its names in quorate

Search this page for a Go name. It has everything that SOURCE exports, and
what was added after that release. \`npm run fix\` writes the page, and a test compares it
with the package.

These rules apply to every name:

- Names begin with a small letter: \`NewRaft\` is \`newRaft\`. Constants of one kind are members of
  one object.
- Errors are thrown. Functions that read, write or connect return a promise.
- Several results are returned as an object or a pair. A result that Go writes through a pointer
  is returned. Parameters of type \`*testing.T\` are left out.
- \`time.Duration\` is a number of milliseconds, \`[]byte\` a \`Uint8Array\`, a channel a
  \`Channel\`, a reader an \`AsyncIterable\` of bytes, \`hclog.Logger\` a \`Logger\`.
- Functions may have further optional parameters.

`;

/** Names of Go that need no export here. */
const WITHOUT_EXPORT = `## Names of v1.8.0 that need no counterpart

| Go | here |
| --- | --- |
| \`MakeClusterCustomWithErr\` | \`makeClusterCustom\`, which rejects with the error |
| \`MakeClusterOpts.PropagateError\` | always so: there is no \`*testing.T\` that could fail the test |
| \`Raft.RestoreCommittedLogs\` | a copy of the setting; read \`restoreCommittedLogs\` of your \`Config\` |
`;

function row(go: string, { signature, since, name, difference }: Member, from: string): string {
  const newer = since === undefined ? undefined : `in Go since commit ${since}`;
  const notes = [newer, difference].filter((note) => note !== undefined).join('; ');
  const cells = [`\`${go}\``, `\`${signature}\``, `\`${name}\``, from, notes];
  return `| ${cells.map((text) => text.replace(/\|/g, '\\|')).join(' | ')} |`;
}

function table(title: string, rows: readonly string[]): string {
  const head = '| Go | signature in Go | TypeScript | import from | difference |';
  return `## ${title}\n\n${head}\n| --- | --- | --- | --- | --- |\n${rows.join('\n')}\n`;
}

function typeRows(type: GoType): string[] {
  const members = [...(type.methods ?? []), ...(type.fields ?? [])];
  return [
    row(type.go, type, `\`${type.from}\``),
    ...members.map((member) => {
      const from = member.from === undefined ? '' : `\`${member.from}\``;
      return row(`${type.go}.${member.go}`, member, from);
    }),
  ];
}

/** The page that a person who ports a service looks names up in. */
export function parityPage({ source, functions, errors, constants, types }: Surface): string {
  const rows = (items: readonly (Member & { from: string })[]) =>
    items.map((item) => row(item.go, item, `\`${item.from}\``));
  return (
    HEAD.replace('SOURCE', source) +
    [
      table('Functions', rows(functions)),
      table('Types', types.flatMap(typeRows)),
      table('Constants', rows(constants)),
      table('Errors', rows(errors)),
      WITHOUT_EXPORT,
    ].join('\n')
  );
}
