import { Channel } from '../../../internal/channel.ts';
import { ErrPipelineReplicationNotSupported } from '../../../raft/errors.ts';
import type { RPCReply, RPCRequest } from '../../../raft/ports/messages.ts';
import {
  RPC,
  type Transport,
  type WithClose,
  type WithPreVote,
} from '../../../raft/ports/transport.ts';
import { copyMessage } from '../../../testing/sim/network/copy-message.ts';

type FullTransport = Transport & WithPreVote & WithClose;

const asGo = <M extends RPCRequest | RPCReply>(message: M): M => copyMessage(message, 'go');

function received(rpc: RPC): RPC {
  return new RPC(asGo(rpc.command), rpc.reader, ({ response, error }) =>
    rpc.respond(response && asGo(response), error),
  );
}

async function relay(from: Channel<RPC>, to: Channel<RPC>): Promise<void> {
  for await (const rpc of from) await to.send(received(rpc));
}

/** Wraps a transport so that, like Go's, it neither sends nor reads quorate's header fields. */
export function goTransport(inner: FullTransport): FullTransport {
  const requests = new Channel<RPC>(0);
  void Promise.allSettled([relay(inner.consumer(), requests)]);
  return {
    consumer: () => requests,
    localAddr: () => inner.localAddr(),
    encodePeer: (id, address) => inner.encodePeer(id, address),
    decodePeer: (bytes) => inner.decodePeer(bytes),
    setHeartbeatHandler: (handler) =>
      inner.setHeartbeatHandler(handler && ((rpc) => handler(received(rpc)))),
    appendEntriesPipeline: () => Promise.reject(ErrPipelineReplicationNotSupported),
    appendEntries: (id, to, request) => inner.appendEntries(id, to, asGo(request)).then(asGo),
    requestVote: (id, to, request) => inner.requestVote(id, to, asGo(request)).then(asGo),
    requestPreVote: (id, to, request) => inner.requestPreVote(id, to, asGo(request)).then(asGo),
    timeoutNow: (id, to, request) => inner.timeoutNow(id, to, asGo(request)).then(asGo),
    installSnapshot: (id, to, request, data) =>
      inner.installSnapshot(id, to, asGo(request), data).then(asGo),
    close() {
      requests.close();
      return inner.close();
    },
  };
}
