// Goal: a submitter who moves the rows between stages cannot get a wrong result verified.
// Method: run one plan on the real engine, honestly and with each cheat. Either the engine traps, or
// honest seats sign the jobs, and both our verifier and spec/check.py refute the receipt.
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { nativeSuite } from '../../../../../node/base/crypto.ts';
import { verify } from '../../../../../node/client/index.ts';
import { sqlEngine } from '../../../../../node/engines/sql/engine.ts';
import { legacyVersions } from '../../../../../node/engines/sql/features.ts';
import type { Choose } from '../../../../../node/engines/sql/planner/stages/choices.ts';
import { type Stage, sourcesOf } from '../../../../../node/engines/sql/planner/stages/stage.ts';
import { checkStages, type ProvedJob } from '../../../../../node/engines/sql/stages/check.ts';
import { stageProgram } from '../../../../../node/engines/sql/stages/engine-program.ts';
import {
  addSums,
  fillerItem,
  isSameSum,
  partitionsSum,
  pieceHeadBytes,
  sumsOf,
} from '../../../../../node/engines/sql/stages/exchange.ts';
import { auditStaged } from '../../../../../node/verifier/sql/staged-audit.ts';
import { utf8 } from '../../../../../protocol/bytes.ts';
import { hash } from '../../../../../protocol/crypto/hash.ts';
import { stream } from '../../../../../protocol/crypto/stream.ts';
import { stagedCodec } from '../../../../../protocol/receipt/job/staged.ts';
import { devTrust } from '../../../../../protocol/receipt/trust/trust.ts';
import { Reader } from '../../../../../protocol/wasm/reader.ts';
import { newPlace, packageRoot } from '../../../../support/cli/anwansi-process.ts';
import { devWorld } from '../../../../support/ledger/world.ts';
import {
  type Deviation,
  mapStage,
  piecesIn,
  plannedQuery,
  runPlanned,
  stagedReceipt,
} from '../../../../support/receipt/staged-scene.ts';
import { reachEveryLine } from '../../../../support/spec/lines.ts';
import { elementSum } from '../../../../support/spec/stage-cases.ts';
import { closeItem, type OpenItem, randomChoices, shuffled } from './local.ts';

reachEveryLine('stages', { I22: 'staged-copies.test.ts reruns the stages' });
const { directory, remove } = newPlace();
afterAll(remove);
const slow = { timeout: 240_000 };

const csv = (header: string, length: number, row: (at: number) => unknown): string =>
  [header, ...Array.from({ length }, (_, at) => row(at)), ''].join('\n');
const files = {
  a: csv('k,v', 24, (at) => [at % 7 === 6 ? '' : at % 12, at]),
  b: csv('k,name', 10, (at) => [at + 4, ['Ama', 'ama', 'Kofi'][at % 3]]),
};
const query =
  'select name, sum(v) from a join b using (k) where v > (select min(v) from a) group by name';

/** Partitions the join, and merges the groups in the last stage. */
const partitioning =
  (count: number): Choose =>
  (_, ask) => {
    const question = ask();
    if (question.kind === 'join') return Math.max(0, question.methods.indexOf('partition'));
    return question.kind === 'partitions' && question.rows.length > 1 ? count - 1 : 0;
  };

const plan = await plannedQuery(query, files, partitioning(3));
const honest = runPlanned(plan);
const joinStage = plan.stages.find(({ partitionsRead }) => partitionsRead === 3)!;
const joinAt = plan.stages.indexOf(joinStage);
const mixedStage = plan.stages.find(
  (stage) => sourcesOf(stage, true).length * sourcesOf(stage, false).length > 0,
)!;
const lastStage = plan.stages.at(-1)!;

const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);
const edited = (bytes: Uint8Array, from: string | RegExp, to: string): Uint8Array =>
  utf8(textOf(bytes).replace(from, to));
const resultOf = (jobs: ProvedJob[][]): string => textOf(jobs.at(-1)![0]!.values[0]!);
const setWord = (bytes: Uint8Array, at: number, word: number): Uint8Array => {
  new DataView(bytes.buffer, bytes.byteOffset).setUint32(at, word, true);
  return bytes;
};
const flipLast = (piece: Uint8Array) => piece.fill(piece.at(-1)! ^ 1, -1);

type Items = [OpenItem, OpenItem, ...OpenItem[]];
const packing = (target: Stage, change: (items: Items) => unknown): Deviation => ({
  pack: (items, stage) => stage === target && change(items as Items),
});
const inJoin = (change: (items: Items) => unknown): Deviation => packing(joinStage, change);
const withItems = (target: Stage, change: (items: Uint8Array[]) => Uint8Array[]): Deviation => ({
  items: (items, stage) => (stage === target ? change(items) : items),
});
const eachRow = (items: Uint8Array[]): Uint8Array[] =>
  items.flatMap((item) =>
    textOf(item)
      .match(/.*\n/g)!
      .map((row) => utf8(row)),
  );
const ran = (deviation: Deviation) => () => stagedReceipt(plan.claim, runPlanned(plan, deviation));

test.each<[string, Deviation, string]>([
  [
    'a piece moved to another partition',
    inJoin(([a, b]) => b.own.push(a.own.pop()!)),
    'another partition',
  ],
  [
    'a partition listed twice in one item',
    inJoin(([a]) => a.partitions.push(0)),
    'invalid partition',
  ],
  ['a partition that does not exist', inJoin(([a]) => a.partitions.push(3)), 'invalid partition'],
  [
    'an item without a partition',
    inJoin((items) => items.push({ ...items[0], partitions: [], own: [] })),
    'no partition',
  ],
  ['a piece of another stage', inJoin(([a]) => setWord(a.own[0]!, 12, 0)), 'another stage'],
  [
    'a broadcast piece among the own ones',
    packing(mixedStage, ([a]) => a.own.push(a.broadcast[0]!)),
    'another stage',
  ],
  [
    'an own piece among the broadcast ones',
    packing(mixedStage, ([a]) => a.broadcast.push(a.own.pop()!)),
    'another stage',
  ],
  ['an incomplete broadcast table', packing(mixedStage, ([a]) => a.broadcast.pop()), 'incomplete'],
  [
    'a doubled broadcast piece',
    packing(lastStage, ([a]) => a.broadcast.push(a.broadcast[0]!)),
    'incomplete',
  ],
  [
    'a changed broadcast piece',
    packing(lastStage, ([a]) => flipLast(a.broadcast[0]!)),
    'incomplete',
  ],
  [
    'an own piece in the last stage',
    packing(lastStage, ([a]) => a.own.push(a.broadcast[0]!)),
    'another stage',
  ],
  ['a filler as the last item', withItems(lastStage, () => [fillerItem]), 'cut off'],
  ...[0, pieceHeadBytes - 1, 2 ** 20, 2 ** 32 - 1].map((length): [string, Deviation, string] => [
    `a piece that claims ${length} bytes`,
    inJoin(([a]) => setWord(a.own[0]!, 0, length)),
    'cut off',
  ]),
  [
    'an item that claims 2^30 partitions',
    withItems(joinStage, ([a]) => [setWord(a!, 0, 2 ** 30)]),
    'cut off',
  ],
  [
    'own pieces that end beyond the item',
    withItems(joinStage, ([a]) => [setWord(a!, 8, 2 ** 32 - 12)]),
    'cut off',
  ],
])('the engine traps on %s', (_, deviation, message) => {
  expect(() => runPlanned(plan, deviation)).toThrow(message);
});

const otherRun = runPlanned(
  await plannedQuery(query, { ...files, a: `${files.a}5,99\n` }, partitioning(3)),
);
const otherPlan = await plannedQuery(query, files, partitioning(2));
const assembled = (jobs: ProvedJob[][]) => () => stagedReceipt(plan.claim, jobs);
const claimed = (from: string | RegExp, to: string) => () =>
  stagedReceipt(edited(plan.claim, from, to), honest);
const scansOfA = plan.stages.filter(
  ({ kind, tables }) => kind === 'scan' && tables[0]!.name === 'a',
);
const misread = 'did not read exactly';
const otherWork = 'did not run what the query needs';

/** The join as two jobs, which have these partitions. */
function inTwoJobs(...groups: number[][]) {
  const only = (numbers: number[]) =>
    withItems(joinStage, (items) => numbers.map((at) => items[at]!));
  return assembled(
    honest.with(
      joinAt,
      groups.flatMap((numbers) => runPlanned(plan, only(numbers))[joinAt]!),
    ),
  );
}

function ofTwoNetworks(): Uint8Array {
  const own = stagedCodec.decode(stagedReceipt(plan.claim, honest));
  const other = stagedCodec.decode(stagedReceipt(plan.claim, honest, { world: devWorld(5) }));
  return stagedCodec.encode({ ...own, stages: own.stages.with(1, other.stages[1]!) });
}

/** A name, a receipt, and a part of the reason why it is refuted; null for the honest twins. */
const receipts: [string, () => Uint8Array, string | null][] = [
  ['the honest run', ran({}), null],
  [
    'items and pieces in another order',
    ran(inJoin((items) => items.reverse().map(({ own }) => own.reverse()))),
    null,
  ],
  [
    'two partitions in one item',
    ran(
      inJoin((items) =>
        items.splice(0, 2, {
          ...items[0],
          partitions: [1, 0],
          own: [...items[0].own, ...items[1].own],
        }),
      ),
    ),
    null,
  ],
  ['a stage in two jobs', inTwoJobs([0], [1, 2]), null],
  ['a partition in two jobs', inTwoJobs([0, 1], [1, 2]), misread],
  ['a piece left out', ran(inJoin(([a]) => a.own.pop())), misread],
  ['a piece doubled', ran(inJoin(([a]) => a.own.push(a.own[0]!))), misread],
  ['a piece changed', ran(inJoin(([a]) => flipLast(a.own[0]!))), misread],
  ['a piece in place of another', ran(inJoin(([a]) => a.own.fill(a.own[0]!))), misread],
  [
    'a piece relabeled for another partition',
    ran(inJoin(([a, b]) => b.own.push(setWord(a.own.pop()!, 4, 1)))),
    misread,
  ],
  [
    'a piece relabeled for the other table',
    ran(inJoin(([a]) => a.own[0]!.set(a.own.at(-1)!.subarray(12, 44), 12))),
    misread,
  ],
  ['a partition left out', ran(inJoin((items) => items.pop())), misread],
  [
    'a partition cut in two',
    ran(inJoin((items) => items.push({ ...items[0], own: [items[0].own.pop()!] }))),
    misread,
  ],
  ['only fillers', ran(withItems(joinStage, () => [fillerItem])), misread],
  [
    'two scans of one table with different rows',
    ran(withItems(scansOfA[1]!, (items) => eachRow(items).slice(1))),
    'other rows',
  ],
  [
    'two items in the last stage',
    ran(withItems(lastStage, ([a]) => [a!, a!])),
    'more than one item',
  ],
  [
    'a stage of a run on other data',
    assembled(honest.with(joinAt, otherRun[joinAt]!)),
    `stage ${joinAt + 1}`,
  ],
  ['the result of a run on other data', assembled(honest.with(-1, otherRun.at(-1)!)), otherWork],
  [
    'a second last job',
    assembled(honest.with(-1, [...honest.at(-1)!, ...honest.at(-1)!])),
    'more than one item',
  ],
  ['a missing receipt', assembled(honest.slice(1)), 'stages, but'],
  ['a missing last stage', assembled(honest.slice(0, -1)), 'stages, but'],
  ['an extra stage', assembled([honest[0]!, ...honest]), 'stages, but'],
  ['stages in reverse order', assembled(honest.toReversed()), otherWork],
  ['another query', claimed('sum(v)', 'max(v)'), otherWork],
  ['a comment added to the query', claimed('select', '/* audited */ select'), otherWork],
  ['other options', claimed('"options":{}', '"options":{"headerLine":2}'), otherWork],
  ['another choice', () => stagedReceipt(otherPlan.claim, honest), otherWork],
  [
    'a failed job',
    () => stagedReceipt(plan.claim, honest, { program: { failing: 0 } }),
    'the job failed',
  ],
  [
    'generated items',
    () =>
      stagedReceipt(plan.claim, honest, {
        job: { cut: 'generated', input: { kind: 'generated', items: 1 } },
      }),
    'no input',
  ],
  ['jobs of two networks', ofTwoNetworks, 'different network'],
];

const conclusionOf = (bytes: Uint8Array) =>
  auditStaged(bytes, devTrust, { suite: nativeSuite }).conclusion;
const hasPython =
  spawnSync('python3', ['-c', 'import sys; sys.exit(sys.version_info < (3, 11))']).status === 0;

function pythonExitCode(bytes: Uint8Array): number | null {
  const file = join(directory, 'staged.receipt');
  writeFileSync(file, bytes);
  return spawnSync('python3', [join(packageRoot, 'spec/check.py'), file, '--trust', 'dev'], slow)
    .status;
}

test.for(receipts)('%s', ([, make, reason]) => {
  const bytes = make();
  const { verdict, findings, result } = conclusionOf(bytes);
  expect(verdict).toBe(reason === null ? 'verified' : 'refuted');
  expect(result && textOf(result)).toBe(reason === null ? resultOf(honest) : null);
  expect(findings.at(-1)!.because).toContain(reason ?? 'read exactly');
  // Python is optional, because using the network does not need it.
  if (hasPython) expect(pythonExitCode(bytes)).toBe(reason === null ? 0 : 4);
});

describe('with a last stage that commits to the false claim', () => {
  test.each<[string, string | RegExp, string, string]>([
    ['another query', 'v >', 'v <', otherWork],
    ['a hidden marker for NULL', /"nulls":\[.*?\]/, '"nulls":["23"]', 'damaged'],
    ['an unknown option', '"options":{}', '"options":{"audited":true}', 'damaged'],
    ['a second query', '{', '{"query":"select 1",', 'damaged'],
    ['another type', '["v","I-"]', '["v","T-"]', otherWork],
    ['a table that the query does not name', '"name":"b"', '"name":"c"', 'other tables'],
    ['an unused choice', /\]\}$/, ',0]}', 'more choices'],
    ['a missing choice', /,\d+\]\}$/, ']}', 'invalid'],
    ['a fractional choice', '"choices":[0', '"choices":[0.5', 'invalid'],
  ])('refutes %s', (_, from, to, fault) => {
    const claim = edited(plan.claim, from, to);
    expect(checkStages(claim, runPlanned({ ...plan, claim })).fault).toContain(fault);
  });
});

test('refutes a changed statement under the id of the planned stage', () => {
  const jobs = runPlanned(plan, { parameters: (bytes) => edited(bytes, '>', '<') });
  expect(resultOf(jobs)).not.toBe(resultOf(honest));
  expect(checkStages(plan.claim, jobs).fault).toContain(otherWork);
});

test('a damaged claim gives a fault, never an error', () => {
  const tokens = textOf(plan.claim).match(/\w+|\W/g)!;
  const { below } = stream(hash('dev', 'claims'));
  for (let round = 0; round < 1_000; round++) {
    const claim = tokens
      .toSpliced(
        below(tokens.length),
        below(20) >> below(5),
        ...tokens.slice(below(tokens.length)).slice(0, below(3)),
      )
      .join('');
    expect(checkStages(utf8(claim), honest).fault === null, claim).toBe(claim === tokens.join(''));
  }
});

test('shows no query for a program that is not the stage engine', async () => {
  for (const program of [
    await sqlEngine(),
    stageProgram(await sqlEngine(legacyVersions)),
    utf8('x'),
  ]) {
    const report = await verify(stagedReceipt(plan.claim, honest, { program: { program } }), {
      trust: 'dev',
    });
    expect(report).toMatchObject({ code: 'AUDIT_UNKNOWN_ENGINE', result: null, facts: [] });
  }
});

test('losses that each meet the policy can exceed it together', () => {
  const bytes = stagedReceipt(plan.claim, honest, { job: { lossExponent: 1 } });
  expect(conclusionOf(bytes).code).toBe('AUDIT_POLICY');
  if (hasPython) expect(pythonExitCode(bytes)).toBe(5);
});

test("rows that are added to every scan are found with the reader's files", async () => {
  const input = Object.entries(files).map(([name, text]) => ({ name, data: utf8(text) }));
  const codeWith = async (extra: Uint8Array) => {
    const bytes = ran({
      items: (items, stage) => (scansOfA.includes(stage) ? [...items, fillerItem, extra] : items),
    })();
    return (await verify(bytes, { trust: 'dev', input })).code;
  };
  expect(await codeWith(fillerItem)).toBeNull();
  expect(await codeWith(utf8('5\t99\n'))).toBe('AUDIT_OTHER_INPUT');
});

test('forged cells and lengths inside a piece cannot change the sum that was read', async () => {
  const grouped = await plannedQuery(
    'select name, sum(v), max(name), count(distinct v) from a join b using (k) group by k, name',
    files,
    partitioningAll,
  );
  const firstItems = new Map<Stage, OpenItem>();
  const jobs = runPlanned(grouped, {
    pack: ([item], stage) => stage.partitionsRead > 1 && firstItems.set(stage, item!),
  });
  // One stage reads rows, and the other reads partial groups.
  expect(firstItems.size).toBe(2);
  const { below } = stream(hash('dev', 'forged lengths'));
  const sumOf = (pieces: Uint8Array[]) => addSums(pieces.map((piece) => elementSum(1, piece)));
  for (const [stage, item] of firstItems) {
    const { parameters } = jobs[grouped.stages.indexOf(stage)]![0]!;
    const untouched = mapStage(parameters, closeItem(item));
    expect(isSameSum(sumsOf(untouched)!.written, sumOf(piecesIn(untouched)))).toBe(true);
    let survived = 0;
    for (let round = 0; round < 150; round++) {
      const own = item.own.map((piece) => piece.slice());
      const piece = own[below(own.length)]!;
      const at = pieceHeadBytes + below(piece.length - pieceHeadBytes - 4);
      // The tags of strings and blobs, in groups and in rows.
      piece[at] = [3, 4, 17, 18, 127, below(256)][below(6)]!;
      if (below(3) > 0) setWord(piece, at + 1, (below(2) === 0 ? 1 : -1) * below(2 ** below(20)));
      const value = await (async () =>
        mapStage(parameters, closeItem({ ...item, own }), 10n ** 8n))().catch(() => null);
      if (value === null) continue;
      survived++;
      expect(isSameSum(sumsOf(value)!.read, addSums([sumOf(own), partitionsSum(1)]))).toBe(true);
    }
    expect(survived).toBeGreaterThan(10);
  }
});

test('the compiler gave one function enough locals to hold the sum that was read', () => {
  const module = new Reader(
    readFileSync(join(packageRoot, 'programs/runtime/sql/side.wasm')).subarray(8),
  );
  const codeSection = 10;
  const vectorType = 123;
  while (module.byte() !== codeSection) module.skip(module.u32());
  module.u32();
  const vectorCounts = Array.from({ length: module.u32() }, () => {
    const body = module.part(module.u32());
    const groups = Array.from({ length: body.u32() }, () => [body.u32(), body.byte()] as const);
    return groups.reduce((sum, [count, type]) => sum + (type === vectorType ? count : 0), 0);
  });
  expect(16 * Math.max(...vectorCounts)).toBeGreaterThanOrEqual(addSums([]).words.byteLength);
});

function partitioningAll(...[count, ask]: Parameters<Choose>): number {
  return ask().kind === 'partitions' ? 1 : partitioning(2)(count, ask);
}

test('in file order, pieces cannot be swapped, and a table cannot be several items', async () => {
  const long = { a: csv('name', 200, (at) => `${'x'.repeat(500)}${at}`) };
  const ordered = await plannedQuery(
    'select group_concat(substr(name, 501)) from a',
    long,
    () => 1,
  );
  expect(checkStages(ordered.claim, runPlanned(ordered))).toMatchObject({ rowOrder: 'file' });
  for (const deviation of [
    packing(ordered.stages.at(-1)!, ([a]) => a.broadcast.reverse()),
    withItems(ordered.stages[0]!, (items) => eachRow(items).slice(0, 2)),
  ])
    expect(() => runPlanned(ordered, deviation)).toThrow('out of order');
});

test('refutes an item whose rows did not fit into its value', async () => {
  const faultFor = async (bytes: number) => {
    const wide = await plannedQuery(
      `select max(length(x)) from (select printf('%.${bytes}c', k) x from a union all select 'y')`,
      files,
    );
    return checkStages(
      wide.claim,
      runPlanned({ ...wide, stages: wide.stages.slice(0, 1) }).concat(
        wide.stages.slice(1).map(() => []),
      ),
    ).fault;
  };
  expect(await faultFor(10)).toBe('stage 2 has no job');
  expect(await faultFor(1_000_000)).toContain('stage 1 has too many pieces');
});

test.for([
  'select count(*), sum(v) from a join b using (k) where v < 0',
  'select a.k, b.k, v from a full join b on a.k = b.k and v > 9',
  'select name, count(v) from b left join a on a.k < b.k - 8 group by name',
  'select name, v from a right join b using (k) union all select 1, count(*) from a union all select 2, 3',
  'select v, (select name from b where b.k >= a.k) from a where k not in (select k + 3 from b)',
  'select name collate nocase, group_concat(v), k from a join b using (k) group by 1',
  'select v, row_number() over (partition by name order by k / 4) from a left join b using (k)',
  'select distinct case v % 3 when 0 then 0 when 1 then 0.0 else -0.0 end from a join b using (k)',
  'select x from (select iif(v % 2, 1, 1.0) x from a join b using (k) limit 3), (select 1 from b limit 1)',
  'select count(distinct v), count(distinct name), count(*) from a, b where not exists (select 1 from a c where c.v = b.k * 2)',
])('no choice and no accepted packing changes the result of: %s', async (text) => {
  const expected = resultOf(runPlanned(await plannedQuery(text, files)));
  const { below } = stream(hash('dev', 'packing', text));
  const pack = (items: OpenItem[], { kind, partitionsRead }: Stage): void => {
    const { broadcast } = items[0]!;
    const groups = [...Map.groupBy(items.splice(0), () => below(3)).values()];
    const isSpread = kind !== 'last' && partitionsRead === 0;
    // A stage without partitions accepts any number of empty items, including none.
    for (const group of isSpread ? [...groups, [], []] : groups) {
      const own = shuffled(
        below,
        group.flatMap((item) => item.own),
      );
      if (isSpread && own.length === 0 && below(3) > 0) continue;
      items.push({
        partitions: group.flatMap((item) => item.partitions),
        own,
        broadcast: shuffled(below, broadcast),
      });
    }
  };
  for (let round = 0; round < 5; round++) {
    const random = await plannedQuery(text, files, randomChoices(below));
    const jobs = runPlanned(random, {
      pack,
      items: (items, { kind }) => (kind === 'scan' ? eachRow(items) : items),
    });
    expect([checkStages(random.claim, jobs).fault, resultOf(jobs)]).toEqual([null, expected]);
  }
});
