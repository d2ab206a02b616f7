import type { Item } from './list.ts';
import type { View, WorkerEvent, WorkerRequest } from './messages.ts';
import { replicaPort, SERVERS } from './ports.ts';

const MAX_LINES = 100;

function element<T extends HTMLElement>(id: string, type: new () => T): T {
  const found = document.getElementById(id);
  if (found instanceof type) return found;
  throw new Error(`element #${id} not found`);
}

/** Creates an element with the given properties and children. */
function make<K extends keyof HTMLElementTagNameMap>(
  name: K,
  properties: Partial<HTMLElementTagNameMap[K]>,
  ...content: (Node | string)[]
): HTMLElementTagNameMap[K] {
  const made = Object.assign(document.createElement(name), properties);
  made.append(...content);
  return made;
}

const state = element('state', HTMLParagraphElement);
const text = element('text', HTMLInputElement);
const items = element('items', HTMLUListElement);
const members = element('members', HTMLUListElement);
const lines = element('lines', HTMLOListElement);

/** The replica ID. It is persisted so that it lasts as long as the replica's data. */
const id = localStorage.getItem('name') ?? `browser-${crypto.randomUUID().slice(0, 8)}`;
localStorage.setItem('name', id);
const worker = new Worker('/worker.js', { type: 'module' });
const send = (request: WorkerRequest): void => worker.postMessage(request);

function renderItem([key, item]: readonly [string, Item]): HTMLLIElement {
  const box = make('input', {
    type: 'checkbox',
    checked: item.isDone,
    onchange: () => send({ kind: 'set', key, item: { ...item, isDone: box.checked } }),
  });
  const remove = make('button', { className: 'quiet', type: 'button' }, '×');
  remove.ariaLabel = `Delete ${item.text}`;
  remove.onclick = () => send({ kind: 'delete', key });
  return make('li', {}, make('label', {}, box, make('span', {}, item.text)), remove);
}

function renderServer(server: string, { leader, connected }: View): HTMLLIElement {
  const isConnected = connected.includes(server);
  const role = isConnected ? (leader === server ? 'leads' : 'follows') : 'gone';
  const labels = {
    leads: 'Leader: orders all writes',
    follows: 'Running, but not the leader',
    gone: 'Unreachable',
  };
  const button = make('button', { className: 'quiet' }, isConnected ? 'Stop' : 'Start');
  button.ariaLabel = `${button.textContent} server ${server}`;
  button.onclick = () => fetch(`/${isConnected ? 'stop' : 'start'}/${server}`, { method: 'POST' });
  const name = make('strong', {}, `Server ${server}`);
  const line = make('li', {}, make('div', {}, name, make('small', {}, labels[role])), button);
  line.dataset['role'] = role;
  return line;
}

function statusText({ hasJoined, isReady, leader, connected, items: list }: View): string {
  if (connected.length === 0) return `No server can be reached. Showing this browser's local copy.`;
  if (!hasJoined) {
    const init = `npx --no-install quorate init 127.0.0.1:${replicaPort('a', Number(location.port))}`;
    return `Looking for the cluster. If you have never created it, run: ${init}`;
  }
  if (leader === '') return 'Electing a new leader. Writes will resume after the election.';
  if (!isReady) return 'Catching up…';
  return `Up to date: ${list.length} items. Everyone sees your changes.`;
}

function render(view: View): void {
  state.textContent = statusText(view);
  items.replaceChildren(...view.items.map(renderItem));
  element('empty', HTMLParagraphElement).hidden = view.items.length > 0;
  const own = make('div', {}, make('strong', {}, 'This browser'));
  own.append(make('small', {}, 'Non-voting, because browsers can evict stored data'));
  const focused = document.activeElement?.ariaLabel;
  members.replaceChildren(...SERVERS.map((one) => renderServer(one, view)), make('li', {}, own));
  const toFocus = [...document.querySelectorAll('button')].find((b) => b.ariaLabel === focused);
  if (focused) toFocus?.focus();
}

function logEvent(what: string): void {
  const time = make('time', {}, new Date().toLocaleTimeString());
  lines.prepend(make('li', {}, time, what));
  if (lines.children.length > MAX_LINES) lines.lastChild?.remove();
}

worker.onmessage = ({ data }: MessageEvent<WorkerEvent>) => {
  if (data.kind === 'view') return render(data.view);
  logEvent(data.text);
  if (data.kind === 'line') return;
  state.textContent = data.text;
  state.dataset['kind'] = 'problem';
};

element('add', HTMLFormElement).onsubmit = (event) => {
  event.preventDefault();
  const item = { text: text.value.trim(), isDone: false };
  if (item.text !== '') send({ kind: 'set', key: crypto.randomUUID(), item });
  text.value = '';
};

send({ kind: 'start', id, port: Number(location.port) });
