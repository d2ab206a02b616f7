import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { fc, runs } from '../../dev/fixtures/fast-check.ts';
import { persistToBytes } from '../../testing/fake/fake-snapshot.ts';
import { typedFSM } from '../../typed.ts';

const FROZEN = Object.freeze({ roles: Object.freeze(['read']) });
const UNFROZEN = { seats: 1 };

/** How a user has written the state machine. Each refusal changes one of the first three. */
interface Program {
  storesIndex: boolean;
  sharesFrozen: boolean;
  sharesUnfrozen: boolean;
  readonly hasOneItem: boolean;
  readonly isGenerator: boolean;
  readonly parses: boolean;
  readonly sharedObjects: 'keep' | undefined;
}

interface User {
  name: string;
  isActive: boolean;
  frozen: { roles: string[] };
  unfrozen: { seats: number };
  ends: Date;
}

const anyCommand = fc.record({
  op: fc.constantFrom('add', 'add', 'grant', 'raise', 'revoke', 'extend', 'align'),
  names: fc.uniqueArray(fc.constantFrom(...'abcde'), { minLength: 1, maxLength: 3 }),
  ends: fc.nat(2).map((ms) => new Date(ms)),
});
type Command = typeof anyCommand extends fc.Arbitrary<infer Value> ? Value : never;

function start(program: Program) {
  const users: User[] = [];
  const index = new Map<string, User>();
  function apply({ op, names, ends }: Command): void {
    for (const name of names) {
      const user = index.get(name);
      if (user === undefined && op === 'add') {
        const frozen = Object(program.sharesFrozen ? FROZEN : structuredClone(FROZEN));
        const unfrozen = program.sharesUnfrozen ? UNFROZEN : { ...UNFROZEN };
        const added = { name, isActive: true, frozen, unfrozen, ends };
        users.push(added);
        index.set(name, added);
      }
      if (user === undefined) continue;
      if (op === 'revoke') user.isActive = false;
      if (op === 'extend') user.ends.setTime(user.ends.getTime() + 10);
      if (op === 'align') user.ends = users[0]?.ends ?? ends;
      if (op === 'grant' && user.frozen === FROZEN) user.frozen = { roles: [...FROZEN.roles] };
      if (op === 'grant') user.frozen.roles.push('admin');
      if (op === 'raise' && user.unfrozen === UNFROZEN) user.unfrozen = { ...UNFROZEN };
      if (op === 'raise') user.unfrozen.seats += 1;
    }
  }
  function itemsOf() {
    const indexed = program.storesIndex ? [...index] : [];
    if (program.hasOneItem) return [{ users: [...users], indexed }];
    return [...users.map((user) => ({ users: [user], indexed: [] })), { users: [], indexed }];
  }
  const fsm = typedFSM({
    apply,
    ...(program.sharedObjects && { sharedObjects: program.sharedObjects }),
    ...(program.parses && { parseItem: (value: unknown) => ({ ...Object(value) }) }),
    snapshot: () =>
      program.isGenerator
        ? itemsOf()
            .values()
            .map((item) => item)
        : itemsOf(),
    async restore(items: AsyncIterable<{ users: User[]; indexed: [string, User][] }>) {
      for await (const item of items) {
        users.push(...item.users);
        for (const [name, user] of item.indexed) index.set(name, user);
      }
      if (!program.storesIndex) for (const user of users) index.set(user.name, user);
    },
  });
  const run = (commands: readonly Command[]) => structuredClone(commands).forEach(apply);
  return { fsm, run, state: () => JSON.stringify([users, [...index]]) };
}

/** Changes the program as each refusal advises, until its snapshot succeeds. */
async function followAdvice(program: Program, commands: readonly Command[]) {
  for (let refusals = 0; ; refusals += 1) {
    const original = start(program);
    original.run(commands);
    try {
      return { original, bytes: await persistToBytes(await original.fsm.snapshot()) };
    } catch (error) {
      const [places, advice] = String(error).split('. Give each place its own copy of a constant.');
      expect(refusals, String(error)).toBeLessThan(3);
      expect(advice).toMatch(/^ Leave an index out of the snapshot, and rebuild it in restore/);
      expect(advice).not.toMatch(/declare|'keep'|'copy'/);
      if (places?.includes('.unfrozen')) program.sharesUnfrozen = false;
      else if (places?.includes('.frozen')) program.sharesFrozen = false;
      else program.storesIndex = false;
    }
  }
}

const anyProgram = fc
  .record({
    storesIndex: fc.boolean(),
    sharesFrozen: fc.boolean(),
    sharesUnfrozen: fc.boolean(),
    hasOneItem: fc.boolean(),
    isGenerator: fc.boolean(),
    parses: fc.boolean(),
    sharedObjects: fc.constantFrom(undefined, 'keep' as const),
  })
  // 'keep' declares that every shared constant is frozen.
  .map((one) => ({ ...one, sharesUnfrozen: one.sharesUnfrozen && !one.sharedObjects }));

it('ends in the state of the original, or throws, after following each refusal', async () => {
  const commands = fc.array(anyCommand, { minLength: 2, maxLength: 8 });
  const property = fc.asyncProperty(anyProgram, commands, commands, async (given, past, next) => {
    const program = { ...given };
    const { original, bytes } = await followAdvice(program, past);
    const restored = start(program);
    await restored.fsm.restore(Readable.from([bytes]));
    original.run(next);
    try {
      restored.run(next);
    } catch (error) {
      // Only a write to a kept, frozen constant may stop a server.
      expect([program.sharedObjects, program.sharesFrozen]).toEqual(['keep', true]);
      expect(String(error)).toMatch(/^TypeError: .* not extensible/);
      return;
    }
    expect(restored.state()).toBe(original.state());
  });
  await fc.assert(property, runs(600));
});
