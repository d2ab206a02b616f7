import { expect, it } from 'vitest';
import { RecordingMeter } from '../dev/fixtures/observer/metrics.ts';
import { MAX_SERVERS } from '../raft/configuration.ts';
import type { Meter } from '../raft/ports/metrics.ts';
import { newMeterSink } from './meter-sink.ts';

it('passes the meter to the remaining components when one useMeter() throws', () => {
  const meters: Meter[] = [];
  const broken = {
    useMeter: () => {
      throw new Error('cannot measure');
    },
  };
  const parts = [broken, { useMeter: (meter: Meter) => void meters.push(meter) }];
  newMeterSink({ meter: new RecordingMeter(), parts, noLegacyTelemetry: true });
  expect(meters).toHaveLength(1);
});

it('does not cache the instruments of every peer that it has ever had', () => {
  const meter = new RecordingMeter();
  const sink = newMeterSink({ meter, parts: [], noLegacyTelemetry: false });
  for (let i = 0; i <= MAX_SERVERS; i += 1) sink.record('raft.replication.heartbeat', 1, `s${i}`);
  sink.record('raft.replication.heartbeat', 1, 's0');
  expect(meter.instruments.filter(({ name }) => name.endsWith('.s0'))).toHaveLength(2);
});
