#!/usr/bin/env node
/** The command `npx quorate`. */
import process from 'node:process';
import { run } from './run.ts';
import { processTerminal } from './terminal/terminal.ts';

process.exitCode = await run(process.argv.slice(2), processTerminal);
