// Goal: a snapshot has every block that a job can still need, and a node accepts only the real ones.
// Method: request blocks of a ledger whose seats changed once, and forge one part of a block at a time.
import { describe, expect, test } from 'vitest';
import { hash } from '../../../protocol/crypto/hash.ts';
import { type Header, headerHash } from '../../../protocol/ledger/header.ts';
import type { JobRecord } from '../../../protocol/ledger/job-record.ts';
import { jobLifeMsMax } from '../../../protocol/params.ts';
import { seatSetsOf } from '../../../protocol/receipt/handover.ts';
import type { SealedBlock } from '../../../protocol/replica/wire.ts';
import {
  firstHeightOf,
  firstNeededHeight,
  readBlockPiece,
} from '../../../protocol/snapshot/recent-blocks.ts';
import { blockPieceCodec } from '../../../protocol/snapshot/wire.ts';
import { acts, changing, nextEpoch, order, rekey } from '../../support/ledger/changing-world.ts';
import { sealedBlockAt, sealHeader } from '../../support/ledger/sealed-blocks.ts';
import { fakeWorld, type LedgerWorld, smallProgram } from '../../support/ledger/world.ts';

describe('a piece of blocks', () => {
  const world = changing();
  order(world, ...[1, 2].map((seat) => acts(world, seat, rekey(world, seat, seat + 7))));
  nextEpoch(world, 4_000);
  nextEpoch(world, 4_000);
  const top = world.tip.header;
  const sets = seatSetsOf(world.genesis.seats, world.handovers(top.height));
  const blocks = Array.from({ length: top.height }, (_, at) =>
    sealedBlockAt(world, top.height - at),
  );
  const lowest = blocks.at(-1)!;
  const another = hash('dev', 'another');

  function read(given: readonly SealedBlock[], from: Header = top, to = 1) {
    const { height } = from;
    const request = { kind: 'blocks', hash: headerHash(from), height, lowest: to } as const;
    return readBlockPiece(blockPieceCodec.encode(given), request, sets, world.rules);
  }

  test('is accepted across a change of seats, and may end early', () => {
    expect([sets.length, lowest.items.length]).toEqual([2, 2]);
    expect(read(blocks)).toEqual(blocks);
    expect(read(blocks.slice(0, 2))).toEqual(blocks.slice(0, 2));
  });

  test('is rejected unless it has the requested blocks in descending order', () => {
    expect(read(blocks.slice(1))).toBeNull();
    expect(read(blocks.toSpliced(1, 1))).toBeNull();
    expect(read(blocks, top, 2)).toBeNull();
    const request = { kind: 'blocks', hash: world.tip.hash, height: 1, lowest: 1 } as const;
    expect(readBlockPiece(another, request, sets, world.rules)).toBeNull();
  });

  const { header, items } = lowest;
  test.each<[string, SealedBlock]>([
    ['a changed header', sealHeader(world, { ...header, stateRoot: another }, items)],
    ['a missing item', { ...lowest, items: items.slice(1) }],
    ['an added item', { ...lowest, items: [...items, another] }],
    ['a changed item', { ...lowest, items: items.with(0, another) }],
    ['its items in another order', { ...lowest, items: items.toReversed() }],
    ["another seat's signature", sealHeader(world, header, items, (header.proposer + 1) % 4)],
  ])('is rejected if a block has %s', (_, forged) => {
    expect(read(blocks.with(-1, forged))).toBeNull();
  });

  test.each([{ seatSetHash: another }, { proposer: 4 }])(
    'is rejected if the leader of a block is unknown (%#)',
    (change) => {
      const forged = sealHeader(world, { ...header, ...change }, items, header.proposer);
      expect(read([forged], forged.header)).toBeNull();
    },
  );
});

describe('the lowest block that is needed', () => {
  const stepMs = jobLifeMsMax / 15;
  function advance(world: LedgerWorld, count: number): number {
    for (let block = 0; block < count; block++) world.block([], { stepMs });
    return firstNeededHeight(world.tip);
  }

  test('is the oldest one that a new job can use as its anchor', () => {
    const world = fakeWorld(4);
    expect([1, 15, 1, 1].map((count) => advance(world, count))).toEqual([1, 1, 2, 3]);
  });

  test('is the anchor of an open job if that is older', () => {
    const world = fakeWorld(4);
    advance(world, 2);
    const signed = world.job(smallProgram, { slowItemMs: 10_000 });
    advance(world, 2);
    expect(world.block([{ kind: 'job', signed }])).toEqual([]);
    expect(advance(world, 17)).toBe(2);
  });

  test.each([
    [3, 9, 3],
    [9, 9, 8],
    [0, 1, 1],
  ])('for a job with anchor %i in block %i is %i', (anchorHeight, includedHeight, first) => {
    expect(firstHeightOf({ anchorHeight, includedHeight } as JobRecord)).toBe(first);
  });
});
