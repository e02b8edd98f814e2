/** Makes a read-only call to a machine by running its step locally, on entries with audited proofs. */
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { machineKeys } from '../../../protocol/ledger/machines/store.ts';
import type { Recent } from '../../../protocol/lru.ts';
import type { Message } from '../../../protocol/machine/value.ts';
import type { Cid } from '../../../protocol/merkle/blob.ts';
import {
  answerProofCodec,
  answerProofMagic,
  answerProofVersion,
} from '../../../protocol/receipt/state/answer-proof.ts';
import { auditStateProof } from '../../../protocol/receipt/state/audit.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import type { Freshness } from '../../api-schema/freshness.ts';
import { wholeOf } from '../../base/async.ts';
import { MachineError } from '../../program/machine.ts';
import {
  type EpochEntry,
  machineIn,
  runStep,
  type StepAnswer,
  type StepDeps,
  type StepRun,
} from '../../verifier/answer-step.ts';
import { noteProved } from '../http/any-node.ts';
import type { Client } from '../http/http.ts';
import { currentRead } from '../http/latest.ts';

/** Maximum runs of a step: one per entry that it may read, plus a few in case the state changes. */
const runCountMax = 64;

export type AskDeps = StepDeps & {
  readonly trust: Trust | null;
  /** Cache of programs by content id, so that they are not fetched again. */
  readonly programs?: Recent<Uint8Array>;
};

/** `proof` is a file for `anwansi verify`. */
export type AskedAnswer = StepAnswer & Freshness & { readonly proof: Uint8Array };

export type AskOutcome = Pick<StepRun, 'isRead'> & {
  readonly asked: AskedAnswer;
  /** Height of the oldest proof. */
  readonly leastHeight: number;
};

type HeldProof = EpochEntry & { readonly bytes: Uint8Array };

/** @throws MachineError */
export async function askMachine(
  node: Client,
  message: Message,
  deps: AskDeps,
): Promise<AskOutcome> {
  const answer = await provedAnswer(node, message, deps);
  noteProved(node, answer.blockTimeMs);
  const { isRead, leastHeight, ...asked } = await currentRead(node, Promise.resolve(answer), deps);
  return { asked, isRead, leastHeight };
}

async function provedAnswer(
  node: Client,
  message: Message,
  deps: AskDeps,
): Promise<Omit<AskOutcome & AskedAnswer, 'asked' | 'staleWarning'>> {
  const { signal, programs } = deps;
  const prove = async (key: Uint8Array): Promise<HeldProof> =>
    audited(await node.stateProof(key, { signal }), deps);
  const record = machineKeys.machine(message.to.to);
  let first = await prove(record);
  const cid = machineIn(first, message).program as Cid;
  const program = programs?.get(hex(cid)) ?? (await wholeOf(node.getBlob(cid, { signal })));
  let read: readonly HeldProof[] = [];
  let missing: readonly Uint8Array[] = [];
  for (let run = 0; run < runCountMax; run++) {
    read = [...read, ...(await Promise.all(missing.map(prove)))];
    const last = await prove(record);
    const before = machineIn(first, message);
    const after = machineIn(last, message);
    if (!sameBytes(before.program, after.program)) break;
    if (before.revision !== after.revision) {
      [first, missing, read] = [last, read.map(({ key }) => key), []];
      continue;
    }
    const ran = await runStep([first, ...read, last], program, message, deps);
    // The run has checked the program against its content id.
    programs?.set(hex(cid), program);
    if ('answer' in ran) {
      // Earlier runs may have asked for keys that the answer does not depend on.
      const used = read.filter(({ key }) => ran.readKeys.has(hex(key)));
      const proofs = [first, ...used, last].map(({ bytes }) => bytes);
      const front = { magic: answerProofMagic, version: answerProofVersion };
      const proof = answerProofCodec.encode({ ...front, message, program, proofs });
      const { answer, isRead } = ran;
      return { ...answer, proof, blockTimeMs: answer.timeMs, isRead, leastHeight: first.height };
    }
    ({ missing } = ran);
  }
  throw new MachineError('MACHINE_NO_ANSWER', 'the machine changes faster than it can be read');
}

function audited(bytes: Uint8Array, { trust }: AskDeps): HeldProof {
  const { proved, proof, code, findings } = auditStateProof(bytes, trust, { nowMs: Date.now() });
  if (proved !== null) return { ...proved, epoch: proof!.final.epoch, bytes };
  const { because } = findings.find((finding) => finding.code === code)!;
  throw new MachineError(code!, because);
}
