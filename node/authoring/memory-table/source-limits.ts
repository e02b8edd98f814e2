/**
 * Gives a call of a definition's source the limits of a program: it cannot use a promise, the clock,
 * randomness, timers, the network or locales. The call is synchronous, so no other code sees the change.
 */
import { promiseHooks } from 'node:v8';

type AnyFunction = (...given: unknown[]) => unknown;
/** Functions that fail if `isLacking` says so for their arguments. */
type Lack = {
  readonly holder: object;
  readonly names: readonly string[];
  readonly what: string;
  readonly isLacking?: (given: readonly unknown[]) => boolean;
};

const hasLocale = (given: readonly unknown[]): boolean => given.some((one) => one !== undefined);

/** As in programs/runtime/javascript/prelude.js. A test's fake timers may replace the holders. */
const lacks = (): readonly Lack[] => [
  { holder: Date, names: ['now'], what: 'clock' },
  { holder: globalThis, names: ['Date'], what: 'clock', isLacking: ({ length }) => length === 0 },
  { holder: performance, names: ['now'], what: 'clock' },
  { holder: Math, names: ['random'], what: 'randomness' },
  { holder: crypto, names: ['randomUUID', 'getRandomValues'], what: 'randomness' },
  {
    holder: globalThis,
    names: ['setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask'],
    what: 'timers',
  },
  { holder: globalThis, names: ['fetch'], what: 'network' },
  { holder: Intl, names: ['Collator', 'DateTimeFormat', 'NumberFormat'], what: 'locales' },
  { holder: Number.prototype, names: ['toLocaleString'], what: 'locales', isLacking: hasLocale },
  {
    holder: Date.prototype,
    names: ['toLocaleString', 'toLocaleDateString', 'toLocaleTimeString'],
    what: 'locales',
    isLacking: hasLocale,
  },
  {
    holder: String.prototype,
    names: ['localeCompare'],
    what: 'locales',
    isLacking: (given) => hasLocale(given.slice(1)),
  },
];

/** Returns a function that undoes the change. */
function withhold(
  { holder, what, isLacking = () => true }: Lack,
  name: string,
  onUse: (error: Error) => void,
): () => void {
  const checked = (given: unknown[]): unknown[] => {
    if (!isLacking(given)) return given;
    const error = new Error(`a program has no ${what}, but this call used ${name}`);
    onUse(error);
    throw error;
  };
  const before = Object.getOwnPropertyDescriptor(holder, name);
  const value = new Proxy(Reflect.get(holder, name) as AnyFunction, {
    apply: (target, self, given) => Reflect.apply(target, self, checked(given)),
    construct: (target, given, type) => Reflect.construct(target, checked(given), type),
  });
  Object.defineProperty(holder, name, { value, writable: true, configurable: true });
  return () => {
    if (before === undefined) Reflect.deleteProperty(holder, name);
    else Object.defineProperty(holder, name, before);
  };
}

export type LimitListeners = {
  /** The call has created or settled a promise. */
  readonly onPromise: () => void;
  /** The call has used something that programs lack, which has thrown this error. */
  readonly onLack: (error: Error) => void;
};

export function withProgramLimits<T>({ onPromise, onLack }: LimitListeners, call: () => T): T {
  const promises: Promise<unknown>[] = [];
  const record = (promise: Promise<unknown>): void => {
    promises.push(promise);
    onPromise();
  };
  const undoAll = lacks().flatMap((lack) => lack.names.map((name) => withhold(lack, name, onLack)));
  const stopWatching = promiseHooks.createHook({ init: record, settled: record });
  try {
    return call();
  } finally {
    stopWatching();
    for (const undo of undoAll) undo();
    // The call has failed already. A rejection of its leftover work would also end the test's process.
    for (const promise of promises) promise.catch(() => undefined);
  }
}
