import { expect } from 'vitest';
import { runProgram } from '../processes/cluster/program.ts';
import { runbookCommands } from './runbook-commands.ts';
import type { NodeName, RunbookNodes } from './runbook-nodes.ts';

/** Runs the built CLI. */
export function quorate(args: readonly string[]) {
  return runProgram('dist/bundle/addons/cli/main.js', args);
}

/** Returns the first match in the CLI's output, which must have one. */
export function readFrom(output: string, pattern: RegExp): string {
  const [found] = pattern.exec(output) ?? [];
  if (found === undefined) throw new Error(`expected ${pattern} in:\n${output}`);
  return found;
}

/** Runs the commands of one runbook entry in order, and learns IDs only from the CLI's output. */
export class RunbookOperator {
  /** The commands that have not run yet. */
  readonly remaining: string[][];
  readonly #nodes: RunbookNodes;
  readonly #substitutions: Map<string, string>;

  constructor(nodes: RunbookNodes, page: string, heading: string) {
    this.remaining = runbookCommands(page, heading);
    this.#nodes = nodes;
    this.#substitutions = new Map([
      ['127.0.0.1:7001', nodes.addresses.a],
      ['127.0.0.1:7002', nodes.addresses.b],
      ['127.0.0.1:7003', nodes.addresses.c],
    ]);
  }

  /** Sets the value of a placeholder for the remaining commands. */
  note(placeholder: string, value: string): void {
    this.#substitutions.set(placeholder, value);
  }

  /** Skips the next command, which must be `subcommand`, because its condition does not hold. */
  skip(subcommand: string): void {
    expect(this.remaining.shift()?.[0]).toBe(subcommand);
  }

  /** Runs the next command, which must be `subcommand`, and returns its exit code and output. */
  attempt(subcommand: string, ...flags: string[]) {
    const words = this.remaining.shift() ?? [];
    expect(words.join(' ')).toMatch(new RegExp(`^${subcommand} `));
    const args = words.map(
      (word) => this.#substitutions.get(word) ?? word.replace('./data', this.#nodes.directory),
    );
    return quorate([...args, ...flags]);
  }

  /** Like {@link attempt}, but requires success and returns the output. */
  async run(subcommand: string, ...flags: string[]): Promise<string> {
    const { code, out, err } = await this.attempt(subcommand, ...flags);
    expect(code, out + err).toBe(0);
    return out;
  }

  /** Reads the ID beside the node's address in the status table, and removes it. */
  async removeOldID(name: NodeName): Promise<void> {
    const { out } = await this.attempt('status');
    const row = new RegExp(`^\\S+(?= {2,}${this.#nodes.addresses[name]} )`, 'm');
    this.note('OLD-ID', readFrom(out, row));
    await this.run('members remove', '--yes');
  }

  /** Reads the ID from a node's own status, and adds it. */
  async addNewID(): Promise<void> {
    const { out } = await this.attempt('status');
    this.note('NEW-ID', readFrom(out, /^\S+(?= is running, but)/m));
    await this.run('members add', '--yes');
  }
}
