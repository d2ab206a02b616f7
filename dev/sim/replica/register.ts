import type { StateMachine } from '../../../addons/replica/commands/state-machine.ts';

/** Records every applied command in order, and returns the count so far. */
export class Register implements StateMachine {
  commands: string[] = [];

  apply(command: unknown): number {
    return this.commands.push(String(command));
  }

  snapshot(): string[] {
    return [...this.commands];
  }

  async restore(items: AsyncIterable<unknown>): Promise<void> {
    this.commands = await Array.fromAsync(items, String);
  }
}
