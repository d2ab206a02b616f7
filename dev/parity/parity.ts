import type { GoType, Member, Surface } from './surface-list.ts';

const HEAD = `# API parity with hashicorp/raft

This page maps every export of SOURCE, and the names added since that release,
to its equivalent in quorate's Raft API (\`newRaft\`). Search the page for the Go name that you need.
For examples, see [Porting from Go](porting-from-go.md). For changes in behavior, see
[Differences from hashicorp/raft](differences-from-go.md).

A test checks these names and signatures against the built package.

## Naming and type conventions

The following conventions apply throughout. The Notes column lists any exceptions.

- Functions, methods and fields start with a lowercase letter: \`NewRaft\` becomes \`newRaft\`. Types
  and errors keep their capitalization.
- Related constants are grouped in an object: \`LogCommand\` becomes \`LogType.LogCommand\`.
- Errors are thrown rather than returned. Functions that perform I/O return a promise.
- Multiple return values become an object or a tuple. A result that Go writes through a pointer
  parameter becomes the return value.
- \`*testing.T\` parameters are omitted, and functions may take additional optional parameters.

| Go type | TypeScript type |
| --- | --- |
| \`time.Duration\` | \`number\`, in milliseconds |
| \`[]byte\` | \`Uint8Array\` |
| \`chan T\` | \`Channel<T>\` |
| \`io.Reader\` | \`AsyncIterable<Uint8Array>\` |
| \`hclog.Logger\` | \`Logger\` |

`;

/** Go names that need no quorate export. */
const WITHOUT_EXPORT = `## v1.8.0 names without a direct equivalent

| Go name | What to use instead |
| --- | --- |
| \`MakeClusterCustomWithErr\` | Call \`makeClusterCustom\`, which rejects on failure. |
| \`MakeClusterOpts.PropagateError\` | Omit the option. Errors always propagate, because there is no \`*testing.T\` to report them to. |
| \`Raft.RestoreCommittedLogs\` | Read \`restoreCommittedLogs\` from your \`Config\`. |
`;

function row(go: string, { signature, since, name, difference }: Member, from: string): string {
  const newer = since === undefined ? undefined : `added to hashicorp/raft in commit ${since}`;
  const notes = [newer, difference].filter((note) => note !== undefined).join('; ');
  const cells = [`\`${go}\``, `\`${signature}\``, `\`${name}\``, from, notes];
  return `| ${cells.map((text) => text.replace(/\|/g, '\\|')).join(' | ')} |`;
}

function table(title: string, rows: readonly string[]): string {
  const head = '| Go name | Go signature | TypeScript name | Import from | Notes |';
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

/** Renders the site's name lookup table for porting from Go. */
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
