// Goal: a running job reports a provisional result: each lane's leading claim, and how much of the job
// these claims cover.
// Method: build chains with honest and faulty seats, and compare the view at each height with the
// blocks. Fetch the leading values from a node that only has them in its blocks.

import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { type JobView, jobSchema } from '../../../../node/api-schema/schemas.ts';
import { guessText, jobLines } from '../../../../node/cli/job/print-job.ts';
import { jobView } from '../../../../node/validator/api/job-view.ts';
import { revealedValues } from '../../../../node/validator/api/results.ts';
import type { AnwansiNode, FinalBlock } from '../../../../node/validator/runtime/node-interface.ts';
import { hex, sameBytes } from '../../../../protocol/bytes.ts';
import { jobId } from '../../../../protocol/job/job.ts';
import { claimName } from '../../../../protocol/job/statement.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { blobCid, formatCid, parseCid } from '../../../../protocol/merkle/blob.ts';
import { rounds } from '../../../support/effort.ts';
import {
  fakeWorld,
  type LedgerWorld,
  type SeatRole,
  smallProgram,
  type WorldProgram,
} from '../../../support/ledger/world.ts';
import { ask, type Document, deviations, testApi } from '../../../support/nodes/api.ts';
import { type ChainRun, runOf, saidIn } from '../../../support/nodes/duty-oracle.ts';
import { viewNode } from '../../../support/nodes/view-node.ts';
import { openMemoryBlobs } from '../../../support/storage/memory-blobs.ts';

const roles = ['honest', 'lie', 'silent', 'abstain', 'equivocate', 'keeper', 'late'] as const;
const items = 8;
const subtasks = 3;

/** A chain with one job, ordered at height 2, and all of the seats' statements about it. */
function runWith(
  seed: number,
  requested: readonly SeatRole[],
  program: WorldProgram = smallProgram,
) {
  const world = fakeWorld(7, seed);
  for (const [seat, role] of requested.entries()) world.roles.set(seat, role);
  world.block();
  const input = { kind: 'generated', items } as const;
  const signed = world.job(program, { input, subtasks });
  world.block([{ kind: 'job', signed }]);
  for (let height = 0; height < 14; height++)
    world.block(
      world.due().map((one) => ({ kind: 'statement', signed: one })),
      { stepMs: 4_000 },
    );
  return { world, id: jobId(signed.job), run: runOf(world) };
}

const claimOf = (claim: { readonly valueCid: Uint8Array | null }): string =>
  claim.valueCid === null ? 'failed' : formatCid(claim.valueCid as never);

/** The claims that the blocks up to a height have published in a lane, with the seats that named each. */
function publishedIn({ blocks }: ChainRun, height: number, id: Uint8Array, lane: number) {
  const said = [...saidIn({ blocks: blocks.slice(0, height) }).values()]
    .flat()
    .filter((one) => sameBytes(one.job, id) && one.lane === lane);
  return said.flatMap((one) => {
    if (one.kind !== 'publish') return [];
    const name = claimName(id, lane, one.claim);
    const naming = said.filter((other) => other.kind === 'name' && sameBytes(other.name, name));
    return [{ name: claimOf(one.claim), count: new Set(naming.map(({ seat }) => seat)).size }];
  });
}

/** Counts the items in a lane, one by one. */
function itemsOf(lane: number, lanes: number): number {
  let count = 0;
  for (let item = 0; item < items; item++) {
    let subtask = 0;
    while (Math.floor(((subtask + 1) * items) / subtasks) <= item) subtask += 1;
    if (subtask % lanes === lane) count += 1;
  }
  return count;
}

/** Lists the errors in a view's provisional result. */
function guessFaults(run: ChainRun, height: number, id: Uint8Array, view: JobView): string[] {
  const faults: string[] = [];
  const demand = (holds: boolean, fault: string): unknown => holds || faults.push(fault);
  if (!jobSchema.safeParse(view).success) return ['it has another shape'];
  const { provisional } = view;
  if (provisional === null) return [];
  const { coverage, lanes } = provisional;
  let covered = 0;
  for (const { lane, leading, votes, accepted } of lanes) {
    const published = publishedIn(run, height, id, lane);
    const told = leading === null ? null : (leading.cid ?? 'failed');
    // A claim stays hidden until it is published.
    demand(told === (published[0]?.name ?? null), `lane ${lane}: ${told} does not lead`);
    demand(!accepted || told !== null, `lane ${lane}: it accepted no claim`);
    demand(!accepted || votes === published[0]?.count, `lane ${lane}: ${votes} votes`);
    if (told !== null) covered += itemsOf(lane, lanes.length);
  }
  const leading = lanes.filter((one) => one.leading !== null).length;
  demand(coverage.lanes === leading && coverage.lanesAll === lanes.length, 'other lanes');
  demand(coverage.items === covered && coverage.itemsAll === items, 'other items');
  return faults;
}

const viewAt = (run: ChainRun, height: number, id: Uint8Array) => {
  const chain = run.chains[height]!;
  return jobView(viewNode({ rules: run.rules, chain }), id, chain.header.timeMs);
};

const someRoles = fc.array(
  fc.oneof({ weight: 2, arbitrary: fc.constant('honest' as const) }, fc.constantFrom(...roles)),
  { minLength: 7, maxLength: 7 },
);
const programs: readonly WorldProgram[] = [smallProgram, { ...smallProgram, failing: 5 }];
/** Seats that disagree, and one that keeps a lane open. */
const quarrel: SeatRole[] = ['lie', 'honest', 'lie', 'honest', 'silent', 'keeper', 'honest'];

test('law: the leading claim, its votes and the coverage match the blocks', async () => {
  const seen = new Set<string>();
  await fc.assert(
    fc.asyncProperty(
      fc.nat(500),
      someRoles,
      fc.constantFrom(...programs),
      async (seed, ...rest) => {
        const { run, id } = runWith(seed, ...rest);
        for (let height = 2; height < run.chains.length; height++) {
          const view = (await viewAt(run, height, id))!;
          expect(guessFaults(run, height, id, view)).toEqual([]);
          for (const { leading, accepted } of view.provisional?.lanes ?? [])
            seen.add(`${leading?.claim ?? 'none'} ${accepted}`);
        }
      },
    ),
    {
      numRuns: rounds(16, 6),
      // Together, these examples produce every case that is asserted below.
      examples: [0, 1, 2, 3, 7].flatMap((seed) =>
        programs.map((program): [number, SeatRole[], WorldProgram] => [seed, quarrel, program]),
      ),
    },
  );
  for (const kind of ['none false', 'value true', 'failed true']) expect([...seen]).toContain(kind);
});

/** Finds the first height at which a lane has a leading claim. */
async function halfway() {
  const { world, id } = await running();
  const run = runOf(world);
  const height = run.blocks.length;
  const view = (await viewAt(run, height, id))!;
  const first = view.provisional!.lanes.find(({ leading }) => leading !== null)!;
  return { run, id, height, view, first };
}

test('the checker detects a wrong provisional result', async () => {
  const { run, id, height, view, first } = await halfway();
  expect(guessFaults(run, height, id, view)).toEqual([]);
  const provisional = view.provisional!;
  const changed = (change: object): JobView => ({
    ...view,
    provisional: {
      ...provisional,
      lanes: provisional.lanes.map((lane) => (lane === first ? { ...lane, ...change } : lane)),
    },
  });
  const coverage = (change: object): JobView => ({
    ...view,
    provisional: { ...provisional, coverage: { ...provisional.coverage, ...change } },
  });
  const other = formatCid(blobCid(Uint8Array.of(1)));
  const twins: readonly JobView[] = [
    changed({ leading: null }),
    changed({ leading: { claim: 'failed', cid: null } }),
    changed({ leading: { claim: 'value', cid: other } }),
    changed({ leading: { claim: 'value', cid: null } }),
    changed({ leading: { claim: 'failed', cid: first.leading!.cid } }),
    changed({ leading: { claim: 'value', cid: `${other} ; reboot` } }),
    changed({ votes: first.votes + 1 }),
    coverage({ lanes: provisional.coverage.lanes + 1 }),
    coverage({ items: provisional.coverage.items - 1 }),
    coverage({ itemsAll: items + 1 }),
  ];
  for (const twin of twins) expect(guessFaults(run, height, id, twin)).not.toEqual([]);
});

test('a settled job has no provisional result', async () => {
  const { world, id } = runWith(3, []);
  const view = await viewAt(runOf(world), world.chains.length - 1, id);
  expect(view).toMatchObject({ state: 'settled', provisional: null });
  expect(jobLines(view!, 'http://n').join('\n')).not.toMatch(/guess|provisional|data get/);
});

test('the output shows the leading claim, the coverage and how to fetch a value', async () => {
  const { view, first } = await halfway();
  const url = 'http://127.0.0.1:26922';
  const text = jobLines(view, url).join('\n');
  const { lanes, items: itemsSeen } = view.provisional!.coverage;
  expect(guessText(view)).toBe(`${lanes} of 2 lanes, ${itemsSeen} of 8 items`);
  expect(text).toContain(`guess     ${guessText(view)}; provisional, each block may change it\n`);
  expect(text).toContain(`wave 0; leads: ${first.leading!.cid}\n`);
  expect(text).toContain('no claim leads yet');
  expect(text).toContain(
    `value     anwansi data get ${first.leading!.cid} --out lane.value --api ${url}\n`,
  );
  const failing = view.provisional!.lanes.map((lane) => ({
    ...lane,
    leading: { claim: 'failed', cid: null } as const,
  }));
  const failed = { ...view, provisional: { ...view.provisional!, lanes: failing } };
  const told = jobLines(failed, url).join('\n');
  expect(told).toContain('; leads: an item failed\n');
  expect(told).not.toContain('data get');
});

/** A node that only has a world's blocks on disk, up to a given height. */
function readerOf(world: LedgerWorld, onDisk: () => number = () => world.chains.length - 1) {
  const { blocks, chains, rules } = runOf(world);
  const read: number[] = [];
  const node: AnwansiNode = {
    ...viewNode({ rules, chain: chains.at(-1)! }),
    blobs: openMemoryBlobs({ quotaBytes: 1024 * 1024 }),
    block: async (height): Promise<FinalBlock | null> => {
      read.push(height);
      const block = height <= onDisk() ? blocks[height - 1] : undefined;
      return block === undefined ? null : { block, certificate: null };
    },
  };
  return { node, read };
}

/** A world with a running job, and the ids of the leading values in its lanes. */
async function running(program: WorldProgram = smallProgram) {
  const world = fakeWorld(7, 3);
  // A three-seat lane with a silent seat never finishes here.
  for (const seat of [4, 5, 6]) world.roles.set(seat, 'silent');
  world.block();
  const signed = world.job(program, { input: { kind: 'generated', items }, subtasks });
  const id = jobId(signed.job);
  world.block([{ kind: 'job', signed }]);
  const cids = async (): Promise<string[]> => {
    const view = await viewAt(runOf(world), world.chains.length - 1, id);
    return (view?.provisional?.lanes ?? []).flatMap(({ leading }) => leading?.cid ?? []);
  };
  for (let height = 0; height < 8 && (await cids()).length === 0; height++)
    world.block(
      world.due().map((one) => ({ kind: 'statement', signed: one })),
      { stepMs: 4_000 },
    );
  const named = await cids();
  expect(named.length, 'a value leads').toBeGreaterThan(0);
  return { world, id, named };
}

test('the OpenAPI document accepts the provisional result and rejects other shapes', async () => {
  const { node } = readerOf((await running()).world);
  const { app } = testApi({ node, executor: {} as never, scratch: '' });
  const document = (await (await ask(app, '/openapi.json')).json()) as Document;
  const [id] = new StateCursor(node.state().final.map).open();
  const path = `/v1/jobs/${hex(id!)}`;
  const answer = await ask(app, path);
  expect(await deviations(document, 'GET', path, answer)).toEqual([]);
  const view = jobSchema.parse(await answer.json());
  const provisional = view.provisional!;
  const { coverage, lanes } = provisional;
  const twins: readonly object[] = [
    { coverage: { ...coverage, share: 0.5 } },
    { coverage: { lanes: 1 } },
    { lanes: lanes.map((lane) => ({ ...lane, leading: 'value' })) },
    { lanes: lanes.map((lane) => ({ ...lane, leading: { claim: 'value', cid: null } })) },
    { lanes: lanes.map(({ leading, ...lane }) => lane) },
    { value: 'final' },
  ];
  for (const twin of twins) {
    const told = Response.json({ ...view, provisional: { ...provisional, ...twin } });
    expect(await deviations(document, 'GET', path, told), Object.keys(twin)[0]).not.toEqual([]);
  }
});

describe('a node that only has a value in a block', () => {
  test('serves the value by the id in the job view, even after a restart', async () => {
    const { world, named } = await running();
    for (const start of ['the first', 'another']) {
      const { node } = readerOf(world);
      const { app } = testApi({ node, executor: {} as never, scratch: '' });
      for (const cid of named) {
        const answer = await ask(app, `/v1/blobs/${cid}`);
        expect(answer.status, `${start} start, ${cid}`).toBe(200);
        const bytes = new Uint8Array(await answer.arrayBuffer());
        expect(sameBytes(blobCid(bytes), parseCid(cid)!)).toBe(true);
        expect((await ask(app, `/v1/blobs/${cid}`, { method: 'HEAD' })).status).toBe(200);
      }
    }
  });

  test('has no value that was never published or was too long for a block', async () => {
    const { world, named } = await running();
    const { node } = readerOf(world);
    const { app } = testApi({ node, executor: {} as never, scratch: '' });
    const other = formatCid(blobCid(Uint8Array.of(1)));
    expect((await ask(app, `/v1/blobs/${other}`)).status).toBe(404);
    // The same chain without block bodies, so nothing contains the value.
    const bare = { ...readerOf(world).node, block: async () => null, state: node.state };
    expect(await revealedValues(bare)(parseCid(named[0]!)!)).toBeNull();
    const long = await running({ ...smallProgram, padding: 1_100 });
    expect(await revealedValues(readerOf(long.world).node)(parseCid(long.named[0]!)!)).toBeNull();
  });

  test('reads each block since the job was ordered only once, however many requests arrive', async () => {
    const { world, named } = await running();
    const { node, read } = readerOf(world);
    const revealed = revealedValues(node);
    const strange = Array.from({ length: 20 }, (_, one) => blobCid(Uint8Array.of(one)));
    await Promise.all(strange.map((cid) => revealed(cid)));
    for (const cid of strange) expect(await revealed(cid)).toBeNull();
    const heights = Array.from({ length: world.chains.length - 3 }, (_, place) => place + 3);
    expect(read, 'from the block after the one that ordered it').toEqual(heights);
    expect(await revealed(parseCid(named[0]!)!)).not.toBeNull();
    // No block is read if no job is running.
    const idle = readerOf(runWith(3, []).world);
    await revealedValues(idle.node)(strange[0]!);
    expect(idle.read).toEqual([]);
  });

  test('waits for a final block that is still being written to disk', async () => {
    const { world, named } = await running();
    let looks = 0;
    const last = world.chains.length - 1;
    const { node } = readerOf(world, () => (looks++ < 8 ? last - 1 : last));
    const values = await Promise.all(named.map((cid) => revealedValues(node)(parseCid(cid)!)));
    expect(values).not.toContain(null);
  });
});
