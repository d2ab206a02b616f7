import { describe, expect, it } from 'vitest';
import { silentLogger } from '../internal/log/logger.ts';
import { RaftError } from '../internal/raft-error.ts';
import { systemRandom } from '../internal/random.ts';
import { systemClock } from '../internal/time/clock.ts';
import { type Config, clockOf, defaultConfig, randomOf, validateConfig } from './config.ts';
import { silentMeter } from './ports/metrics.ts';

function config(changes: Partial<Config> = {}): Config {
  return { ...defaultConfig(), localID: 'a', ...changes };
}

function validationMessage(changes: object): unknown {
  try {
    validateConfig({ ...config(), ...changes });
  } catch (error) {
    expect(error).toBeInstanceOf(RaftError);
    expect(error).toMatchObject({ code: 'ERR_INVALID_CONFIG' });
    return error instanceof Error ? error.message : error;
  }
  return undefined;
}

describe('defaultConfig', () => {
  it('has hashicorp’s values', () => {
    expect(defaultConfig()).toEqual({
      protocolVersion: 3,
      heartbeatTimeout: 1000,
      electionTimeout: 1000,
      commitTimeout: 50,
      maxAppendEntries: 64,
      batchApplyCh: false,
      shutdownOnRemove: true,
      trailingLogs: 10_240,
      snapshotInterval: 120_000,
      snapshotThreshold: 8192,
      leaderLeaseTimeout: 500,
      localID: '',
      logLevel: 'DEBUG',
      noSnapshotRestoreOnStart: false,
      preVoteDisabled: false,
      noLegacyTelemetry: false,
    });
  });

  it('is valid once localID is set', () => {
    expect(() => validateConfig(defaultConfig())).toThrow('LocalID cannot be empty');
    expect(() => validateConfig(config())).not.toThrow();
  });
});

describe('validateConfig', () => {
  it.each([
    [{ protocolVersion: 0 }, 'ProtocolVersion 0 must be >= 1 and <= 3'],
    [{ protocolVersion: 4 }, 'ProtocolVersion 4 must be >= 1 and <= 3'],
    [{ localID: '' }, 'LocalID cannot be empty'],
    [{ heartbeatTimeout: 4.9 }, 'HeartbeatTimeout is too low'],
    [{ electionTimeout: 4.9 }, 'ElectionTimeout is too low'],
    [{ commitTimeout: 0.9 }, 'CommitTimeout is too low'],
    [{ maxAppendEntries: 0 }, 'MaxAppendEntries must be positive'],
    [{ maxAppendEntries: 1025 }, 'MaxAppendEntries is too large'],
    [{ snapshotInterval: 4.9 }, 'SnapshotInterval is too low'],
    [{ leaderLeaseTimeout: 4.9 }, 'LeaderLeaseTimeout is too low'],
    [{ diskTimeout: 4.9 }, 'DiskTimeout is too low'],
    [
      { restoreGracePeriod: -1 },
      'RestoreGracePeriod must be from 0 to 86400000 milliseconds, got -1',
    ],
    [
      { restoreGracePeriod: 6e10 },
      'RestoreGracePeriod must be from 0 to 86400000 milliseconds, got 60000000000',
    ],
    [
      { electionTimeout: 1e9 },
      'ElectionTimeout must be at most 86400000 milliseconds, got 1000000000: convert Go durations from nanoseconds',
    ],
    [{ slowApplyThreshold: -1 }, 'SlowApplyThreshold is too low'],
    [
      { leaderLeaseTimeout: 1500 },
      'LeaderLeaseTimeout (1.5s) cannot be larger than heartbeat timeout (1s)',
    ],
    [
      { electionTimeout: 999 },
      'ElectionTimeout (999ms) must be equal or greater than Heartbeat Timeout (1s)',
    ],
    [
      { electionTimeoutMax: 1000 },
      'ElectionTimeoutMax (1s) must be greater than ElectionTimeout (1s)',
    ],
  ])('rejects %o with a Go-style message', (changes, message) => {
    expect(validationMessage(changes)).toBe(message);
  });

  it('reports the first invalid field, in Go’s order', () => {
    const fields = [
      ['protocolVersion', 0],
      ['localID', ''],
      ['heartbeatTimeout', 1],
      ['electionTimeout', 1],
      ['commitTimeout', 0],
      ['maxAppendEntries', 0],
      ['snapshotInterval', 1],
      ['leaderLeaseTimeout', 1],
    ] as const;
    const first = /^(ProtocolVersion|LocalID|Heartbeat|Election|Commit|MaxAppend|Snapshot|Leader)/;
    const order = fields.map((_, i) =>
      String(validationMessage(Object.fromEntries(fields.slice(i)))),
    );
    expect(order.map((message) => first.exec(message)?.[1])).toEqual([
      'ProtocolVersion',
      'LocalID',
      'Heartbeat',
      'Election',
      'Commit',
      'MaxAppend',
      'Snapshot',
      'Leader',
    ]);
  });

  it('accepts boundary values', () => {
    const shortest = { heartbeatTimeout: 5, electionTimeout: 5, leaderLeaseTimeout: 5 };
    const least = { commitTimeout: 1, maxAppendEntries: 1, snapshotInterval: 5 };
    expect(validationMessage({ ...shortest, ...least })).toBeUndefined();
    expect(validationMessage({ maxAppendEntries: 1024, protocolVersion: 1 })).toBeUndefined();
    expect(validationMessage({ snapshotThreshold: 0, trailingLogs: 0 })).toBeUndefined();
    expect(validationMessage({ diskTimeout: 5 })).toBeUndefined();
    expect(validationMessage({ electionTimeoutMax: 1001 })).toBeUndefined();
    for (const maxCommandSize of [1, 2 ** 27])
      expect(validationMessage({ maxCommandSize })).toBeUndefined();
    expect(validationMessage({ localID: 'ä'.repeat(256) })).toBeUndefined();
  });

  it.each([
    [{ heartbeatTimeout: Number.NaN }, 'heartbeatTimeout must be a finite number, got NaN'],
    [{ snapshotInterval: Number.POSITIVE_INFINITY }, /snapshotInterval must be a finite/],
    [{ restoreGracePeriod: Number.NaN }, 'restoreGracePeriod must be a finite number, got NaN'],
    [{ diskTimeout: Number.NaN }, 'diskTimeout must be a finite number, got NaN'],
    [{ electionTimeoutMax: '2s' }, 'electionTimeoutMax must be a finite number, got "2s"'],
    [{ commitTimeout: '50' }, 'commitTimeout must be a finite number, got "50"'],
    [{ protocolVersion: undefined }, /config has no protocolVersion: use .*defaultConfig\(\)/],
    [{ trailingLogs: 1.5 }, 'trailingLogs must be a whole number >= 0, got 1.5'],
    [{ trailingLogs: -1 }, 'trailingLogs must be a whole number >= 0, got -1'],
    [{ snapshotThreshold: -1 }, 'snapshotThreshold must be a whole number >= 0, got -1'],
    [{ snapshotThreshold: 2 ** 53 }, /snapshotThreshold must be a whole number/],
    [{ maxAppendEntries: 2.5 }, 'maxAppendEntries must be a whole number, got 2.5'],
    [{ preVoteDisabled: 'false' }, 'preVoteDisabled must be true or false, got "false"'],
    [{ localID: 7 }, 'localID must be a string, got 7'],
    [{ localID: 'ä'.repeat(257) }, /^localID must be a string of at most 512 bytes, got "ä/],
    [{ localID: 'a\ud800' }, /^localID must be a string that round-trips through UTF-8, got /],
    [{ localID: '\ufeffa' }, /^localID must be a string that round-trips through UTF-8, got /],
    [{ maxCommandSize: 0.5 }, 'maxCommandSize must be a whole number from 1 to 134217728, got 0.5'],
    [{ maxCommandSize: 0 }, 'maxCommandSize must be a whole number from 1 to 134217728, got 0'],
    [
      { maxCommandSize: 2 ** 27 + 1 },
      'maxCommandSize must be a whole number from 1 to 134217728, got 134217729',
    ],
  ])('rejects the wrong type or range in %o', (changes, message) => {
    expect(validationMessage(changes)).toMatch(message);
  });

  it('rejects a config that is not an object', () => {
    const validate: (value: never) => void = validateConfig;
    const nothing = [null, undefined, 'config'] as never[];
    for (const value of nothing) {
      expect(() => validate(value)).toThrow(
        /config must be an object like the result of defaultConfig\(\)/,
      );
    }
  });
});

describe('the injectable dependencies in Config', () => {
  it('require a meter that can create every instrument type', () => {
    const validate: (value: never) => void = validateConfig;
    validateConfig(config({ meter: silentMeter }));
    for (const meter of [null, 'otel', {}, { ...silentMeter, createGauge: 1 }]) {
      expect(() => validate({ ...config(), meter } as never)).toThrow(
        /meter must be an object with create/,
      );
    }
  });

  it.each([
    [{ logLevel: 'loud' }, /logLevel must be one of TRACE, .*, OFF, got "LOUD"/],
    [{ logOutput: 'node.log' }, /logOutput must be an object with write\(\), got "node.log"/],
    [{ logger: null }, /logger must be an object with trace\(\), got null/],
    [{ logger: { ...silentLogger, warn: 1 } }, /logger must be an object with warn\(\)/],
  ])('reject the invalid logging option %o', (wrong, message) => {
    expect(() => validateConfig({ ...config(), ...wrong } as never)).toThrow(message);
  });

  it('default to the system clock and random source', () => {
    expect(clockOf(config())).toBe(systemClock);
    expect(randomOf(config())).toBe(systemRandom);
    const random = { next: () => 0 };
    expect(randomOf(config({ random }))).toBe(random);
    const clock = { ...systemClock };
    expect(clockOf(config({ clock }))).toBe(clock);
  });
});

describe('an unknown Config key', () => {
  it.each([
    ['electoinTimeout', 'electionTimeout'],
    ['LocalID', 'localID'],
    ['trailingLog', 'trailingLogs'],
    ['heartbeatTimeoutMs', 'heartbeatTimeout'],
  ])('is rejected if it looks like a typo: %s', (key, meant) => {
    expect(validationMessage({ [key]: 1 })).toBe(
      `config has an unknown key ${key}, did you mean ${meant}?`,
    );
  });

  it('is ignored if it resembles no known key', () => {
    expect(validationMessage({ dataDirectory: './data' })).toBeUndefined();
  });
});
