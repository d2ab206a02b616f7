/** Measures the task that is given as JSON, and prints the result. `peer operation` is Go's side. */
import process from 'node:process';
import { print } from '../../processes/peer/lines.ts';
import { backUpWithCLI, restoreWithCLI } from './backup.ts';
import { decode, encode } from './msgpack.ts';
import * as raft from './raft.ts';
import type { Task } from './task.ts';
import { snapshotRecords } from './worker.ts';

const operations = { ...raft, encode, decode, snapshotRecords, backUpWithCLI, restoreWithCLI };
const task: Task = JSON.parse(process.argv[2] ?? '');
print(await operations[task.operation](task));
process.exit(0);
