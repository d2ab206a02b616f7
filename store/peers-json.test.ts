import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ServerSuffrage } from '../raft/configuration.ts';
import { readConfigJSON, readPeersJSON } from './peers-json.ts';

const { Voter, Nonvoter } = ServerSuffrage;
let folder = '';

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'quorate-peers-'));
});
afterAll(() => rm(folder, { recursive: true }));

async function writePeersFile(content: string | Uint8Array): Promise<string> {
  const path = join(folder, 'peers.json');
  await writeFile(path, content);
  return path;
}

describe('readPeersJSON', () => {
  // Go: TestPeersJSON_ReadPeersJSON
  it('returns one voter per address, using the address as its ID', async () => {
    const path = await writePeersFile('["10.0.0.7:7001", "10.0.0.8:7001", "10.0.0.9:7001"]\n');
    const { servers } = await readPeersJSON(path);
    expect(servers).toEqual(
      ['10.0.0.7:7001', '10.0.0.8:7001', '10.0.0.9:7001'].map((address) => ({
        suffrage: Voter,
        id: address,
        address,
      })),
    );
  });

  // Go: TestPeersJSON_BadConfiguration
  it('treats null as an empty server list and rejects it', async () => {
    const path = await writePeersFile('null');
    await expect(readPeersJSON(path)).rejects.toThrow('at least one voter');
    await expect(readConfigJSON(path)).rejects.toThrow('at least one voter');
  });

  it('ignores text after the first JSON value', async () => {
    const path = await writePeersFile(' ["a]\\"", "b"] and this was written by hand: [');
    const { servers } = await readPeersJSON(path);
    expect(servers.map(({ id }) => id)).toEqual(['a]"', 'b']);
  });

  it('replaces invalid UTF-8 with U+FFFD', async () => {
    const path = await writePeersFile(Uint8Array.of(0x5b, 0x22, 0x61, 0xff, 0x22, 0x5d));
    const { servers } = await readPeersJSON(path);
    expect(servers.map(({ id }) => id)).toEqual(['a\ufffd']);
  });

  it.each([
    ['', 'malformed peers.json: '],
    ['{"a":1}', 'peers must be an array, got an object'],
    ['nullify', 'malformed peers.json: '],
    ['["a", 7]', 'malformed peers.json: peers[1] must be a string, got 7'],
    ['[["a"]]', 'peers[0] must be a string, got an array'],
    ['["a"', 'malformed peers.json: '],
    ['["a",]', 'malformed peers.json: '],
    ['["a"}', 'malformed peers.json: '],
    ['["a", null]', 'empty ID in configuration'],
    ['["a", "a"]', 'found duplicate ID in configuration: a'],
    ['[]', 'need at least one voter in configuration'],
  ])('rejects %s with a descriptive error', async (content, text) => {
    const error: unknown = await readPeersJSON(await writePeersFile(content)).catch(
      (e: unknown) => e,
    );
    expect(error).toMatchObject({
      name: 'RaftError',
      code: expect.stringMatching(/^ERR_(PEERS_JSON|INVALID_CONFIGURATION)$/),
      message: expect.stringContaining(text),
    });
  });

  it('rejects if the file cannot be read', async () => {
    const error: unknown = await readPeersJSON(join(folder, 'nowhere')).catch((e: unknown) => e);
    expect(error).toMatchObject({
      code: 'ERR_PEERS_JSON',
      message: expect.stringContaining('ENOENT'),
    });
  });
});

describe('readConfigJSON', () => {
  // Go: TestPeersJSON_ReadConfigJSON
  it('parses id, address and the optional non_voter flag', async () => {
    const path = await writePeersFile(`[
      { "id": "a", "address": "a:1", "non_voter": false },
      { "id": "b", "address": "b:1" },
      { "id": "c", "address": "c:1", "non_voter": true }
    ]`);
    const { servers } = await readConfigJSON(path);
    expect(servers).toEqual([
      { suffrage: Voter, id: 'a', address: 'a:1' },
      { suffrage: Voter, id: 'b', address: 'b:1' },
      { suffrage: Nonvoter, id: 'c', address: 'c:1' },
    ]);
  });

  it('matches keys case-insensitively, and ignores unknown keys and null values', async () => {
    const path = await writePeersFile('[{"ID":"a","Address":"a:1","NON_VOTER":null,"zone":"x"}]');
    const { servers } = await readConfigJSON(path);
    expect(servers).toEqual([{ suffrage: Voter, id: 'a', address: 'a:1' }]);
  });

  it.each([
    ['["a"]', 'peers[0] must be an object, got "a"'],
    ['[[]]', 'peers[0] must be an object, got an array'],
    ['[{"id":7,"address":"a:1"}]', 'peers[0].id must be a string, got 7'],
    ['[{"id":"a","address":[]}]', 'peers[0].address must be a string, got an array'],
    ['[{"id":"a","address":"b","non_voter":"no"}]', 'non_voter must be true or false, got "no"'],
    ['[{"id":"a"}]', 'empty address in configuration'],
    ['[null]', 'empty ID in configuration'],
    ['[{"id":"a","address":"x"},{"id":"b","address":"x"}]', 'found duplicate address'],
    ['[{"id":"a","address":"x","non_voter":true}]', 'need at least one voter'],
  ])('rejects %s with a descriptive error', async (content, text) => {
    await expect(readConfigJSON(await writePeersFile(content))).rejects.toMatchObject({
      name: 'RaftError',
      message: expect.stringContaining(text),
    });
  });
});
