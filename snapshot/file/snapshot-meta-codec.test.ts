import { describe, expect, it } from 'vitest';
import { fc, runs } from '../../dev/fixtures/fast-check.ts';
import { utf8 } from '../../internal/bytes.ts';
import { Crc64 } from '../../internal/checksum/crc64.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { Configuration } from '../../raft/configuration.ts';
import {
  decodeNamedSnapshotMeta,
  decodeSnapshotMeta,
  encodeSnapshotMeta,
} from './snapshot-meta-codec.ts';

// Written by hashicorp/raft v1.7.3, for the 13 bytes of STATE.
const GOLDEN =
  '{"Version":1,"ID":"3-10-1795249495969","Index":10,"Term":3,' +
  '"Peers":"kq4xMjcuMC4wLjE6NzAwMa4xMjcuMC4wLjE6NzAwMw==",' +
  '"Configuration":{"Servers":[' +
  '{"Suffrage":0,"ID":"a\\u003cb\\u003e\\u0026c","Address":"127.0.0.1:7001"},' +
  '{"Suffrage":1,"ID":"héllo\\u2028\\"\\\\\\n\\u0001\x7f","Address":"127.0.0.1:7002"},' +
  '{"Suffrage":0,"ID":"c","Address":"127.0.0.1:7003"}]},' +
  '"ConfigurationIndex":2,"Size":13,"CRC":"WJ5o9c7iucU="}\n';
const GOLDEN_EMPTY =
  '{"Version":1,"ID":"3-11-1795249495984","Index":11,"Term":3,"Peers":"wA==",' +
  '"Configuration":{"Servers":null},"ConfigurationIndex":2,"Size":0,"CRC":"AAAAAAAAAAA="}\n';
const STATE = stateBytes(13);

function stateBytes(length: number): Uint8Array {
  let state = 1;
  return new Uint8Array(length).map(() => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) | 0;
    return state >>> 24;
  });
}

function hasNewerVersion(text: string): boolean {
  try {
    JSON.parse(text);
  } catch {
    return false;
  }
  return /^\{"Version":[2-9],/i.test(text);
}

describe('meta.json', () => {
  it("round-trips Go's output byte for byte", () => {
    for (const text of [GOLDEN, GOLDEN_EMPTY]) {
      expect(encodeSnapshotMeta(decodeSnapshotMeta(text))).toBe(text);
    }
    const { meta, crc } = decodeSnapshotMeta(GOLDEN);
    expect(meta).toMatchObject({ version: 1, id: '3-10-1795249495969', index: 10, term: 3 });
    expect(meta).toMatchObject({ configurationIndex: 2, size: STATE.length });
    expect(meta.configuration.servers[1]).toEqual({
      suffrage: 1,
      id: 'héllo\u2028"\\\n\x01\x7f',
      address: '127.0.0.1:7002',
    });
    expect(crc).toEqual(new Crc64().update(STATE).digest());
  });

  it("appends the cluster ID and checksum after Go's keys", () => {
    const { meta, crc } = decodeSnapshotMeta(GOLDEN);
    const named = { ...meta, clusterID: '0123456789abcdef' };
    const text = encodeSnapshotMeta({ meta: named, crc });
    const [, end = ''] = text.split(GOLDEN.slice(0, -2));
    expect(end).toMatch(/^,"ClusterID":"0123456789abcdef","MetaCRC":"[0-9a-f]{8}"\}\n$/);
    expect(decodeSnapshotMeta(text).meta).toEqual(named);
  });

  it('detects every bit flip in a checksummed file, including in the checksum', () => {
    const { meta, crc } = decodeSnapshotMeta(GOLDEN);
    const stored = { meta: { ...meta, clusterID: '0123456789abcdef' }, crc };
    const bytes = utf8(encodeSnapshotMeta(stored));
    // Skip the trailing newline.
    for (let bit = 0; bit < 8 * (bytes.length - 1); bit += 1) {
      const corrupted = bytes.slice();
      corrupted[bit >> 3] = (corrupted[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      expect(() => decodeSnapshotMeta(new TextDecoder().decode(corrupted))).toThrow('malformed');
    }
  });

  it('detects a corrupt address even if the ClusterID and MetaCRC keys are also corrupt', () => {
    const { meta, crc } = decodeSnapshotMeta(GOLDEN);
    const corrupted = encodeSnapshotMeta({ meta: { ...meta, clusterID: '0123456789abcdef' }, crc })
      .replace(':7002', ':7003')
      .replace('ClusterID', 'BlusterID')
      .replace('MetaCRC', 'MetaCRB');
    expect(() => decodeSnapshotMeta(corrupted)).toThrow('checksum mismatch');
  });

  it('verifies the checksum with an escaped cluster ID and any line ending', () => {
    const { meta, crc } = decodeSnapshotMeta(GOLDEN);
    const text = encodeSnapshotMeta({ meta: { ...meta, clusterID: 'a"b' }, crc }).trimEnd();
    expect(decodeSnapshotMeta(`${text}\r\n`).meta.clusterID).toBe('a"b');
    expect(() => decodeSnapshotMeta(text.replace(':7002', ':7003'))).toThrow('checksum mismatch');
  });

  it.each(['Version', 'Configuration', 'Servers', 'ConfigurationIndex'])(
    'rejects a file written by Go whose %s key is corrupt',
    (key) => {
      const corrupted = GOLDEN.replace(`"${key}"`, `"X${key.slice(1)}"`);
      expect(() => decodeNamedSnapshotMeta('3-10-1795249495969', corrupted)).toThrow(
        `missing key ${key}`,
      );
    },
  );

  it('encodes unset fields as null', () => {
    const { meta } = decodeSnapshotMeta('{"Version":1,"ID":"x"}');
    expect(encodeSnapshotMeta({ meta, crc: null })).toBe(
      '{"Version":1,"ID":"x","Index":0,"Term":0,"Peers":null,' +
        '"Configuration":{"Servers":null},"ConfigurationIndex":0,"Size":0,"CRC":null}\n',
    );
  });

  it('ignores key case and unknown keys, and reads null or absent fields as zero values', () => {
    const text =
      '{"index":7,"TERM":2,"Future":{"a":[1]},"PEERS":"wA==","size":null,' +
      '"configuration":{"servers":[{"suffrage":2,"id":"a","ADDRESS":"b"}],"Extra":1}}';
    expect(decodeSnapshotMeta(text)).toEqual({
      meta: {
        version: 0,
        id: '',
        index: 7,
        term: 2,
        peers: Uint8Array.of(0xc0),
        configuration: new Configuration([{ suffrage: 2, id: 'a', address: 'b' }]),
        configurationIndex: 0,
        size: 0,
      },
      crc: null,
    });
  });

  it.each([
    ['', 'malformed meta.json: '],
    ['null', 'meta must be an object, got null'],
    ['[]', 'meta must be an object, got an array'],
    ['{"Index":9007199254740993}', 'Index must be a whole number >= 0'],
    ['{"Term":18446744073709551615}', 'Term must be a whole number >= 0'],
    ['{"Size":-1}', 'Size must be a whole number >= 0, got -1'],
    ['{"Version":"1"}', 'Version must be a whole number >= 0, got "1"'],
    ['{"ID":1}', 'ID must be a string, got 1'],
    ['{"CRC":"*"}', 'CRC must be base64, got "*"'],
    ['{"Peers":[1]}', 'Peers must be a string, got an array'],
    ['{"Configuration":[]}', 'Configuration must be an object, got an array'],
    ['{"Configuration":{"Servers":{}}}', 'Servers must be an array, got an object'],
    ['{"Configuration":{"Servers":[1]}}', 'Servers[0] must be an object, got 1'],
    ['{"Configuration":{"Servers":[{"Suffrage":3}]}}', 'Suffrage must be one of 0, 1, 2, got 3'],
    [
      '{"Configuration":{"Servers":[{"Suffrace":1,"ID":"a","Address":"b"}]}}',
      'Suffrage must be one of 0, 1, 2, got undefined',
    ],
    [
      '{"Configuration":{"Servers":[{"Suffrage":1,"IE":"a","Address":"b"}]}}',
      'ID must be a string, got undefined',
    ],
    [
      '{"Configuration":{"Servers":[{"Suffrage":1,"ID":"a","Addrest":"b"}]}}',
      'Address must be a string, got undefined',
    ],
  ])('rejects %s', (text, message) => {
    expect(() => decodeSnapshotMeta(text)).toThrow(message);
  });

  it('throws only RaftError on randomly corrupted input', async () => {
    const bytes = utf8(GOLDEN);
    const corruption = fc.array(fc.tuple(fc.nat(bytes.length - 1), fc.nat(255)), { maxLength: 4 });
    const property = fc.property(corruption, (changes) => {
      const corrupted = bytes.slice();
      for (const [at, byte] of changes) corrupted[at] = byte;
      const text = new TextDecoder().decode(corrupted);
      try {
        decodeSnapshotMeta(text);
      } catch (error) {
        expect(error).toBeInstanceOf(RaftError);
        // Go's file has no checksum, so a corrupt version is indistinguishable from a newer one.
        const code = hasNewerVersion(text)
          ? 'ERR_UNSUPPORTED_SNAPSHOT'
          : 'ERR_MALFORMED_SNAPSHOT_META';
        expect(error).toMatchObject({ code });
      }
    });
    const raised: [number, number][] = [[GOLDEN.indexOf('1'), '2'.charCodeAt(0)]];
    await fc.assert(property, { ...runs(2000), examples: [[raised]] });
  });
});
