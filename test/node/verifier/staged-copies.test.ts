// Goal: with the reader's files, a staged query can be run again, and its joined tables have hashes.
// Method: the seats of a ledger in memory sign true and false values. The stages run in this thread.
import { createHash } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { reexecuteStages } from '../../../node/client/engines/engines.ts';
import { trustOf } from '../../../node/client/trust-option.ts';
import { openScratch } from '../../../node/job-host/scratch.ts';
import { memoryFile } from '../../../node/program/input.ts';
import { threadExecutor } from '../../../node/sandbox/executor/thread.ts';
import { executorHost } from '../../../node/verifier/host.ts';
import type { Reexecution } from '../../../node/verifier/request.ts';
import { verifyFile } from '../../../node/verifier/verify.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { queryReceipt, reportWith, type Texts } from '../../support/receipt/query-scene.ts';
import { plannedQuery, runPlanned, stagedReceipt } from '../../support/receipt/staged-scene.ts';
import { documentOf, factText, undecided } from '../../support/released/stored-files.ts';

const places = 'zip,city\n1,Accra\n2,Tema\n';
const sales = 'zip,total\n1,20\n2,30\n1,5\n2,1000\n';
const files = { places, sales };
const query = 'select city, sum(total) from places join sales using (zip) group by 1';
const plan = await plannedQuery(query, files);
const honest = runPlanned(plan);
const receipt = stagedReceipt(plan.claim, honest);
const otherSales = sales.replace('20', '21');
const executor = threadExecutor();

/** @param later - The files as they are when the stages run. */
async function rerun(bytes: Uint8Array, given: Texts | null = files, later?: Texts) {
  const { signal } = new AbortController();
  const scratch = await openScratch();
  const filesOf = (texts: Texts) =>
    Object.entries(texts).map(([name, text]) => memoryFile(name, utf8(text)));
  const changed = later && { files: new Map(filesOf(later).map((file) => [file.name, [file]])) };
  const session = { executor, files: executor.files, scratch, width: 2, signal, emit: () => {} };
  const reexecute = {
    stages: (work) => reexecuteStages({ ...work, ...changed }, session),
  } as Reexecution;
  const input = given === null ? undefined : { name: 'input', files: async () => filesOf(given) };
  const host = executorHost(async () => executor, signal);
  return verifyFile(bytes, {
    name: 'receipt',
    trust: trustOf('dev'),
    copies: { input, reexecute },
    host,
  }).finally(scratch.close);
}

describe('running the stages again', () => {
  test('confirms every stage', async () => {
    expect(factText(await rerun(receipt), 'run again')).toContain('the same output in every stage');
  });

  test('confirms only the result after a stage that was packed differently', async () => {
    const spread = await plannedQuery(query, files, (_, ask) =>
      ask().kind === 'partitions' ? 2 : 0,
    );
    const found = await rerun(stagedReceipt(spread.claim, runPlanned(spread)));
    expect(factText(found, 'run again')).toMatch(/same result.*cannot be compared/);
  });

  test('refutes a false stage or result that the validators signed', async () => {
    const other = runPlanned(await plannedQuery(query, { places, sales: otherSales }));
    const falseStage = other.map(([job], at) => [{ ...job!, root: honest[at]![0]!.root }]);
    const falseResult = honest.with(-1, [
      { ...honest.at(-1)![0]!, values: other.at(-1)![0]!.values },
    ]);
    for (const [jobs, reason] of [
      [falseStage, /stage \d gave an output/],
      [falseResult, /gave a result/],
    ] as const) {
      const forged = stagedReceipt(plan.claim, jobs);
      expect((await reportWith(forged, files)).verdict).toBe('verified');
      expect(await rerun(forged)).toMatchObject({
        verdict: 'refuted',
        code: 'AUDIT_REEXECUTION',
        reason: expect.stringMatching(reason),
      });
    }
  });

  test('never refutes a receipt because of the reader’s files', async () => {
    const changed = { places, sales: otherSales };
    expect(await rerun(receipt, null)).toMatchObject(undecided('AUDIT_NO_INPUT'));
    expect(await rerun(receipt, { sales })).toMatchObject(undecided('AUDIT_INPUT_NEEDED'));
    expect(await rerun(receipt, changed)).toMatchObject(undecided('AUDIT_OTHER_INPUT'));
    expect(await rerun(receipt, files, changed)).toMatchObject(undecided('AUDIT_OTHER_INPUT'));
    expect(await rerun(receipt, files, { places, sales: 'PAR1\0\0' })).toMatchObject(
      undecided('AUDIT_NOT_RUN'),
    );
  });
});

test('lists the smaller table as linked, with the hash of its rows if the reader has it', async () => {
  const linkedWith = async (given: Texts) =>
    documentOf(await reportWith(receipt, given)).sql.linked;
  const rows = '1\tAccra\n2\tTema\n';
  const sha256 = createHash('sha256').update(rows).digest('hex');
  const table = { name: 'places', columns: expect.any(Array), nulls: expect.any(Array) };
  expect(await linkedWith(files)).toEqual([{ ...table, sha256, bytes: rows.length }]);
  expect(await linkedWith({ sales })).toEqual([table]);
});

test('has no caution where the files leave the submitter no choice', async () => {
  const clean = { verdict: 'verified', warnings: [] };
  expect(await reportWith(receipt, { places, 'export.csv': sales })).toMatchObject(clean);
  const equal = await queryReceipt({
    form: 'sorted',
    query: 'select count(*) from a, b',
    tables: { a: sales, b: sales },
  });
  expect(await reportWith(equal, { 'b.csv': sales, 'a.csv': sales })).toMatchObject(clean);
  expect(await reportWith(equal, { 'b.csv': sales, 'x.csv': sales })).toMatchObject(clean);
});
