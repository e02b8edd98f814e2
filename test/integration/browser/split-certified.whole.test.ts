// Goal: under rules 7, the explorer, the commands and the health checks tell a stopped validator from a liar.
// Method: four validators, of which one lies and one is stopped, apply a bulk batch and some writes. Their
// own lanes are the oracle. A dishonest node is the real one with some of its answers replaced.
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { nodeDoctor } from '../../../node/cli/node/node.ts';
import { tableReadCommands } from '../../../node/cli/table/read.ts';
import { createClient, openTables } from '../../../node/client/index.ts';
import type { DrawnValidator, TransitionSplit } from '../../../node/client/split/shapes.ts';
import { transitionSplit } from '../../../node/client/split/transition.ts';
import { openSession } from '../../../node/client/tables/tables.ts';
import { laneFindings } from '../../../node/validator/operator/lane-findings.ts';
import type { AnwansiNode } from '../../../node/validator/runtime/node-interface.ts';
import { links } from '../../../pages/explorer/links.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { claimName } from '../../../protocol/job/statement.ts';
import type { EndedJob } from '../../../protocol/ledger/jobs/end.ts';
import { laneProofCodec } from '../../../protocol/receipt/job/lane-proof.ts';
import { chromiumPath, startChromium } from '../../fixtures/browser/chromium.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';
import { expectAccessible } from '../../support/pages/accessibility.ts';
import { until } from '../../support/until.ts';

const stopped = 2;
const liar = 3;
/** A lie is in a certificate only if it wins a race, so writes are repeated until one has. */
const writeCountMax = 200;
const ended = new Map<string, EndedJob>();
let network: TestNetwork;
let real: AnwansiNode;
let url: string;
let address: string;
let bulk: TransitionSplit;
let outvoting: { readonly number: number; readonly split: TransitionSplit };
/** What the served node answers instead of the truth. */
let lies: Partial<AnwansiNode> = {};

async function splitOf(number: number, told: Partial<AnwansiNode> = {}): Promise<TransitionSplit> {
  lies = told;
  const session = await openSession({ node: createClient({ url }) });
  return transitionSplit(session, unhex(address)!, number);
}

const drawnIn = ({ jobs }: TransitionSplit): DrawnValidator[] =>
  jobs.flatMap(({ lanes }) => lanes.flatMap(({ drawn }) => drawn));

/** Names the stopped validator as the first voter of each certificate. */
const inventedVoter: Partial<AnwansiNode> = {
  laneProof: async (id) => {
    const proof = laneProofCodec.decode(await real.laneProof(id));
    const logs = proof.logs.map((log) =>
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
    );
    return laneProofCodec.encode({ ...proof, logs });
  },
};

beforeAll(async () => {
  network = await startTestNetwork({ rules: 7, faulty: 1, fault: 'wrong-result' });
  real = network.nodes[0]!;
  real.watch((event) => {
    if (event.kind !== 'final') return;
    for (const job of event.ended) ended.set(hex(job.id), job);
  });
  const get = (_: unknown, name: keyof AnwansiNode) => lies[name] ?? real[name];
  ({ url } = await network.serve({ node: new Proxy<AnwansiNode>(real, { get }) }));
  const tables = await openTables({ node: createClient({ url }) });
  const rows = Array.from({ length: 2_400 }, (_, at) => ({ key: `a${at}`, value: { cents: 100 } }));
  ({ address } = await tables.create('bank', { program: await buildExample('bank'), rows }));
  await network.nodes[stopped]!.stop();
  const interest = rows.map(({ key }) => ({ key, message: { kind: 'interest' } }));
  bulk = await splitOf((await tables.apply(address, { messages: interest })).number);
  for (let count = 0; count < writeCountMax; count++) {
    const { number } = await tables.apply(address, { messages: [interest[count]!] });
    outvoting = { number, split: await splitOf(number) };
    const statuses = drawnIn(outvoting.split).map(({ status }) => status);
    if (statuses.includes('dissenting') && statuses.includes('passed-over')) break;
  }
});
afterAll(() => network.stop());

test('a bulk batch and a group have the lanes that the validators recorded', () => {
  expect(bulk.jobs.map(({ step, lanes }) => `${step} ${lanes.length}`)).toEqual([
    'split 1',
    'run 2',
    'merge 1',
  ]);
  for (const split of [bulk, outvoting.split]) {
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

test('`table log -v` has a column for each of the two', async () => {
  lies = {};
  const words = `table log bank --number ${outvoting.number} -v --api ${url} --data-dir ${network.scratch}`;
  expect((await runWords(tableReadCommands, words.split(' '))).err).toMatch(
    /signed by +outvoted +passed over\n.* group +all .* [01], [01] +3 +2\n/,
  );
});

test('`node doctor` names the liar, which also notices by itself', async () => {
  const doctor = async (node: AnwansiNode): Promise<string> => {
    const api = await network.serve({ node, findings: async () => laneFindings(node, Date.now()) });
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

// It needs Debian's chromium.
test.skipIf(chromiumPath === null)('the picture marks only a real certificate', async () => {
  await until(
    'the page is built',
    async () => (await fetch(url, { headers: { accept: 'text/html' } })).ok,
  );
  const browser = await startChromium(chromiumPath!);
  onTestFinished(() => browser.close());
  const page = await browser.context.newPage();
  const card = page.getByRole('region', { name: 'Who computed it' });
  const shows = async (told: Partial<AnwansiNode>, pattern: RegExp) => {
    lies = told;
    await page.goto('about:blank');
    await page.goto(`${url}/${links.version(address, outvoting.number + 1)}`);
    await expect.poll(() => card.innerText(), { timeout: 100_000 }).toMatch(pattern);
  };
  await shows({}, /Verified.*signed.*3\s+outvoted.*2\s+passed over/s);
  await expectAccessible(page, 'certified-split');
  await shows(inventedVoter, /has not proved/);
  expect(await card.innerText()).not.toMatch(/Verified|signed …/);
});
