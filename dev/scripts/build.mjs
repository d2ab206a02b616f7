/**
 * Builds one of the configurations in tsdown.config.ts: `node dev/scripts/build.mjs bundle|types`.
 *
 * This calls tsdown's API because its CLI tells Node.js 20 users to upgrade for the next tsdown
 * release, which this project does not use.
 */
import { build } from 'tsdown';

await build({ filter: process.argv[2], logLevel: 'warn' });
