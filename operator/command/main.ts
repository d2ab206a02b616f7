#!/usr/bin/env node
/** The command `npx quorate`. */
import process from 'node:process';
import { hasCode } from '../../raft/errors.ts';
import { run } from './run.ts';
import { processTerminal } from './terminal/terminal.ts';

// After `| head -1`, a change must still run to its end, and keep its exit code.
for (const stream of [process.stdout, process.stderr]) {
  stream.on('error', (error) => {
    if (!hasCode(error, 'EPIPE')) throw error;
  });
}

process.exitCode = await run(process.argv.slice(2), processTerminal);
