// Goal: a staged receipt is accepted only if all its jobs are, and its bound is the sum of theirs.
// Method: run jobs on simulated ledgers, and put them together honestly and in each misleading way.
import { expect, test } from 'vitest';
import { utf8 } from '../../../protocol/bytes.ts';
import type { Job } from '../../../protocol/job/job.ts';
import { add } from '../../../protocol/ratio.ts';
import { auditReceipt } from '../../../protocol/receipt/job/audit.ts';
import { auditJobs } from '../../../protocol/receipt/job/bundle.ts';
import { issueReceipt } from '../../../protocol/receipt/job/issue.ts';
import { receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import {
  auditStagedJobs,
  encodeStaged,
  type StagedAuditOptions,
  stageAuditor,
  stagedCodec,
} from '../../../protocol/receipt/job/staged.ts';
import { auditStateProof } from '../../../protocol/receipt/state/audit.ts';
import { auditTableProof } from '../../../protocol/receipt/table/audit.ts';
import { checkpointOf, devPolicy } from '../../../protocol/receipt/trust/trust.ts';
import { verdictOf } from '../../../protocol/receipt/verdict.ts';
import { fakeWorld, smallProgram } from '../../support/ledger/world.ts';
import { listInput } from '../../support/receipt/scene.ts';

const world = fakeWorld(64);
const { suite } = world.keys;
const trust = checkpointOf(world.genesis, { ...devPolicy, loss: '1e-3' });

function receipt(changes: Partial<Job> = {}, program = smallProgram, on = world): Uint8Array {
  const terms = { ...listInput(1).changes, subtasks: 1, lossExponent: 5, ...changes };
  on.block();
  const [id] = on.run([on.job(program, terms)]);
  on.block();
  return receiptCodec.encode(issueReceipt(on.pieces(id!)));
}

const first = receipt();
const second = receipt();
const staged = (...stages: Uint8Array[][]) => encodeStaged({ claim: utf8('{}'), stages });
const honest = staged([first], [second]);
const audit = (bytes: Uint8Array, options: StagedAuditOptions = {}) =>
  auditStagedJobs(bytes, trust, { suite, ...options }).audit;
const codeOf = (bytes: Uint8Array, options: StagedAuditOptions = {}) =>
  verdictOf(audit(bytes, options).findings).code;

test('adds the bounds of all jobs, and compares the sum with the policy', () => {
  const boundOf = (one: Uint8Array) => auditReceipt(one, trust, { suite }).assurance!.bound!;
  expect(codeOf(honest)).toBeNull();
  expect(audit(honest).assurance!.bound).toEqual(add(boundOf(first), boundOf(second)));
  const weak = receipt({ lossExponent: 3 });
  expect(codeOf(staged([weak]))).toBeNull();
  expect(codeOf(staged([weak], [second]))).toBe('AUDIT_POLICY');
  expect(codeOf(staged([receipt({ tier: 'none' })], [second]))).toBe('AUDIT_POLICY');
});

test('refutes a repeated job, and a job of another program or network', () => {
  expect(codeOf(staged([first, second]))).toBeNull();
  expect(codeOf(staged([first, first]))).toBe('AUDIT_DUPLICATE_PART');
  expect(codeOf(staged([first], [second], [first]))).toBe('AUDIT_DUPLICATE_PART');
  expect(codeOf(staged([first], [receipt({}, { program: utf8('other') })]))).toBe('AUDIT_PROGRAM');
  expect(codeOf(staged([first], [receipt({}, smallProgram, fakeWorld(4))]))).toBe('AUDIT_STAGES');
});

test('refutes more than 100 jobs, a second copy of the program, and a truncated file', () => {
  const content = stagedCodec.decode(honest);
  const many = [Array(100).fill(content.stages[0]![0]), content.stages[1]!];
  expect(codeOf(stagedCodec.encode({ ...content, stages: many }))).toBe('RECEIPT_MALFORMED');
  expect(codeOf(stagedCodec.encode({ ...content, stages: [[first]] }))).toBe('AUDIT_PROGRAM');
  expect(codeOf(honest.subarray(0, -1))).toBe('RECEIPT_MALFORMED');
  expect(codeOf(stagedCodec.encode({ ...content, version: 2 }))).toBe('RECEIPT_VERSION');
});

test('reuses an earlier audit only for the same receipt and program', () => {
  const auditJob = stageAuditor(smallProgram.program);
  const audited = [first, second].map((one) => [auditJob(one, trust, { suite })]);
  const options = { audited, suite: { ...suite, verify: () => false } };
  expect(codeOf(honest, options)).toBeNull();
  expect(codeOf(staged([second], [first]), options)).toBe('AUDIT_CERTIFICATE');
  const changed = stagedCodec.encode({ ...stagedCodec.decode(honest), program: utf8('other') });
  expect(codeOf(changed, { audited })).toBe('AUDIT_PROGRAM');
});

test('reports a missing trust file once', () => {
  const { findings } = auditStagedJobs(honest, null, { suite }).audit;
  expect(verdictOf(findings).code).toBe('AUDIT_NO_TRUST');
  expect(findings.filter(({ check }) => check === 'network')).toHaveLength(1);
});

test('the audits of other formats do not refute a staged receipt', () => {
  for (const other of [auditReceipt, auditJobs, auditStateProof, auditTableProof])
    expect(other(honest, trust, { suite }).verdict, other.name).toBe('cannot-tell');
  expect(auditReceipt(honest, trust).findings[0]!.because).toContain('anwansi/client');
});
