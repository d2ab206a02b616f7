import { minVersion, subset } from 'semver';
import { expect, it } from 'vitest';
import { readText } from '../lint/source-tree.ts';

const API = '@opentelemetry/api';

// A copy of the API ignores a meter provider that an older minor version registered.
it('allows only the oldest minor version of the OpenTelemetry API that the SDK accepts', () => {
  const { dependencies } = JSON.parse(readText('package.json'));
  const sdk = JSON.parse(readText('node_modules/@opentelemetry/sdk-metrics/package.json'));
  const oldest = `~${minVersion(sdk.peerDependencies[API])}`;
  expect(subset(dependencies[API], oldest), `${dependencies[API]} within ${oldest}`).toBe(true);
});
