// Goal: a quorum cannot sign a future time or epoch, and a reader learns whose keys a file depends on.
// Method: have a quorum re-sign altered headers of state proofs, and use a world whose seats change.
import { describe, expect, test } from 'vitest';
import type { Header } from '../../../protocol/ledger/header.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import { readerSlackMs, whyImpossible } from '../../../protocol/receipt/chain-time.ts';
import { signerSentences } from '../../../protocol/receipt/signers.ts';
import { auditStateProof } from '../../../protocol/receipt/state/audit.ts';
import { type StateProof, stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { confirmTrust, renewTrust } from '../../../protocol/receipt/trust/renewal.ts';
import { checkpointOf, devPolicy, type Trust } from '../../../protocol/receipt/trust/trust.ts';
import {
  acts,
  changing,
  join,
  nextEpoch,
  order,
  rekey,
} from '../../support/ledger/changing-world.ts';
import { asRelease } from '../../support/ledger/rules-switch.ts';
import type { LedgerWorld } from '../../support/ledger/world.ts';
import { proofOf, resigned } from '../../support/receipt/state-proof-scene.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine(
  'receipt',
  linesElsewhere('receipt', [
    [79, 80],
    [108, 109],
  ]),
);

const key = stateKeys.epoch();
const auditOf = (world: LedgerWorld, proof: StateProof, trust: Trust, nowMs?: number) =>
  auditStateProof(stateProofCodec.encode(proof), trust, {
    suite: world.keys.suite,
    ...(nowMs === undefined ? {} : { nowMs }),
  });

describe('after a jump of chain time', () => {
  const yearMs = 365 * 86_400_000;
  const world = changing(4, 3, 6);
  const trust = checkpointOf(world.genesis, devPolicy);
  nextEpoch(world);
  const before = proofOf(world, key);
  world.block();
  const soon = proofOf(world, key);
  world.block([], { stepMs: yearMs });
  const after = proofOf(world, key);
  const nowMs = after.final.timeMs;
  const impossible = { verdict: 'refuted', code: 'AUDIT_IMPOSSIBLE_HEADER' };

  test('a proof is verified, and a release without rules 6 cannot tell', () => {
    expect(auditOf(world, after, trust, nowMs).verdict).toBe('verified');
    const earlier = asRelease('earlier', () => auditOf(world, after, trust, nowMs));
    expect(earlier.verdict).toBe('cannot-tell');
  });

  test("a forged header still cannot be ahead of the reader's clock, by its time or its epoch", () => {
    const future = resigned(world, { timeMs: nowMs + yearMs });
    expect(auditOf(world, future, trust, nowMs).code).toBe('AUDIT_FUTURE');
    expect(renewTrust(trust, future, nowMs)).toBe(trust);
    const epoch = Math.floor((nowMs - world.genesis.timeMs) / world.genesis.epochMs!);
    const at = (more: number) => ({ ...after.final, height: 2 ** 40, epoch: epoch + more });
    expect(whyImpossible(at(0), world.genesis)).toBeNull();
    expect(whyImpossible(at(1), world.genesis)).not.toBeNull();
    expect(auditOf(world, resigned(world, { epoch }), trust, nowMs)).toMatchObject(impossible);
  });

  test('a header of rules 5 cannot have jumped, nor can epoch 0 of a network that began with them', () => {
    const genesis = { ...world.genesis, version: 5 };
    expect(whyImpossible(after.final, genesis)).toBeNull();
    expect(whyImpossible({ ...after.final, version: 5 }, genesis)).not.toBeNull();
    expect(whyImpossible({ ...after.final, epoch: 0 }, genesis)).not.toBeNull();
    // The height never stopped a forger.
    expect(whyImpossible({ ...after.final, version: 5, height: 2 ** 40 }, genesis)).toBeNull();
  });

  test('a trust file is renewed within the epoch, and a second source confirms it', () => {
    const old = renewTrust(trust, before, before.final.timeMs);
    expect(renewTrust(old, soon, nowMs)).toBe(old);
    const renewed = renewTrust(old, after, nowMs);
    const confirmed = { epoch: 1, timeMs: before.final.timeMs };
    expect(renewed.renewed).toMatchObject({ epoch: 1, timeMs: nowMs, confirmed });
    expect(confirmTrust(renewed, soon)).toBe(renewed);
    const codeWith = (one: typeof trust) =>
      auditOf(world, after, { ...one, policy: { ...devPolicy, recent: true } }, nowMs).code;
    expect(codeWith(renewed)).toBe('AUDIT_TRUST_STALE');
    expect(codeWith(confirmTrust(renewed, after))).toBeNull();
  });
});

// Under later rules, chain time can jump, so the height no longer limits it (V108).
describe('a header of rules 5 that is forged by a quorum', () => {
  const world = changing(4, 3, 5);
  nextEpoch(world);
  const { timeMs: startMs, parameters } = world.genesis;
  const { height, timeMs: nowMs } = world.tip.header;
  const trust = checkpointOf(world.genesis, devPolicy);

  const signed = (change: Partial<Header>): StateProof => resigned(world, change);

  const latestMs = startMs + height * parameters.stepMaxMs;
  test.each([
    [{ epoch: 2 ** 32, timeMs: 2 ** 48 }, { epoch: 1 }],
    [{ timeMs: latestMs + 1 }, { timeMs: latestMs }],
    [
      { epoch: 2, timeMs: startMs + 19_999 },
      { epoch: 2, timeMs: startMs + 20_000 },
    ],
  ])('with %o is refuted without a clock, and renews nothing', (never, possible) => {
    const refuted = { verdict: 'refuted', code: 'AUDIT_IMPOSSIBLE_HEADER' };
    expect(auditOf(world, signed(never), trust)).toMatchObject(refuted);
    expect(renewTrust(trust, signed(never))).toBe(trust);
    expect(auditOf(world, signed(possible), trust).verdict).toBe('verified');
    expect(renewTrust(trust, signed(possible))).not.toBe(trust);
  });

  test('is not trusted before its timestamp, and renews nothing', () => {
    const proof = signed({});
    const earliestMs = nowMs - parameters.clockSlackMs - readerSlackMs;
    expect(auditOf(world, proof, trust, earliestMs).verdict).toBe('verified');
    expect(auditOf(world, proof, trust, earliestMs - 1)).toMatchObject({
      verdict: 'cannot-tell',
      code: 'AUDIT_FUTURE',
    });
    expect(renewTrust(trust, proof, earliestMs - 1)).toBe(trust);
  });

  test('that has corrupted a trust file cannot refute a genuine proof', () => {
    const changes = [{ after: 0, seats: world.tip.hash }];
    const spoilt = { ...trust, renewed: { epoch: 2 ** 32, timeMs: 2 ** 48, changes } };
    expect(auditOf(world, signed({}), spoilt, nowMs).code).toBe('AUDIT_FUTURE');
  });
});

describe('the signers of a file', () => {
  const world = changing();
  world.block();
  const first = checkpointOf(world.genesis, devPolicy);
  const early = proofOf(world, key);
  order(world, acts(world, 0, rekey(world, 0, 20)));
  order(world, acts(world, 9, join(world, 9)));
  for (let epoch = 0; epoch < 5; epoch++) nextEpoch(world);
  const late = proofOf(world, key);
  const renewed = confirmTrust(renewTrust(first, late), late);
  const told = (proof: StateProof, trust: Trust, nowMs = late.final.timeMs): string =>
    signerSentences(auditOf(world, proof, trust, nowMs).signers!).join(' ');

  test('need no warning if a recent trust file knows them', () => {
    expect(told(early, first, early.final.timeMs)).toBe('');
    expect(told(late, renewed)).toBe('');
  });

  test('that joined later are reported, with the keys that left and the cost of a takeover', () => {
    expect(told(late, first)).toMatch(
      /^2 of the 5 seats joined since your trust file\..* 2 are enough .* 200 tokens.* rests on a key that has left/,
    );
  });

  test('are reported as changed, or as possibly changed if the trust file is old', () => {
    expect(told(early, renewed)).toMatch(/the seats that signed it changed after epoch \d/);
    expect(told(early, first)).toMatch(/may rest on keys that have left/);
  });
});
