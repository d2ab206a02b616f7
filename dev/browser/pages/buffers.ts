import { Timestamp } from 'quorate';
import { typedFSM } from 'quorate/typed';

/** Applies a command that holds a `Buffer`. Returns that as text, and the command encoded again. */
export async function applyBuffer(hex: string): Promise<unknown> {
  const fsm = typedFSM({
    apply: (command: { digest: Buffer }): string[] => [
      command.digest.toString('hex'),
      command.digest.subarray(1).toString('base64'),
      command.digest.toString('base64url'),
      fsm.encode(command).toHex(),
    ],
    snapshot: () => [],
    restore() {},
  });
  const entry = {
    index: 1,
    term: 1,
    type: 0,
    extensions: null,
    appendedAt: new Timestamp(0, 0),
  } as const;
  return fsm.apply({ ...entry, data: Uint8Array.fromHex(hex) });
}
