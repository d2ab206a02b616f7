import { expect, it } from 'vitest';
import { GAUGES } from '../../addons/admin/signals/gauges.ts';
import { METRICS, type MetricSpec } from '../../raft/ports/metrics.ts';
import { readText } from '../lint/source-tree.ts';

const specs = Object.entries<MetricSpec>(METRICS);

function headingOf({ kind, unit }: MetricSpec): string {
  if (kind === 'counter') return 'Counter';
  if (kind === 'gauge') return 'Gauge';
  return unit === 'ms' ? 'Histogram (milliseconds)' : 'Histogram';
}

function row([name, { kind, unit, label, description }]: [string, MetricSpec]): string {
  const notes = [
    ...(kind === 'gauge' && unit === 'ms' ? ['ms'] : []),
    ...(unit === '{byte}' ? ['bytes'] : []),
    ...(label === undefined ? [] : [`\`${label}\``]),
  ];
  return `| \`${name}\` | ${description}${notes.length > 0 ? ` (${notes.join(', ')})` : ''} |`;
}

it('lists exactly the defined metrics in docs/operations/monitoring.md, grouped by type', () => {
  const tables = [...new Set(specs.map(([, spec]) => headingOf(spec)))].map((heading) => {
    const rows = specs.filter(([, spec]) => headingOf(spec) === heading).map(row);
    return [`| ${heading} | Description |`, '| --- | --- |', ...rows].join('\n');
  });
  const paragraphs = readText('docs/operations/monitoring.md').split('\n\n');
  expect(paragraphs.filter((text) => text.includes('| `raft.'))).toEqual(tables);
});

it('has legacy names for exactly the metrics labeled peer_id, as documented', () => {
  expect(specs.filter(([, spec]) => spec.hasLegacyName)).toEqual(
    specs.filter(([, spec]) => spec.label === 'peer_id'),
  );
});

it("lists exactly the monitor's gauges in docs/operations/monitoring.md", () => {
  const page = readText('docs/operations/monitoring.md');
  const names = Object.keys(GAUGES).map((name) => name.replaceAll('.', '_'));
  expect(page.match(/(?<=^\| `)raft_\w+/gm)).toEqual(names);
});
