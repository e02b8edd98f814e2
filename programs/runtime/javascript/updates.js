// The additions to counters and the appends to streams of a definition's call. They take effect when the call
// ends: either the host applies them (protocol/table/transact/updates.ts), or `settle` does the same here by
// reading their rows. Until then, a call behaves the same under all rules.

import { lineOf } from './rows.js';
import { checkedText, keyText, textOf } from './values.js';

const { parse } = JSON;
const { isInteger, isSafeInteger } = Number;
/** As in protocol/table/transact/updates.ts. */
const numberDigits = 16;
const streamNumberMax = 999_999_999_999_999;
const emptyStream = { first: 1, last: 0 };
/** Expired entries are removed twice as fast as new ones are added. */
const removedPerEntry = 2;

const isStreamNumber = (number, min) =>
  isInteger(number) && number >= min && number <= streamNumberMax;
/** The key of a stream needs no escape. */
const entryName = (key, number) => `"${key}/${textOf(number).padStart(numberDigits, '0')}"`;

/**
 * @param host - `read` is the host's function, and `timeOf` reads only the number in a row's first field.
 * @param access - As for `cleanupOf`. The key of each counter and stream counts as read.
 */
export function updatesOf({ read, timeOf }, cleanup, { reads, hiddenLines }) {
  /** `{ amount, rules }` by key, where the amount is the sum of the call's additions. */
  const additions = new Map();
  /** Each is `{ key, keptFromMs, entries, removedMax }`, with its new entries as JSON. */
  const streams = [];

  /** NaN unless the row is a counter. */
  const storedCount = (key) => {
    const text = read(keyText(key));
    if (text === 'null') return 0;
    const count = +text;
    return isSafeInteger(count) ? count : NaN;
  };
  /** An addition can always move a counter toward its bounds, which an earlier program may not have had. */
  const boundsOf = ({ amount, rules }) => [
    amount < 0 ? rules.min : null,
    amount > 0 ? rules.max : null,
  ];

  function settleStream({ key, keptFromMs, entries, removedMax }) {
    const name = keyText(key);
    const stored = parse(read(name));
    const isValid = isStreamNumber(stored?.first, 1) && isStreamNumber(stored.last, 0);
    let { first, last } = isValid ? stored : emptyStream;
    const count = Math.min(removedMax, last + 1 - first);
    if (count > 0 && timeOf(entryName(key, first)) < keptFromMs) {
      const newestMs = count > 1 ? timeOf(entryName(key, first + count - 1)) : 0;
      const end = first + (newestMs > 0 && newestMs < keptFromMs ? count : 1);
      const start = `=["${key}/`;
      for (; first < end; first++)
        hiddenLines.push(start, ('' + first).padStart(numberDigits, '0'), '",null]\n');
    }
    for (let at = 0; at < entries.length; at++) {
      // The host checks the stream's row before each append.
      if (first > streamNumberMax || last > streamNumberMax) ({ first, last } = emptyStream);
      hiddenLines.push(lineOf(entryName(key, ++last), entries[at]));
    }
    hiddenLines.push(lineOf(name, textOf({ first, last })));
  }

  function clear() {
    additions.clear();
    streams.length = 0;
  }

  /** The functions of node/definition/runtime.ts. */
  const provided = {
    count: (key) => {
      reads.push(key);
      return storedCount(key) + (additions.get(key)?.amount ?? 0);
    },
    add: (key, added, rules) => {
      const amount = (additions.get(key)?.amount ?? 0) + added;
      if (!isSafeInteger(amount)) throw new RangeError(`the additions to ${key} exceed 2^53 - 1`);
      reads.push(key);
      additions.set(key, { amount, rules });
    },
    append: (key, entry, keptFromMs) => {
      const text = checkedText(entry, 'a row');
      cleanup.reserveKeys(1);
      for (let at = 0; at < streams.length; at++)
        if (streams[at].key === key) return void streams[at].entries.push(text);
      reads.push(key);
      streams.push({ key, keptFromMs, entries: [text], removedMax: 0 });
    },
    trimStreams: () => {
      for (let at = 0; at < streams.length; at++) {
        streams[at].removedMax = cleanup.spareKeys(removedPerEntry * streams[at].entries.length);
        cleanup.reserveKeys(streams[at].removedMax);
      }
    },
  };

  return {
    provided,
    clear,
    isEmpty: () => streams.length === 0 && additions.size === 0,
    /** Turns the updates into writes. Returns the reason of the first addition that fails, or null. */
    settle: () => {
      if (additions.size > 0)
        for (const [key, addition] of additions) {
          const sum = storedCount(key) + addition.amount;
          const [min, max] = boundsOf(addition);
          if (!isSafeInteger(sum) || sum < (min ?? sum) || sum > (max ?? sum))
            return addition.rules.reason;
          hiddenLines.push(lineOf(keyText(key), sum === 0 ? 'null' : textOf(sum)));
        }
      for (let at = 0; at < streams.length; at++) settleStream(streams[at]);
      clear();
      return null;
    },
    /** The lines that leave the updates to the host, and the reason of each fallback that they name. */
    forHost: () => {
      const lines = [];
      const reasons = [];
      if (additions.size > 0)
        for (const [key, addition] of additions) {
          const { reason } = addition.rules;
          if (!reasons.includes(reason)) reasons.push(reason);
          const parts = [key, addition.amount, ...boundsOf(addition), reasons.indexOf(reason)];
          lines.push('+', textOf(parts), '\n');
        }
      for (let at = 0; at < streams.length; at++) {
        const { key, keptFromMs, entries, removedMax } = streams[at];
        if (removedMax > 0) lines.push('-', textOf([key, keptFromMs, removedMax]), '\n');
        for (let next = 0; next < entries.length; next++)
          lines.push('>["', key, '",', entries[next], ']\n');
      }
      return { lines, reasons };
    },
  };
}
