// Runs before `npm publish`. npm resolves the relative links of the README by `repository`.
import { readFileSync } from 'node:fs';
import process from 'node:process';

const { repository } = JSON.parse(readFileSync('package.json', 'utf8'));
if (repository === undefined) {
  console.error(
    'npm publish is refused: package.json has no "repository", so README links would be dead',
  );
  process.exitCode = 1;
}
