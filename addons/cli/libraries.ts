/**
 * The CLI's third-party dependencies. The build bundles them into the CLI, so users do not need
 * to install them.
 */
export { default as Table } from 'cli-table3';
export { Command, CommanderError, InvalidArgumentError, Option } from 'commander';

/** Loading the prompts takes as long as starting Node.js. */
export const loadPrompts = () => import('@clack/prompts');
