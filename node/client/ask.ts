/** Asks a machine without a block: runs its step here, on entries whose proofs are audited. */
import { concatBytes, hex, sameBytes } from '../../protocol/brand.ts';
import { tryDecode } from '../../protocol/codec/codec.ts';
import { accessFailure } from '../../protocol/ledger/machines/delivery.ts';
import { machineCodec, machineKeys, machineStore } from '../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import type { Recent } from '../../protocol/lru.ts';
import { capabilityName } from '../../protocol/machine/capability.ts';
import { type Capability, carriedBy, heldIn, type Message } from '../../protocol/machine/value.ts';
import { blobCid, type Cid } from '../../protocol/merkle/blob.ts';
import { emptyMap, mapUpdate } from '../../protocol/merkle/map.ts';
import {
  answerProofCodec,
  answerProofMagic,
  answerProofVersion,
} from '../../protocol/receipt/answer-proof.ts';
import { frontVersion } from '../../protocol/receipt/magic.ts';
import { auditStateProof, type ProvedEntry } from '../../protocol/receipt/state-audit.ts';
import type { Trust } from '../../protocol/receipt/trust.ts';
import type { FiledExecutor } from '../executor/thread.ts';
import { blameOf, dataOf, driveTurn, MachineError } from '../program/machine.ts';
import type { Client } from './http.ts';

/** Runs of a step: one for each entry that it may read, and some for a state that changes meanwhile. */
const runCountMax = 64;
/** Tokens that nobody pays. */
const plenty = 2n ** 48n;

export type AskParts = {
  readonly trust: Trust | null;
  readonly executor: FiledExecutor;
  readonly signal: AbortSignal;
  /** Programs that need not be fetched again, by their content ids. */
  readonly programs?: Recent<Uint8Array>;
};

type StepAnswer = {
  /** A capability in it is shown as `ADDRESS as CONTEXT`. */
  readonly answer: unknown;
  readonly height: number;
  readonly timeMs: number;
  /** Whether the message would do more than answer. */
  readonly changes: boolean;
};

/** `proof` is a file for `anwansi verify`. */
export type AskedAnswer = StepAnswer & { readonly proof: Uint8Array };

type StepRun = {
  readonly told: StepAnswer;
  /** Whether a turn would do nothing but give this answer, which has no capability to keep. */
  readonly isRead: boolean;
};

export type AskOutcome = Pick<StepRun, 'isRead'> & {
  readonly asked: AskedAnswer;
  /** Of the oldest proof. */
  readonly leastHeight: number;
};

/** A proof that is neither right nor wrong for this reader. */
class Untold extends MachineError {}

type HeldProof = ProvedEntry & { readonly bytes: Uint8Array };

/** @throws MachineError */
export async function askMachine(
  node: Client,
  message: Message,
  parts: AskParts,
): Promise<AskOutcome> {
  const { signal, programs } = parts;
  const prove = async (key: Uint8Array): Promise<HeldProof> =>
    audited(await node.stateProof(key, { signal }), parts);
  const record = machineKeys.machine(message.to.to);
  let first = await prove(record);
  const cid = machineIn(first, message).program as Cid;
  const program = programs?.get(hex(cid)) ?? (await fetchProgram(node, cid, signal));
  let read: readonly HeldProof[] = [];
  let missing: readonly Uint8Array[] = [];
  for (let run = 0; run < runCountMax; run++) {
    read = [...read, ...(await Promise.all(missing.map(prove)))];
    const last = await prove(record);
    const [before, after] = [machineIn(first, message), machineIn(last, message)];
    if (!sameBytes(before.program, after.program)) break;
    if (before.revision !== after.revision) {
      [first, missing, read] = [last, read.map(({ key }) => key), []];
      continue;
    }
    const held = [first, ...read, last];
    const ran = await runOn(held, program, message, parts);
    // The run has compared it with its content id.
    programs?.set(hex(cid), program);
    if ('told' in ran) {
      const proofs = held.map(({ bytes }) => bytes);
      const front = { magic: answerProofMagic, version: answerProofVersion };
      const proof = answerProofCodec.encode({ ...front, message, program, proofs });
      return { asked: { ...ran.told, proof }, isRead: ran.isRead, leastHeight: first.height };
    }
    ({ missing } = ran);
  }
  throw new MachineError('MACHINE_NO_ANSWER', 'the machine changes faster than it can be read');
}

async function fetchProgram(node: Client, cid: Cid, signal: AbortSignal): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of node.getBlob(cid, { signal })) chunks.push(chunk);
  return concatBytes(...chunks);
}

export type AnswerAudit =
  | ({
      readonly verdict: 'verified';
      readonly code: null;
      readonly message: Message;
      readonly loss: string;
    } & StepAnswer)
  | {
      readonly verdict: 'refuted' | 'cannot-tell';
      readonly code: string;
      readonly because: string;
    };

/** Audits the proof of an answer, without a network. */
export async function auditAnswer(bytes: Uint8Array, parts: AskParts): Promise<AnswerAudit> {
  try {
    const version =
      frontVersion(bytes, answerProofMagic) ?? refute('this is no proof of an answer');
    if (version !== answerProofVersion)
      throw new Untold('ANSWER_PROOF_VERSION', `it has version ${version}`);
    const { message, program, proofs } =
      tryDecode(answerProofCodec, bytes) ?? refute('the file is damaged');
    const held = proofs.map((proof) => audited(proof, parts));
    const ran = await runOn(held, program, message, parts);
    if ('missing' in ran) return refute('the step reads state that is not proved');
    const loss = `1e-${machineIn(held[0]!, message).lossExponent}`;
    return { verdict: 'verified', code: null, message, loss, ...ran.told };
  } catch (error) {
    if (!(error instanceof MachineError)) throw error;
    return {
      verdict: error instanceof Untold ? 'cannot-tell' : 'refuted',
      code: error.code,
      because: error.message,
    };
  }
}

function refute(because: string): never {
  throw new MachineError('ANSWER_PROOF_WRONG', because);
}

function audited(bytes: Uint8Array, { trust }: AskParts): HeldProof {
  const { proved, verdict, code, findings } = auditStateProof(bytes, trust, { nowMs: Date.now() });
  if (proved !== null) return { ...proved, bytes };
  const { because } = findings.find((finding) => finding.code === code)!;
  throw new (verdict === 'refuted' ? MachineError : Untold)(code!, because);
}

function machineIn({ key, value }: ProvedEntry, { to }: Message) {
  if (!sameBytes(key, machineKeys.machine(to.to))) refute('a proof is of another machine');
  if (value === null)
    throw new MachineError('API_MACHINE_UNKNOWN', 'there is no such machine to ask');
  return tryDecode(machineCodec, value) ?? refute('the record of the machine is malformed');
}

/** What is proved between two equal revisions of a machine is of one state of it. */
function checkOneState(held: readonly ProvedEntry[], program: Uint8Array, message: Message): void {
  const [first, last] = [held[0]!, held.at(-1)!];
  const machine = machineIn(last, message);
  const isBetween = ({ network, height }: ProvedEntry): boolean =>
    sameBytes(network, first.network) && height >= first.height && height <= last.height;
  if (!held.every(isBetween) || machineIn(first, message).revision !== machine.revision)
    refute('the proofs are not of one state');
  if (!sameBytes(blobCid(program), machine.program)) refute("the program is not the machine's");
}

/** Runs the step, or names the keys of the state that it needs and that have no proof. */
async function runOn(
  held: readonly ProvedEntry[],
  program: Uint8Array,
  message: Message,
  { executor, signal }: AskParts,
): Promise<StepRun | { readonly missing: readonly Uint8Array[] }> {
  checkOneState(held, program, message);
  const { height, timeMs } = held.at(-1)!;
  const store = machineStore(new StateCursor(mapUpdate(emptyMap, held)));
  const needed = new Map<string, Uint8Array>();
  const noted = (
    kind: 'entry' | 'revoked',
    owner: Uint8Array,
    name: string,
  ): [Uint8Array, string] => {
    const key = machineKeys[kind](owner, name);
    if (!held.some((one) => sameBytes(one.key, key))) needed.set(hex(key), key);
    return [owner, name];
  };
  const address = message.to.to;
  const { reply } = message;
  const isReply = (one: Capability): boolean => capabilityName(one) === capabilityName(reply!);
  if (reply?.use !== 'once' || message.value.capabilities.some(isReply))
    refute('the message has no reply of its own');
  const asker = reply.to;
  const messages = [{ ...message, tokens: 0n }];
  const batch = { from: asker, payer: asker, budget: plenty, messages, upgrade: null };
  const barred = accessFailure(
    { ...store, timeMs, revoked: (...link) => store.revoked(...noted('revoked', ...link)) },
    batch,
  );
  if (barred !== null)
    throw new MachineError(barred.code, `${message.method} would not reach the machine`);
  const entry = (key: string) => store.entry(...noted('entry', address, key)).get();
  const owner = { address, isAccount: false, tokens: plenty, entry, price: 1n };
  const programPath = await executor.files.write(program);
  const drive = (explain?: (reason: string) => void) =>
    driveTurn(
      { executor, programPath, signal },
      { owner, batches: [batch], timeMs, rate: 1n },
      explain,
    );
  try {
    const outcomes = await drive();
    if ('kind' in outcomes) throw new Untold('TURN_FAILED', outcomes.reason);
    if (needed.size > 0) return { missing: [...needed.values()] };
    const outcome = outcomes[0]!;
    if (outcome.kind === 'failed') {
      // Only now: a program can tell that it is asked to explain, and answer otherwise than to seats.
      let reason = outcome.detail || 'the step fails';
      await drive((said) => {
        reason = said.replace(/^anw_render trapped: /, '');
      });
      throw new MachineError(outcome.code, reason, blameOf(blobCid(program), message.to));
    }
    const { writes, sends, revokes } = outcome.update;
    const answer = sends.find(({ to, method }) => isReply(to) && method !== 'failed');
    if (
      outcome.update.uses
        .concat(writes.map(({ key }) => key))
        .some((key) => heldIn(store.entry(address, key).get()).some(isReply))
    )
      refute('the machine holds the reply already');
    if (answer === undefined)
      throw new MachineError(
        'MESSAGE_INVALID',
        'the step does not answer at once: send the message',
      );
    const told = {
      answer: dataOf(
        answer.value,
        answer.value.capabilities.map(({ to, context }) => `${hex(to)} as ${context}`),
      ),
      height,
      timeMs,
      changes: writes.length + sends.length + revokes.length > 1 || answer.tokens > 0n,
    };
    const isPlain = answer.budget === 0n && carriedBy(answer).length === 0;
    return { told, isRead: isPlain && !told.changes };
  } finally {
    await executor.files.remove(programPath);
  }
}
