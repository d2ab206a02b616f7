/**
 * Runs one node with a key-value state machine, driven line by line over standard input and output:
 * the counterpart of `dev/interop/go/peer`, which does the same with hashicorp/raft.
 * With `--replica` it runs a replica instead. It is the only server program of the harness.
 */
import { flushCompileCache } from 'node:module';
import process from 'node:process';
import { asError, codeOf } from '../../../raft/errors.ts';
import { prepareHeap } from './bench.ts';
import { print, respond, stdinLines } from './lines.ts';
import { startNode } from './node.ts';
import { observe, watchLeadership } from './observe.ts';
import { ops } from './ops.ts';
import { type PeerOptions, parseJSONObject, parseOptions } from './options.ts';
import { logPauses } from './pauses.ts';
import { Request, type Service } from './request.ts';

/** Parses a request line. If it is invalid, prints an error response and returns `null`. */
function parseRequest(line: string, node: Service): Request | null {
  try {
    const request = new Request(parseJSONObject('not a request', line));
    if (request.op === 'shutdown' || node.ops.has(request.op)) return request;
    throw new Error(`unknown op "${request.op}"`);
  } catch (error) {
    print({ id: null, ok: false, error: asError(error).message });
    return null;
  }
}

/** Serves requests until `shutdown` is requested or stdin closes. */
async function serve(node: Service): Promise<void> {
  for await (const line of stdinLines()) {
    const request = line.trim() === '' ? null : parseRequest(line, node);
    if (request === null) continue;
    const op = node.ops.get(request.op);
    if (op === undefined) {
      await respond(request.id, async () => {
        await node.close();
        return {};
      });
      return;
    }
    void respond(request.id, () => op(request));
  }
  await node.close();
}

async function start(options: PeerOptions): Promise<Service> {
  if (options.replica !== null) {
    // Import lazily, because benchmarks measure a Raft node's memory use and startup time.
    const { serveReplica } = await import('./replica.ts');
    return serveReplica(options, options.replica);
  }
  const node = await startNode(options);
  void watchLeadership(node.raft, print);
  if (options.observe) void observe(node.raft, print);
  const bound = [...ops].map(([name, op]) => [name, op.bind(null, node)] as const);
  const member = options.cluster ? (await import('./member.ts')).serveMember(node) : [];
  return { ...node, ops: new Map([...bound, ...member]) };
}

try {
  const options = parseOptions(process.argv.slice(2));
  prepareHeap(options);
  const node = await start(options);
  if (options.ballast > 0 || options.customers > 0) logPauses();
  process.once('SIGTERM', () => {
    void node.close().finally(() => process.exit(0));
  });
  // Node.js would write the cache on exit, but most test servers are killed.
  flushCompileCache();
  print({ event: 'ready', id: options.id, address: node.address });
  await serve(node);
  process.exit(0);
} catch (error) {
  console.error(asError(error).message);
  print({ event: 'failed', code: codeOf(error) });
  process.exit(1);
}
