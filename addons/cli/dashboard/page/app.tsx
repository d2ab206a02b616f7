import type { JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import { humanizeCount } from '../../../../internal/text.ts';
import { adviceText } from '../../../admin/diagnosis/advice.ts';
import type { Diagnosis } from '../../../admin/diagnosis/diagnosis-types.ts';
import { Charts } from './charts.tsx';
import { useView } from './command.ts';
import { LocksCard } from './locks.tsx';
import { Members } from './members.tsx';
import { formatTime, idsOf } from './shown.ts';
import { Timeline } from './timeline.tsx';
import { withCode } from './with-code.tsx';

function DiagnosisCard({ diagnosis }: { diagnosis: Diagnosis }): JSX.Element {
  return (
    <section class="diagnosis" data-health={diagnosis.health}>
      <p role="status">
        <strong>{diagnosis.health}</strong> <span>{withCode(diagnosis.summary)}</span>
      </p>
      {diagnosis.findings.map(({ code, id, cause, advice }) => (
        <div class="finding" key={`${code} ${id}`}>
          <h3>{withCode(cause)}</h3>
          {advice.map(adviceText).map((step) => (
            <p class="advice" key={step}>
              <b>do:</b> <span>{withCode(step)}</span>
            </p>
          ))}
        </div>
      ))}
      {diagnosis.notes.map(({ code, id, cause }) => (
        <p class="note" key={`${code} ${id}`}>
          {withCode(cause)}
        </p>
      ))}
    </section>
  );
}

function formatClusterSummary({
  clusterName,
  clusterID,
  term,
  commitIndex,
  timeMs,
}: Diagnosis): string {
  const cluster = clusterName || clusterID.slice(0, 8);
  const facts = [
    cluster !== '' && `cluster ${cluster}`,
    term > 0 && `term ${term}`,
    commitIndex > 0 && `entry ${humanizeCount(commitIndex)}`,
    formatTime(timeMs),
  ];
  return facts.filter(Boolean).join(' · ');
}

/** The root component. */
export function App(): JSX.Element {
  const { view, error } = useView();
  const health = error === null ? view?.diagnosis.health : 'NO DATA';
  useEffect(() => {
    document.title = `${health ?? 'quorate'} · dashboard`;
  }, [health]);
  const ids = idsOf(view?.samples ?? []);
  return (
    <>
      <header>
        <h1>
          quorate <span>dashboard</span>
        </h1>
        {view && <p>{formatClusterSummary(view.diagnosis)}</p>}
      </header>
      {error !== null && (
        <p class="alarm" role="alert">
          {error} {view && `What you see below is from ${formatTime(view.diagnosis.timeMs)}.`}
        </p>
      )}
      {view && (
        <main class={error === null ? '' : 'stale'}>
          <DiagnosisCard diagnosis={view.diagnosis} />
          <Members diagnosis={view.diagnosis} ids={ids} allowsChanges={view.allowsChanges} />
          <Timeline samples={view.samples} ids={ids} />
          <Charts samples={view.samples} ids={ids} />
          {view.locks && <LocksCard locks={view.locks} />}
        </main>
      )}
    </>
  );
}
