import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '../../processes/cluster/wait.ts';
import { type Driver, type NodeRequest, type NodeView, PANICKED } from './driver.ts';

/** Named results of a script. */
export type Results = Record<string, unknown>;

/** A sequence of API calls that runs once against each implementation. */
export interface Script {
  /** Whether the script blocks the event loop for long enough that it must run alone. */
  readonly isHeavy?: boolean;
  run(session: Session): Promise<Results>;
  /** The results that must differ. Every other result must be the same in both implementations. */
  readonly differences?: Record<string, Difference>;
}

interface Difference {
  /** Text from differences-from-go.md. For a row of the first table, its situation. */
  readonly documented: string;
  readonly go: unknown;
  readonly quorate: unknown;
}

type Arguments = Omit<NodeRequest, 'op' | 'node'>;

/** Gives something that must not happen time to happen. A slow machine cannot fail this wait. */
export function quietPeriod(): Promise<void> {
  return sleep(300);
}

/** Returns false for the two kinds of observation that only quorate makes. */
export function existsInGo(observation: string): boolean {
  return observation !== 'HeartbeatTimeoutObservation' && observation !== 'ElectionObservation';
}

function isNodeView(value: unknown): value is NodeView {
  return typeof value === 'object' && value !== null && 'observations' in value;
}

/** One run of a script against one implementation. */
export class Session {
  readonly driver: Driver;

  constructor(driver: Driver) {
    this.driver = driver;
  }

  call(node: string, op: NodeRequest['op'], args: Arguments = {}): Promise<unknown> {
    return this.driver.call({ op, node, ...args });
  }

  /** Makes a call that prepares the situation, and throws if it fails. */
  async must(node: string, op: NodeRequest['op'], args: Arguments = {}): Promise<void> {
    const result = await this.call(node, op, args);
    if (result === null || (typeof result === 'object' && 'error' in result && !result.error))
      return;
    throw new Error(`${op} failed on ${node}: ${JSON.stringify(result)}`);
  }

  /** Returns a view of the node once it satisfies `accept`. */
  view(node: string, accept: (view: NodeView) => boolean = () => true): Promise<NodeView> {
    return waitFor(`${node} to satisfy ${accept}`, async () => {
      const view = await this.call(node, 'inspect');
      if (!isNodeView(view)) throw new Error(`cannot inspect ${node}: ${view}`);
      if (!accept(view)) throw new Error(`its view is ${JSON.stringify(view)}`);
      return view;
    });
  }

  /** Waits for the node or its process to stop, and says which of them did. */
  async fate(node: string): Promise<string> {
    const { view } = await waitFor(`${node} to stop`, async () => {
      const view = await this.call(node, 'inspect');
      return (!isNodeView(view) || view.state === 'Shutdown') && { view };
    });
    if (!isNodeView(view)) return PANICKED;
    const cause = /injected failure|the FSM failed/.exec(view.fatal ?? '')?.[0];
    return `the node stopped, and raft.fatal reports: ${cause ?? view.fatal}`;
  }

  /**
   * Keeps a Go follower from acknowledging a membership change that must not commit. Go starts to
   * replicate the entry before it switches quorums, so a quick response can commit it under the old
   * quorum.
   */
  async holdBackInGo(node: string): Promise<void> {
    if (this.driver.implementation === 'go') await this.call(node, 'block', { name: 'log' });
  }

  /** Makes the node the leader, and waits until it has applied its whole log. */
  async elect(node: string): Promise<void> {
    await this.call(node, 'campaign');
    await this.view(node, ({ state }) => state === 'Leader');
    await this.must(node, 'barrier');
    await this.view(node, (view) => view.appliedIndex === view.lastIndex);
  }

  /** Starts a cluster that its first server leads, and waits until every server is up to date. */
  async cluster(servers: readonly [string, ...string[]], args: Arguments = {}): Promise<void> {
    for (const id of servers) await this.call(id, 'start', { servers, ...args });
    await this.elect(servers[0]);
    const { lastIndex } = await this.view(servers[0]);
    for (const id of servers) await this.view(id, (view) => view.appliedIndex === lastIndex);
  }
}
