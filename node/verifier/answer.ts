/** Reads the proof of a machine's answer. The file has no answer in it: the verifier runs the step. */
import { hex } from '../../protocol/bytes.ts';
import { tryDecode } from '../../protocol/codec/codec.ts';
import type { Message } from '../../protocol/machine/value.ts';
import { identify, type ProgramIdentity } from '../../protocol/receipt/job/question.ts';
import { frontVersion } from '../../protocol/receipt/magic.ts';
import {
  type AnswerProof,
  answerProofCodec,
  answerProofMagic,
  answerProofVersion,
} from '../../protocol/receipt/state/answer-proof.ts';
import { auditStateProof } from '../../protocol/receipt/state/audit.ts';
import type { StateTerms } from '../../protocol/receipt/state/terms.ts';
import { type CheckOutcome, cannotTell, fails, holds } from '../../protocol/receipt/verdict.ts';
import { oneLine } from '../base/text.ts';
import { MachineError } from '../program/machine-error.ts';
import {
  type EpochEntry,
  machineIn,
  runStep,
  type StepAnswer,
  type StepDeps,
  UndecidedStep,
} from './answer-step.ts';
import {
  type Fact,
  type FileEvidence,
  type ProvedOutcome,
  type ReportFinding,
  reportFinding,
  type SignedPiece,
} from './evidence.ts';
import { compareProgramCopy, programDependency } from './jobs/program.ts';
import type { VerifyRequest } from './request.ts';
import { stateParts } from './state.ts';

export type ProvedAnswer = StepAnswer & {
  readonly message: Message;
  readonly program: ProgramIdentity;
  /** The error bound of the machine, such as `1e-9`. */
  readonly loss: string;
};

export type AnswerFields = { readonly kind: 'answer-proof'; readonly proved: ProvedAnswer | null };

export async function answerEvidence(
  bytes: Uint8Array,
  request: VerifyRequest,
): Promise<FileEvidence<AnswerFields>> {
  const { trust, host } = request;
  const read = readAnswer(bytes);
  const findings = [reportFinding('file', read)];
  const parts: SignedPiece[] = [];
  const file = read.value;
  if (file === null) return unproved(findings, parts);
  const entries: EpochEntry[] = [];
  for (const [at, proof] of file.proofs.entries()) {
    const audit = auditStateProof(proof, trust, host);
    // The last proof is meant to repeat the key of the first.
    const suffix = at === file.proofs.length - 1 ? ' again' : '';
    parts.push(...stateParts(audit).map((part) => ({ ...part, id: part.id + suffix })));
    if (audit.proved === null) return unproved([...findings, ...audit.findings], parts);
    entries.push({ ...audit.proved, epoch: audit.proof!.final.epoch });
  }
  findings.push(reportFinding('proofs', holds(`${entries.length} state proofs are valid`, true)));
  // A step cannot run on two values of one key. The conclusion refuses the duplicate.
  if (new Set(parts.map(({ id }) => id)).size < parts.length) return unproved(findings, parts);

  const step = await checkStep(file, entries, {
    executor: await host.stepExecutor(),
    signal: host.signal,
  });
  findings.push(reportFinding('step', step));
  if (step.value === null) return unproved(findings, parts);
  const { answer, usedKeys } = step.value;
  const { message, program } = file;
  const { lossExponent, adversary } = machineIn(entries[0]!, message);
  const subject = 'any step that the machine has run';
  const rules = parts.at(-1)!.history.final.version!;
  const terms: StateTerms = { subject, lossExponent, adversary, rules };
  const proved = { ...answer, message, program: identify(program), loss: `1e-${lossExponent}` };
  const copy = await request.copies.program?.build(program, (module) => module);
  return {
    fields: { kind: 'answer-proof', proved },
    title: '',
    findings,
    parts: parts.map((part, at) => ({ ...part, isUsed: usedKeys.has(hex(entries[at]!.key)) })),
    bounds: [{ kind: 'state', terms }],
    question: [
      programDependency(proved.program, compareProgramCopy(program, copy)),
      ...askedFacts(message),
    ],
    outcome: answerOutcome(proved),
  };
}

function unproved(
  findings: readonly ReportFinding[],
  parts: readonly SignedPiece[],
): FileEvidence<AnswerFields> {
  const fields = { kind: 'answer-proof', proved: null } as const;
  return { fields, title: '', findings, parts, bounds: [], question: [], outcome: null };
}

function readAnswer(bytes: Uint8Array): CheckOutcome<AnswerProof> {
  const version = frontVersion(bytes, answerProofMagic);
  if (version !== answerProofVersion)
    return cannotTell('ANSWER_PROOF_VERSION', `this release cannot read format version ${version}`);
  const file = tryDecode(answerProofCodec, bytes);
  if (file === null) return fails('ANSWER_PROOF_WRONG', 'the file is damaged');
  return holds(`the file is well formed (${bytes.length} bytes)`, file);
}

type CheckedStep = { readonly answer: StepAnswer; readonly usedKeys: ReadonlySet<string> };

async function checkStep(
  file: AnswerProof,
  entries: readonly EpochEntry[],
  deps: StepDeps,
): Promise<CheckOutcome<CheckedStep>> {
  try {
    const ran = await runStep(entries, file.program, file.message, deps);
    if ('missing' in ran)
      return fails('ANSWER_PROOF_WRONG', 'the machine reads state that the proof does not include');
    const usedKeys = new Set([hex(entries[0]!.key), ...ran.readKeys]);
    if (entries.some(({ key }) => !usedKeys.has(hex(key))))
      for (const key of await speculativeKeys(file, entries, deps)) usedKeys.add(key);
    return holds('running the machine on the proved state produced the answer', {
      answer: ran.answer,
      usedKeys,
    });
  } catch (error) {
    if (!(error instanceof MachineError)) throw error;
    return (error instanceof UndecidedStep ? cannotTell<never> : fails)(error.code, error.message);
  }
}

/**
 * The keys that a client fetches on its way to the answer. While an entry is missing, the step takes it
 * for absent, and may read keys that it does not need in the end. Version 0.2 kept their proofs.
 */
async function speculativeKeys(
  { program, message }: AnswerProof,
  entries: readonly EpochEntry[],
  deps: StepDeps,
): Promise<ReadonlySet<string>> {
  const fetched = new Set([hex(entries[0]!.key)]);
  for (let known = 0; known < fetched.size && fetched.size <= entries.length; ) {
    known = fetched.size;
    const ran = await runStep(
      entries.filter(({ key }) => fetched.has(hex(key))),
      program,
      message,
      deps,
    );
    const missing = new Set('missing' in ran ? ran.missing.map(hex) : []);
    for (const { key } of entries) if (missing.has(hex(key))) fetched.add(hex(key));
  }
  return fetched;
}

function askedFacts({ to, method, value, reply }: Message): readonly Fact[] {
  const quoted = (text: string): string => oneLine(JSON.stringify(text));
  return [
    {
      name: 'asked',
      text: `${quoted(method)} with ${oneLine(value.text)}`,
      details: value.capabilities.map(
        (one) => `and a capability to ${hex(one.to)} as ${quoted(one.context)}`,
      ),
    },
    {
      name: 'as',
      text: `${quoted(to.context)}; the proof does not show that anyone holds this capability`,
    },
    { name: 'for', text: hex(reply!.to) },
  ];
}

function answerOutcome({ message, answer, changes, height, timeMs }: ProvedAnswer): ProvedOutcome {
  const unsent =
    'the message would change the state, but was not sent; the proof does not show that the machine can pay for it';
  return {
    title: `machine ${hex(message.to.to)} at height ${height}, ${new Date(timeMs).toISOString()}`,
    summary: 'The machine would have given this answer at that time.',
    facts: [
      { name: 'machine', text: hex(message.to.to) },
      { name: 'answer', text: oneLine(JSON.stringify(answer)), details: changes ? [unsent] : [] },
    ],
    warnings: ['That bound does not cover other machines that sent messages to this one.'],
  };
}
