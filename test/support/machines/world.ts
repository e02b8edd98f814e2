/** A bare ledger with machines whose programs are functions from a step's JSON input to its answer. */

import { expect } from 'vitest';
import { replyTo, unpacking } from '../../../node/program/machine.ts';
import { createMachineIndex } from '../../../node/validator/runtime/machines/catalog.ts';
import { taskOutcome } from '../../../node/validator/runtime/machines/turns.ts';
import { publicSeat } from '../../../protocol/account/seat.ts';
import { total } from '../../../protocol/big-integers.ts';
import { hex, textOf, utf8 } from '../../../protocol/bytes.ts';
import { codec } from '../../../protocol/codec/codec.ts';
import { tokensShape } from '../../../protocol/codec/common.ts';
import { type BuiltInName, builtInAddress } from '../../../protocol/crypto/built-in-addresses.ts';
import type { BlockItem } from '../../../protocol/ledger/block.ts';
import { rulesOnParent } from '../../../protocol/ledger/epochs/epoch-change.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { recordCodec } from '../../../protocol/ledger/job-record.ts';
import { turnInput } from '../../../protocol/ledger/machines/outcome.ts';
import { type MachineStore, machineCodec } from '../../../protocol/ledger/machines/store.ts';
import { laneInput, turnsOf } from '../../../protocol/ledger/machines/turns.ts';
import { readyMessage, readyQuorum } from '../../../protocol/ledger/switch-certificate.ts';
import { publicCapability } from '../../../protocol/machine/capability.ts';
import { encodedTurns, laneResultCodec } from '../../../protocol/machine/shared-lane.ts';
import {
  type BatchOutcome,
  type TurnInput,
  turnResultCodec,
} from '../../../protocol/machine/turn.ts';
import {
  type Batch,
  batchCodec,
  type Capability,
  emptyUpdate,
  jsonValue,
  type Message,
  type OwnedEntry,
  ownedEntryCodec,
  plainMessage,
  type Update,
} from '../../../protocol/machine/value.ts';
import { blobCid, type Cid, formatCid } from '../../../protocol/merkle/blob.ts';
import {
  emptyMap,
  type MapChange,
  mapChanges,
  mapEntries,
  mapUpdate,
} from '../../../protocol/merkle/map.ts';
import { signedTransfer } from '../ledger/transactions.ts';
import { fakeKeys, hiddenWorld, LedgerWorld } from '../ledger/world.ts';

type ShownCapability = { handle: number; use: Capability['use'] };
type ShownValue = { text: string; capabilities: ShownCapability[] };
export type Step = (input: {
  timeMs: number;
  method: string;
  context: string;
  upgrade: boolean;
  value: ShownValue;
  reply: ShownCapability | null;
  entries: [string, ShownValue | null][];
}) => object | 'trap' | 'out-of-fuel';

export const builtIn = (name: BuiltInName): Capability => publicCapability(builtInAddress(name));
export const idle = { writes: [], sends: [], revokes: [] };

/** Appends each value to a list, and replies with the value. Refuses the method `bad`. */
export const logging: Step = ({ method, value, reply, entries }) => {
  const log = new Map(entries).get('log');
  if (log === undefined) return { need: ['log'] };
  if (method === 'bad') return { refuse: 'no' };
  const next = jsonValue([...JSON.parse(log?.text ?? '[]'), JSON.parse(value.text)]);
  return {
    ...idle,
    writes: [['log', next]],
    sends: reply ? [{ to: reply, method: 'answer', value }] : [],
  };
};

const accountCount = 6;
const funds = 10n ** 9n;

export class MachineWorld extends LedgerWorld {
  readonly #index = createMachineIndex(() => undefined);
  readonly #programs = new Map<string, Step>();
  readonly #results = new Map<string, Uint8Array>();
  #serial = 0n;
  #burnt = 0n;
  /** If set, all seats report this result for a turn instead of running it. */
  captured: ((turn: TurnInput) => readonly BatchOutcome[]) | null = null;
  /** A test can replace this function with a mutant. */
  encodedTurns = encodedTurns;
  stepFuel = 500_000n;
  /** The first epoch that begins at or after this height uses rules 4. */
  switchHeight = Number.POSITIVE_INFINITY;

  constructor(seats = 4, seed = 1, changes: Partial<Genesis> = {}, keys = fakeKeys(seed)) {
    const accounts = Array.from({ length: accountCount }, (_, at) => ({
      key: keys.account(at).publicKey,
      tokens: funds,
    }));
    const { genesis } = hiddenWorld(seats, seed, { accounts, ...changes });
    super(keys, { ...genesis, seats: genesis.seats.map((_, at) => publicSeat(keys.seat(at))) });
  }

  get store(): MachineStore {
    this.#index.follow(this.tip);
    return this.#index.store();
  }

  address(account: number): Uint8Array {
    return this.keys.account(account).publicKey;
  }

  entries(owner: Uint8Array): readonly (OwnedEntry & { readonly key: string })[] {
    const { entry } = this.store;
    return [...this.#index.keys(hex(owner))].map((key) => ({ key, ...entry(owner, key).get()! }));
  }

  program(step: Step): string {
    const cid = formatCid(blobCid(utf8(`${this.#programs.size}`)));
    this.#programs.set(cid, step);
    return cid;
  }

  /**
   * Builds a block with account updates and all due statements. Returns each update's error code, or
   * null.
   */
  step(
    ...updates: readonly (readonly [account: number, update: Partial<Update>])[]
  ): readonly (string | null)[] {
    const { weights } = this.nextRules().features;
    const items = updates.map(([account, update]) => {
      const actions = [{ kind: 'update', ...emptyUpdate, ...update } as const];
      const changes = {
        nonce: this.#serial++,
        price: 1n,
        actions,
        ...(weights && { priceMax: 10_000n }),
      };
      const signed = signedTransfer(this.keys.account(account), this.address(0), this.tip, changes);
      return { kind: 'transaction', signed } as const;
    });
    const said = this.due().map((signed) => ({ kind: 'statement', signed }) as const);
    const left = this.block([...this.#switch(), ...said, ...items]);
    const { cursor } = this.store;
    return items.map((one) => {
      const refusal = left.find(({ item }) => item === one)?.code;
      if (refusal !== undefined) return refusal;
      const { account, nonce } = one.signed.transaction;
      const charge = cursor.charge(account, nonce).get();
      this.#burnt += charge?.tokens ?? 1n;
      return charge?.failure ?? null;
    });
  }

  #switch(): readonly BlockItem[] {
    const { epoch, seats, network, version } = this.nextRules();
    const { header } = this.tip;
    if (header.height < this.switchHeight || epoch === header.epoch || version === 4) return [];
    const message = readyMessage(network, { epoch, version: 4 });
    const signers = seats
      .slice(0, readyQuorum(seats.length))
      .map((one, seat) => ({ seat, signature: this.holder(one).sign(message) }));
    return [{ kind: 'switch', version: 4, signers }];
  }

  /** Builds blocks until no batch is left, and checks that tokens are conserved. */
  settle(): void {
    for (let blocks = 0; blocks < 600 && this.batches().length > 0; blocks++) this.step();
    expect(this.batches().length, 'every message ends').toBe(0);
    const tokens = [
      ...[...this.#values('account/'), ...this.#values('revoked/')].map(
        codec('tokens', 16, tokensShape).decode,
      ),
      ...this.#values('machine/').map((bytes) => machineCodec.decode(bytes).deposit),
      ...this.#values('job/').map((bytes) => recordCodec.decode(bytes).escrow),
      ...this.allEntries().map(({ deposit }) => deposit),
    ];
    expect(total(tokens) + this.#burnt, 'tokens are conserved').toBe(BigInt(accountCount) * funds);
  }

  /** Checks that a node that is killed at any height can continue from the bytes on its disk alone. */
  restartEverywhere(): void {
    const disk = new Map<string, MapChange>();
    for (const [height, chain] of this.chains.slice(0, -1).entries()) {
      for (const change of mapChanges(this.chains[height - 1]?.map ?? emptyMap, chain.map))
        if (change.value === null) disk.delete(hex(change.key));
        else disk.set(hex(change.key), change);
      // Copy the bytes, because decoded values are cached by the identity of their byte array.
      const read = [...disk.values()].map(({ key, value }) => ({ key, value: value!.slice() }));
      const started = { ...chain, map: mapUpdate(emptyMap, read) };
      const { header } = this.chains[height + 1]!;
      const rules = rulesOnParent(started, header.epoch, this.rules)!;
      const { ok } = this.transition.applyBlock(started, header, this.bodies[height + 1]!, rules);
      expect(ok, 'a restart changes nothing').toBe(true);
    }
  }

  batches(): readonly Batch[] {
    return this.#values('batch/').map(batchCodec.decode);
  }

  allEntries(): readonly OwnedEntry[] {
    return this.#values('entry/').map(ownedEntryCodec.decode);
  }

  #values(front: string): readonly Uint8Array[] {
    const bytes = utf8(front);
    return [...mapEntries(this.tip.map)].flatMap(({ key, value }) =>
      bytes.every((byte, at) => key[at] === byte) ? [value] : [],
    );
  }

  /** A message with a budget and a fresh reply capability. */
  message(
    account: number,
    to: Capability,
    method: string,
    data: unknown = null,
    changes: Partial<Message> = {},
  ): Message {
    const reply = replyTo(this.address(account), `${this.#serial++}`);
    return { ...plainMessage(to, method, jsonValue(data)), budget: 10_000n, reply, ...changes };
  }

  /** An update that sends the messages, using all capabilities that the account holds. */
  sending(account: number, ...sends: readonly Message[]): readonly [number, Partial<Update>] {
    const held = this.entries(this.address(account)).filter(
      ({ value }) => value.capabilities.length > 0,
    );
    return [account, { sends, uses: held.map(({ key }) => key) }];
  }

  answers({ reply }: Message) {
    return this.entries(reply!.to).filter(({ envelope }) => envelope?.context === reply!.context);
  }

  /** The answer to a message, or the code of its failure. */
  fate(message: Message): unknown {
    const answers = this.answers(message);
    expect(answers.length, 'every message ends').toBe(1);
    const data = JSON.parse(answers[0]!.value.text);
    return answers[0]!.envelope!.method === 'failed' ? data.code : data;
  }

  /** Sends a message from account 0. Returns its answer, or the code of its refusal or failure. */
  call(
    to: Capability,
    method: string,
    data: unknown = null,
    changes: Partial<Message> = {},
  ): unknown {
    const message = this.message(0, to, method, data, changes);
    const [refusal] = this.step(this.sending(0, message));
    this.settle();
    return refusal ?? this.fate(message);
  }

  create(
    step: Step,
    fields: object = {},
    tokens = 1_000n,
  ): { readonly owner: Capability; readonly admin: Capability } {
    const message = this.message(
      0,
      builtIn('create'),
      'create',
      { program: this.program(step), ...fields },
      { tokens },
    );
    this.step([0, { sends: [message] }]);
    const answer = this.answers(message)[0]!;
    this.step([0, unpacking(answer.key, answer, [`${this.#serial++}`, `${this.#serial++}`])]);
    const [owner, admin] = answer.value.capabilities;
    return { owner: owner!, admin: admin! };
  }

  override claimOf(
    ...lane: Parameters<LedgerWorld['execute']>
  ): ReturnType<LedgerWorld['claimOf']> {
    const [id, , , , drawId, lie] = lane;
    if (this.jobs.has(hex(id))) return super.claimOf(...lane);
    const honest = this.#results.get(hex(id)) ?? this.#run(id);
    this.#results.set(hex(id), honest);
    const update = { ...emptyUpdate, writes: [{ key: 'lie', value: jsonValue(true) }] };
    const value =
      lie === null ? honest : this.#encoded(id, [[{ kind: 'applied', fuel: 1n, update }]]);
    return { ...taskOutcome(value, 1_000_000n), saltKey: drawId, value };
  }

  #encoded(id: Uint8Array, turns: readonly (readonly BatchOutcome[])[]): Uint8Array {
    return this.store.task(id).get()!.kind === 'shared'
      ? laneResultCodec.encode(turns.map((outcomes) => ({ outcomes, hints: [] })))
      : turnResultCodec.encode(turns[0]!);
  }

  #run(id: Uint8Array): Uint8Array {
    const task = this.store.task(id).get()!;
    if (task.kind !== 'turn' && task.kind !== 'shared') return task.job.parameters;
    const isShared = task.kind === 'shared';
    const turns = isShared
      ? laneInput(this.store, task, 1n)
      : [{ ...turnInput(this.store, task, 1n), hints: [] }];
    if (this.captured !== null) return this.#encoded(id, turns.map(this.captured));
    const steps = this.encodedTurns(turns, isShared);
    let next = steps.next();
    while (!next.done) {
      const step = this.#programs.get(formatCid(turnsOf(task)[next.value.turn]!.program as Cid))!;
      const said = step(JSON.parse(textOf(next.value.input)));
      next = steps.next(
        typeof said === 'string'
          ? { kind: 'failed', class: said }
          : { kind: 'ok', value: utf8(JSON.stringify(said)), fuel: this.stepFuel },
      );
    }
    return next.value.value;
  }
}
