import { describe, expect, it } from 'vitest';
import {
  isCopyingStore,
  isDisposableRequest,
  isPrivateStream,
  markCopyingStore,
  markDisposableRequest,
  markPrivateStream,
  recordMethods,
} from './ownership.ts';

/** Returns new classes, which a test may patch. */
function defineClasses() {
  class Base {
    static {
      recordMethods(Base.prototype);
    }
    inherited(): void {}
  }
  class Derived extends Base {
    readonly #size = 1;
    static {
      recordMethods(Derived.prototype);
    }
    get size(): number {
      return this.#size;
    }
    read(): void {}
  }
  return { Base, Derived };
}

type Patch = (classes: ReturnType<typeof defineClasses>, instance: object) => unknown;
const other = (): void => {};
const CLASS_PATCHES = Object.entries<Patch>({
  'a method of the class': ({ Derived }) => Object.assign(Derived.prototype, { read: other }),
  'a method of the base class': ({ Base }) => Object.assign(Base.prototype, { inherited: other }),
  'an inherited method': ({ Derived }) => Object.assign(Derived.prototype, { inherited: other }),
  'a getter': ({ Derived }) => Object.defineProperty(Derived.prototype, 'size', { get: other }),
  'a method, by a getter': ({ Derived }) =>
    Object.defineProperty(Derived.prototype, 'read', { get: () => other }),
  'the base class': ({ Base, Derived }) =>
    Object.setPrototypeOf(Derived.prototype, class extends Base {}.prototype),
});
const INSTANCE_PATCHES = Object.entries<Patch>({
  'a method of the instance': (_, instance) => Object.assign(instance, { inherited: other }),
  'the class, by a subclass': ({ Derived }, instance) =>
    Object.setPrototypeOf(instance, class extends Derived {}.prototype),
  'the class, by a proxy': ({ Derived }, instance) =>
    Object.setPrototypeOf(instance, new Proxy(Derived.prototype, {})),
});

describe.each([
  ['a private stream', markPrivateStream, isPrivateStream],
  ['a copying store', markCopyingStore, isCopyingStore],
])('%s', (_, mark, isTrusted) => {
  it.each([...CLASS_PATCHES, ...INSTANCE_PATCHES])('loses trust on replacing %s', (_, patch) => {
    const classes = defineClasses();
    const instance = new classes.Derived();
    mark(instance);
    expect(isTrusted(instance)).toBe(true);
    patch(classes, instance);
    expect(isTrusted(instance)).toBe(false);
  });

  it.each(CLASS_PATCHES)('gains no trust after replacing %s', (_, patch) => {
    const classes = defineClasses();
    patch(classes, {});
    const instance = new classes.Derived();
    mark(instance);
    expect(isTrusted(instance)).toBe(false);
  });

  it('trusts no subclass and no proxy, but allows an added field', () => {
    const { Derived } = defineClasses();
    const instances = [new (class extends Derived {})(), Object.assign(new Derived(), { tag: 1 })];
    for (const instance of instances) mark(instance);
    expect(instances.map((one) => isTrusted(one))).toEqual([false, true]);
    expect(instances.map((one) => isTrusted(new Proxy(one, {})))).toEqual([false, false]);
  });
});

it('trusts a wrapper only if its stream has been private since it was wrapped', () => {
  const { Derived } = defineClasses();
  const [stream, early, late] = [new Derived(), {}, {}];
  markPrivateStream(stream);
  markPrivateStream(early, stream);
  expect(isPrivateStream(early)).toBe(true);
  stream.read = other;
  expect(isPrivateStream(early)).toBe(false);
  markPrivateStream(late, stream);
  Reflect.deleteProperty(stream, 'read');
  expect(isPrivateStream(late)).toBe(false);
});

it('keeps the marks apart', () => {
  const marks = [markPrivateStream, markCopyingStore, markDisposableRequest];
  const checks = [isPrivateStream, isCopyingStore, isDisposableRequest];
  for (const [at, mark] of marks.entries()) {
    const marked = {};
    mark(marked);
    expect(checks.filter((check) => check(marked))).toEqual([checks[at]]);
  }
});
