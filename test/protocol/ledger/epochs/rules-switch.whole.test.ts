// Goal: a ledger changes to rules before 8 only in the first block of an epoch, with a valid certificate. A
// reader who knows only the genesis can verify files from before and after the switch.
// Method: use real ledgers of rules 2 and 3. Each rejected block differs from a valid one in one
// respect.

import { describe, expect, test } from 'vitest';
import { nativeSuite } from '../../../../node/base/crypto.ts';
import { jobId } from '../../../../protocol/job/job.ts';
import type { BlockItem } from '../../../../protocol/ledger/block.ts';
import { switchedIn } from '../../../../protocol/ledger/epochs/switch.ts';
import { StateCursor, stateKeys } from '../../../../protocol/ledger/state.ts';
import { readyQuorum } from '../../../../protocol/ledger/switch-certificate.ts';
import { emptyUpdate } from '../../../../protocol/machine/value.ts';
import { auditReceipt, concludeAudit } from '../../../../protocol/receipt/job/audit.ts';
import { issueReceipt } from '../../../../protocol/receipt/job/issue.ts';
import { type Receipt, receiptCodec } from '../../../../protocol/receipt/job/receipt.ts';
import { renewTrust } from '../../../../protocol/receipt/trust/renewal.ts';
import {
  checkpointOf,
  devPolicy,
  formatTrust,
  type Policy,
  parseTrust,
} from '../../../../protocol/receipt/trust/trust.ts';
import { acts, join, keyOf, nextEpoch, order } from '../../../support/ledger/changing-world.ts';
import {
  asRelease,
  closeEpoch,
  finishJob,
  switchable,
  switchItem,
  switchRules,
  verdictOn,
} from '../../../support/ledger/rules-switch.ts';
import { signedTransfer } from '../../../support/ledger/transactions.ts';
import { devWorld, type LedgerWorld, smallProgram } from '../../../support/ledger/world.ts';
import { logging, MachineWorld } from '../../../support/machines/world.ts';
import { rendered } from '../../../support/receipt/scene.ts';
import { auditOf, proofOf } from '../../../support/receipt/state-proof-scene.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';

reachEveryLine('four', linesElsewhere('four', [[1, 6]]));

test('a switch needs five sixths of the seats, and never fewer than a quorum', () => {
  expect([4, 5, 6, 7, 12, 13, 100].map(readyQuorum)).toEqual([4, 5, 5, 6, 10, 11, 84]);
});

describe.each([2, 3])('a ledger of rules %i', (version) => {
  const closed = (): LedgerWorld => {
    const world = switchable(version);
    closeEpoch(world);
    return world;
  };

  test('switches permanently with a certificate, and continues unchanged without one', () => {
    const world = closed();
    expect(verdictOn(world, [])).toBe('version of the genesis');
    switchRules(world);
    expect(switchedIn(new StateCursor(world.tip.map)).get()).toBe(1);
    nextEpoch(world);
    const versions = world.chains.map(({ header }) => `${header.epoch}:${header.version ?? '-'}`);
    expect([...new Set(versions)]).toEqual(['0:-', '1:4', '2:4']);
    expect(world.nextRules().features.machines).toBe(true);
  });

  test('rejects every invalid set of signers', () => {
    const world = closed();
    const valid = switchItem(world);
    const [first, ...others] = valid.signers;
    const wrong = {
      'one too few': switchItem(world, { seats: [0, 1, 2, 3, 4] }),
      'one too many': switchItem(world, { seats: [0, 1, 2, 3, 4, 5, 6] }),
      'one twice': switchItem(world, { seats: [0, 1, 2, 3, 4, 4] }),
      'out of order': switchItem(world, { seats: [1, 0, 2, 3, 4, 5] }),
      'no seat': switchItem(world, { seats: [1, 2, 3, 4, 5, 7] }),
      'for the epoch before': switchItem(world, { epoch: 0 }),
      'for the epoch after': switchItem(world, { epoch: 2 }),
      'for another version': { ...switchItem(world, { version: 9 }), version: 4 },
      'signed by another seat': {
        ...valid,
        signers: [{ ...first!, signature: others[0]!.signature }, ...others],
      },
      'of another network': switchItem(switchable(5 - version), { epoch: 1 }),
    };
    expect(verdictOn(world, [switchItem(world, { seats: [0, 2, 3, 4, 5, 6] })])).toBe('version 4');
    for (const [name, item] of Object.entries(wrong)) {
      expect(verdictOn(world, [valid], { items: [item] }), name).toBe('BLOCK_SWITCH');
      expect(verdictOn(world, [item]), name).toBe('version of the genesis');
    }
  });

  test('rejects a misplaced certificate, or one for a version that is not a valid upgrade', () => {
    const world = switchable(version);
    const refusal = (item: BlockItem) => verdictOn(world, [], { items: [item], version: 4 });
    expect(refusal(switchItem(world)), 'in epoch 0').toBe('BLOCK_SWITCH');
    nextEpoch(world);
    expect(refusal(switchItem(world)), 'in the second block').toBe('BLOCK_SWITCH');
    closeEpoch(world);
    for (const other of [1, 2, 3, 9])
      expect(refusal(switchItem(world, { version: other })), `${other}`).toBe('BLOCK_SWITCH');
    const valid = switchItem(world);
    expect(verdictOn(world, [valid], { items: [valid, valid] })).toBe('BLOCK_ITEM_MALFORMED');
    const job = { kind: 'job', signed: world.job(smallProgram) } as const;
    expect(verdictOn(world, [job], { items: [job, valid] })).toBe('BLOCK_ITEM_MALFORMED');
    expect(verdictOn(world, [valid, job])).toBe('version 4');
    switchRules(world);
    closeEpoch(world);
    expect(refusal(switchItem(world)), 'a second time').toBe('BLOCK_SWITCH');
  });

  test('rejects a header whose version differs from that of its block', () => {
    const world = closed();
    const valid = switchItem(world);
    expect(verdictOn(world, [], { version: 4 })).toBe('BLOCK_RULES');
    expect(verdictOn(world, [valid], { version: null })).toBe('BLOCK_RULES');
    expect(verdictOn(world, [valid], { version: 9 })).toBe('BLOCK_RULES_UNKNOWN');
    switchRules(world);
    expect(verdictOn(world, [])).toBe('version 4');
    expect(verdictOn(world, [], { version: null })).toBe('BLOCK_RULES');
    expect(verdictOn(world, [], { version: 9 })).toBe('BLOCK_RULES_UNKNOWN');
    expect(asRelease('later', () => verdictOn(world, [], { version: 9 }))).toBe('BLOCK_RULES');
  });

  test('accepts rules 4 transactions only after the switch', () => {
    const world = switchable(version);
    const keys = world.keys.seat(0);
    const bytes = new Uint8Array(32);
    const refusals = () =>
      [
        signedTransfer(keys, keyOf(world, 1), world.tip, { nonce: 2n ** 60n, priceMax: 10_000n }),
        acts(world, 0, { kind: 'admit', key: keyOf(world, 9) }),
        acts(world, 0, { kind: 'accuse', about: 'early', first: bytes, second: bytes }),
      ].map((signed) => order(world, signed)[0]);
    expect(refusals()).toEqual(Array(3).fill('TRANSACTION_UNSUPPORTED'));
    switchRules(world);
    const after = refusals();
    expect(after[0]).toBeUndefined();
    expect(after).not.toContain('TRANSACTION_UNSUPPORTED');
  });
});

test('a switch is signed by the seats of the new epoch, not those of the old one', () => {
  const world = switchable(2);
  const leave = { kind: 'leave', key: keyOf(world, 0) } as const;
  order(world, acts(world, 9, join(world, 9)), acts(world, 0, leave));
  nextEpoch(world);
  const former = switchItem(world, { epoch: 2 });
  closeEpoch(world);
  const valid = switchItem(world);
  expect(verdictOn(world, [valid], { items: [former] })).toBe('BLOCK_SWITCH');
  expect(verdictOn(world, [valid])).toBe('version 4');
});

test.each([1, 2, 3])('a network of rules %i without epochs cannot switch to rules 4', (version) => {
  const world = devWorld(4, version, version === 1 ? {} : { epochMs: 0 });
  world.block();
  for (const epoch of [0, 1]) {
    const items = [switchItem(world, { epoch })];
    expect(verdictOn(world, [], { items, version: 4 })).toBe('BLOCK_SWITCH');
  }
});

test.each([1, 2, 3])(
  'each turn runs once if rules 3 switch to 4 %i blocks after a message',
  (blocks) => {
    const world = new MachineWorld(4, 1, { version: 3, epochMs: 20_000 });
    const { owner } = world.create(logging);
    const { endMs } = new StateCursor(world.tip.map).epoch()!;
    while (world.tip.header.timeMs + (blocks + 1) * 1_000 < endMs) world.step();
    const messages = [0, 1, 2].map((number) => world.message(0, owner, 'add', number));
    world.step(world.sending(0, messages[0]!));
    world.step(world.sending(0, messages[1]!));
    const open = new StateCursor(world.tip.map).open();
    switchRules(world);
    expect(open.map((id) => world.record(id)!.ended)).toEqual([null]);
    // Its price now depends on the load.
    const update = {
      kind: 'update',
      ...emptyUpdate,
      ...world.sending(0, messages[2]!)[1],
    } as const;
    const terms = { nonce: 2n ** 60n, actions: [update], priceMax: 10_000n };
    expect(
      order(world, signedTransfer(world.keys.account(0), world.address(0), world.tip, terms)),
    ).toEqual([]);
    for (let block = 0; block < 60 && world.batches().length > 0; block++) world.step();
    expect(messages.map((message) => world.fate(message))).toEqual([0, 1, 2]);
    expect(world.entries(owner.to).map(({ value }) => value.text)).toEqual(['[0,1,2]']);
    const turns = world.ended.flat().map(({ record }) => record.rules);
    expect([turns[0], turns.at(-1)]).toEqual([undefined, 4]);
    world.restartEverywhere();
  },
);

describe.each([2, 3])('files of a network that went from rules %i to 4', (version) => {
  /** A job that ends before the switch, one that is open across it, and one after it. */
  function history() {
    const world = switchable(version);
    order(world, acts(world, 9, join(world, 9)));
    const [before] = world.run([world.job(smallProgram)]);
    const early = world.chains.length - 1;
    const open = world.job(smallProgram);
    world.block([{ kind: 'job', signed: open }]);
    const across = jobId(open.job);
    switchRules(world);
    finishJob(world, across);
    nextEpoch(world);
    const [after] = world.run([world.job(smallProgram)]);
    const receipts = {
      early: issueReceipt(world.pieces(before!, early)),
      before: issueReceipt(world.pieces(before!)),
      across: issueReceipt(world.pieces(across)),
      after: issueReceipt(world.pieces(after!)),
    };
    const audit = (
      receipt: Receipt,
      policy: Policy = devPolicy,
      trust = checkpointOf(world.genesis, policy),
    ) =>
      concludeAudit(
        auditReceipt(receiptCodec.encode(receipt), trust, { suite: nativeSuite }),
        rendered,
      );
    return { world, early, receipts, audit, open: world.record(across)! };
  }

  test('verify with the trust file of the genesis, and have the version of their last header', () => {
    const { world, early, receipts, audit, open } = history();
    const told = Object.values(receipts).map((one) => [audit(one).verdict, one.version]);
    expect(told).toEqual([
      ['verified', version],
      ['verified', 4],
      ['verified', 4],
      ['verified', 4],
    ]);
    expect(world.chains[open.ended!]!.header.version).toBe(4);
    expect([open.rules, open.lanes.every(({ waves }) => waves.length > 1)]).toEqual([
      undefined,
      true,
    ]);
    const proofs = [{ height: early }, {}].map((at) => proofOf(world, stateKeys.epoch(), at));
    expect(proofs.map((one) => [one.version, auditOf(world, one).verdict])).toEqual([
      [version, 'verified'],
      [4, 'verified'],
    ]);
    const renewed = renewTrust(checkpointOf(world.genesis, devPolicy), proofs[1]!, Date.now());
    expect(renewed.renewed?.epoch).toBe(world.tip.header.epoch);
    for (const one of Object.values(receipts))
      expect(audit(one, devPolicy, renewed).verdict).toBe('verified');
  });

  test('are not refuted by a reader without rules 4, nor verified under another version', () => {
    const { world, receipts, audit } = history();
    const proof = proofOf(world, stateKeys.epoch());
    const told = asRelease('earlier', () => [
      ...Object.values(receipts).map((one) => audit(one).verdict),
      auditOf(world, proof).verdict,
    ]);
    expect(told).toEqual(['verified', ...Array(4).fill('cannot-tell')]);
    expect(audit({ ...receipts.across, version }).verdict).toBe('cannot-tell');
    expect(audit({ ...receipts.early, version: 4 }).verdict).toBe('cannot-tell');
    expect(auditOf(world, { ...proof, version }).verdict).toBe('cannot-tell');
  });

  test('are checked against a policy using the rules that ordered their job', () => {
    const { world, receipts, audit } = history();
    const verified = (rules: readonly number[]) =>
      Object.entries(receipts).flatMap(([name, one]) =>
        audit(one, { ...devPolicy, rules }).verdict === 'verified' ? [name] : [],
      );
    expect(verified([4])).toEqual(['after']);
    expect(verified([version])).toEqual(['early', 'before', 'across']);
    expect(audit(receipts.across, { ...devPolicy, rules: [4] }).verdict).toBe('cannot-tell');
    const text = (policy: object) =>
      formatTrust(checkpointOf(world.genesis, { ...devPolicy, ...policy }));
    expect(parseTrust(text({ rules: [3, 4] })).policy.rules).toEqual([3, 4]);
    expect(text({})).not.toContain('rules');
    for (const rules of [4, ['4'], [0], [4.5]])
      expect(() => parseTrust(text({ rules }))).toThrow(/policy.rules/);
  });
});
