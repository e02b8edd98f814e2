/** Asks a machine without a block: runs its step here, on entries whose proofs are audited. */
import { sameBytes } from '../../protocol/brand.ts';
import { machineCodec, machineKeys } from '../../protocol/ledger/machines/store.ts';
import { allows } from '../../protocol/machine/capability.ts';
import { type Message, type OwnedEntry, ownedEntryCodec } from '../../protocol/machine/value.ts';
import type { Cid } from '../../protocol/merkle/cid.ts';
import { auditStateProof } from '../../protocol/receipt/state-audit.ts';
import type { Trust } from '../../protocol/receipt/trust.ts';
import type { Executor, Files } from '../ports.ts';
import { dataOf, driveTurn, MachineError, replyTo } from '../program/machine.ts';
import type { Client } from './http.ts';

/** Runs of a step: one for each entry that it may read, and some for a state that changes meanwhile. */
const runCountMax = 64;
/** Tokens that nobody pays. */
const plenty = 2n ** 48n;

export type AskParts = {
  readonly node: Client;
  readonly trust: Trust;
  readonly executor: Executor;
  readonly files: Files;
  readonly signal: AbortSignal;
};

export type AskedAnswer = {
  readonly answer: unknown;
  readonly height: number;
  /** Whether the message would do more than answer. */
  readonly changes: boolean;
};

/** @throws MachineError */
export async function askMachine(parts: AskParts, message: Message): Promise<AskedAnswer> {
  const { node, executor, files, signal } = parts;
  const { to: address } = message.to;
  if (!allows(message.to, message.method))
    throw new MachineError('MESSAGE_METHOD', `the capability does not allow ${message.method}`);
  const prove = prover(parts);
  const record = async () => {
    const { value, height, timeMs } = await prove(machineKeys.machine(address));
    if (value === null)
      throw new MachineError('API_MACHINE_UNKNOWN', 'there is no such machine to ask');
    return { ...machineCodec.decode(value), height, timeMs };
  };
  const asker = new Uint8Array(address.length);
  const messages = [{ ...message, reply: replyTo(asker, '') }];
  const batches = [{ from: asker, payer: asker, budget: plenty, messages, upgrade: null }];
  const keys = new Set<string>();
  let machine = await record();
  const { program } = machine;
  const programPath = await files.write(node.getBlob(program as Cid, { signal }));
  const entries = new Map<string, OwnedEntry | null>();
  const entry = (key: string): OwnedEntry | null => {
    keys.add(key);
    return entries.get(key) ?? null;
  };
  const owner = { address, isAccount: false, tokens: plenty, entry, price: 1n };
  for (let run = 0; run < runCountMax && sameBytes(machine.program, program); run++) {
    let reason = '';
    const outcomes = await driveTurn(
      { executor, programPath, signal },
      { owner, batches, timeMs: machine.timeMs, rate: 1n },
      (said) => {
        reason = said.replace(/^anw_render trapped: /, '');
      },
    );
    if ('kind' in outcomes) throw new MachineError('TURN_FAILED', outcomes.reason);
    const outcome = outcomes[0]!;
    if (entries.size === keys.size) {
      if (outcome.kind === 'failed')
        throw new MachineError(outcome.code, reason || outcome.detail || 'the step fails');
      const { writes, sends, revokes } = outcome.update;
      const answer = sends.find(({ to }) => sameBytes(to.to, asker));
      if (answer === undefined)
        throw new MachineError(
          'MESSAGE_INVALID',
          'the step does not answer at once: send the message',
        );
      return {
        answer: dataOf(answer.value),
        height: machine.height,
        changes: writes.length + sends.length + revokes.length > 1,
      };
    }
    for (const key of keys) {
      if (entries.has(key)) continue;
      const { value } = await prove(machineKeys.entry(address, key));
      entries.set(key, value && ownedEntryCodec.decode(value));
    }
    const { revision } = machine;
    machine = await record();
    if (machine.revision !== revision) entries.clear();
  }
  throw new MachineError('MACHINE_NO_ANSWER', 'the machine changes faster than it can be read');
}

/** Proves keys at heights that never fall: what lies between two equal revisions is of one state. */
function prover({ node, trust, signal }: AskParts) {
  let least = 0;
  return async (key: Uint8Array) => {
    const { proved, code } = auditStateProof(await node.stateProof(key, { signal }), trust, {
      nowMs: Date.now(),
    });
    if (proved === null || !sameBytes(proved.key, key) || proved.height < least)
      throw new MachineError(
        code ?? 'CLIENT_PROOF_OTHER',
        'the node gave no proof of what was asked',
      );
    least = proved.height;
    return proved;
  };
}
