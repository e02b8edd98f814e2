// Goal: a quorum cannot sign a future time or epoch, and a reader learns whose keys a file depends on.
// Method: have a quorum re-sign altered headers of state proofs, and use a world whose seats change.
import { describe, expect, test } from 'vitest';
import type { Header } from '../../../protocol/ledger/header.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import { readerSlackMs } from '../../../protocol/receipt/chain-time.ts';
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
import type { LedgerWorld } from '../../support/ledger/world.ts';
import { proofOf, resigned } from '../../support/receipt/state-proof-scene.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine('receipt', linesElsewhere('receipt', [[79, 80]]));

const key = stateKeys.epoch();
const auditOf = (world: LedgerWorld, proof: StateProof, trust: Trust, nowMs?: number) =>
  auditStateProof(stateProofCodec.encode(proof), trust, {
    suite: world.keys.suite,
    ...(nowMs === undefined ? {} : { nowMs }),
  });

describe('a header forged by a quorum', () => {
  const world = changing();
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
