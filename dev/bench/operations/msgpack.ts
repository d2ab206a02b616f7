import * as codec from '../../../examples/go-msgpack/codec.ts';
import { newRecord } from './records.ts';
import { type Task, timedCalls } from './task.ts';

type UserRecord = ReturnType<typeof newRecord>;

function toRecord(value: unknown): UserRecord {
  const { ID, Name, Email, Score, Tags, At } = codec.asStruct(value);
  return {
    ID: codec.asNumber(ID),
    Name: codec.asString(Name),
    Email: codec.asString(Email),
    Score: codec.asNumber(Score),
    Tags: (codec.asArray(Tags) ?? []).map(codec.asString),
    At: codec.asNumber(At),
  };
}

const decodeRecords = (data: Uint8Array) => (codec.asArray(codec.decode(data)) ?? []).map(toRecord);

const newRecords = ({ count }: Task) => Array.from({ length: count }, (_, id) => newRecord(id));

/** The languages choose different integer widths, so their records are compared, not their bytes. */
function workOf(records: readonly UserRecord[]): string {
  let sum = 0;
  for (const { ID, Name, Email, Score, Tags, At } of records) {
    sum += ID + Name.length + Email.length + 2 * Score + Tags.join('').length + At;
  }
  return `checksum ${sum}`;
}

export async function encode(task: Task): Promise<object> {
  const records = newRecords(task);
  let data: Uint8Array = new Uint8Array();
  const cost = await timedCalls(task, () => {
    data = codec.encode(records);
  });
  return { ...cost, work: workOf(decodeRecords(data)) };
}

export async function decode(task: Task): Promise<object> {
  const data = codec.encode(newRecords(task));
  let records: UserRecord[] = [];
  const cost = await timedCalls(task, () => {
    records = decodeRecords(data);
  });
  return { ...cost, work: workOf(records) };
}
