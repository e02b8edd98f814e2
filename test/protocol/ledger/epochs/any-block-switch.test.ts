// Goal: a network of any rules, with or without epochs and fees, switches to rules 8 in any block, with the right
// number of signers of the right term. Its jobs end with their result or a refund, and their receipts verify.
// Method: real ledgers. Each refused block differs from a valid one in one respect.
import { describe, expect, test } from 'vitest';
import { hex } from '../../../../protocol/bytes.ts';
import { jobId } from '../../../../protocol/job/job.ts';
import {
  fixedTermMs,
  signerCountOf,
  switchedIn,
} from '../../../../protocol/ledger/epochs/switch.ts';
import type { Genesis } from '../../../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { applyBlock, draftBlock } from '../../../../protocol/ledger/transition.ts';
import { mapRoot } from '../../../../protocol/merkle/map.ts';
import { auditReceipt, concludeAudit } from '../../../../protocol/receipt/job/audit.ts';
import { issueReceipt } from '../../../../protocol/receipt/job/issue.ts';
import { receiptCodec } from '../../../../protocol/receipt/job/receipt.ts';
import { checkpointOf, devPolicy } from '../../../../protocol/receipt/trust/trust.ts';
import {
  asRelease,
  closeEpoch,
  finishJob,
  switchItem,
  verdictOn,
} from '../../../support/ledger/rules-switch.ts';
import {
  fakeKeys,
  fakeWorld,
  type LedgerWorld,
  smallProgram,
} from '../../../support/ledger/world.ts';
import { rendered } from '../../../support/receipt/scene.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';

reachEveryLine('four', linesElsewhere('four', [[48, 48]]));

const versions = [1, 2, 3, 4, 5, 6, 7];
const networks = versions.flatMap((version) =>
  version === 1 ? [{ version }] : [0, 30_000].map((epochMs) => ({ version, epochMs })),
);

const toEight = (world: LedgerWorld, options = {}) => switchItem(world, { version: 8, ...options });

function switchNow(world: LedgerWorld): void {
  expect(world.block([toEight(world)])).toEqual([]);
  expect(world.tip.header.version).toBe(8);
}

function verdictOfReceipt(world: LedgerWorld, id: Uint8Array): string {
  const bytes = receiptCodec.encode(issueReceipt(world.pieces(id)));
  const audit = auditReceipt(bytes, checkpointOf(world.genesis, devPolicy), world.keys);
  return concludeAudit(audit, rendered).verdict;
}

describe.each(networks)('a network with %j', (genesis) => {
  test('switches with a quorum before rules 7, and then with five sixths, of the right term', () => {
    const world = fakeWorld(7, 1, genesis);
    world.block();
    const count = genesis.version < 7 ? 5 : 6;
    const first = (length: number) => Array.from({ length }, (_, seat) => seat);
    const valid = toEight(world, { seats: first(count) });
    expect(verdictOn(world, [valid])).toBe('version 8');
    const wrong = {
      'one too few': toEight(world, { seats: first(count - 1) }),
      'one too many': toEight(world, { seats: first(count + 1) }),
      'one seat twice': toEight(world, { seats: [0, ...first(count - 1)] }),
      'one false signature': {
        ...valid,
        signers: valid.signers.with(0, { ...valid.signers[1]!, seat: 0 }),
      },
      'for the next term': toEight(world, { epoch: 1 }),
      'to rules 7': switchItem(world, { version: 7 }),
    };
    for (const [name, item] of Object.entries(wrong))
      expect(verdictOn(world, [valid], { items: [item] }), name).toBe('BLOCK_SWITCH');
    expect(verdictOn(world, [], { version: 8 }), 'no certificate').toBe('BLOCK_RULES');
    switchNow(world);
    expect(switchedIn(new StateCursor(world.tip.map)).get()).toBe(0);
    expect(verdictOn(world, [])).toBe('version 8');
    expect(verdictOn(world, [], { version: 7 }), 'back').toBe('BLOCK_RULES');
    expect(verdictOn(world, [], { items: [valid] }), 'again').toBe('BLOCK_SWITCH');
  });

  test('loses no job, at whichever stage the switch meets it', () => {
    const states = [0, 1, 2, 3, 4, 5].map((blockCount) => {
      const world = fakeWorld(4, 1, genesis);
      const tokens = () => new StateCursor(world.tip.map).tokens(world.keys.account(0).publicKey);
      const before = tokens();
      const signed = world.job(smallProgram);
      const id = jobId(signed.job);
      world.block([{ kind: 'job', signed }]);
      for (let block = 0; block < blockCount; block++)
        world.block(world.due().map((one) => ({ kind: 'statement', signed: one })));
      const wasOpen = world.record(id)!.ended === null;
      switchNow(world);
      // Chain time can jump, even in epoch 0.
      world.block([], { stepMs: 86_400_000 });
      finishJob(world, id);
      const { state, reason } = world.record(id)!;
      if (state === 'settled') expect(verdictOfReceipt(world, id)).toBe('verified');
      else {
        expect([reason, tokens()]).toEqual(['JOB_RULES_CHANGED', before]);
        expect(world.ended.flat().map((job) => hex(job.id))).toEqual([hex(id)]);
        expect(new StateCursor(world.tip.map).hasLane(id, 0)).toBe(false);
      }
      const [later] = world.run([world.job(smallProgram)]);
      expect(verdictOfReceipt(world, later!)).toBe('verified');
      expect(asRelease('last', () => verdictOfReceipt(world, later!))).toBe('cannot-tell');
      expect(new StateCursor(world.tip.map).open()).toEqual([]);
      return `${wasOpen ? 'open' : 'ended'} ${state}`;
    });
    const open = genesis.version === 1 ? 'open voided' : 'open settled';
    expect(new Set(states)).toEqual(new Set([open, 'ended settled']));
  });
});

test('a stored switch to rules 4 to 7 has five sixths of the seats, not a quorum', () => {
  expect([4, 5, 6, 7, 8].map((to) => signerCountOf(7, 3, to))).toEqual([6, 6, 6, 6, 5]);
});

test('without epochs, a signature counts for one hour of chain time', () => {
  const world = fakeWorld(4, 1, { version: 7 });
  const early = toEight(world);
  world.block([], { stepMs: fixedTermMs - 1 });
  expect(verdictOn(world, [early])).toBe('version 8');
  world.block();
  expect(verdictOn(world, [], { items: [early], version: 8 })).toBe('BLOCK_SWITCH');
  expect(verdictOn(world, [toEight(world, { epoch: 1 })])).toBe('version 8');
});

test('a block that only helps to finalize the end of its epoch cannot switch', () => {
  const world = fakeWorld(4, 1, { version: 6, epochMs: 5_000 });
  const { rules } = world;
  const offer = (): number | undefined => {
    const { tip } = world;
    const seal = world.seal(rules, tip.header.view + 1);
    const { header, items } = draftBlock(tip, seal, [toEight(world, { epoch: 0 })], rules);
    expect(applyBlock(tip, header, items, rules).ok).toBe(true);
    if (header.version === 6) {
      expect([items, header.stateRoot]).toEqual([[], mapRoot(tip.map)]);
      expect(applyBlock(tip, { ...header, version: 8 }, items, rules).ok).toBe(false);
    }
    return header.version;
  };
  expect(offer()).toBe(8);
  closeEpoch(world);
  expect(offer()).toBe(6);
});

describe('a submitter without tokens', () => {
  const listed = [{ key: fakeKeys(1).account(1).publicKey, tokens: 1n }];
  const refusalIn = (genesis: Partial<Genesis>, switches: boolean): string | undefined => {
    const world = fakeWorld(4, 1, { contracts: 'none', accounts: [], ...genesis });
    if (switches) switchNow(world);
    return world.block([{ kind: 'job', signed: world.job(smallProgram) }])[0]?.code;
  };

  test('can submit to a free network of rules 8, and to any that began with rules 1 and no fees', () => {
    expect(refusalIn({ version: 8 }, false)).toBeUndefined();
    expect(refusalIn({ version: 1 }, true)).toBeUndefined();
    expect(refusalIn({ version: 1, accounts: listed }, true)).toBeUndefined();
  });

  test('is refused where the genesis lists submitters, under rules 7, and with fees', () => {
    const unknown = 'JOB_SUBMITTER_UNKNOWN';
    expect(refusalIn({ version: 8, accounts: listed }, false)).toBe(unknown);
    expect(refusalIn({ version: 7, accounts: listed }, true)).toBe(unknown);
    expect(refusalIn({ version: 7 }, false)).toBe(unknown);
    expect(refusalIn({ version: 8, contracts: 'fees' }, false)).toBe('JOB_ESCROW');
  });
});
