import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../dev/fixtures/real-world.ts';
import { ServerSuffrage } from '../raft/configuration.ts';
import { readConfigJSON, readPeersJSON } from './peers-json.ts';

const { Voter, Nonvoter } = ServerSuffrage;
const folder = await temporaryDirectory(afterAll);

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

  const withSecond = async (fields: string) =>
    readConfigJSON(
      await writePeersFile(`[{"id":"a","address":"a:1"},{"id":"b","address":"b:1",${fields}}]`),
    );

  it.each([
    ['nonVoter', 'true'],
    ['non-voter', '"true"'],
    ['non_votr', 'true'],
    ['isNonvoter', 'true'],
    ['Suffrage', '1'],
    ['suffrage', '"Nonvoter"'],
    ['voter', 'false'],
    ['isLearner', 'true'],
    ['role', '"non-voter"'],
  ])('names the key that was meant by "%s": %s', async (key, value) => {
    await expect(withSecond(`"${key}":${value}`)).rejects.toMatchObject({
      code: 'ERR_PEERS_JSON',
      message: `malformed peers.json: peers[1] has the key "${key}", did you mean "non_voter": true?`,
    });
  });

  it.each([
    ['"nonVoter":false', Voter],
    ['"Suffrage":0,"voter":true,"role":"leader"', Voter],
    ['"suffrage":null,"name":"b","host":"b","note":"x","router":true', Voter],
    ['"non_voter":true,"Suffrage":"Nonvoter","voter":false', Nonvoter],
  ])('ignores the harmless keys in %s', async (fields, suffrage) => {
    expect((await withSecond(fields)).servers[1]).toEqual({ id: 'b', address: 'b:1', suffrage });
  });

  it('names UTF-16 as the cause', async () => {
    const path = await writePeersFile(Buffer.from('\ufeff[{"id":"a","address":"a:1"}]', 'utf16le'));
    await expect(readConfigJSON(path)).rejects.toThrow('UTF-16: save it as UTF-8');
  });

  it.each([
    ['[{"node_id":"a","address":"a:1"}]', 'has the key "node_id", did you mean "id"?'],
    ['[{"id":"a","addr":"a:1"}]', 'has the key "addr", did you mean "address"?'],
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
