// Goal: the explorer and the commands show who computed a transition, and mark only what is proved.
// Method: four validators, of which one lies and one is stopped, apply a bulk batch. Their own lanes are the
// oracle. A dishonest node is the real one with some of its answers replaced.
// The network has rules 6, whose tables have hidden lanes. split-certified.whole.test.ts has rules 7.

import { writeFileSync } from 'node:fs';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { tableApply } from '../../../node/cli/table/apply.ts';
import { tableReadCommands } from '../../../node/cli/table/read.ts';
import { createClient, openTables } from '../../../node/client/index.ts';
import type { TransitionSplit } from '../../../node/client/split/shapes.ts';
import { transitionSplit } from '../../../node/client/split/transition.ts';
import { openSession } from '../../../node/client/tables/tables.ts';
import type { AnwansiNode } from '../../../node/validator/runtime/node-interface.ts';
import { links } from '../../../pages/explorer/links.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { slotVerdicts } from '../../../protocol/lane/votes.ts';
import type { ChainState } from '../../../protocol/ledger/chain.ts';
import { rulesOfLane } from '../../../protocol/ledger/job-record.ts';
import type { EndedJob } from '../../../protocol/ledger/jobs/end.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { cidDigest, parseCid } from '../../../protocol/merkle/cid.ts';
import { type LaneProof, laneProofCodec } from '../../../protocol/receipt/job/lane-proof.ts';
import { type Browser, chromiumPath, startChromium } from '../../fixtures/browser/chromium.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';
import { expectAccessible } from '../../support/pages/accessibility.ts';
import { until } from '../../support/until.ts';

const stopped = 2;
const liar = 3;
const slow = { timeout: 100_000 };
const ended = new Map<string, EndedJob>();
const chains: ChainState[] = [];
let network: TestNetwork;
let real: AnwansiNode;
let url: string;
let address: string;
let otherTable: string;
let honest: TransitionSplit;
/** What the served node answers instead of the truth. */
let lies: Partial<AnwansiNode> = {};

async function splitOf(number: number, told: Partial<AnwansiNode> = {}, table = address) {
  lies = told;
  return transitionSplit(await openSession({ node: createClient({ url }) }), unhex(table)!, number);
}

const listing = (jobs: TransitionSplit['jobs']) => ({
  tableJobs: async () => jobs.map(({ job }) => unhex(job)!),
});
const forging = (change: (proof: LaneProof) => Partial<LaneProof>) => ({
  laneProof: async (id: Uint8Array) => {
    const proof = laneProofCodec.decode(await real.laneProof(id));
    return laneProofCodec.encode({ ...proof, ...change(proof) });
  },
});
const inventedSigner = forging(({ logs }) => ({
  logs: logs.map((log) =>
    log.map(({ height, signed }) => {
      const seat = signed.statement.seat === 0 ? stopped : signed.statement.seat;
      return { height, signed: { ...signed, statement: { ...signed.statement, seat } } };
    }),
  ),
}));
const pruned = () => ({ ...listing([]), history: { ...real.history, start: () => 1e6 } });

beforeAll(async () => {
  network = await startTestNetwork({ rules: 6, faulty: 1, fault: 'wrong-result' });
  real = network.nodes[0]!;
  real.watch((event) => {
    if (event.kind !== 'final') return;
    chains.push(event.chain);
    for (const job of event.ended) ended.set(hex(job.id), job);
  });
  const get = (_: unknown, name: keyof AnwansiNode) => lies[name] ?? real[name];
  ({ url } = await network.serve({ node: new Proxy<AnwansiNode>(real, { get }) }));
  const tables = await openTables({ node: createClient({ url }) });
  const rows = Array.from({ length: 2_400 }, (_, at) => ({ key: `a${at}`, value: { cents: 100 } }));
  const program = await buildExample('bank');
  const create = async (name: string) => (await tables.create(name, { program, rows })).address;
  [address, otherTable] = await Promise.all([create('bank'), create('other')]);
  await network.nodes[stopped]!.stop();
  await tables.apply(address, {
    messages: rows.map(({ key }) => ({ key, message: { kind: 'interest' } })),
  });
  honest = await splitOf(1);
});
afterAll(() => network.stop());

test('a bulk batch has the lanes that the validators recorded', () => {
  expect(honest).toMatchObject({ verified: true, caveat: null });
  expect(honest.jobs.map(({ step, lanes }) => `${step} ${lanes.length}`)).toEqual([
    'split 1',
    'run 2',
    'merge 1',
  ]);
  for (const { job, lanes } of honest.jobs) {
    const { id, record, hidden } = ended.get(job)!;
    for (const [number, lane] of hidden.entries()) {
      const verdicts = slotVerdicts(
        lane,
        rulesOfLane(id, record, network.genesis.parameters, number),
      );
      expect(lanes[number]!.drawn).toMatchObject(
        lane.slots.map(({ seat, name }, at) => ({
          validator: seat,
          status: verdicts[at],
          signed: name === null ? null : hex(lane.names[name]!),
        })),
      );
    }
  }
});

test.each<[string, Partial<AnwansiNode>]>([
  ['AUDIT_LOG', inventedSigner],
  [
    'AUDIT_LOG',
    forging(({ logs }) => ({
      logs: logs.map((log) => log.filter(({ signed }) => signed.statement.seat !== liar)),
    })),
  ],
  ['AUDIT_LANES', forging(({ logs }) => ({ logs: logs.slice(0, 1) }))],
  ['AUDIT_CERTIFICATE', forging(({ votes }) => ({ votes: votes.slice(1) }))],
  [
    'AUDIT_HISTORY',
    forging(({ headers }) => ({ headers: headers.with(0, { ...headers[0]!, proof: [] }) })),
  ],
  ['AUDIT_RECORD_PROOF', forging(({ record }) => ({ record: record.slice(1) }))],
  ['AUDIT_STATE', forging(({ task }) => ({ task: { ...task!, task: task!.task.slice(1) } }))],
  ['TABLE_ANSWER_WRONG', forging(() => ({ task: null }))],
  ['AUDIT_JOB', { laneProof: () => real.laneProof(unhex(honest.jobs[0]!.job)!) }],
])('forged proof %# fails with %s', async (code, told) => {
  await expect(splitOf(1, told)).rejects.toMatchObject({ code });
});

test('a node cannot pass off other jobs, or leave one out', async () => {
  const imported = await splitOf(0);
  const other = await splitOf(0, {}, otherTable);
  for (const [number, jobs] of [
    [1, imported.jobs],
    [0, honest.jobs],
    [0, [other.jobs[1]!]],
    [1, honest.jobs.with(1, honest.jobs[0]!)],
  ] as const)
    await expect(splitOf(number, listing(jobs))).rejects.toMatchObject({
      code: 'TABLE_ANSWER_WRONG',
    });
  expect(await splitOf(1, listing(honest.jobs.toSpliced(1, 1)))).toMatchObject({
    verified: false,
    caveat: expect.stringContaining('does not list all'),
  });
});

test('the commands print the split with -v, and a bad proof does not hide a write', async () => {
  const run = (line: string) =>
    runWords(
      [tableApply, ...tableReadCommands],
      `table ${line} --api ${url} --data-dir ${network.scratch}`.split(' '),
    );
  lies = {};
  expect(JSON.parse((await run('log bank --number 1 --json -v')).out).data.split).toEqual(honest);
  expect((await run('log bank --number 1 --json')).out).not.toContain('split');
  expect((await run('log bank --at 2 -v')).err).toMatch(
    /root before.*signed by +outvoted +silent.* run +A, C.*root after/s,
  );
  writeFileSync(`${network.scratch}/one.jsonl`, '{"key":"a1","message":{"to":"a2","cents":1}}');
  const apply = `apply bank ${network.scratch}/one.jsonl -v`;
  expect((await run(apply)).err).toMatch(/group +all.*ran on one lane/s);
  lies = inventedSigner;
  expect(await run(apply)).toMatchObject({
    exitCode: 0,
    out: expect.stringContaining('version 4'),
    err: expect.stringContaining('has not proved who computed'),
  });
});

// It needs Debian's chromium.
describe.skipIf(chromiumPath === null)('in a browser', () => {
  let browser: Browser;
  let page: Page;
  const card = () => page.getByRole('region', { name: /^(Who computed it|Lanes)$/ });
  const shows = (pattern: RegExp) => expect.poll(() => card().innerText(), slow).toMatch(pattern);
  const seats = async (status: string) => {
    const texts = await card().locator(`.seat.${status}`).allTextContents();
    return new Set(texts.map((text) => Number(text.replace('validator', ''))));
  };
  const open = async (hash: string, told: Partial<AnwansiNode> = {}) => {
    lies = told;
    await page.goto('about:blank');
    await page.goto(`${url}/${hash}`);
  };
  beforeAll(async () => {
    await until(
      'the page is built',
      async () => (await fetch(url, { headers: { accept: 'text/html' } })).ok,
    );
    browser = await startChromium(chromiumPath!);
    page = await browser.context.newPage();
    page.setDefaultTimeout(slow.timeout);
  });
  afterAll(() => browser?.close());

  test('the picture fills in, and ends with the liar outvoted and the stopped one silent', async () => {
    const run = unhex(honest.jobs[1]!.job)!;
    const final = chains.find(({ map }) => new StateCursor(map).job(run)?.state === 'running')!;
    await open(links.version(address, 2), {
      ...listing(honest.jobs.slice(0, 2)),
      state: () => ({ ...real.state(), final }),
    });
    await shows(/node’s word.*Split.*signed.*Lane 0.*Lane 1/s);
    expect(await card().innerText()).not.toMatch(/Verified|Merge/);
    expect(await seats('working')).toContain(stopped);
    await expectAccessible(page, 'running');
    lies = {};
    await shows(/Verified.*Root before.*Split.*Run.*Merge.*Root after.*unless 2 or more/s);
    expect(await seats('agreed')).toEqual(new Set([0, 1]));
    expect(await seats('dissenting')).toEqual(new Set([liar]));
    expect(await seats('silent')).toContain(stopped);
    await expectAccessible(page, 'split');
  });

  test('a table’s job shows the same lanes and its version, and unused tabs are hidden', async () => {
    await open(links.job(honest.jobs[1]!.job));
    await shows(/Verified.*Lane 0.*Lane 1.*version 2 of the table bank/s);
    await expectAccessible(page, 'table-job');
    expect(await page.locator('.failure, .waiting').count()).toBe(0);
    await card().getByRole('link', { name: 'version 2' }).click();
    await shows(/Root after/);
    expect(await page.locator('nav').textContent()).toMatch(/^OverviewTablesBlocksValidators/);
    await expect(createClient({ url }).receipt(honest.jobs[1]!.job)).rejects.toThrow(
      `table ${address}`,
    );
  });

  test('a row of an earlier version has the chain to that version’s root', async () => {
    await open(links.row(address, 'a1', 1));
    const root = hex(cidDigest(parseCid(honest.rootBefore)!)).slice(0, 12);
    expect(await page.locator('.chain').innerText()).toContain(`matches the table's root, ${root}`);
  });

  test('a group is one lane', async () => {
    await open(links.version(address, 3));
    await shows(/Verified.*ran on one lane/s);
    expect(await card().locator('.lane').count()).toBe(1);
  });

  test('an invented signer and pruned blocks get no mark', async () => {
    for (const [told, text] of [
      [inventedSigner, /has not proved/],
      [pruned(), /Root after.*pruned/s],
    ] as const) {
      await open(links.version(address, 2), told);
      await shows(text);
      expect(await card().innerText()).not.toMatch(/Verified|signed …/);
    }
  });

  test('lanes without a proof are the node’s word, and 64 parts on 64 validators fit a phone', async () => {
    const statusOf = (at: number) =>
      at % 11 === 5 ? 'dissenting' : at % 13 === 7 ? 'silent' : 'agreed';
    const lane = (first: number) => ({
      result: honest.rootAfter,
      drawn: Array.from({ length: 32 }, (_, at) => ({
        validator: first + at,
        status: statusOf(at),
      })),
    });
    const steps = ['split', 'run', 'merge', 'run', 'merge', 'run', 'merge'];
    await browser.context.route(/\/lanes$/, (route) => {
      const step = steps[Number(/(\d)\/lanes$/.exec(route.request().url())![1])];
      const lanes = step === 'run' ? [lane(0), lane(32)] : [lane(16)];
      return route.fulfill({
        json: { state: 'running', parts: 64, table: { address, version: 2, step }, lanes },
      });
    });
    await open(links.version(address, 2), {
      tableJobs: async () => steps.map((_, at) => new Uint8Array(32).fill(at)),
    });
    await shows(/node’s word.*Run 64 parts.*Round 3/s);
    expect(await card().innerText()).not.toContain('Verified');
    await expectAccessible(page, 'large-split');
  });
});
