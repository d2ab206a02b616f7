import type { JSX } from 'preact';
import type { Sample } from '../view.ts';
import { colorOf, formatTime, periodOf } from './shown.ts';

const MAX_EVENTS = 4;

/** An interval with a constant state. */
interface Span {
  readonly state: string;
  readonly first: Sample;
  toMs: number;
}

/**
 * Merges samples into spans. Each sample covers the time since the previous one, so the newest
 * state is visible.
 */
function spansOf(samples: readonly Sample[], stateOf: (sample: Sample) => string): Span[] {
  const spans: Span[] = [];
  for (const sample of samples) {
    const state = stateOf(sample);
    const last = spans.at(-1);
    if (last?.state === state) last.toMs = sample.timeMs;
    else spans.push({ state, first: sample, toMs: sample.timeMs });
  }
  return spans;
}

function roleIn({ servers, leader }: Sample, id: string): string {
  const server = servers.find((one) => one.id === id);
  if (server === undefined || server.isWorking === null) return 'unknown';
  if (leader === id) return 'leads';
  if (!server.isWorking) return 'down';
  return leader === '' ? 'leaderless' : 'follows';
}

function leadershipIn({ leader, term }: Sample): string {
  return leader === '' ? 'no known leader' : `${leader} leads, term ${term}`;
}

interface Props {
  readonly samples: readonly Sample[];
  readonly ids: readonly string[];
}

function Lane({ samples, ids, id }: Props & { readonly id: string }): JSX.Element {
  const [fromMs, toMs] = periodOf(samples);
  const percent = (durationMs: number): string => `${(100 * durationMs) / (toMs - fromMs)}%`;
  const spans = spansOf(samples, (sample) =>
    sample.leader === id ? `term ${sample.term}` : roleIn(sample, id),
  );
  return (
    <div class="lane" style={{ color: `var(${colorOf(ids, id)})` }}>
      {spans.map(({ state, first, toMs: endMs }, i) => {
        const startMs = spans[i - 1]?.toMs ?? first.timeMs;
        const role = roleIn(first, id);
        return (
          <div
            key={first.serial}
            class={role}
            title={`${formatTime(first.timeMs)}: ${role === 'leads' ? `leads, ${state}` : role}`}
            style={{ left: percent(startMs - fromMs), width: percent(endMs - startMs) }}
          >
            {(role === 'leads' || role === 'down') && <span>{role}</span>}
            {role === 'leads' && <span>, {state}</span>}
          </div>
        );
      })}
    </div>
  );
}

/** A timeline of leadership and outages, with a list of recent elections. */
export function Timeline({ samples, ids }: Props): JSX.Element {
  const [fromMs, toMs] = periodOf(samples);
  const events = spansOf(samples, leadershipIn).slice(-MAX_EVENTS).reverse();
  return (
    <section class="timeline">
      <h2>Leaders and elections</h2>
      <div class="lanes">
        {ids.flatMap((id) => [
          <b key={`name ${id}`}>{id}</b>,
          <Lane key={`lane ${id}`} samples={samples} ids={ids} id={id} />,
        ])}
        <p class="times">
          <time>{formatTime(fromMs)}</time>
          <time>{formatTime(toMs)}</time>
        </p>
      </div>
      <ol>
        {events.map(({ state, first }) => (
          <li key={first.serial}>
            <time>{formatTime(first.timeMs)}</time> {state}
          </li>
        ))}
      </ol>
    </section>
  );
}
