// Goal: a bundle proves a result over exactly its items, with the sum of its segments' bounds.
// Method: run jobs on one simulated ledger, and bundle them honestly and in each misleading way.
import { expect, test } from 'vitest';
import { utf8 } from '../../../protocol/bytes.ts';
import type { Job } from '../../../protocol/job/job.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { listRoot } from '../../../protocol/merkle/list.ts';
import { add, formatRatio } from '../../../protocol/ratio.ts';
import { plainAssurance } from '../../../protocol/receipt/job/assurance.ts';
import {
  type AuditOptions,
  auditReceipt,
  concludeAudit,
} from '../../../protocol/receipt/job/audit.ts';
import {
  auditJobs,
  claimedJob,
  encodeBundle,
  type Segment,
} from '../../../protocol/receipt/job/bundle.ts';
import { issueReceipt } from '../../../protocol/receipt/job/issue.ts';
import { receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import { checkpointOf, devPolicy } from '../../../protocol/receipt/trust/trust.ts';
import { fakeWorld, smallProgram } from '../../support/ledger/world.ts';
import { elsewhere, rendered } from '../../support/receipt/scene.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine('receipt', elsewhere('bundle'));

const world = fakeWorld(64);
const trust = checkpointOf(world.genesis, { ...devPolicy, loss: '1e-3' });
const cidsOf = (words: string) => [...words].map((word) => blobCid(utf8(word)));

function segment(words: string, changes: Partial<Job> = {}, program = smallProgram): Segment {
  const cids = cidsOf(words);
  const input = { kind: 'list', root: listRoot(cids), items: cids.length } as const;
  const terms = {
    input,
    cut: 'lines',
    subtasks: cids.length,
    lossExponent: 5,
    ...changes,
  } as const;
  world.block();
  const [id] = world.run([world.job(program, terms)]);
  world.block();
  return { receipt: receiptCodec.encode(issueReceipt(world.pieces(id!))), cids };
}

const [first, second] = [segment('abc'), segment('cd')];
const audit = (bytes: Uint8Array, options: AuditOptions = {}) =>
  auditJobs(bytes, trust, { suite: world.keys.suite, ...options });
const codeOf = (segments: readonly Segment[], options: AuditOptions = {}) =>
  concludeAudit(audit(encodeBundle(segments), options), rendered).code;

test('the values of all segments are folded, and their bounds are added', () => {
  const bytes = encodeBundle([first, second]);
  const [a, b] = [first, second].map(({ receipt }) =>
    auditReceipt(receipt, trust, { suite: world.keys.suite }),
  );
  const joint = audit(bytes);
  expect(concludeAudit(joint, rendered).verdict).toBe('verified');
  expect(joint.verdict).toBe('cannot-tell');
  expect(joint.work!.values).toEqual([...a!.work!.values, ...b!.work!.values]);
  const sum = add(a!.assurance!.bound!, b!.assurance!.bound!);
  expect(joint.assurance!.bound).toEqual(sum);
  expect(plainAssurance(joint.assurance!)).toMatch(
    `at most ${formatRatio(sum)}. It is folded from 2 jobs`,
  );
  expect([joint.question!.input.items, claimedJob(bytes)!.input.items]).toEqual([5, 5]);
});

test('each item of a copy counts once, in any order', () => {
  const compared = (words: string) => codeOf([first, second], { input: { cids: cidsOf(words) } });
  expect(['abccd', 'dcbac'].map(compared)).toEqual([null, null]);
  for (const words of ['abcd', 'abccde', 'abcdd', 'abcccd', ''])
    expect(compared(words), words).toBe('AUDIT_OTHER_INPUT');
  const input = { cids: cidsOf('abccd') };
  expect(codeOf([first], { input })).toBe('AUDIT_OTHER_INPUT');
  expect(codeOf([first, second, segment('cd')], { input })).toBe('AUDIT_OTHER_INPUT');
  expect(codeOf([first, second], { input: { refusal: 'no text' } })).toBe('AUDIT_OTHER_INPUT');
});

test('a duplicate job refutes the bundle, with or without a copy of the input', () => {
  expect(codeOf([first, second, second])).toBe('AUDIT_DUPLICATE_PART');
  const input = { cids: cidsOf('cdcd') };
  expect(codeOf([second, second], { input })).toBe('AUDIT_DUPLICATE_PART');
  expect(codeOf([second, segment('cd')], { input })).toBeNull();
});

test('a segment with different items, parameters or program refutes the bundle', () => {
  expect(codeOf([first, { ...second, cids: cidsOf('ce') }])).toBe('AUDIT_SEGMENT');
  expect(codeOf([first, { ...second, cids: cidsOf('c') }])).toBe('AUDIT_SEGMENT');
  expect(codeOf([first, segment('cd', { parameters: utf8('{"n":2}') })])).toBe('AUDIT_SEGMENT');
  expect(codeOf([first, segment('cd', {}, { program: utf8('another') })])).toBe('AUDIT_PROGRAM');
  expect(codeOf([first, second], { program: utf8('another') })).toBe('AUDIT_OTHER_PROGRAM');
  expect(codeOf([first, second], { program: smallProgram.program })).toBeNull();
});

test('the policy is checked against the sum of the losses', () => {
  const weak = segment('a', { lossExponent: 3 });
  expect(codeOf([weak])).toBeNull();
  expect(codeOf([weak, second])).toBe('AUDIT_POLICY');
});

test('a truncated bundle, or one with a flipped bit, is not verified', () => {
  const bytes = encodeBundle([first, second]);
  for (let at = 0; at < bytes.length; at += at < 48 ? 1 : bytes.length >> 3) {
    const changed = bytes.with(at, bytes[at]! ^ 1);
    for (const one of [changed, bytes.subarray(0, at)])
      expect(concludeAudit(audit(one), rendered).verdict, `${at}`).not.toBe('verified');
  }
  expect(concludeAudit(auditJobs(bytes, null, { suite: world.keys.suite }), rendered).code).toBe(
    'AUDIT_NO_TRUST',
  );
});
