// Goal: a node accurately reports what is final, whether it is in sync, and what its state contains.
// Method: change real replica states one fact at a time, and read back every key of a real state.
import { describe, expect, test } from 'vitest';
import {
  blockSchema,
  type Finding,
  healthSchema,
  stateEntrySchema,
  statusSchema,
} from '../../../../node/api-schema/schemas.ts';
import { seatsText } from '../../../../node/base/text.ts';
import { blockView, headerView, stateEntry } from '../../../../node/validator/api/chain.ts';
import {
  healthOf,
  healthStatus,
  nextLeader,
  reasonOf,
  statusOf,
} from '../../../../node/validator/api/status-view.ts';
import { findingsOf } from '../../../../node/validator/operator/health-checks.ts';
import type { AnwansiNode } from '../../../../node/validator/runtime/node-interface.ts';
import { StorageError } from '../../../../node/validator/storage/error.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { stateKeys } from '../../../../protocol/ledger/state.ts';
import { mapEntries } from '../../../../protocol/merkle/map.ts';
import type { ReplicaState } from '../../../../protocol/replica/state.ts';
import { busy } from '../../../support/ledger/steps.ts';
import { hiddenWorld, smallProgram } from '../../../support/ledger/world.ts';
import { runOf } from '../../../support/nodes/duty-oracle.ts';
import { type NodeSetup, viewNode } from '../../../support/nodes/view-node.ts';

const { world, draft } = busy(1);
const run = runOf(world);
const { rules, tip } = world;
const chainMs = tip.header.timeMs;

const outside = {
  software: 'anwansi 0.1.0',
  peers: 3,
  addresses: ['/ip4/127.0.0.1/tcp/26920/p2p/12D3'],
};

/** The status of a node in a four-seat network, some time after its last final block. */
function see(options: Partial<NodeSetup> = {}, afterMs = 1_000) {
  const node = viewNode({ rules, chain: tip, ...options });
  return statusOf(node, outside, chainMs + afterMs);
}

const certified = (view: number) => (state: ReplicaState) => {
  state.certified = { id: hex(tip.hash), certificate: { ...world.certificate(1), view } };
};
const finalView = tip.header.view;

const inView = (view: number) => (state: ReplicaState) => {
  state.engine = { ...state.engine, view };
};

/** Makes the replica wait for blocks that a quorum has certified. */
const asking = ({ wanted }: ReplicaState): void => {
  const request = { kind: 'final', from: 9 } as const;
  const rest = { view: 9, about: null, prefer: null, out: null, at: 0 };
  wanted.set('final', { request, certified: true, ...rest });
};

describe('status', () => {
  test('reports the final block and the seats heard from, and matches the schema', () => {
    const status = see({ seat: 2, heard: [0, 2, 3] });
    expect(statusSchema.parse(status)).toEqual(status);
    expect(status).toMatchObject({
      ...{ sync: 'synced', reason: null, seat: 2, seats: 4, quorum: 3, peers: 3, openJobs: 1 },
      final: { height: tip.header.height, hash: hex(tip.hash), timeMs: chainMs },
      heard: [0, 2, 3],
    });
  });

  const long = 3_600_000;
  test.each<readonly [string, Partial<NodeSetup>, number, string, string | null]>([
    ['a quorum is heard', { heard: [0, 1, 2] }, 1_000, 'synced', null],
    ['too few are heard, and blocks come', { heard: [0] }, 15_000, 'synced', null],
    ['too few are heard for long', { heard: [0, 1] }, 20_001, 'stalled', 'NETWORK_NO_QUORUM'],
    ['too few are heard, just not long', { heard: [0, 1] }, 20_000, 'synced', null],
    [
      'it has just started',
      { heard: [0], startedAt: chainMs + long - 1 },
      long,
      'syncing',
      'NODE_STARTING',
    ],
    ['chain time catches up', {}, long, 'synced', null],
    [
      'a certified block is on its way',
      { change: certified(finalView + 2) },
      1_000,
      'synced',
      null,
    ],
    [
      'a certified block is far ahead',
      { change: certified(finalView + 3) },
      1_000,
      'syncing',
      'NODE_BEHIND',
    ],
    [
      'a certified block is missing for long',
      { change: certified(finalView + 1) },
      long,
      'syncing',
      'NODE_BEHIND',
    ],
    [
      'a certified block is below the final one',
      { change: certified(finalView) },
      long,
      'synced',
      null,
    ],
    [
      'leaders bring nothing',
      { change: inView(finalView + 5) },
      long,
      'stalled',
      'NODE_NO_PROGRESS',
    ],
    [
      'leaders bring nothing, and too few clocks agree',
      { change: inView(finalView + 5), clocks: [1, 2].map((seat) => [seat, -300_000]) },
      long,
      'stalled',
      'NETWORK_CLOCKS_APART',
    ],
    [
      'views lapse, and peers say that clocks differ',
      { change: inView(finalView + 5), clocks: [0, 1, 2].map((seat) => [seat, -300_000]) },
      1_000,
      'synced',
      null,
    ],
    [
      'views lapse, and the own clock is behind the chain',
      { change: inView(finalView + 5) },
      -300_000,
      'stalled',
      'NETWORK_CLOCKS_APART',
    ],
    [
      'leaders bring nothing, and one clock is off',
      { change: inView(finalView + 5), clocks: [[1, -300_000]] },
      long,
      'stalled',
      'NODE_NO_PROGRESS',
    ],
    ['clocks differ, and blocks come', { clocks: [[1, -300_000]] }, 1_000, 'synced', null],
    ['some views lapse', { change: inView(finalView + 4) }, long, 'synced', null],
    ['blocks are asked for', { change: asking }, long, 'syncing', 'NODE_BEHIND'],
    ['blocks are asked for, and the last is new', { change: asking }, 1_000, 'synced', null],
  ])('%s', (_name, options, afterMs, sync, code) => {
    const status = see({ startedAt: 0, ...options }, afterMs);
    expect([status.sync, status.reason?.code ?? null]).toEqual([sync, code]);
    expect(statusSchema.safeParse(status).success).toBe(true);
    if (status.reason !== null) expect(status.reason.remedy).not.toBe('');
  });

  test('reports skewed clocks, and checks the local clock against chain time too', () => {
    const off = -300_000;
    const others = [0, 1, 2].map((seat) => [seat, off] as const);
    const word = (options: Partial<NodeSetup>, afterMs?: number) => see(options, afterMs).clock;
    expect(word({})).toEqual({ aheadMs: 0, apart: [], text: null });
    expect(word({ clocks: [[2, off]] })).toEqual({
      aheadMs: 0,
      apart: [{ seat: 2, aheadMs: off }],
      text: expect.stringMatching(/^clocks differ; .* that of seat 2 is 5 min behind$/),
    });
    expect(word({ clocks: others })).toMatchObject({
      aheadMs: -off,
      text: 'the clock of this node seems 5 min ahead of those of most seats',
    });
    expect(word({}, off)).toMatchObject({
      aheadMs: off,
      text: 'the clock of this node is 5 min behind the time of the last final block',
    });
    expect(word({}, -900), 'what voters allow').toMatchObject({ text: null });
  });

  test('clock skew reported by peers is a warning; a clock behind the chain is a failure', async () => {
    const clock = async (timeMs: number, clocks: NodeSetup['clocks'] = []) => {
      const chain = { ...tip, header: { ...tip.header, timeMs } };
      const node = viewNode({ rules, chain, clocks });
      const found = await findingsOf({ node, peers: () => [], directory: '/' });
      return found.find(({ name }) => name === 'clock')!.state;
    };
    for (const off of [-300_000, 300_000])
      expect(
        await clock(
          Date.now(),
          [0, 1, 2].map((seat) => [seat, off]),
        ),
      ).toBe('warning');
    expect(await clock(Date.now())).toBe('ok');
    expect(await clock(Date.now() + 300_000)).toBe('failed');
  });

  test('throws on an undocumented reason code', () => {
    expect(() => reasonOf('NODE_SLEEPS')).toThrow();
  });
});

describe('health', () => {
  const finding = (state: Finding['state']): Finding => ({
    ...{ name: 'disk', state, cause: 'c', consequence: 'q', remedy: 'r' },
  });
  const synced = see();
  const syncing = see({ change: certified(finalView + 9) });
  const stalled = see({ heard: [0], startedAt: 0 }, 60_000);

  test.each([
    ['synced', synced, [], 'ready', 200],
    ['a warning', synced, [finding('warning'), finding('ok')], 'ready', 200],
    ['a failure', synced, [finding('failed')], 'unready', 503],
    ['syncing', syncing, [], 'syncing', 206],
    ['syncing with a failure', syncing, [finding('failed')], 'unready', 503],
    ['stalled', stalled, [], 'unready', 503],
  ] as const)('%s', (_name, status, findings, state, code) => {
    const health = healthOf(status, findings);
    expect(healthSchema.parse(health)).toEqual(health);
    expect([health.state, healthStatus(health)]).toEqual([state, code]);
    expect(health.findings.slice(0, -1)).toEqual(findings);
    expect(health.findings.at(-1)).toMatchObject({ name: 'sync' });
  });

  test.each([
    [[0, 1, 2, 3], 'ok'],
    [[0, 1, 3], 'warning'],
  ])(
    'with the validators %j online, the quorum is %s and the node is ready',
    async (heard, state) => {
      const node = viewNode({ rules, chain: tip, heard });
      const found = await findingsOf({ node, peers: () => [], directory: '/' });
      const quorum = found.filter(({ name }) => name === 'quorum');
      expect(quorum).toMatchObject([{ state }]);
      expect(healthStatus(healthOf(synced, quorum))).toBe(200);
    },
  );

  test('a node that stopped on an error is unready, whatever its last state', async () => {
    const reason = new StorageError({ code: 'BLOB_NO_SPACE', directory: 'x', bytes: 1 });
    const node = viewNode({ rules, chain: tip, failure: { reason } });
    const status = statusOf(node, outside, chainMs + 1_000);
    expect(statusSchema.parse(status)).toMatchObject({
      sync: 'stalled',
      reason: { code: 'NODE_STOPPED' },
    });
    const look = (one: AnwansiNode) => findingsOf({ node: one, peers: () => [], directory: '/' });
    const found = await look(node);
    expect(found[0]).toMatchObject({ name: 'node', state: 'failed' });
    expect(found[0]!.cause).toContain('BLOB_NO_SPACE');
    const health = healthOf(status, found);
    expect(healthSchema.parse(health)).toEqual(health);
    expect(healthStatus(health)).toBe(503);
    expect(health.findings.at(-1)!.consequence).toContain(
      'no longer stores or broadcasts anything',
    );
    const well = await look(viewNode({ rules, chain: tip }));
    expect(well.map(({ name }) => name)).toEqual(found.slice(1).map(({ name }) => name));
    expect(healthStatus(healthOf(synced, []))).toBe(200);
  });
});

describe('blocks', () => {
  test("a block view lists the block's items and signers", () => {
    const block = { header: draft.header, signature: new Uint8Array(64), items: draft.items };
    const view = blockView({ block, certificate: world.certificate(tip.header.height) });
    expect(blockSchema.parse(view)).toEqual(view);
    expect(view.header).toEqual(headerView(draft.header));
    expect(view.header.hash).toBe(hex(draft.chain.hash));
    expect(view.signers).toEqual([0, 1, 2]);
    expect(new Set(view.items.map(({ kind }) => kind))).toEqual(new Set(['commit', 'job']));
    for (const [place, { kind, job, seat, lane, bytes }] of view.items.entries()) {
      expect(bytes).toBe(draft.items[place]!.length);
      expect(job).toMatch(/^[0-9a-f]{64}$/);
      expect(seat === null).toBe(kind === 'job');
      expect(lane === null).toBe(kind === 'job');
    }
    expect(blockView({ block, certificate: null }).signers).toBeNull();
    const odd = blockView({ block: { ...block, items: [utf8('nonsense')] }, certificate: null });
    expect(odd.items).toEqual([{ kind: 'unknown', job: null, seat: null, lane: null, bytes: 8 }]);
  });

  test('every final block matches the schema', () => {
    for (const block of run.blocks)
      expect(blockSchema.safeParse(blockView({ block, certificate: null })).success).toBe(true);
  });
});

/** Formats a state key in human-readable form. */
function readable(key: Uint8Array): string {
  const text = new TextDecoder('latin1').decode(key);
  const slash = text.indexOf('/');
  if (slash < 0) return text;
  const [tag, name] = [text.slice(0, slash), key.subarray(slash + 1)];
  const big = (at: number): bigint =>
    new DataView(name.buffer, name.byteOffset + at, 8).getBigUint64(0);
  const front = hex(name.subarray(0, 32));
  if (['job', 'account', 'seats'].includes(tag)) return `${tag}/${front}`;
  if (tag === 'lane' || tag === 'nonce') return `${tag}/${front}/${big(32)}`;
  return tag === 'expiry' ? `${tag}/${big(0)}/${big(8)}` : `${tag}/${big(0)}`;
}

describe('state keys', () => {
  const node = viewNode({ rules, chain: tip });

  test('law: every key of a state is shown with its value', () => {
    const tags = new Set<string>();
    for (const chain of [...run.chains, draft.chain])
      for (const { key, value } of mapEntries(chain.map)) {
        const name = readable(key);
        tags.add(name.split('/')[0]!);
        const entry = stateEntry(viewNode({ rules, chain }), key);
        expect(stateEntrySchema.parse(entry)).toEqual(entry);
        expect(entry).toEqual({
          ...{ key: hex(key), value: hex(value), height: chain.header.height },
          stateRoot: hex(chain.header.stateRoot),
        });
      }
    const hiddenTags = ['due', 'undrawn', 'drawn', 'leaving'];
    const epochTags = ['epoch', 'seats', 'members', 'heard', 'changes', 'bonds', 'sets'];
    const laterTags = ['certified', 'charge', 'duePage', 'duePages', 'skipped'];
    expect([...tags, ...hiddenTags, ...epochTags, ...laterTags].sort()).toEqual(
      Object.keys(stateKeys).sort(),
    );
  });

  test('every state key of a version 2 network matches the schema', () => {
    const world = hiddenWorld(4, 2, { epochMs: 4_000 });
    world.roles.set(1, 'abstain');
    const tags = new Set<string>();
    world.block([{ kind: 'job', signed: world.job(smallProgram) }]);
    for (let block = 0; block < 12; block++) {
      world.block(world.due().map((signed) => ({ kind: 'statement', signed })));
      for (const { key } of mapEntries(world.tip.map)) {
        const name = readable(key);
        tags.add(name.split('/')[0]!);
        const entry = stateEntry(viewNode({ rules: world.rules, chain: world.tip }), key);
        expect(stateEntrySchema.parse(entry)).toEqual(entry);
      }
    }
    const own = [
      'due',
      'undrawn',
      'drawn',
      'leaving',
      'epoch',
      'seats',
      'members',
      'heard',
      'sets',
    ];
    for (const tag of own) expect(tags).toContain(tag);
  });

  test('a missing key has a null value', () => {
    expect(stateEntry(node, stateKeys.seat(4)).value).toBeNull();
    expect(stateEntry(node, stateKeys.seat(3)).value).not.toBeNull();
  });
});

test('the reported next leader is the proposer of the next block', () => {
  for (const [place, { header }] of run.blocks.entries()) {
    const node = viewNode({ rules, chain: run.chains[place]! });
    expect(nextLeader(node)).toEqual({ seat: header.proposer, view: header.view });
  }
});

test('long seat lists are truncated with a count of the rest', () => {
  expect(seatsText([3])).toBe('seat 3');
  expect(seatsText([1, 2])).toBe('seats 1, 2');
  const many = Array.from({ length: 25 }, (_, seat) => seat);
  expect(seatsText(many)).toMatch(/^seats 0, .*, 23 and 1 more$/);
});
