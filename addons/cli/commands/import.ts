import { QUORATE } from '../../../internal/text.ts';
import { IMPORT_STORES, importDirectory } from '../import/import.ts';
import { CorruptSourceError } from '../import/source-file.ts';
import { Option } from '../libraries.ts';
import { Exit, Failure } from '../terminal/exit.ts';
import { warnIfRootOwned } from './owner.ts';
import { addSubcommand, type Program } from './subcommand.ts';

const REPLACE_GO_SERVER =
  `Remove this server with "${QUORATE} members remove" and add a replacement ` +
  '(docs/migration/mixed-clusters.md#replace-a-server).';

/** Adds `quorate import`. */
export function addImport({ command, terminal }: Program): void {
  const description = "convert a stopped Go server's data into a new directory";
  const subcommand = addSubcommand(
    command,
    'import <from> <to>',
    description,
    'import /go-data /data',
  );
  const store = new Option('--store <name>', 'the type of store to create').choices(IMPORT_STORES);
  subcommand
    .addOption(store.default('lmdb'))
    .option('--allow-empty-snapshot', "the state is empty, or the port opens the Go FSM's database")
    .action(async (from, to, flags) => {
      try {
        await importDirectory(from, to, terminal.print, flags);
      } catch (error) {
        if (!(error instanceof CorruptSourceError)) throw error;
        const text = `${error.message}\nNothing was imported. ${REPLACE_GO_SERVER}`;
        throw new Failure(Exit.Problem, text);
      }
      terminal.print(`ok: start the server on ${to}, and never again on ${from}`);
      await warnIfRootOwned(to, terminal);
    });
}
