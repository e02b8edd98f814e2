// Goal: the explorer and the commands show who computed a transition and in which parts, tell a stopped
// validator from a liar, and mark only what is proved.
// Method: four validators, of which one lies and one is stopped, apply a bulk batch. Their own lanes are the
// oracle. A dishonest node is the real one with some of its answers replaced. This runs once with
// certificates, and once for the history of rules 6, whose tables had hidden lanes.

import { writeFileSync } from 'node:fs';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { nativeKeys } from '../../../node/base/crypto.ts';
import { nodeDoctor } from '../../../node/cli/node/node.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { transact } from '../../../node/client/accounts/transaction.ts';
import { createClient, openTables, type TableAccount } from '../../../node/client/index.ts';
import type { TransitionSplit } from '../../../node/client/split/shapes.ts';
import { transitionSplit } from '../../../node/client/split/transition.ts';
import type { TableSession } from '../../../node/client/tables/session.ts';
import { openSession } from '../../../node/client/tables/tables.ts';
import { laneFindings } from '../../../node/validator/operator/lane-findings.ts';
import type { AnwansiNode } from '../../../node/validator/runtime/node-interface.ts';
import { links } from '../../../pages/explorer/links.ts';
import type { LimitChange } from '../../../protocol/account/limit-change.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { claimName } from '../../../protocol/job/statement.ts';
import { slotVerdicts } from '../../../protocol/lane/votes.ts';
import type { ChainState } from '../../../protocol/ledger/chain.ts';
import { rulesOfLane } from '../../../protocol/ledger/job-record.ts';
import type { EndedJob } from '../../../protocol/ledger/jobs/end.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { cidDigest, parseCid } from '../../../protocol/merkle/cid.ts';
import { type LaneProof, laneProofCodec } from '../../../protocol/receipt/job/lane-proof.ts';
import { devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { type Browser, chromiumPath, startChromium } from '../../fixtures/browser/chromium.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { buildDefinition } from '../../support/definition/model.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';
import { expectAccessible } from '../../support/pages/accessibility.ts';
import { until } from '../../support/until.ts';

const stopped = 2;
const liar = 3;
const slow = { timeout: 100_000 };
const rows = Array.from({ length: 2_400 }, (_, at) => ({ key: `a${at}`, value: { cents: 100 } }));
const interest = rows.map(({ key }) => ({ key, message: { kind: 'interest' } }));
const ended = new Map<string, EndedJob>();
const chains: ChainState[] = [];
let network: TestNetwork;
let real: AnwansiNode;
let url: string;
let address: string;
let tables: TableAccount;
let browser: Browser;
let page: Page;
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
const run = (line: string) =>
  runWords(tableCommands, `table ${line} --api ${url} --data-dir ${network.scratch}`.split(' '));
/** In format 1, these few rows are enough for several parts. */
const createBank = async (name: string) =>
  (await tables.create(name, { program: await buildExample('bank'), rows, tableFormat: 1 }))
    .address;

async function startWithLiar(rules: number): Promise<void> {
  lies = {};
  network = await startTestNetwork({ rules, faulty: 1, fault: 'wrong-result' });
  real = network.nodes[0]!;
  real.watch((event) => {
    if (event.kind !== 'final') return;
    chains.push(event.chain);
    for (const job of event.ended) ended.set(hex(job.id), job);
  });
  const get = (_: unknown, name: keyof AnwansiNode) => lies[name] ?? real[name];
  ({ url } = await network.serve({ node: new Proxy<AnwansiNode>(real, { get }) }));
  const node = createClient({ url });
  // The client would not write under rules 6, so it is told the default rules.
  const status: typeof node.status = async (asking) => ({
    ...(await node.status(asking)),
    rules: defaultRules,
  });
  tables = await openTables({ node: { ...node, status } });
  address = await createBank('bank');
}

async function stopOneAndApply(): Promise<void> {
  await network.nodes[stopped]!.stop();
  honest = await splitOf((await tables.apply(address, { messages: interest })).number);
}

function expectBulkSteps(): void {
  expect(honest.jobs.map(({ step, lanes }) => `${step} ${lanes.length}`)).toEqual([
    'split 1',
    'run 2',
    'merge 1',
  ]);
}

// It needs Debian's chromium.
const inBrowser = test.skipIf(chromiumPath === null);
const card = () => page.getByRole('region', { name: /^(Who computed it|Lanes)$/ });
const shows = (pattern: RegExp) => expect.poll(() => card().innerText(), slow).toMatch(pattern);
const seats = async (status: string) => {
  const texts = await card().locator(`.seat.${status}`).allTextContents();
  return new Set(texts.map((text) => Number(text.replace('validator', ''))));
};
const open = async (hash: string, told: Partial<AnwansiNode> = {}) => {
  lies = told;
  await until(
    'the page is built',
    async () => (await fetch(url, { headers: { accept: 'text/html' } })).ok,
  );
  await page.goto('about:blank');
  await page.goto(`${url}/${hash}`);
};

beforeAll(async () => {
  if (chromiumPath === null) return;
  browser = await startChromium(chromiumPath);
  page = await browser.context.newPage();
  page.setDefaultTimeout(slow.timeout);
});
afterAll(() => browser?.close());

describe('with certificates', () => {
  const shelf = '<b>\u202e';
  /** A lie is in a certificate only if it wins a race, so writes are repeated until one has. */
  const writeCountMax = 200;
  let stock: string;
  let heavy: { readonly number: number; readonly version: number; readonly split: TransitionSplit };
  let outvoting: { readonly number: number; readonly split: TransitionSplit };

  /** Names the stopped validator as the first voter of each certificate. */
  const inventedVoter = forging(({ logs }) => ({
    logs: logs.map((log) =>
      log.map(({ height, signed: { statement, signature } }) => {
        if (statement.kind !== 'certify' || statement.result.kind !== 'claim')
          throw new Error('a lane has no certified claim');
        const { voters } = statement.result;
        const result = {
          ...statement.result,
          voters: voters.with(0, { ...voters[0]!, seat: stopped }),
        };
        return { height, signed: { statement: { ...statement, result }, signature } };
      }),
    ),
  }));

  beforeAll(async () => {
    await startWithLiar(defaultRules);
    ({ address: stock } = await tables.create('stock', {
      program: await buildDefinition('stock.ts'),
    }));
    const messages = Array.from({ length: 48 }, (_, at) => ({
      key: 'count',
      message: { input: at % 16 === 0 ? shelf : `shelf${at}` },
    }));
    // The first group creates a row that all calls read. The second has the profile by which the third is split.
    await tables.apply(stock, { messages });
    await tables.apply(stock, { messages });
    const { number, version } = await tables.apply(stock, { messages });
    heavy = { number, version, split: await splitOf(number, {}, stock) };
    await stopOneAndApply();
    for (let count = 0; count < writeCountMax; count++) {
      const { number } = await tables.apply(address, { messages: [interest[count]!] });
      outvoting = { number, split: await splitOf(number) };
      const lanes = outvoting.split.jobs.flatMap((job) => job.lanes);
      const statuses = lanes.flatMap(({ drawn }) => drawn.map(({ status }) => status));
      if (statuses.includes('dissenting') && statuses.includes('passed-over')) break;
    }
  });
  afterAll(() => network.stop());

  test('a bulk batch and a group have the lanes that the validators recorded', () => {
    expectBulkSteps();
    for (const split of [honest, outvoting.split]) {
      expect(split).toMatchObject({ verified: true, caveat: null });
      for (const { job, lanes } of split.jobs)
        for (const [number, { slots, claim }] of ended.get(job)!.certified!.entries()) {
          const name = hex(claimName(unhex(job)!, number, claim!));
          const otherName = expect.stringMatching(`^(?!${name})[0-9a-f]{64}$`);
          expect(lanes[number]!.drawn).toMatchObject(
            slots.map(({ seat, verdict }) => ({
              validator: seat,
              status: verdict,
              signed: verdict === 'agreed' ? name : verdict === 'dissenting' ? otherName : null,
            })),
          );
        }
    }
  });

  test('a forged certificate is refused', async () => {
    await expect(splitOf(1, inventedVoter)).rejects.toMatchObject({ code: 'AUDIT_LOG' });
  });

  test('`table log -v` has a column for the liar and for the stopped validator', async () => {
    lies = {};
    expect((await run(`log bank --number ${outvoting.number} -v`)).err).toMatch(
      /signed by +outvoted +passed over\n.* group +all .* [01], [01] +3 +2\n/,
    );
  });

  test('`node doctor` names the liar, which also notices by itself', async () => {
    const doctor = async (node: AnwansiNode): Promise<string> => {
      const api = await network.serve({
        node,
        findings: async () => laneFindings(node, Date.now()),
      });
      return (await runWords([nodeDoctor], ['node', 'doctor', '--api', api.url])).out;
    };
    const ofHonest = await doctor(real);
    const ofLiar = await doctor(network.nodes[liar]!);
    expect(ofHonest).toMatch(/other results.*outvoted seat 3\./);
    expect(ofHonest).not.toContain('own results');
    expect(ofLiar).toMatch(/own results.*differed from the accepted one/);
    expect(network.nodes[liar]!.turns().differing).not.toBeNull();
    expect(real.turns().seats[stopped]!.missed).toBeGreaterThan(0);
    const { seats } = real.dissent();
    expect(seats.filter(({ dissents }) => dissents > 0).map(({ seat }) => seat)).toEqual([liar]);
  });

  test('a heavy group has its parts, its signers and its conflicts', async () => {
    expect(heavy.split).toMatchObject({ verified: true, caveat: null });
    const profile = { calls: 48, conflicts: 2, keys: [{ key: `stock:${shelf}`, count: 2 }] };
    expect(heavy.split.jobs).toMatchObject([{ step: 'group', groupParts: 6, profile }]);
    const { err } = await run(`log stock --at ${heavy.version} -v`);
    expect(err).toMatch(/ run +A, C, E .*\n.* run, merge +B, D, F +\d, \d.*…/);
    expect(err).toContain('2 of 48 calls');
    expect(err).toContain('"stock:<b>\\u202e" (2)');
  });

  test('the parts are unknown without the log, and another log is refused', async () => {
    const session = await openSession({ node: createClient({ url }) });
    const splitWith = (batch: TableSession['ask']['batch']) =>
      transitionSplit({ ...session, ask: { ...session.ask, batch } }, unhex(stock)!, heavy.number);
    const { jobs } = await splitWith((table) => session.ask.batch(table, 999));
    expect(jobs).toEqual([{ ...heavy.split.jobs[0], groupParts: undefined }]);
    await expect(
      splitWith((table, number) => session.ask.batch(table, number - 1)),
    ).rejects.toMatchObject({ code: 'TABLE_ANSWER_WRONG' });
  });

  test('the job of the group has a view, and no receipt', async () => {
    const job = `${url}/v1/jobs/${heavy.split.jobs[0]!.job}`;
    expect(await (await fetch(job)).json()).toMatchObject({ state: 'settled', provisional: null });
    expect(await (await fetch(`${job}/receipt`)).text()).toContain('RECEIPT_OF_MACHINE');
  });

  test('`table call -v` draws the group of its transaction, with or without an id', async () => {
    for (const words of ['ping', `ping --id a --created-ms ${Date.now()}`]) {
      const { out, err } = await run(`call stock ${words} -v`);
      expect([out, err]).toEqual(['"pong"\n', expect.stringMatching(/group +all.*on one lane/s)]);
    }
    expect((await run('call stock ping --json -v')).document.data.split.verified).toBe(true);
    expect((await run('call stock ping --json')).document.data).not.toHaveProperty('split');
  });

  test('`table apply -v` prints the split, and a bad proof does not hide a write', async () => {
    lies = {};
    writeFileSync(`${network.scratch}/one.jsonl`, '{"key":"a1","message":{"to":"a2","cents":1}}');
    const apply = `apply bank ${network.scratch}/one.jsonl -v`;
    expect((await run(apply)).err).toMatch(/group +all.*ran on one lane/s);
    const { version } = await tables.status(address);
    lies = inventedVoter;
    expect(await run(apply)).toMatchObject({
      exitCode: 0,
      out: expect.stringContaining(`version ${version + 1}`),
      err: expect.stringContaining('has not proved who computed'),
    });
  });

  inBrowser('the picture marks only a real certificate', async () => {
    const version = links.version(address, outvoting.number + 1);
    await open(version);
    await shows(/Verified.*signed.*3\s+outvoted.*2\s+passed over.*“Passed over” means/s);
    await expectAccessible(page, 'certified-split');
    await open(version, inventedVoter);
    await shows(/has not proved/);
    expect(await card().innerText()).not.toMatch(/Verified|signed …/);
  });

  inBrowser('the explorer draws the parts, and keys stay text', async () => {
    await open(links.version(stock, heavy.version));
    await shows(
      /Verified.*Lane 1\s+3 parts.*Lane 0\s+3 parts, and the merge.*2 of 48 calls.*stock:<b>/s,
    );
    expect(await card().innerText()).not.toContain('\u202e');
    await expectAccessible(page, 'split-group');
  });

  inBrowser('the explorer shows the limits and the motions that change them', async () => {
    await open(links.version(stock, heavy.version));
    const vote = (seat: number, number: number, change: LimitChange) =>
      transact({
        node: createClient({ url: url }),
        keys: nativeKeys(devSeatSeed(seat)),
        actions: [{ kind: 'motion', number, change }],
      });
    await Promise.all([0, 1, 2].map((seat) => vote(seat, 1, { kind: 'space', bytes: 2 ** 40 })));
    await vote(3, 2, { kind: 'fee', tokens: 2n });
    await page.getByRole('link', { name: 'Validators' }).click();
    await expect
      .poll(() => page.getByRole('region', { name: 'Limits' }).innerText(), slow)
      .toMatch(
        /1 TiB.*2\s+set the minimum fee to 2 tokens\s+not yet: 1 of 3.*1\s+raise the space/s,
      );
    await expectAccessible(page, 'limits');
  });
});

describe('with hidden lanes', () => {
  let otherTable: string;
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
    await startWithLiar(6);
    otherTable = await createBank('other');
    await stopOneAndApply();
    await tables.apply(address, { messages: [{ key: 'a1', message: { to: 'a2', cents: 1 } }] });
  });
  afterAll(() => network.stop());

  test('a bulk batch has the lanes that the validators recorded', () => {
    expectBulkSteps();
    expect(honest).toMatchObject({ verified: true, caveat: null });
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

  test('the commands print the split with -v', async () => {
    lies = {};
    expect(JSON.parse((await run('log bank --number 1 --json -v')).out).data.split).toEqual(honest);
    expect((await run('log bank --number 1 --json')).out).not.toContain('split');
    expect((await run('log bank --at 2 -v')).err).toMatch(
      /root before.*signed by +outvoted +silent.* run +A, C.*root after/s,
    );
  });

  inBrowser(
    'the picture fills in, and ends with the liar outvoted and the stopped one silent',
    async () => {
      const job = unhex(honest.jobs[1]!.job)!;
      const final = chains.find(({ map }) => new StateCursor(map).job(job)?.state === 'running')!;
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
    },
  );

  inBrowser(
    'a table’s job shows the same lanes and its version, and unused tabs are hidden',
    async () => {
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
    },
  );

  inBrowser('a row of an earlier version has the chain to that version’s root', async () => {
    await open(links.row(address, 'a1', 1));
    const root = hex(cidDigest(parseCid(honest.rootBefore)!)).slice(0, 12);
    expect(await page.locator('.chain').innerText()).toContain(`matches the table's root, ${root}`);
  });

  inBrowser('a group is one lane', async () => {
    await open(links.version(address, 3));
    await shows(/Verified.*ran on one lane/s);
    expect(await card().locator('.lane').count()).toBe(1);
  });

  inBrowser('an invented signer and pruned blocks get no mark', async () => {
    for (const [told, text] of [
      [inventedSigner, /has not proved/],
      [pruned(), /Root after.*pruned/s],
    ] as const) {
      await open(links.version(address, 2), told);
      await shows(text);
      expect(await card().innerText()).not.toMatch(/Verified|signed …/);
    }
  });

  inBrowser(
    'lanes without a proof are the node’s word, and 64 parts on 64 validators fit a phone',
    async () => {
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
    },
  );
});
