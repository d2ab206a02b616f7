import { steer, withChangeFlags } from '../members/dialogue.ts';
import { transfer } from '../members/transfer.ts';
import { addVerb, type Program } from './verb.ts';

/** Adds `quorate transfer`. */
export function addTransfer({ command, terminal }: Program): void {
  const description = 'let another voter lead';
  const verb = addVerb(command, 'transfer <address> [id]', description, 'transfer 10.0.0.1:7000 b');
  withChangeFlags(verb).action((address, id, flags) =>
    steer(terminal, address, flags, (session, dialogue) => transfer(session, dialogue, id)),
  );
}
