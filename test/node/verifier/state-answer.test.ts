// Goal: the proof of a state entry or of a machine's answer shows only what a quorum signed.
// Method: verify stored proofs as they are, and with a part changed. No network runs.
import { expect, test } from 'vitest';
import { entryWords } from '../../../node/verifier/state-entry.ts';
import { answerProofCodec } from '../../../protocol/receipt/state/answer-proof.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import {
  comparisonsOf,
  documentOf,
  factText,
  release02,
} from '../../support/released/stored-files.ts';

const { read, report } = release02;
const seat = stateProofCodec.decode(read('seat.proof'));

test('a state proof has its decoded entry in the JSON document', async () => {
  expect(documentOf(await report('seat.proof'))).toMatchObject({
    kind: 'state-proof',
    verdict: 'verified',
    dependencies: [],
    proved: { key: 'seat/3', height: seat.final.height, entry: { kind: 'seat' } },
  });
});

test("a machine's entry depends on a writer that the proof does not show", async () => {
  const found = await report('value.proof');
  expect(factText(found, 'entry')).toContain('held 5 ');
  expect(comparisonsOf(found)).toEqual(['writer not-compared']);
  expect(found.warnings[0]).toContain('policy could not be applied');
});

test('a state proof without a quorum has no signers and no entry', async () => {
  const found = await report(stateProofCodec.encode({ ...seat, votes: seat.votes.slice(0, 2) }));
  expect(documentOf(found)).toMatchObject({ verdict: 'refuted', signers: null, proved: null });
});

test('an unknown value is abbreviated only if it is longer than 32 bytes', () => {
  const shown = (length: number) => entryWords(Uint8Array.of(255), new Uint8Array(length), 1);
  expect(shown(32)).toBe(`32 bytes: ${'00'.repeat(32)}`);
  expect(shown(33)).toBe(`33 bytes: ${'00'.repeat(32)}…`);
});

test('an answer is computed from the proved state', async () => {
  const found = await report('answer.proof', { program: read('counter/counter.wasm') });
  expect(comparisonsOf(found)).toEqual(['program same']);
  expect(documentOf(found)).toMatchObject({
    kind: 'answer-proof',
    verdict: 'verified',
    method: 'tell',
    answer: 5,
    changes: false,
  });
});

test('an answer proof with a repeated entry is refuted', async () => {
  const file = answerProofCodec.decode(read('answer.proof'));
  const proofs = file.proofs.toSpliced(1, 0, file.proofs[1]!);
  expect(await report(answerProofCodec.encode({ ...file, proofs }))).toMatchObject({
    verdict: 'refuted',
    code: 'AUDIT_DUPLICATE_PART',
    proved: null,
  });
});
