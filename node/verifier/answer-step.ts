/** Runs a machine's step on proved entries, both to answer a read-only call and to verify its proof. */
import { hex, sameBytes } from '../../protocol/bytes.ts';
import { tryDecode } from '../../protocol/codec/codec.ts';
import { accessFailure } from '../../protocol/ledger/machines/access.ts';
import {
  type MachineRecord,
  machineCodec,
  machineKeys,
  machineStore,
} from '../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { capabilityName } from '../../protocol/machine/capability.ts';
import { type Capability, carriedBy, heldIn, type Message } from '../../protocol/machine/value.ts';
import { blobCid } from '../../protocol/merkle/blob.ts';
import { emptyMap, mapUpdate } from '../../protocol/merkle/map.ts';
import type { ProvedEntry } from '../../protocol/receipt/state/audit.ts';
import { blameOf, dataOf, driveTurn, MachineError, type StepExecutor } from '../program/machine.ts';

/** A notional balance and budget for the local run. Nobody pays these tokens. */
const notionalTokens = 2n ** 48n;

/** A proved entry, with the epoch of the block that proves it. */
export type EpochEntry = ProvedEntry & { readonly epoch: number };

export type StepDeps = { readonly executor: StepExecutor; readonly signal: AbortSignal };

export type StepAnswer = {
  /** Capabilities in the answer are shown as `ADDRESS as CONTEXT`. */
  readonly answer: unknown;
  readonly height: number;
  readonly timeMs: number;
  /** Whether the message would have effects besides the answer. */
  readonly changes: boolean;
};

export type StepRun = {
  readonly answer: StepAnswer;
  /** Whether a turn would only return this answer, and the answer carries no capability. */
  readonly isRead: boolean;
  /** The entries and revocations that the answer depends on, as hexadecimal keys. */
  readonly readKeys: ReadonlySet<string>;
};

/** The step could not be run here, so the proof is neither verified nor refuted. */
export class UndecidedStep extends MachineError {}

function refute(because: string): never {
  throw new MachineError('ANSWER_PROOF_WRONG', because);
}

export function machineIn({ key, value }: ProvedEntry, { to }: Message): MachineRecord {
  if (!sameBytes(key, machineKeys.machine(to.to))) refute('a proof belongs to another machine');
  if (value === null) throw new MachineError('API_MACHINE_UNKNOWN', 'the machine does not exist');
  return tryDecode(machineCodec, value) ?? refute('the record of the machine is malformed');
}

/** Checks that all proofs show one state of the machine: they lie between two equal revisions. */
function checkOneState(held: readonly EpochEntry[], program: Uint8Array, message: Message): void {
  const first = held[0]!;
  const last = held.at(-1)!;
  const machine = machineIn(last, message);
  const isBetween = ({ network, height, epoch }: EpochEntry): boolean =>
    sameBytes(network, first.network) &&
    height >= first.height &&
    height <= last.height &&
    epoch >= first.epoch &&
    epoch <= last.epoch;
  if (!held.every(isBetween) || machineIn(first, message).revision !== machine.revision)
    refute('the proofs refer to different states');
  if (!sameBytes(blobCid(program), machine.program))
    refute("the program does not match the machine's program");
}

/**
 * Runs the step, or returns the state keys that it reads and that have no proof yet.
 * @param held - The machine's record, the entries that the step reads, and the record again.
 * @throws MachineError
 */
export async function runStep(
  held: readonly EpochEntry[],
  program: Uint8Array,
  message: Message,
  { executor, signal }: StepDeps,
): Promise<StepRun | { readonly missing: readonly Uint8Array[] }> {
  checkOneState(held, program, message);
  const { height, timeMs } = held.at(-1)!;
  const store = machineStore(new StateCursor(mapUpdate(emptyMap, held)));
  const needed = new Map<string, Uint8Array>();
  const readKeys = new Set<string>();
  const noted = (
    kind: 'entry' | 'revoked',
    owner: Uint8Array,
    name: string,
  ): [Uint8Array, string] => {
    const key = machineKeys[kind](owner, name);
    readKeys.add(hex(key));
    if (!held.some((one) => sameBytes(one.key, key))) needed.set(hex(key), key);
    return [owner, name];
  };
  const address = message.to.to;
  const { reply } = message;
  const isReply = (one: Capability): boolean => capabilityName(one) === capabilityName(reply!);
  if (reply?.use !== 'once' || message.value.capabilities.some(isReply))
    refute('the message needs a single-use reply capability that is not also in its value');
  const asker = reply.to;
  const messages = [{ ...message, tokens: 0n }];
  const batch = { from: asker, payer: asker, budget: notionalTokens, messages, upgrade: null };
  const barred = accessFailure(
    { ...store, timeMs, revoked: (...link) => store.revoked(...noted('revoked', ...link)) },
    batch,
  );
  if (barred !== null)
    throw new MachineError(barred.code, `${message.method} would not reach the machine`);
  const entry = (key: string) => store.entry(...noted('entry', address, key)).get();
  const owner = { address, isAccount: false, tokens: notionalTokens, entry, price: 1n };
  const programPath = await executor.files.write(program);
  const drive = (explain?: (reason: string) => void) =>
    driveTurn(
      { executor, programPath, signal },
      { owner, batches: [batch], timeMs, rate: 1n },
      explain,
    );
  try {
    const outcomes = await drive();
    if ('kind' in outcomes) throw new UndecidedStep('TURN_FAILED', outcomes.reason);
    if (needed.size > 0) return { missing: [...needed.values()] };
    const outcome = outcomes[0]!;
    if (outcome.kind === 'failed') {
      // Ask for an explanation only after the step has failed: a program can detect that request, and
      // could answer differently than it does on the seats.
      let reason = outcome.detail || 'the step fails';
      await drive((explanation) => {
        reason = explanation.replace(/^anw_render trapped: /, '');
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
      refute('the machine already holds the reply capability');
    if (answer === undefined)
      throw new MachineError(
        'MESSAGE_INVALID',
        'the machine does not answer this message immediately: send it instead of asking',
      );
    const shown = {
      answer: dataOf(
        answer.value,
        answer.value.capabilities.map(({ to, context }) => `${hex(to)} as ${context}`),
      ),
      height,
      timeMs,
      changes: writes.length + sends.length + revokes.length > 1 || answer.tokens > 0n,
    };
    const isPlain = answer.budget === 0n && carriedBy(answer).length === 0;
    return { answer: shown, isRead: isPlain && !shown.changes, readKeys };
  } finally {
    await executor.files.remove(programPath);
  }
}
