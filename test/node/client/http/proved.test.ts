// Goal: a read accepts exactly the answers that are as recent as what the client has verified and requires.
// Method: one state, and answers on both sides of each bound.
import { expect, test } from 'vitest';
import {
  type AnswerPoint,
  lagCheck,
  noteVersion,
  nothingProved,
  type Recency,
} from '../../../../node/client/http/proved.ts';

const table = Uint8Array.of(1);
const other = Uint8Array.of(2);

test.each<[Recency, AnswerPoint, boolean]>([
  [{}, { version: 5, timeMs: 100 }, true],
  [{}, { version: 5, timeMs: 99 }, false],
  // A block past the end of an epoch can have a later time, and lack the write.
  [{}, { version: 4, timeMs: 101 }, false],
  [{ minVersion: 6 }, { version: 5, timeMs: 100 }, false],
  [{ at: 3 }, { version: 3, timeMs: 1 }, true],
  [{ at: 3 }, { version: 2, timeMs: 100 }, false],
  [{ at: 9 }, { version: 5, timeMs: 100 }, true],
])(
  'after version 5 at the time 100, with %j, the answer %j passes: %s',
  (recency, found, passes) => {
    const proved = { ...nothingProved(), timeMs: 100 };
    for (const version of [5, 2]) noteVersion(proved, table, version);
    noteVersion(proved, other, 50);
    const lagOf = lagCheck(proved, table, recency);
    // This write ends while the read is under way.
    noteVersion(proved, table, 6);
    proved.timeMs = 200;
    expect(lagOf(found) === null).toBe(passes);
  },
);
