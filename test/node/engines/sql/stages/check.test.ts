// Goal: jobs are accepted as the stages of a query only if each ran the plan on exactly the right input.
// Method: plan a query that scans one table twice. Make up the values that honest jobs would have,
// without running the engine, and break one condition at a time.

import { describe, expect, test } from 'vitest';
import { currentVersions } from '../../../../../node/engines/sql/features.ts';
import { parseQuery } from '../../../../../node/engines/sql/planner/parse.ts';
import type { Choose } from '../../../../../node/engines/sql/planner/stages/choices.ts';
import { stagePlanner } from '../../../../../node/engines/sql/planner/stages/plan.ts';
import {
  type Stage,
  sourcesOf,
  stageParameters,
} from '../../../../../node/engines/sql/planner/stages/stage.ts';
import {
  checkExchange,
  checkStages,
  type ProvedJob,
} from '../../../../../node/engines/sql/stages/check.ts';
import {
  addSums,
  type PieceSum,
  partitionsSum,
  pieceCountMax,
  sumDigest,
} from '../../../../../node/engines/sql/stages/exchange.ts';
import { joinBytes, utf8 } from '../../../../../protocol/bytes.ts';
import { sha256 } from '../../../../../protocol/crypto/hash.ts';
import { elementSum } from '../../../../support/spec/stage-cases.ts';

const query = parseQuery(
  'select b.v, sum(a.v) from a join b using (k) where a.v > (select min(v) from a) group by 1',
);
const columns = ['k', 'v'].map((name) => ({ name, type: 'integer' as const }));
const tables = query.tables.map((name) => ({ name, columns }));
const partitionJoin: Choose = (_, ask) => {
  const question = ask();
  if (question.kind === 'join') return Math.max(0, question.methods.indexOf('partition'));
  return question.kind === 'partitions' && question.rows.length > 1 ? 2 : 0;
};
const { stages, claim } = stagePlanner(query, tables, {}, currentVersions).plan(partitionJoin);

const result = utf8('the result');
const nothing = addSums([]);
const foreign = elementSum(1, utf8('a foreign piece'));
const pieces = new Map(stages.map(({ id }) => [id, elementSum(1, utf8(id))]));
const writtenBy = (...some: readonly Stage[]): PieceSum =>
  addSums(some.map(({ id }) => pieces.get(id)!));
const readBy = (stage: Stage): PieceSum =>
  addSums([writtenBy(...sourcesOf(stage, false)), partitionsSum(stage.partitionsRead)]);

function laneValue(read: PieceSum, written: PieceSum): Uint8Array {
  const sums = [read, written].flatMap(({ words, count }) => [words, BigUint64Array.of(count)]);
  return joinBytes([Uint8Array.of(0), ...sums.map(({ buffer }) => new Uint8Array(buffer))]);
}

/** Each stage but the last has two jobs, and the second job has two lanes. */
const honest = stages.map((stage): readonly ProvedJob[] => {
  const parameters = stageParameters(stage, sumDigest(writtenBy(...sourcesOf(stage, true))), claim);
  const job = (items: number, ...values: Uint8Array[]): ProvedJob => ({
    parameters,
    root: sha256(utf8(`${stage.tables[0]?.name} ${items}`)),
    items,
    values,
  });
  if (stage.kind === 'last') return [job(1, result)];
  return [
    job(2, laneValue(readBy(stage), nothing)),
    job(3, laneValue(nothing, nothing), laneValue(nothing, writtenBy(stage))),
  ];
});

const joinAt = stages.findIndex(({ partitionsRead }) => partitionsRead === 3);
const [, secondScanAt] = stages.flatMap(({ kind, tables: [table] }, at) =>
  kind === 'scan' && table!.name === 'a' ? [at] : [],
);
const lastAt = stages.length - 1;

type Change = (jobs: readonly ProvedJob[]) => readonly ProvedJob[];
const faultWith = (at: number, change: Change): string | null =>
  checkStages(claim, honest.with(at, change(honest[at]!))).fault;
const inLastJob =
  (changes: Partial<ProvedJob>): Change =>
  (jobs) =>
    jobs.with(-1, { ...jobs.at(-1)!, ...changes });
const addLane =
  (value: Uint8Array): Change =>
  (jobs) =>
    inLastJob({ values: [...jobs.at(-1)!.values, value] })(jobs);

test('accepts honest jobs, and returns the result and the input of each table', () => {
  const inputOf = (name: string) =>
    [2, 3].map((items) => ({ root: sha256(utf8(`${name} ${items}`)), items }));
  expect(checkStages(claim, honest)).toEqual({
    fault: null,
    warnings: [],
    result,
    rowOrder: 'sorted',
    labels: stages.map(({ label }) => label),
    scans: new Map(['a', 'b'].map((name) => [name, inputOf(name)])),
  });
});

test.each<[string, string | RegExp, string, string]>([
  ['is not JSON', '{', '', 'damaged'],
  ['has a second query', '{', '{"query":"select 1",', 'damaged'],
  ['has an invalid query', 'select', 'selec', 'cannot be planned'],
  ['has another query', 'a.v >', 'a.v <', 'did not run what the query needs'],
  ['has a comment added', 'select', '/* audited */ select', 'did not run what the query needs'],
  ['renames one table', '"name":"b"', '"name":"c"', 'other tables'],
  ['lacks a table', /,\{"name":"b".*?\}/, '', 'other tables'],
  ['has an unused choice', /\]\}$/, ',0]}', 'more choices'],
  ['lacks a choice', /,\d+\]\}$/, ']}', 'is invalid'],
])('refutes a claim that %s', (_, from, to, fault) => {
  const changed = utf8(new TextDecoder().decode(claim).replace(from, to));
  expect(checkStages(changed, honest).fault).toContain(fault);
});

test('refutes a claim whose options contradict its query', () => {
  const text = "select count(*) from read_csv('a', delim = ';')";
  const plan = stagePlanner(
    parseQuery(text),
    [{ name: 'a', columns }],
    { delimiter: ',' },
    currentVersions,
  );
  expect(checkStages(plan.plan(() => 0).claim, []).fault).toContain('different values');
});

test('refutes a missing or an extra stage', () => {
  for (const proved of [honest.slice(0, -1), [...honest, honest[0]!]])
    expect(checkStages(claim, proved).fault).toBe(
      `the query has ${stages.length} stages, but the receipt has ${proved.length}`,
    );
});

describe.each([...stages.keys()])('refutes stage %i', (at) => {
  test('without a job', () => {
    expect(faultWith(at, () => [])).toBe(`stage ${at + 1} has no job`);
  });

  test('if one job had another broadcast table', () => {
    const parameters = stageParameters(stages[at]!, sumDigest(foreign), claim);
    expect(faultWith(at, inLastJob({ parameters }))).toBe(
      `stage ${at + 1} did not run what the query needs`,
    );
  });
});

test.each<[string, Change]>([
  ['two jobs', (jobs) => [...jobs, { ...jobs[0]!, values: [] }]],
  ['two items', inLastJob({ items: 2 })],
  ['two lanes', addLane(result)],
])('refutes a last stage with %s', (_, change) => {
  expect(faultWith(lastAt, change)).toContain('more than one item');
});

describe('refutes a join that', () => {
  const misread = 'did not read exactly what the stages before it wrote';
  const stage = stages[joinAt]!;
  const [left, right] = sourcesOf(stage, false).map((source) => writtenBy(source));
  const counted = (count: bigint): PieceSum => ({ ...nothing, count });

  test.each<[string, PieceSum[]]>([
    ['left out a piece', [left!, partitionsSum(3)]],
    ['read one piece in place of another', [left!, left!, partitionsSum(3)]],
    ['read a foreign piece', [readBy(stage), foreign]],
    ['left out a partition', [left!, right!, partitionsSum(2)]],
    ['has the right sum with another count', [readBy(stage), counted(1n)]],
  ])('%s', (_, sums) => {
    const values = [laneValue(addSums(sums), nothing)];
    expect(faultWith(joinAt, (jobs) => jobs.with(0, { ...jobs[0]!, values }))).toBe(
      `stage ${joinAt + 1} ${misread}`,
    );
  });

  test.each<[string, Uint8Array, string]>([
    ['has a truncated value', laneValue(nothing, nothing).subarray(0, -1), 'without sums'],
    ['has a value of another kind', laneValue(nothing, nothing).with(0, 1), 'without sums'],
    ['read too many pieces', laneValue(counted(pieceCountMax), nothing), 'too many pieces'],
    ['wrote too many pieces', laneValue(nothing, counted(pieceCountMax)), 'too many pieces'],
  ])('%s', (_, value, fault) => {
    expect(faultWith(joinAt, addLane(value))).toContain(fault);
  });
});

test('a stage may read and write 2^24 pieces, but no more', () => {
  const full = { ...foreign, count: 2n ** 24n };
  const over = { ...foreign, count: full.count + 1n };
  expect(checkExchange(full, 0, [laneValue(full, full)])).toEqual(full);
  expect(checkExchange(over, 0, [laneValue(over, full)])).toContain('too many pieces');
  expect(checkExchange(full, 0, [laneValue(full, over)])).toContain('too many pieces');
});

test('refutes a stage that did not read all that an earlier stage wrote', () => {
  for (let at = 0; at < lastAt; at++)
    expect(faultWith(at, addLane(laneValue(nothing, foreign)))).toContain('did not');
});

test.each<[string, Change]>([
  ['other rows in as many items', inLastJob({ root: sha256(utf8('other rows')) })],
  ['the same root with another number of items', inLastJob({ items: 4 })],
  ['its jobs in another order', (jobs) => jobs.toReversed()],
  ['an extra job', (jobs) => [...jobs, { ...jobs[0]!, values: [laneValue(nothing, nothing)] }]],
])('refutes a second scan of a table with %s', (_, change) => {
  expect(faultWith(secondScanAt!, change)).toBe(
    `stage ${secondScanAt! + 1} read other rows of its table than an earlier stage`,
  );
});
