import type { JSX } from 'preact';
import type { LockRow, Locks } from '../view.ts';
import { withCode } from './with-code.tsx';

function LockTable({ rows }: { rows: readonly LockRow[] }): JSX.Element {
  if (rows.length === 0) return <p class="soft">No lock is held.</p>;
  return (
    <table>
      <thead>
        <tr>
          <th>lock</th>
          <th>held by</th>
          <th>waiting</th>
        </tr>
      </thead>
      <tbody>
        {rows.map(({ name, holders, waiters }) => (
          <tr key={name}>
            <th scope="row">{name}</th>
            <td>{holders.join(', ') || '–'}</td>
            <td>{waiters.join(', ') || '–'}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

/** Lists each lock's holders and waiters. */
export function LocksCard({ locks }: { locks: Locks }): JSX.Element {
  return (
    <section class="locks">
      <h2>Locks</h2>
      {'error' in locks ? (
        <p class="soft">Unavailable: {withCode(locks.error)}</p>
      ) : (
        <LockTable {...locks} />
      )}
      {'hasMore' in locks && locks.hasMore && (
        <p class="soft">
          There are more: run <code>npx --no-install quorate locks</code>
        </p>
      )}
    </section>
  );
}
