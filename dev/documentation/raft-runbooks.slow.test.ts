// These tests skip one instruction on purpose: they leave the removed server running, because an
// operator may not know that it is back.
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { RaftState } from '../../index.ts';
import { utf8 } from '../../internal/bytes.ts';
import { seededRandom } from '../../internal/random.ts';
import { freeAddress } from '../processes/cluster/ports.ts';
import { killChildren } from '../processes/cluster/program.ts';
import { waitFor } from '../processes/cluster/wait.ts';
import { flipBit, recordTargets } from '../processes/faults/corruption.ts';
import { DISASTER_RECOVERY, TROUBLESHOOTING } from './runbook-commands.ts';
import { type NodeName, RunbookNodes } from './runbook-nodes.ts';
import { quorate, RunbookOperator, readFrom } from './runbook-operator.ts';

afterEach(killChildren);

/** Stops a node, corrupts an acknowledged write in its log, and returns that entry's index. */
async function stopAndCorrupt(nodes: RunbookNodes, name: NodeName): Promise<number> {
  await nodes.write('to be corrupted');
  await nodes.expectAcknowledgedWrites([name]);
  const index = nodes.node(name).raft.lastIndex();
  // Corruption in the last write would be indistinguishable from a torn write.
  await nodes.write('after the corrupt entry');
  await nodes.expectAcknowledgedWrites([name]);
  await nodes.stop(name);
  const targets = await recordTargets(join(nodes.directory, name));
  const entry = targets.find((target) => target.name === `log ${index}`);
  if (entry === undefined) throw new Error(`expected entry ${index} in the log`);
  await flipBit(entry, seededRandom(1));
  return index;
}

function countLogLines(nodes: RunbookNodes, name: NodeName, text: string): number {
  return nodes.node(name).logLines.filter((line) => line.includes(text)).length;
}

/** Starts the replacement for `c`, and lets the former member ask it for a vote. */
async function startReplacement(nodes: RunbookNodes): Promise<void> {
  await nodes.start('c');
  const { raft } = nodes.node('former');
  const elections = () => countLogLines(nodes, 'former', 'entering candidate state');
  const before = elections();
  const hasWon = () => countLogLines(nodes, 'former', 'entering leader state') > 0;
  await waitFor('a whole election', async () => elections() >= before + 2 || hasWon());
  expect(raft.state()).toBe(RaftState.Candidate);
}

/** Checks that no write was lost, and that the former member is the only remaining problem. */
async function expectRepaired(nodes: RunbookNodes, operator: RunbookOperator): Promise<void> {
  const members = ['a', 'b', 'c'] as const;
  expect(operator.remaining).toEqual([]);
  await nodes.write('after the repair');
  await nodes.expectAcknowledgedWrites(members);
  expect(countLogLines(nodes, 'former', 'entering leader state')).toBe(0);
  const status = async () =>
    JSON.parse((await quorate(['status', nodes.addresses.a, '--json'])).out);
  await expect.poll(status, { timeout: 120_000 }).toMatchObject({
    servers: members.map((name) => ({ id: nodes.node(name).id, isVoter: true, isWorking: true })),
    findings: [{ code: 'peer-rejected', id: nodes.node('former').id }],
  });
}

it('replaces a lost disk while a former member is running', async () => {
  const nodes = await RunbookNodes.withFormerMember();
  await nodes.loseDisk('c');
  await nodes.write('during the outage');

  const operator = new RunbookOperator(nodes, DISASTER_RECOVERY, 'A disk is lost');
  await operator.removeOldID('c');
  operator.skip('reset');
  await startReplacement(nodes);
  await operator.addNewID();
  await expectRepaired(nodes, operator);
});

/** Restarts `c` empty under a new ID, and returns the status once it has received a snapshot. */
async function restartAsWrongID(nodes: RunbookNodes): Promise<string> {
  const oldID = nodes.node('c').id;
  await nodes.loseDisk('c');
  await nodes.write('during the outage');
  await startReplacement(nodes);
  // Once the leader has compacted its log, it sends a snapshot to whichever server has the address.
  await waitFor('c to receive a snapshot', async () => {
    await nodes.node('a').raft.apply(utf8('during the outage'));
    await nodes.node('a').raft.snapshot();
    return nodes.node('c').fsm.logs().length > 0;
  });
  const { out } = await quorate(['status', nodes.addresses.a]);
  expect(out).toMatch(new RegExp(`^${oldID} .* WRONG ID`, 'm'));
  expect(out).toContain(`${nodes.node('c').id} responds at ${nodes.addresses.c}`);
  return out;
}

it('replaces a lost disk while the node keeps running as WRONG ID', async () => {
  const nodes = await RunbookNodes.withFormerMember();
  const status = await restartAsWrongID(nodes);

  const operator = new RunbookOperator(nodes, DISASTER_RECOVERY, 'A disk is lost');
  await operator.removeOldID('c');
  operator.skip('reset');
  operator.skip('status');
  operator.note('NEW-ID', readFrom(status, /\S+(?= responds at )/));
  await operator.run('members add', '--yes');
  await expectRepaired(nodes, operator);
});

it('replaces a lost disk by resetting a node that appears as WRONG ID', async () => {
  const nodes = await RunbookNodes.withFormerMember();
  await restartAsWrongID(nodes);

  const operator = new RunbookOperator(nodes, DISASTER_RECOVERY, 'A disk is lost');
  await nodes.stop('c');
  await operator.removeOldID('c');
  await operator.run('reset');
  await startReplacement(nodes);
  await operator.addNewID();
  await expectRepaired(nodes, operator);
});

it('resets a corrupt node while a former member is running', async () => {
  const nodes = await RunbookNodes.withFormerMember();
  const index = await stopAndCorrupt(nodes, 'c');
  await nodes.start('c');
  await waitFor('c to stop', async () => nodes.node('c').raft.state() === RaftState.Shutdown);
  expect(nodes.node('c').logLines.join('')).toContain(`log ${index} is corrupt on disk`);
  await nodes.stop('c');
  await nodes.write('during the outage');
  const verify = () =>
    new RunbookOperator(nodes, DISASTER_RECOVERY, 'Corrupt data').attempt('verify');
  const { code, out } = await verify();
  expect(code).toBe(1);
  expect(out).toMatch(new RegExp(`^bad: .*index ${index}: log ${index} is corrupt on disk`, 'm'));
  expect(out).toMatch(/^do: .*#reset-a-server.*new\s+ID/ms);

  const operator = new RunbookOperator(nodes, DISASTER_RECOVERY, 'Reset a server');
  await operator.run('reset');
  expect((await operator.attempt('status')).out).not.toContain(nodes.addresses.c);
  await startReplacement(nodes);
  await operator.addNewID();
  await expectRepaired(nodes, operator);

  await nodes.stop('c');
  expect(await verify()).toMatchObject({ code: 0 });
  expect(await readdir(join(nodes.directory, 'c', 'aside'))).toHaveLength(1);
});

it('recovers from quorum loss while a former member is running', async () => {
  const nodes = await RunbookNodes.withFormerMember();
  await nodes.loseDisk('b');
  await nodes.loseDisk('c');

  const operator = new RunbookOperator(nodes, DISASTER_RECOVERY, 'Recovering from quorum loss');
  await nodes.stop('a');
  await operator.run('verify');
  await operator.run('recover', '--yes');
  await nodes.start('a');
  await nodes.write('on the survivor');
  await nodes.start('b');
  await startReplacement(nodes);
  await operator.addNewID();
  await operator.addNewID();
  expect((await operator.attempt('status')).out).toContain('Accepting writes');
  await expectRepaired(nodes, operator);
});

it('recovers when one of two voters is corrupt, and adds a third', async () => {
  const nodes = await RunbookNodes.withVoters(['b']);
  await stopAndCorrupt(nodes, 'b');

  const operator = new RunbookOperator(nodes, DISASTER_RECOVERY, 'Recovering from quorum loss');
  await nodes.stop('a');
  await operator.run('verify');
  const oldClusterID = readFrom(
    await operator.run('recover', '--yes'),
    /(?<=^old cluster ID: )\w+/m,
  );
  await nodes.start('a');
  await nodes.write('on the survivor');
  const reset = ['reset', join(nodes.directory, 'b'), '--accept-data-loss', oldClusterID];
  expect(await quorate(reset)).toMatchObject({ code: 0 });
  await nodes.start('b');
  await nodes.start('c');
  await operator.addNewID();
  await operator.addNewID();
  await nodes.expectAcknowledgedWrites(['a', 'b', 'c']);
  await waitFor('HEALTHY', async () => (await quorate(['status', nodes.addresses.a])).code === 0);
});

it('ends a split brain while a former member is running', async () => {
  const nodes = await RunbookNodes.withFormerMember();
  await nodes.loseDisk('c');
  // Use another port at first, because the heartbeats of `a` would keep `c` from campaigning.
  await nodes.bootstrap('c', await freeAddress());
  await nodes.node('c').raft.apply(utf8('only in the unwanted cluster'));
  await nodes.stop('c');
  await nodes.start('c');
  await waitFor('c to lead', async () => nodes.node('c').raft.state() === RaftState.Leader);
  await nodes.write('during the split brain');

  const operator = new RunbookOperator(nodes, TROUBLESHOOTING, 'Cluster ID mismatch');
  expect((await operator.attempt('status')).out).toContain('FOREIGN');
  const unwanted = JSON.parse((await operator.attempt('status')).out);
  operator.note('UNWANTED-CLUSTER-ID', unwanted.clusterID);
  await operator.run('backup');
  await nodes.stop('c');
  await operator.removeOldID('c');
  await operator.run('reset');
  await startReplacement(nodes);
  await operator.addNewID();
  await expectRepaired(nodes, operator);
});
