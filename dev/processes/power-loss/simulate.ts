import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { seededRandom } from '../../../internal/random.ts';
import { asError } from '../../../raft/errors.ts';
import { Acknowledged, type Acknowledgment } from './acknowledged.ts';
import { checkDisk } from './check.ts';
import { checkMap } from './check-map.ts';
import { type Loss, RecordedDisk } from './disk.ts';
import type { SystemCallTrace } from './record.ts';
import { parseTrace, type SystemCall, stringsOf } from './system-calls.ts';

const LOSSES: readonly Loss[] = ['dropped', 'kept', 'torn'];

/** Options for a power loss simulation. */
export interface PowerLossOptions {
  /** The maximum number of crash points, spread evenly over the recording. */
  readonly points: number;
  readonly seed: number;
  /** Simulates a disk that ignores fsync, which the checks must detect. */
  readonly ignoresSyncs?: boolean;
}

/** The results of a power loss simulation. */
export interface PowerLossResult {
  /** The number of crash points tested. */
  readonly points: number;
  /** The number of crash images built and checked. */
  readonly disks: number;
  /** The total number of acknowledgments in the recording. */
  readonly acknowledgments: number;
  readonly failures: readonly string[];
}

/** Parses a CALL or ACK marker that the traced process wrote to stdout. */
function parseMarker(
  call: SystemCall,
): { readonly word: string; readonly ack: Acknowledgment } | null {
  if (call.name !== 'write' || !call.args.startsWith('1<') || call.result !== null) return null;
  const [, word = '', json = ''] = String(stringsOf(call)[0]).match(/^(CALL|ACK) (.*)\n$/) ?? [];
  return word === '' ? null : { word, ack: JSON.parse(json) };
}

/** A point in a recording at which the disk changes or a write is acknowledged. */
interface CrashPoint {
  readonly disk: RecordedDisk;
  readonly acknowledged: Acknowledged;
  readonly isAcknowledgment: boolean;
}

/** Yields crash points, starting at the first request. The yielded state is mutated in place. */
function* crashPoints(
  { trace, directory }: SystemCallTrace,
  ignoresSyncs: boolean,
): Generator<CrashPoint> {
  const disk = new RecordedDisk(directory, ignoresSyncs);
  const acknowledged = new Acknowledged();
  let hasBegun = false;
  for (const call of parseTrace(trace)) {
    const marker = parseMarker(call);
    const isAcknowledgment = marker?.word === 'ACK';
    if (marker?.word === 'CALL') acknowledged.setPending(marker.ack);
    else if (isAcknowledgment) acknowledged.add(marker.ack);
    hasBegun ||= marker !== null;
    const isChanged = disk.applyCall(call);
    if (hasBegun && (isChanged || isAcknowledgment)) {
      yield { disk, acknowledged, isAcknowledgment };
    }
  }
}

/**
 * Simulates power loss at many points in a recording and checks each crash image. Every
 * acknowledgment is also tested, because its data must already be durable.
 */
export async function simulatePowerLoss(
  recording: SystemCallTrace,
  scratch: string,
  { points, seed, ignoresSyncs = false }: PowerLossOptions,
): Promise<PowerLossResult> {
  const { role, store } = recording;
  const count = [...crashPoints(recording, ignoresSyncs)].length;
  const every = Math.max(1, count / points);
  const random = seededRandom(seed);
  const failures: string[] = [];
  let at = 0;
  let chosen = 0;
  let disks = 0;
  let acknowledgments = 0;
  for (const { disk, acknowledged, isAcknowledgment } of crashPoints(recording, ignoresSyncs)) {
    const isPoint = Math.floor(at / every) !== Math.floor((at - 1) / every);
    at += 1;
    acknowledgments = acknowledged.count;
    if (isPoint) chosen += 1;
    const losses = isPoint ? LOSSES : isAcknowledgment ? (['dropped'] as const) : [];
    for (const loss of losses) {
      const target = await mkdtemp(join(scratch, 'cut-'));
      disks += 1;
      try {
        await disk.writeCrashImage(target, loss, random);
        if (!role.endsWith('-map')) await checkDisk(target, acknowledged, store);
        else await checkMap(target, acknowledged.writes, role === 'following-map');
      } catch (error) {
        const where = `${role}, crash point ${at} of ${count}, ${loss}`;
        failures.push(`${where}: ${asError(error).message.replaceAll('\n', ' ')}`);
      }
      await rm(target, { recursive: true, force: true });
    }
  }
  return { points: chosen, disks, acknowledgments, failures };
}
