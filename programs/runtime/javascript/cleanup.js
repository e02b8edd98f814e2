// Removes expired rows without letting them fail the call that does it: it never parses their values, and
// uses only the keys that the call has left over.
const { parse, stringify } = JSON;
/** As in protocol/table/transact/message.ts. */
const keyCountMax = 1024;

/**
 * @param native - The function of `native/native.c`.
 * @param access - The keys that the message has read, with repeats, and its writes. `hiddenLines` collects lines
 *   of output, which no read of the message sees.
 * @param timeOfCall - Returns the message's `timeMs`.
 */
export function cleanupOf(native, { reads, writes, hiddenLines }, timeOfCall) {
  let reservedCount = 0;
  return {
    /**
     * Whether the call with a hash, in hexadecimal, removes expired rows. For every hash, that is so in exactly one
     * of any 128 consecutive milliseconds, so a caller gains nothing by choosing its hash.
     */
    isSweeping: (hash) => (((+('0x' + hash.slice(0, 2)) >> 1) + timeOfCall()) & 127) === 0,
    /** How many of `wanted` further keys the message can still read or write. */
    spareKeys: (wanted) => {
      const left = keyCountMax - reservedCount;
      if (reads.length + writes.size + wanted <= left) return wanted;
      const used = new Set(reads);
      for (const key of writes.keys()) used.add(key);
      return Math.max(0, Math.min(wanted, left - used.size));
    },
    /** Counts keys that the message will use, and whose names are not known yet. */
    reserveKeys: (count) => {
      reservedCount += count;
    },
    /**
     * Removes up to `removedMax` rows of a range whose time is before `keptFromMs`. That time is the whole number
     * in a row's first field, or follows a prefix in ASCII. `spareKeys` does not count these rows, so no further
     * key can be used afterward.
     * @returns The last key that it has seen, or null if no further row has the prefix.
     */
    removeExpired: ({ prefix, from, limit, removedMax, keptFromMs, isTimeInKey = false }) => {
      const timeAt = isTimeInKey ? prefix.length : 0;
      const text = native(stringify([prefix, from, limit]), limit, removedMax, timeAt, keptFromMs);
      const end = text.lastIndexOf('\n') + 1;
      hiddenLines.push(text.slice(0, end));
      return end === text.length ? null : parse(text.slice(end));
    },
  };
}
