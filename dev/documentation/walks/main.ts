/** `main.js DIRECTORY WALK...`, inside new namespaces: see walks.long.test.ts. */
import process from 'node:process';
import { Namespaces } from './network.ts';
import { takeWalks } from './walks.ts';

const [directory = '', ...names] = process.argv.slice(2);
await takeWalks(names, new Namespaces(directory), directory);
