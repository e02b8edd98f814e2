// Goal: the second implementation verifies receipts from both sides of a switch to rules 8 in epoch 0, like ours.
// Method: real ledgers without epochs, whose chain time then jumps. The twin is a header that claims earlier rules.
import { expect, onTestFinished, test } from 'vitest';
import { issueReceipt } from '../../protocol/receipt/job/issue.ts';
import { receiptCodec } from '../../protocol/receipt/job/receipt.ts';
import { stateProofCodec } from '../../protocol/receipt/state/proof.ts';
import { devTrust } from '../../protocol/receipt/trust/trust.ts';
import { newPlace } from '../support/cli/anwansi-process.ts';
import { switchItem } from '../support/ledger/rules-switch.ts';
import { devWorld, smallProgram } from '../support/ledger/world.ts';
import { resigned } from '../support/receipt/state-proof-scene.ts';
import { audited, type Case } from '../support/receipt/verdict-cases.ts';
import { checked } from '../support/spec/python-checker.ts';

test.each([1, 2, 5, 7])('both verify the jobs of a network that began with rules %i', (version) => {
  const { directory, remove } = newPlace();
  onTestFinished(remove);
  const world = devWorld(4, version, version === 1 ? {} : { epochMs: 0 });
  // A liar makes the lanes draw further waves, whose headers a receipt of rules 1 needs.
  world.roles.set(0, 'lie');
  const before = world.run([world.job(smallProgram)]);
  expect(world.block([switchItem(world, { version: 8 })])).toEqual([]);
  world.block([], { stepMs: 86_400_000 });
  const receipts = [...before, ...world.run([world.job(smallProgram)])].map(
    (id, at): Case => [`job ${at}`, receiptCodec.encode(issueReceipt(world.pieces(id)))],
  );
  const claimed = stateProofCodec.encode({ ...resigned(world, { version: 7 }), version: 7 });
  const cases: Case[] = [...receipts, ['claims rules 7', claimed]];
  const expected = ['VERIFIED', 'VERIFIED', version < 6 ? 'REFUTED finality' : 'VERIFIED'];
  expect(cases.map(([, bytes]) => audited(bytes, devTrust))).toEqual(expected);
  expect(checked(cases, 'dev', directory)).toEqual(expected);
});
