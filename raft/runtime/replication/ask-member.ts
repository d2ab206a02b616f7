import type { EffectOf } from '../../core/shared/effect.ts';
import { probeRequest } from '../../ports/messages.ts';
import type { NodeContext } from '../shared/context.ts';

/**
 * Probes a listed member, and posts its answer, if there is one. Never rejects. The probe names no
 * sender, because the member could otherwise reject it, and an error carries no header.
 */
export async function askMember(
  context: NodeContext,
  { to: { id, address }, about }: EffectOf<'askMember'>,
): Promise<void> {
  try {
    const { trans } = context.dependencies;
    const { rpcHeader } = await trans.appendEntries(id, address, probeRequest());
    context.post({ kind: 'memberAnswer', from: id, rpcHeader, about });
  } catch {
    // A member that is down introduces nobody.
  }
}
