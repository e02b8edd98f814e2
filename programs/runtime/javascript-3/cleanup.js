// Removes expired rows without letting them fail the call that does it: it never parses their values, and
// uses only the keys that the call has left over.
import { keyText } from '../javascript-2/values.js';

const { parse, stringify } = JSON;
/** As in protocol/table/transact/message.ts. */
const keyCountMax = 1024;

/**
 * @param native - The function of `native/native.c`.
 * @param access - The keys that the message has read, with repeats, and its writes. `removals` collects lines
 *   of output, which no read of the message sees.
 */
export function cleanupOf(native, { reads, writes, removals }) {
  let numberedCount = 0;
  return {
    /** How many of `wanted` further keys the message can still read or write. */
    spareKeys: (wanted) => {
      const left = keyCountMax - numberedCount;
      if (reads.length + writes.size + wanted <= left) return wanted;
      const used = new Set(reads);
      for (const key of writes.keys()) used.add(key);
      return Math.max(0, Math.min(wanted, left - used.size));
    },
    /** The whole number in a row's first field, or else 0. It ignores the message's own writes. */
    timeOf: (key) => {
      reads.push(key);
      return native(keyText(key));
    },
    /** Removes rows whose keys are a prefix that needs no escape, and then a number of 16 digits. */
    removeNumbered: (prefix, first, count) => {
      const start = `=["${prefix}`;
      for (let number = first; number < first + count; number++)
        removals.push(start, ('' + number).padStart(16, '0'), '",null]\n');
      numberedCount += count;
    },
    /**
     * Removes up to `removedMax` rows of a range whose time is before `keptFromMs`. That time is as for `timeOf`,
     * or follows a prefix in ASCII. `spareKeys` does not count these rows, so this must come last.
     * @returns The last key that it has seen, or null if no further row has the prefix.
     */
    removeExpired: ({ prefix, from, limit, removedMax, keptFromMs, isTimeInKey = false }) => {
      const timeAt = isTimeInKey ? prefix.length : 0;
      const text = native(stringify([prefix, from, limit]), limit, removedMax, timeAt, keptFromMs);
      const end = text.lastIndexOf('\n') + 1;
      removals.push(text.slice(0, end));
      return end === text.length ? null : parse(text.slice(end));
    },
  };
}
