// Goal: a query of an unknown planner or reader gives CANNOT TELL, and is never refuted or shown.
// Method: honest seats sign the jobs of a query whose receipt names other versions.
import { expect, test } from 'vitest';
import { verify } from '../../../node/client/index.ts';
import { sqlEngine } from '../../../node/engines/sql/engine.ts';
import {
  currentVersions,
  legacyVersions,
  unknownVersion,
} from '../../../node/engines/sql/features.ts';
import { knownEngine } from '../../../node/engines/sql/versions.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { singleJobWith, stagedWith } from '../../support/receipt/future-query.ts';

const reportOf = async (receipt: Promise<Uint8Array>) => verify(await receipt, { trust: 'dev' });
const nextPlanner = { ...currentVersions, planner: currentVersions.planner + 1 };
const nextReader = { ...currentVersions, reader: currentVersions.reader + 1 };
const kinds = [
  ['in stages', stagedWith],
  ['of one job', singleJobWith],
] as const;

test.each(kinds)('a query %s verifies with the current versions', async (_, receiptWith) => {
  expect(await reportOf(receiptWith(currentVersions))).toMatchObject({
    verdict: 'verified',
    sql: { ...currentVersions, query: 'select sum(v) from t' },
  });
});

test.each(kinds)('a query %s with an unknown version gives CANNOT TELL', async (_, receiptWith) => {
  for (const [stated, built, part] of [
    [nextPlanner, nextPlanner, 'planner'],
    [nextReader, currentVersions, 'reader'],
  ] as const)
    expect(await reportOf(receiptWith(stated, built))).toMatchObject({
      verdict: 'cannot-tell',
      code: 'AUDIT_UNKNOWN_ENGINE',
      reason: expect.stringContaining(`version ${stated[part]} of the SQL ${part}`),
      result: null,
    });
});

test('a claim cannot select a known planner that does not go with its engine', async () => {
  const stated = { ...currentVersions, planner: legacyVersions.planner };
  expect(await reportOf(stagedWith(stated, currentVersions))).toMatchObject({
    verdict: 'refuted',
    code: 'AUDIT_STAGES',
    audit: { question: null },
  });
  expect(await reportOf(singleJobWith(stated, currentVersions))).toMatchObject({
    sql: { query: null },
  });
});

test('each combination of versions has its own engine bytes', async () => {
  const engines = await Promise.all([currentVersions, nextPlanner, nextReader].map(sqlEngine));
  expect(new Set(engines.map((bytes) => hex(sha256(bytes)))).size).toBe(3);
  expect(engines.map((bytes) => knownEngine(bytes) !== undefined)).toEqual([true, false, false]);
});

test.each([
  ['{"version":99}', 'version 99 of the SQL engine'],
  ['{"version":2,"planner":"99"}', null],
  ['{"version":1}', null],
  ['null', null],
  ['{', null],
])('the unknown version in %s is %s', (json, expected) => {
  expect(unknownVersion(utf8(json))).toBe(expected);
});
