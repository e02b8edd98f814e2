// Goal: the receipt of a job in a version 2 network verifies offline like any other, whatever the seats
// did, and reports what each seat did.
// Method: run real ledgers with honest and faulty seats. Changing one statement refutes a verified
// receipt.
import { describe, expect, test } from 'vitest';
import { auditReceipt, concludeAudit } from '../../../protocol/receipt/job/audit.ts';
import { issueReceipt } from '../../../protocol/receipt/job/issue.ts';
import { parseReceipt, receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import { hiddenWorld } from '../../support/ledger/world.ts';
import { elsewhere, rendered, type Scene, scene } from '../../support/receipt/scene.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine('receipt', elsewhere('hidden'));

const hiddenScene = (setting: Omit<Scene, 'network'>) =>
  scene({ ...setting, network: hiddenWorld });

test.each<[string, Omit<Scene, 'network'>, string]>([
  ['honest seats', { seats: 7 }, 'agreed'],
  ['liars', { seats: 13, roles: { 2: 'lie', 3: 'lie' } }, 'dissenting'],
  ['silent seats', { seats: 7, roles: { 6: 'silent', 2: 'silent' } }, 'silent'],
  ['abstaining seats', { seats: 7, roles: { 3: 'abstain', 5: 'abstain' } }, 'abstaining'],
  ['equivocators', { seats: 7, roles: { 4: 'equivocate', 1: 'equivocate' } }, 'equivocating'],
  ['seats with made-up proofs', { seats: 7, roles: { 4: 'unproven', 5: 'unproven' } }, 'unproven'],
  ['seats that never publish', { seats: 7, roles: { 4: 'keeper', 5: 'keeper' } }, 'agreed'],
  [
    'a spare seat for a silent one',
    { seats: 7, job: { spare: 1 }, roles: { 0: 'silent', 3: 'silent', 4: 'silent' } },
    'silent',
  ],
  ['skipped views', { seats: 31, job: { lossExponent: 1 }, skip: 2 }, 'agreed'],
])('%s: verified, with a verdict for each seat', (_, setting, word) => {
  const found = hiddenScene(setting).audit();
  const conclusion = concludeAudit(found, rendered);
  expect(conclusion.findings.filter(({ status }) => status !== 'ok')).toEqual([]);
  expect(conclusion.verdict).toBe('verified');
  const verdicts = found.lanes!.flatMap(({ seats }) => seats.map(({ verdict }) => verdict));
  expect(verdicts).toContain(word);
});

test('a receipt of an unchecked job says so, and the development policy rejects it', () => {
  const found = hiddenScene({ seats: 7, job: { tier: 'none' } }).audit();
  const conclusion = concludeAudit(found, rendered);
  expect(conclusion).toMatchObject({ verdict: 'cannot-tell', code: 'AUDIT_POLICY' });
  expect(found.assurance!.condition).toContain('nothing was checked');
  expect(found.assurance!.validators).toEqual(found.assurance!.validators.map(() => 1));
});

test('a receipt verifies under the header that ended its job and any later final header', () => {
  const { world, id, trust } = hiddenScene({ seats: 4 });
  world.block();
  for (let height = world.record(id)!.ended!; height < world.chains.length; height++) {
    const bytes = receiptCodec.encode(issueReceipt(world.pieces(id, height)));
    const audit = auditReceipt(bytes, trust, { suite: world.keys.suite });
    expect(concludeAudit(audit, rendered).verdict, `height ${height}`).toBe('verified');
  }
});

describe('an altered receipt', () => {
  const { bytes, trust, world } = hiddenScene({ seats: 7, roles: { 6: 'silent' } });
  const verdictOf = (change: (receipt: ReturnType<typeof parseReceipt>) => object) => {
    const receipt = parseReceipt(bytes);
    const changed = receiptCodec.encode({ ...receipt, ...change(receipt) });
    const audit = auditReceipt(changed, trust, { suite: world.keys.suite });
    return concludeAudit(audit, rendered);
  };

  test('is refuted if it lacks one statement of a lane, while the original is verified', () => {
    expect(verdictOf(() => ({})).verdict).toBe('verified');
    const without = verdictOf(({ lanes }) => ({
      lanes: lanes.map((lane, at) => (at === 0 ? { ...lane, log: lane.log.slice(1) } : lane)),
    }));
    expect(without).toMatchObject({ verdict: 'refuted', code: 'AUDIT_LOG' });
  });

  test('is not verified with another version, or without the header that proves its record', () => {
    expect(verdictOf(() => ({ version: 1 })).code).toBe('AUDIT_NETWORK_VERSION');
    const { ended } = parseReceipt(bytes).headers.reduce(
      (last, { header }) => ({ ended: Math.max(last.ended, header.height) }),
      { ended: 0 },
    );
    const cut = verdictOf(({ headers }) => ({
      headers: headers.filter(({ header }) => header.height !== ended),
    }));
    expect(cut).toMatchObject({ verdict: 'refuted', code: 'AUDIT_RECORD_PROOF' });
  });
});
