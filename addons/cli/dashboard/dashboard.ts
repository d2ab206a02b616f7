import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { diagnoseCluster } from '../../admin/diagnosis/diagnose.ts';
import type { Connection } from '../connection.ts';
import { collectHealth } from '../survey.ts';
import { makeChange } from './changes.ts';
import { History } from './history.ts';
import { fetchLocks } from './locks.ts';
import { type Site, serve } from './server.ts';
import { POLL_INTERVAL_MS, type View } from './view.ts';

/** Options for {@link runDashboard}. */
export interface DashboardOptions {
  /** The address of any server in the cluster. */
  readonly address: string;
  /** The HTTP port; 0 picks a free one. */
  readonly port: number;
  readonly allowsChanges: boolean;
  /** Stops the dashboard. */
  readonly signal: AbortSignal;
  readonly onListening: (url: string) => void;
  /** Called for each request with a missing or incorrect token. */
  readonly onRejectedToken?: () => void;
}

function readPage(): Promise<string> {
  const root = dirname(createRequire(import.meta.url).resolve('quorate/package.json'));
  return readFile(join(root, 'dist/bundle/addons/cli/dashboard/page.html'), 'utf8');
}

/** Serves the dashboard and polls the cluster every second until the signal aborts. */
export async function runDashboard(
  connection: Connection,
  {
    address,
    port,
    allowsChanges,
    signal,
    onListening,
    onRejectedToken = () => {},
  }: DashboardOptions,
): Promise<void> {
  const history = new History();
  // Browsers read only this cache and the history, so they add no load to the cluster.
  let newest: Pick<View, 'diagnosis' | 'locks'> | null = null;
  const poll = async (): Promise<void> => {
    const found = await collectHealth(connection, address);
    newest = { diagnosis: diagnoseCluster(found), locks: await fetchLocks(connection, found) };
    history.add(newest.diagnosis);
  };
  const site: Site = {
    page: await readPage(),
    view: (serial) => newest && { ...newest, samples: history.after(serial) },
    change: allowsChanges ? (change) => makeChange(connection, address, change) : null,
    onRejectedToken,
  };
  const server = await serve(site, port);
  try {
    onListening(server.url);
    while (!signal.aborted) await Promise.all([poll(), sleep(POLL_INTERVAL_MS)]);
  } finally {
    await server.close();
  }
}
