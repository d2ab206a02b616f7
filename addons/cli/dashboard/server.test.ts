import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { type OutgoingHttpHeaders, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { clusterFixture } from '../../../dev/documentation/status-fixtures.ts';
import { diagnoseCluster } from '../../admin/diagnosis/diagnose.ts';
import { type Site, serve } from './server.ts';
import { TOKEN_HEADER } from './view.ts';

const CHANGE = '/change?kind=transfer&id=b&clusterID=one&configurationIndex=3';
const view = { diagnosis: diagnoseCluster(clusterFixture({}, [])), samples: [], locks: null };

async function start(change: Site['change']) {
  const page = '<style>a{}</style><script>go()</script>';
  const onRejectedToken = vi.fn();
  const server = await serve({ page, view: () => view, change, onRejectedToken }, 0);
  onTestFinished(() => server.close());
  const url = new URL(server.url);
  const send = async (method: string, path: string, own: OutgoingHttpHeaders = {}) => {
    const headers = { [TOKEN_HEADER]: url.hash.slice(1), ...own };
    const sent = request(new URL(path, url), { method, headers });
    if (own[TOKEN_HEADER] === '') sent.removeHeader(TOKEN_HEADER);
    const [response] = await once(sent.end(), 'response');
    return { status: response.statusCode, headers: response.headers, body: await text(response) };
  };
  return { url, send, onRejectedToken };
}

describe('dashboard server', () => {
  it('reports only requests with an incorrect token as rejected', async () => {
    const { send, onRejectedToken } = await start(null);
    await send('GET', '/view');
    await send('GET', '/view', { [TOKEN_HEADER]: 'wrong' });
    expect(onRejectedToken.mock.calls).toEqual([[]]);
  });

  it('serves the view and executes changes for same-origin requests', async () => {
    const change = vi.fn(async () => 'done');
    const { url, send } = await start(change);
    expect(url.hostname).toBe('127.0.0.1');
    const own = { origin: url.origin, 'sec-fetch-site': 'same-origin' };
    const { body } = await send('GET', '/view', own);
    expect(JSON.parse(body)).toEqual({ ...view, allowsChanges: true });
    expect(await send('GET', CHANGE, own)).toMatchObject({ status: 404 });
    expect(await send('POST', '/change?kind=restore', own)).toMatchObject({ status: 400 });
    expect(await send('POST', CHANGE, own)).toMatchObject({ status: 200, body: 'done' });
    const wanted = { kind: 'transfer', id: 'b', clusterID: 'one', configurationIndex: 3 };
    expect(change.mock.calls).toEqual([[wanted]]);
  });

  it.each([
    [403, { host: 'evil.example' }],
    [403, { host: '127.0.0.1.evil.example' }],
    [403, { origin: 'http://evil.example' }],
    [403, { origin: 'http://127.0.0.1:1' }],
    [403, { origin: 'null' }],
    [403, { 'sec-fetch-site': 'same-site' }],
    [401, { [TOKEN_HEADER]: '' }],
    [401, { [TOKEN_HEADER]: 'guessed' }],
  ])('responds with %i to headers %j', async (status, headers) => {
    const change = vi.fn(async () => 'done');
    const { send } = await start(change);
    expect(await send('GET', '/view', headers)).toMatchObject({ status });
    expect(await send('POST', CHANGE, headers)).toMatchObject({ status });
    expect(change).not.toHaveBeenCalled();
  });

  it('rejects changes without --allow-changes', async () => {
    const { send } = await start(null);
    expect(JSON.parse((await send('GET', '/view')).body).allowsChanges).toBe(false);
    const body = expect.stringContaining('--allow-changes');
    expect(await send('POST', CHANGE)).toMatchObject({ status: 403, body });
  });

  it('sends a CSP that allows only its own script and forbids framing', async () => {
    const { url, send } = await start(null);
    const { status, headers, body } = await send('GET', '/', { [TOKEN_HEADER]: '' });
    expect(status).toBe(200);
    expect(JSON.stringify([headers, body])).not.toContain(url.hash.slice(1));
    const hash = createHash('sha256').update('go()').digest('base64');
    const rules = ["default-src 'none'", `script-src 'sha256-${hash}'`, "frame-ancestors 'none'"];
    expect(headers['content-security-policy'].split('; ')).toEqual(expect.arrayContaining(rules));
    expect(headers['set-cookie']).toBeUndefined();
  });
});
