import { describe, expect, it } from 'vitest';
import { newContext } from '../../../dev/fixtures/context.ts';
import { newNode, voters } from '../../../dev/fixtures/core.ts';
import { configurationNow } from './snapshot-configuration.ts';

describe('configurationNow', () => {
  it('rejects an index that precedes the committed configuration', () => {
    const context = newContext({ node: newNode() });
    context.node.configurations.committedIndex = 5;
    expect(configurationNow(context, 5).configurationIndex).toBe(5);
    expect(() => configurationNow(context, 4)).toThrow('cannot take snapshot now');
  });

  it('rejects a restored state whose configuration the core has not adopted yet', () => {
    const context = newContext({ node: newNode() });
    const members = { configuration: voters('x'), configurationIndex: 8, clusterID: '' };
    context.node.installation = {
      requestID: 1,
      version: 1,
      index: 9,
      term: 2,
      size: 1,
      ...members,
    };
    expect(() => configurationNow(context, 9)).toThrow('snapshot canceled');
  });
});
