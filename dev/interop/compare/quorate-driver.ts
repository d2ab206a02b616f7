import { AppendEntriesRequest, silentLogger } from '../../../index.ts';
import { readConfigJSON, readPeersJSON } from '../../../store/index.ts';
import { type NetworkTransport, newTCPTransportWithConfig } from '../../../transport/index.ts';
import type { Driver, LibraryRequest, NodeRequest, Request } from './driver.ts';
import * as library from './library.ts';
import { callNode, HOUR_MS, type QuorateNode, startNode } from './quorate-node.ts';

/** Makes calls to quorate in this process, so a crash would fail the whole test run. */
export class QuorateDriver implements Driver {
  readonly implementation = 'quorate';
  readonly #nodes = new Map<string, QuorateNode>();
  #pipelineTransport: NetworkTransport | undefined;
  #pipelineCalls = 0;

  async call(request: Request): Promise<unknown> {
    const result = 'node' in request ? this.#callNode(request) : this.#callLibrary(request);
    return (await result) ?? null;
  }

  async close(): Promise<void> {
    await this.#pipelineTransport?.close();
    for (const { raft, faults } of this.#nodes.values()) {
      faults.unblockAll();
      await raft.shutdown({ transferLeadership: false });
    }
  }

  async #callNode(request: NodeRequest): Promise<unknown> {
    const node = this.#nodes.get(request.node);
    if (request.op === 'start') return this.#connect(await startNode(request));
    if (node === undefined) throw new Error(`unknown node ${request.node}`);
    if (request.op === 'restart') return this.#connect(await startNode(request, node));
    const result = await callNode(node, request);
    if (request.op === 'shutdown') {
      for (const other of this.#nodes.values()) other.transport.disconnect(request.node);
    }
    return result;
  }

  #connect(node: QuorateNode): void {
    const id = node.transport.localAddr();
    this.#nodes.set(id, node);
    for (const [otherID, other] of this.#nodes) {
      other.transport.connect(id, node.transport);
      node.transport.connect(otherID, other.transport);
    }
  }

  async #callLibrary(request: LibraryRequest): Promise<unknown> {
    switch (request.op) {
      case 'readPeersJSON':
      case 'readConfigJSON':
        return { readPeersJSON, readConfigJSON }
          [request.op](request.path)
          .then(library.describeServers, (error) => ({ error: library.describeError(error) }));
      case 'fillPipeline':
        return this.#fillPipeline(request.address);
      case 'pipelineCalls':
        return this.#pipelineCalls;
      case 'constants':
        return library.constants();
      case 'useInmemStore':
        return library.useInmemStore();
      case 'useInmemTransport':
        return library.useInmemTransport();
      case 'receiveFromClosedChannel':
        return library.receiveFromClosedChannel();
    }
  }

  /** Sends requests in the background until closing the transport makes one fail. */
  async #fillPipeline(address: string): Promise<void> {
    const config = { maxPool: 1, maxRPCsInFlight: 0, timeout: HOUR_MS, logger: silentLogger };
    this.#pipelineTransport = await newTCPTransportWithConfig('127.0.0.1:0', null, config);
    const pipeline = await this.#pipelineTransport.appendEntriesPipeline('b', address);
    void library.errorOf(async () => {
      for (;;) {
        this.#pipelineCalls++;
        await pipeline.appendEntries(new AppendEntriesRequest({}));
      }
    });
  }
}
