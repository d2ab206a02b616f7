/** What is built with a planted bug. @module */

export { readAfterRestore } from './interrupted-restore.ts';
export { loseMajority } from './lost-majority.ts';
export { replaceMachines } from './replacements.ts';
export { runReplicas } from './run.ts';
