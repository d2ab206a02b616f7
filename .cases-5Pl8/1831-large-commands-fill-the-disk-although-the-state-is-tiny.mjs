import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { defaultConfig, newRaft, silentLogger as logger } from "quorate";
import { serveCluster } from "quorate/cluster";
import { newFileSnapshotStore } from "quorate/snapshot";
import { newWALStore } from "quorate/store/wal";
import { newTCPTransport } from "quorate/transport";
const directory = mkdtempSync(`${tmpdir()}/case-1831-`);
process.on("exit", () => rmSync(directory, { recursive: true, force: true }));
process.on("SIGTERM", () => process.exit(1));
let document = new Uint8Array();
const fsm = {
  apply: (log) => void (document = log.data),
  snapshot: (state = document) => ({ persist: async (sink) => void await sink.write(state), release() {
  } }),
  restore: async (reader) => void (document = await buffer(reader))
};
const store = await newWALStore(`${directory}/raft`);
const snapshots = await newFileSnapshotStore(directory, 2);
const transport = await newTCPTransport("127.0.0.1:0", null, 3, 1e4);
const raft = await newRaft({ ...defaultConfig(), localID: "a", logger }, fsm, store, store, snapshots, transport);
const cluster = serveCluster(raft);
await cluster.init([transport.localAddr()]);
await cluster.readIndex();
const command = new Uint8Array(500 * 1024).fill(1);
for (let done = 0; done < 2400; done += 40) await Promise.all(Array.from({ length: 40 }, () => raft.apply(command, 0)));
await raft.snapshot().error();
await sleep(2e3);
const files = readdirSync(directory, { recursive: true, encoding: "utf8" });
const mib = Math.round(files.reduce((sum, name) => sum + statSync(`${directory}/${name}`).blocks * 512, 0) / 2 ** 20);
console.log(`the log starts at entry ${await store.firstIndex()} of ${raft.lastIndex()}`);
console.log(mib < 1024 ? "right" : `WRONG: after a snapshot, a state of 500 KiB still takes ${mib} MiB, and will reach about 5 GiB`);
process.exit();
