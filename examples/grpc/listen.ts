import { promisify } from 'node:util';
import { credentials, Server, ServerCredentials } from '@grpc/grpc-js';
import { GrpcTransport } from './grpc-transport.ts';

/** The largest request. gRPC's default of 4 MiB is less than a batch of large entries. */
const MAX_MESSAGE_BYTES = 128 * 1024 * 1024;

/** Starts a gRPC server without TLS, and a transport on it. Port 0 takes a free one. */
export async function listen(host: string, port: number, timeoutMs?: number) {
  const server = new Server({ 'grpc.max_receive_message_length': MAX_MESSAGE_BYTES });
  const bind = promisify(server.bindAsync.bind(server));
  const bound = await bind(`${host}:${port}`, ServerCredentials.createInsecure());
  const transport = new GrpcTransport(`${host}:${bound}`, credentials.createInsecure(), timeoutMs);
  transport.register(server);
  return { server, transport };
}
