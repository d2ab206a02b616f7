/**
 * The browser's replica. It runs in a Web Worker because browsers throttle timers in background
 * tabs.
 */
import { type Replica, startReplica } from 'quorate/replica';
import { newIndexedDBStore } from 'quorate/store/indexeddb';
import { newMessageStreamLayer } from 'quorate/transport/message';
import { newList } from './list.ts';
import type { WorkerEvent, WorkerRequest } from './messages.ts';
import { replicaPort, SERVERS, socketPort } from './ports.ts';

const RECONNECT_MS = 1000;
const OPEN_ELSEWHERE =
  'The list is open in another tab of this browser. Close that one, then reload.';

const list = newList();
const connected = new Set<string>();
let replica: Replica<typeof list> | null = null;

const post = (event: WorkerEvent): void => postMessage(event);
const logEvent = (text: string): void => post({ kind: 'line', text });

function postView(): void {
  const { ready = false, leader = '' } = replica?.status() ?? {};
  const hasJoined = Boolean(replica?.raft);
  const view = { items: [...list], hasJoined, isReady: ready, leader, connected: [...connected] };
  post({ kind: 'view', view });
}

async function start(id: string, port: number): Promise<void> {
  const stream = newMessageStreamLayer({ address: id });
  /** Servers cannot dial a browser, so the browser dials each server and keeps reconnecting. */
  const connect = (server: string): void => {
    const url = `ws://${location.hostname}:${socketPort(server, port)}`;
    const link = stream.connect(new WebSocket(url));
    link.opened.then(
      () => {
        connected.add(server);
        logEvent(`Connected to server ${server}.`);
        postView();
      },
      () => {},
    );
    void link.closed.then(() => {
      if (connected.delete(server)) logEvent(`Lost connection to server ${server}. Reconnecting.`);
      postView();
      if (replica?.live) setTimeout(() => connect(server), RECONNECT_MS);
    });
  };

  // Rejects if another tab has the store open.
  const store = await newIndexedDBStore({ name: `shopping list ${port}` });
  const join = SERVERS.map((server) => `127.0.0.1:${replicaPort(server, port)}`);
  const started = await startReplica({ cluster: 'list', id, stream, store, join, machine: list });
  replica = started;
  if (list.size > 0) logEvent(`Loaded ${list.size} items from the local store before connecting.`);
  postView();
  for (const server of SERVERS) connect(server);

  started.on('updated', postView);
  started.on('heartbeatTimeout', () => {
    logEvent('No leader. The list is still readable; writes wait up to a minute for a new leader.');
    postView();
  });
  started.on('join', (member) => logEvent(`${member.id} has joined.`));
  started.on('leave', (member) => logEvent(`${member.id} is no longer a member.`));
  await started.sync(0);
  logEvent('This browser has caught up and is receiving live updates.');
  const watch = (): void => {
    const { leader } = started.status();
    if (leader !== lastLeader && leader !== '') logEvent(`Server ${leader} is now the leader.`);
    if (leader !== lastLeader) postView();
    lastLeader = leader;
  };
  let lastLeader = '';
  const watching = setInterval(watch, 250);
  const reason = await started.stopped;
  clearInterval(watching);
  post({ kind: 'failed', text: reason?.message ?? 'The replica was closed.' });
}

async function write(request: Exclude<WorkerRequest, { kind: 'start' }>): Promise<void> {
  const { key } = request;
  try {
    // The write waits out any election and is applied only once.
    if (request.kind === 'set') await replica?.apply({ set: [key, request.item] }, 60_000);
    else await replica?.apply({ delete: key }, 60_000);
  } catch (error) {
    logEvent(`Write failed: ${error instanceof Error ? error.message : error}`);
  }
}

addEventListener('message', ({ data }: MessageEvent<WorkerRequest>) => {
  if (data.kind !== 'start') return void write(data);
  start(data.id, data.port).catch((error: Error & { readonly code?: string }) => {
    const isOpen = error.code === 'ERR_STORE_LOCKED';
    post({ kind: 'failed', text: isOpen ? OPEN_ELSEWHERE : error.message });
  });
});
