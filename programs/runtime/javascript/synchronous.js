// Fails a call that creates or settles a promise. All asynchronous work in JavaScript does one of those,
// and nothing runs after a call has returned. The engine reports them: see
// node/authoring/javascript/promises.ts.

const reason =
  'a program cannot wait, but this call used a promise: remove async, await and then, also in callbacks';

/**
 * Extends the prelude's functions, which are called the *kit*.
 * @param flag - One byte of the engine's memory. At the first promise, the engine clears it and calls `promiseError`.
 */
export function synchronous(kit, flag) {
  const isSynchronous = new Uint8Array(flag);
  /** Has the source line, unless the stack was too full for the engine's call. */
  let error = null;
  const promiseError = () => (isSynchronous[0] === 1 ? null : (error ??= new TypeError(reason)));
  const checked =
    (call) =>
    (...given) => {
      const result = call(...given);
      if (promiseError() !== null) throw error;
      return result;
    };
  const calls = ['map', 'combine', 'render', 'count', 'encode', 'decode'];
  return {
    ...kit,
    ...Object.fromEntries(calls.map((name) => [name, checked(kit[name])])),
    promiseError,
    connect: (module) => {
      kit.connect(module);
      // Evaluating any module makes promises, so the top-level statements do not count.
      isSynchronous[0] = 1;
    },
  };
}
