import type { JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Change } from '../view.ts';
import { sendChange } from './command.ts';
import { withCode } from './with-code.tsx';

interface Labels {
  readonly button: string;
  readonly question: (id: string) => string;
  readonly effect: string;
}

/** The UI text for each kind of change. */
export const LABELS: Record<Change['kind'], Labels> = {
  transfer: {
    button: 'Make leader',
    question: (id) => `Make ${id} the leader?`,
    effect: 'Writes pause until it is elected, usually for less than a second.',
  },
  snapshot: {
    button: 'Snapshot',
    question: (id) => `Take a snapshot on ${id}?`,
    effect: 'The server writes its state to disk, then compacts its log.',
  },
  remove: {
    button: 'Remove',
    question: (id) => `Remove ${id} from the cluster?`,
    effect:
      'The server stops replicating and voting. The leader rejects this if it would lose quorum.',
  },
};

interface Props {
  readonly change: Change;
  readonly onClose: () => void;
}

/** A dialog that confirms a change, submits it and shows the result. */
export function Confirmation({ change, onClose }: Props): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  const status = useRef<HTMLParagraphElement>(null);
  const [outcome, setOutcome] = useState<string | null>(null);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const confirm = async (): Promise<void> => {
    // The button is about to be disabled, which would drop the focus.
    status.current?.focus();
    setOutcome('Waiting for the cluster …');
    setOutcome(await sendChange(change));
  };
  const { button, question, effect } = LABELS[change.kind];
  return (
    <dialog ref={dialog} onClose={onClose}>
      <h3>{question(change.id)}</h3>
      <p role="status" ref={status} tabIndex={-1}>
        {withCode(outcome ?? effect)}
      </p>
      <div class="buttons">
        {/* Unlike removing the dialog, closing it returns the focus. */}
        <button type="button" autofocus onClick={() => dialog.current?.close()}>
          {outcome === null ? 'Cancel' : 'Close'}
        </button>
        {/* Stays in place when disabled, so that Close does not move under a second tap. */}
        <button
          type="button"
          class="main"
          disabled={outcome !== null}
          onClick={() => void confirm()}
        >
          {button}
        </button>
      </div>
    </dialog>
  );
}
