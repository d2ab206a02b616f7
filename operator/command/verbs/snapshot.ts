import { steer, withChangeFlags } from '../members/dialogue.ts';
import { snapshot } from '../members/snapshot.ts';
import { addVerb, type Program } from './verb.ts';

/** Adds `quorate snapshot`. */
export function addSnapshot({ command, terminal }: Program): void {
  const description = 'let a server take a snapshot now, which shortens its log';
  const verb = addVerb(command, 'snapshot <address> [id]', description, 'snapshot 10.0.0.1:7000 b');
  withChangeFlags(verb).action((address, id, flags) =>
    steer(terminal, address, flags, (session, dialogue) => snapshot(session, dialogue, id)),
  );
}
