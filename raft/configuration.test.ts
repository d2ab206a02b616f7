import { describe, expect, it } from 'vitest';
import { fc, runs } from '../dev/fixtures/fast-check.ts';
import { RaftError } from '../internal/raft-error.ts';
import {
  ConfigurationChangeCommand as Command,
  Configuration,
  type ConfigurationChange,
  checkConfiguration,
  configurationChangeCommandToString,
  formatConfiguration,
  formatPeer,
  hasVote,
  inConfiguration,
  nextConfiguration,
  type Server,
  ServerSuffrage,
  serverOf,
  serverSuffrageToString,
  votersOf,
} from './configuration.ts';
import { quorumSize } from './core/shared/quorum.ts';

const { Voter, Nonvoter, Staging } = ServerSuffrage;

function server(id: string, suffrage: ServerSuffrage = Voter, address = `${id}:1`): Server {
  return { suffrage, id, address };
}

function configuration(...servers: Server[]): Configuration {
  return new Configuration(servers);
}

const voter1 = server('id1', Voter, 'addr1x');
const mixed = configuration(server('v'), server('n', Nonvoter), server('s', Staging));

function change(
  command: Command,
  id = 'id1',
  address = 'addr1',
  prevIndex = 0,
): ConfigurationChange {
  return { command, serverID: id, serverAddress: address, prevIndex };
}

describe('a configuration', () => {
  // Go: TestConfiguration_Configuration_Clone
  it('is deep-copied by clone()', () => {
    const clone = mixed.clone();
    expect(clone).toEqual(mixed);
    expect(clone.servers).not.toBe(mixed.servers);
    expect(clone.servers[0]).not.toBe(mixed.servers[0]);
  });

  // Go: TestConfiguration_hasVote
  it('counts only voters as having a vote', () => {
    expect(['v', 'n', 's', 'unknown'].map((id) => hasVote(mixed, id))).toEqual([
      true,
      false,
      false,
      false,
    ]);
    expect(['v', 'n', 's', 'unknown'].map((id) => inConfiguration(mixed, id))).toEqual([
      true,
      true,
      true,
      false,
    ]);
    expect(votersOf(mixed).map(({ id }) => id)).toEqual(['v']);
    expect(serverOf(mixed, 'n')).toBe(mixed.servers[1]);
  });

  it('is printed as Go prints it', () => {
    expect(formatConfiguration(mixed)).toBe('{[{Voter v v:1} {Nonvoter n n:1} {Staging s s:1}]}');
    expect(formatConfiguration(configuration())).toBe('{[]}');
  });
});

describe('suffrage and change command names', () => {
  it('match Go, including the fallback for unknown values', () => {
    const suffrages: number[] = [0, 1, 2, 3];
    const named = suffrages.map((n) => serverSuffrageToString(n as ServerSuffrage));
    expect(named).toEqual(['Voter', 'Nonvoter', 'Staging', 'ServerSuffrage']);
    const commands: number[] = [0, 1, 2, 3, 4, 5];
    expect(commands.map((n) => configurationChangeCommandToString(n as Command))).toEqual([
      'AddVoter',
      'AddNonvoter',
      'DemoteVoter',
      'RemoveServer',
      'Promote',
      'ConfigurationChangeCommand',
    ]);
    expect(Command).toEqual({
      AddVoter: 0,
      AddNonvoter: 1,
      DemoteVoter: 2,
      RemoveServer: 3,
      Promote: 4,
      AddStaging: 0,
    });
    expect(ServerSuffrage).toEqual({ Voter: 0, Nonvoter: 1, Staging: 2 });
  });
});

describe('checkConfiguration', () => {
  // Go: TestConfiguration_checkConfiguration
  it.each([
    ['an empty server list', [], /^need at least one voter in configuration: {\[\]}$/],
    ['nonvoters only', [server('n', Nonvoter)], /^need at least one voter/],
    ['an empty ID', [server('')], /^empty ID in configuration: /],
    ['an empty address', [server('a', Voter, '')], /^empty address in configuration: /],
    [
      'a duplicate ID',
      [server('a'), server('a', Nonvoter, 'x')],
      /^found duplicate ID in configuration: a$/,
    ],
    [
      'a duplicate address',
      [server('a'), server('b', Nonvoter, 'a:1')],
      /^found duplicate address in .*: a:1$/,
    ],
  ])('rejects %s', (_what, servers, message) => {
    const check = () => checkConfiguration(configuration(...servers));
    expect(check).toThrow(RaftError);
    expect(check).toThrow(message);
    expect(check).toThrow(expect.objectContaining({ code: 'ERR_INVALID_CONFIGURATION' }));
  });

  // Go: TestConfiguration_checkConfiguration
  it('accepts one voter and one nonvoter', () => {
    expect(() =>
      checkConfiguration(configuration(server('a'), server('n', Nonvoter))),
    ).not.toThrow();
  });
});

describe('nextConfiguration', () => {
  const id1 = (suffrage: ServerSuffrage, address = 'addr1x') => server('id1', suffrage, address);
  const other = server('id2', Voter, 'addr2');

  // Go: TestConfiguration_nextConfiguration_table
  it.each<[string, Command, Server[], Server[]]>([
    ['AddVoter: missing', Command.AddVoter, [], [id1(Voter, 'addr1')]],
    ['AddVoter: voter', Command.AddVoter, [voter1], [id1(Voter, 'addr1')]],
    ['AddVoter: staging', Command.AddVoter, [id1(Staging)], [id1(Voter, 'addr1')]],
    ['AddVoter: nonvoter', Command.AddVoter, [id1(Nonvoter)], [id1(Voter, 'addr1')]],
    ['AddVoter: missing among others', Command.AddVoter, [other], [other, id1(Voter, 'addr1')]],
    ['AddStaging: missing', Command.AddStaging, [], [id1(Voter, 'addr1')]],
    ['AddStaging: missing among others', Command.AddStaging, [other], [other, id1(Voter, 'addr1')]],
    ['AddStaging: voter', Command.AddStaging, [voter1], [id1(Voter, 'addr1')]],
    [
      'AddStaging: staging',
      Command.AddStaging,
      [id1(Staging), other],
      [id1(Voter, 'addr1'), other],
    ],
    [
      'AddStaging: nonvoter',
      Command.AddStaging,
      [id1(Nonvoter), other],
      [id1(Voter, 'addr1'), other],
    ],
    ['AddNonvoter: missing', Command.AddNonvoter, [other], [other, id1(Nonvoter, 'addr1')]],
    ['AddNonvoter: voter', Command.AddNonvoter, [voter1], [id1(Voter, 'addr1')]],
    [
      'AddNonvoter: staging',
      Command.AddNonvoter,
      [other, id1(Staging)],
      [other, id1(Staging, 'addr1')],
    ],
    [
      'AddNonvoter: nonvoter',
      Command.AddNonvoter,
      [other, id1(Nonvoter)],
      [other, id1(Nonvoter, 'addr1')],
    ],
    ['DemoteVoter: missing', Command.DemoteVoter, [other], [other]],
    ['DemoteVoter: voter', Command.DemoteVoter, [voter1, other], [id1(Nonvoter), other]],
    ['DemoteVoter: staging', Command.DemoteVoter, [id1(Staging), other], [id1(Nonvoter), other]],
    ['DemoteVoter: nonvoter', Command.DemoteVoter, [id1(Nonvoter), other], [id1(Nonvoter), other]],
    ['RemoveServer: missing', Command.RemoveServer, [other], [other]],
    ['RemoveServer: voter', Command.RemoveServer, [voter1, other], [other]],
    ['RemoveServer: staging', Command.RemoveServer, [id1(Staging), other], [other]],
    ['RemoveServer: nonvoter', Command.RemoveServer, [id1(Nonvoter), other], [other]],
    ['Promote: missing', Command.Promote, [other], [other]],
    ['Promote: voter', Command.Promote, [voter1], [voter1]],
    ['Promote: staging', Command.Promote, [id1(Staging)], [id1(Voter)]],
    ['Promote: nonvoter', Command.Promote, [id1(Nonvoter), other], [id1(Nonvoter), other]],
  ])('applies %s', (_what, command, before, after) => {
    const current = configuration(...before);
    const next = nextConfiguration(current, 1, change(command));
    expect(next.servers).toEqual(after);
    expect(current.servers).toEqual(before);
  });

  // Go: TestConfiguration_nextConfiguration_prevIndex
  it('rejects a stale prevIndex', () => {
    const add = (prevIndex: number) => () =>
      nextConfiguration(
        configuration(other),
        2,
        change(Command.AddVoter, 'id1', 'addr1', prevIndex),
      );
    expect(add(1)).toThrow('configuration changed since 1 (latest is 2)');
    expect(add(1)).toThrow(expect.objectContaining({ code: 'ERR_CONFIGURATION_CHANGED' }));
    expect(add(2)().servers).toHaveLength(2);
    expect(add(0)().servers).toHaveLength(2);
  });

  // Go: TestConfiguration_nextConfiguration_checkConfiguration
  it('rejects a change that would produce an invalid configuration', () => {
    const next =
      (command: Command, ...servers: Server[]) =>
      () =>
        nextConfiguration(configuration(...servers), 1, change(command));
    expect(next(Command.AddNonvoter)).toThrow(/at least one voter/);
    expect(next(Command.RemoveServer, voter1)).toThrow(/at least one voter/);
    expect(next(Command.DemoteVoter, voter1)).toThrow(/at least one voter/);
    expect(next(Command.AddVoter, server('id2', Voter, 'addr1'))).toThrow(/duplicate address/);
  });

  it('changes at most one server, so old and new majorities overlap', async () => {
    const suffrage = fc.constantFrom(Voter, Nonvoter, Staging);
    const ids = fc.uniqueArray(fc.constantFrom('a', 'b', 'c', 'd', 'e'), { minLength: 1 });
    const servers = ids.chain((names) =>
      fc.tuple(...names.map((id) => suffrage.map((s) => server(id, s)))),
    );
    const command = fc.constantFrom(0, 1, 2, 3, 4) as fc.Arbitrary<Command>;
    const touched = fc.constantFrom('a', 'b', 'f');
    const run = (before: Server[], what: Command, id: string) => {
      const current = configuration(...before);
      let next: Configuration;
      try {
        next = nextConfiguration(current, 1, change(what, id, `${id}:1`));
      } catch (error) {
        expect(error).toMatchObject({ code: 'ERR_INVALID_CONFIGURATION' });
        return;
      }
      checkConfiguration(next);
      const others = (from: Configuration) => from.servers.filter((s) => s.id !== id);
      expect(others(next)).toEqual(others(current));
      const voters = (from: Configuration) => new Set(votersOf(from).map((s) => s.id));
      const changed = [...voters(next)].filter((v) => !voters(current).has(v)).length;
      const lost = [...voters(current)].filter((v) => !voters(next).has(v)).length;
      expect(changed + lost).toBeLessThanOrEqual(1);
      const all = new Set([...voters(next), ...voters(current)]);
      if (voters(current).size > 0) {
        expect(quorumSize(next) + quorumSize(current)).toBeGreaterThan(all.size);
      }
    };
    await fc.assert(fc.property(servers, command, touched, run), runs(300));
  });
});

it('formats a peer for log lines as Go does', () => {
  const server = { suffrage: ServerSuffrage.Voter, id: 'a', address: '10.0.0.1:7400' };
  expect(formatPeer(server)).toBe('{Voter a 10.0.0.1:7400}');
});
