// Goal: every value that the rules can put in the state can be written, and read back after a restart.
// Method: for each kind of key, write the largest value through the ledger's accessors and read it from
// a copy of its bytes. The test fails if a kind has no such value, or if a key has no kind.

import { readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { expect, test } from 'vitest';
import { CodecError } from '../../../protocol/codec/error.ts';
import { machineStore } from '../../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import {
  readStateKey,
  type StateKeyKind,
  stateKeyKinds,
} from '../../../protocol/ledger/state-entry.ts';
import { emptyMap, mapEntries, mapUpdate } from '../../../protocol/merkle/map.ts';
import * as limit from '../../../protocol/params.ts';
import {
  closed,
  type Largest,
  largest,
  oldRecord,
  times,
} from '../../support/ledger/largest-values.ts';
import { projectFiles } from '../../support/project-files.ts';

function writeAndRead([place, written]: Largest): readonly (StateKeyKind | undefined)[] {
  const cursor = new StateCursor(emptyMap);
  place(machineStore(cursor)).set(written as never);
  // Copy the bytes, because written values are cached by the identity of their bytes.
  const entries = [...mapEntries(cursor.finish())].map((one) => ({
    key: one.key,
    value: one.value.slice(),
  }));
  const read = place(machineStore(new StateCursor(mapUpdate(emptyMap, entries)))).get();
  expect(isDeepStrictEqual(read, written)).toBe(true);
  return entries.map(({ key }) => readStateKey(key)?.kind);
}

test.each(stateKeyKinds)('the largest values under %s are read back', (kind) => {
  expect(largest[kind].length).toBeGreaterThan(0);
  for (const one of largest[kind]) expect(writeAndRead(one)).toContain(kind);
});

test('a record with one lane for each possible seat does not fit with maximal numbers', () => {
  const [place] = largest.job[0]!;
  const lanes = times(limit.seatCountMax, closed);
  expect(() => writeAndRead([place, { ...oldRecord, lanes }])).toThrow(CodecError);
});

test('every key that the ledger uses has a known kind', () => {
  const root = new URL('../../../', import.meta.url);
  const named = projectFiles('protocol/ledger/**/*.ts')
    .flatMap((path) => [
      ...readFileSync(new URL(path, root), 'utf8').matchAll(
        /(?:utf8\(|stateKey\(|indexTime\(cursor, |keptTag = )['`]([a-z][\w-]*)/g,
      ),
    ])
    .map(([, kind]) => kind);
  expect(new Set(named)).toEqual(new Set(stateKeyKinds));
});
