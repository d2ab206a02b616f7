import type { JSX, RefObject } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { humanizeBytes, humanizeCount, humanizeDuration } from '../../../../internal/text.ts';
import type { Diagnosis, ServerRow } from '../../../admin/diagnosis/diagnosis-types.ts';
import { offersFor } from '../offers.ts';
import type { Change } from '../view.ts';
import { Confirmation, LABELS } from './confirmation.tsx';
import { colorOf } from './shown.ts';

function shown(value: number | null, show: (value: number) => string): string {
  return value === null ? '–' : show(value);
}

function formatLag(row: ServerRow, index: number | null, { commitIndex }: Diagnosis): string {
  if (row.role === 'DIVERGED' || commitIndex === 0) return shown(index, humanizeCount);
  return shown(index, (own) =>
    own >= commitIndex ? 'all' : `−${humanizeCount(commitIndex - own)}`,
  );
}

const COLUMNS: Record<string, (row: ServerRow, diagnosis: Diagnosis) => string> = {
  address: (row) => row.address,
  stored: (row, diagnosis) => formatLag(row, row.lastIndex, diagnosis),
  applied: (row, diagnosis) => formatLag(row, row.fsmIndex, diagnosis),
  contact: (row) => shown(row.sinceLastContactMs, humanizeDuration),
  'disk free': (row) => shown(row.diskFreeBytes, humanizeBytes),
  certificate: (row, { timeMs }) =>
    shown(row.certificateExpiryMs, (endMs) =>
      endMs > timeMs ? humanizeDuration(endMs - timeMs) : 'EXPIRED',
    ),
};

/** Focuses the heading when the focus would be lost, because a change has removed its button. */
function useFallbackFocus(): RefObject<HTMLHeadingElement | null> {
  const heading = useRef<HTMLHeadingElement>(null);
  const section = heading.current?.parentElement;
  const hadFocus = section?.contains(document.activeElement) || section?.querySelector('dialog');
  useLayoutEffect(() => {
    if (hadFocus && document.activeElement === document.body) {
      heading.current?.focus({ preventScroll: true });
    }
  });
  return heading;
}

interface Props {
  readonly diagnosis: Diagnosis;
  readonly ids: readonly string[];
  readonly allowsChanges: boolean;
}

/** The server table. On narrow screens, each row becomes a block. */
export function Members({ diagnosis, ids, allowsChanges }: Props): JSX.Element {
  const [pending, setPending] = useState<Change | null>(null);
  const heading = useFallbackFocus();
  const { clusterID, configurationIndex } = diagnosis;
  const columns = Object.entries(COLUMNS).filter(([, cell]) =>
    diagnosis.servers.some((row) => cell(row, diagnosis) !== '–'),
  );
  const buttonsOf = (row: ServerRow): JSX.Element[] =>
    offersFor(row, diagnosis).map((kind) => (
      <button
        type="button"
        key={kind}
        data-kind={kind}
        onClick={() => setPending({ kind, id: row.id, clusterID, configurationIndex })}
      >
        {LABELS[kind].button}
      </button>
    ));
  return (
    <section class="members">
      <h2 ref={heading} tabIndex={-1}>
        Servers
      </h2>
      <table>
        <thead>
          <tr>
            {['server', 'role', ...columns.map(([name]) => name)].map((name) => (
              <th key={name}>{name}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {diagnosis.servers.map((row) => (
            <tr key={`${row.id} ${row.address}`}>
              <th scope="row">
                <i style={{ background: `var(${colorOf(ids, row.id)})` }} />
                {row.id || '?'}
              </th>
              <td class="role" data-role={/^[A-Z ]+$/.test(row.role) ? 'wrong' : row.role}>
                <span>{row.role}</span>
              </td>
              {columns.map(([name, cell]) => (
                <td key={name} data-name={name}>
                  {cell(row, diagnosis)}
                </td>
              ))}
              {allowsChanges && <td class="buttons">{buttonsOf(row)}</td>}
            </tr>
          ))}
        </tbody>
      </table>
      {pending && <Confirmation change={pending} onClose={() => setPending(null)} />}
    </section>
  );
}
