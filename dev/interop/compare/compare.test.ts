import { describe, it, type TestContext } from 'vitest';
import { DIFFERENCE_SCRIPTS } from './differences.ts';
import type { Driver } from './driver.ts';
import { newGoDriver } from './go-driver.ts';
import { PARITY_SCRIPTS } from './parity.ts';
import { QuorateDriver } from './quorate-driver.ts';
import { type Results, type Script, Session } from './script.ts';

async function run(script: Script, driver: Driver): Promise<Results> {
  try {
    return await script.run(new Session(driver));
  } catch (cause) {
    throw new Error(`the script failed against ${driver.implementation}`, { cause });
  } finally {
    await driver.close();
  }
}

const SCRIPTS: [string, Script][] = Object.entries({ ...DIFFERENCE_SCRIPTS, ...PARITY_SCRIPTS });

async function compare([, script]: [string, Script], { expect }: TestContext): Promise<void> {
  const [go, quorate] = await Promise.all([
    run(script, newGoDriver()),
    run(script, new QuorateDriver()),
  ]);
  const expected = { ...go };
  for (const [name, difference] of Object.entries(script.differences ?? {})) {
    expect(difference.quorate).not.toEqual(difference.go);
    expect.soft(go[name], `${name} in Go: ${difference.documented}`).toEqual(difference.go);
    expected[name] = difference.quorate;
  }
  expect(quorate, "Go's results, with the documented differences").toEqual(expected);
}

describe('compared with hashicorp/raft', () => {
  it.concurrent.for(SCRIPTS.filter(([, { isHeavy }]) => !isHeavy))('%s', compare);
  it.for(SCRIPTS.filter(([, { isHeavy }]) => isHeavy))('%s', compare);
});
