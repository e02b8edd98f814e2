/** Runs jobs on a bare ledger with real blocks and statements, but without consensus or a network. */

import { nativeKeys, nativeSuite, rememberingSuite } from '../../../node/base/crypto.ts';
import { foldPlan, noiseSeed, saltInput } from '../../../protocol/algebra/execution-order.ts';
import {
  type ItemFailureClass,
  type ItemResult,
  type LaneLeaf,
  laneFoldFailure,
  laneRoot,
} from '../../../protocol/algebra/result.ts';
import { concatBytes, hex, utf8 } from '../../../protocol/bytes.ts';
import { type Certificate, voteMessage } from '../../../protocol/consensus/message.ts';
import { leaderOf, quorum } from '../../../protocol/consensus/seats.ts';
import { hash, sha256, uint64 } from '../../../protocol/crypto/hash.ts';
import { signedMessage } from '../../../protocol/crypto/signature.ts';
import type { CryptoSuite, SeatKeys } from '../../../protocol/crypto/suite.ts';
import { vrfPossession } from '../../../protocol/crypto/vrf.ts';
import { itemCount, type Job, jobCodec, jobId, type SignedJob } from '../../../protocol/job/job.ts';
import { laneSubtasks, subtaskItems } from '../../../protocol/job/split.ts';
import {
  claimName,
  claimProof,
  commitDigest,
  type LaneClaim,
  nameCommit,
  type Reveal,
  type SignedStatement,
  type Statement,
  statementMessage,
} from '../../../protocol/job/statement.ts';
import type { LaneState, Slot } from '../../../protocol/lane/lane.ts';
import type { LegacyLane, LegacySlot } from '../../../protocol/lane/legacy/lane.ts';
import { pickedItems } from '../../../protocol/lane/legacy/order.ts';
import type { BlockItem } from '../../../protocol/ledger/block.ts';
import {
  type ChainState,
  genesisChain,
  type LedgerRules,
  ledgerRules,
} from '../../../protocol/ledger/chain.ts';
import { contractsOf } from '../../../protocol/ledger/contract-calls.ts';
import { isClosed, rulesOnParent, seatsOf } from '../../../protocol/ledger/epochs/epoch-change.ts';
import type { LedgerEvent } from '../../../protocol/ledger/events.ts';
import { devParameters, type Genesis, type Seat } from '../../../protocol/ledger/genesis.ts';
import { featuresOfJob, type JobRecord, laneKindOf } from '../../../protocol/ledger/job-record.ts';
import { type EndedJob, proveEnd } from '../../../protocol/ledger/jobs/end.ts';
import { laneEntry } from '../../../protocol/ledger/jobs/lane-entry.ts';
import { legacyLaneEntry, rulesOfLegacyLane } from '../../../protocol/ledger/legacy/jobs.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { applyBlock, type BlockSeal, draftBlock } from '../../../protocol/ledger/transition.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { costTableVersion, protocolVersion, rewriterVersion } from '../../../protocol/params.ts';
import { type Handover, proveHandover } from '../../../protocol/receipt/handover.ts';
import type { LanePiece, ReceiptPieces } from '../../../protocol/receipt/job/issue.ts';
import { devAccount, devGenesis, devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { beaconInput, nextBeacon } from '../../../protocol/sampling/beacon.ts';
import { defaultRules, featuresOf } from '../../../protocol/versions.ts';
import { simulatedCrypto } from '../../simulation/crypto.ts';
import { type Lie, simulatedLimits, simulatedSum } from '../../simulation/lane.ts';
import {
  type LaneTranscript,
  laneTranscript,
  openItem,
  subtaskWork,
} from '../lane/work-commitments.ts';
import { scriptedLanes } from './certified-seats.ts';

/** The keys of a world. Accounts and seats have separate keys. */
export type WorldKeys = {
  readonly suite: CryptoSuite;
  readonly seat: (index: number) => SeatKeys;
  readonly account: (index: number) => SeatKeys;
};

/**
 * Fake keys that take microseconds. They are not dev keys, so only a checkpoint can make them trusted.
 */
export function fakeKeys(seed: number): WorldKeys {
  const { suite, keys } = simulatedCrypto(hash('dev', 'ledger-world', seed));
  return { suite, seat: keys, account: (index) => keys(100_000 + index) };
}

/** What a seat does when it is drawn. */
export type SeatRole =
  | 'honest'
  | 'lie'
  /** Reports the correct value with the wrong fuel. */
  | 'miscount'
  | 'silent'
  | 'abstain'
  | 'equivocate'
  /** Commits and reveals, but never opens. */
  | 'unopened'
  /** Reveals only when the lane has drawn a second wave. */
  | 'late'
  /** Sends the correct name with a made-up proof. A `keeper` never publishes. */
  | 'unproven'
  | 'keeper';

/** How the items of a simulated program end. */
export type WorldProgram = {
  readonly program: Uint8Array;
  /** Items from this index on trap. */
  readonly failing?: number;
  readonly failure?: ItemFailureClass;
  /** The lane whose fold fails although all its items succeed. */
  readonly failingFold?: number;
  /** The number of bytes in a lane's value in addition to its sum. */
  readonly padding?: number;
  /** Alters the result of every seat in a lane, so that they agree on nonsense. */
  readonly bend?: (made: LanePiece, lane: number) => LanePiece;
};

const lies: { readonly [K in SeatRole]?: Lie } = { lie: 'value', miscount: 'fuel' };

export const startMs = 1_700_000_000_000;

/** One chain, which the caller extends block by block. */
export class LedgerWorld {
  readonly keys: WorldKeys;
  readonly genesis: Genesis;
  readonly rules: LedgerRules;
  /** The chain at every height. */
  readonly chains: ChainState[];
  readonly bodies: (readonly Uint8Array[])[] = [[]];
  /** The jobs that ended at each height. */
  readonly ended: (readonly EndedJob[])[] = [[]];
  readonly events: (readonly LedgerEvent[])[] = [[]];
  readonly jobs = new Map<string, { readonly signed: SignedJob; readonly program: WorldProgram }>();
  readonly roles = new Map<number, SeatRole>();
  /** Accepted leaves and values by job and claim, as an honest seat keeps them. */
  readonly #pieces = new Map<string, LanePiece>();
  /** A test can replace these functions with mutants. */
  transition = { draftBlock, applyBlock };
  #nonce = 1n;
  readonly #holders = new Map<string, SeatKeys>();

  constructor(keys: WorldKeys, genesis: Genesis) {
    this.keys = keys;
    this.genesis = genesis;
    this.rules = ledgerRules(genesis, keys.suite, contractsOf(genesis));
    this.chains = [genesisChain(this.rules)];
  }

  get tip(): ChainState {
    return this.chains.at(-1)!;
  }

  /** Extends the chain by one block. Returns the offered items that were refused. */
  block(
    offered: readonly BlockItem[] = [],
    { stepMs = 1_000, skip = 0 }: { stepMs?: number; skip?: number } = {},
  ): readonly { readonly item: BlockItem; readonly code: string }[] {
    const { tip } = this;
    const rules = this.nextRules();
    const seal = this.seal(rules, tip.header.view + 1 + skip, stepMs);
    const draft = this.transition.draftBlock(tip, seal, offered, rules);
    const applied = this.transition.applyBlock(tip, draft.header, draft.items, rules);
    if (!applied.ok) throw new Error(`a drafted block does not apply: ${applied.code}`);
    this.chains.push(applied.chain);
    this.bodies.push(draft.items);
    this.ended.push(applied.ended);
    this.events.push(applied.events);
    return draft.left;
  }

  /** The seat that leads a view in the next block's epoch. */
  leader(view: number, { network, leaderSeed, epoch, seats } = this.nextRules()): number {
    return leaderOf({ network, leaderSeed, epoch, view, seats: seats.length });
  }

  /** The seal that the leader of a view puts on the next block. */
  seal(rules: LedgerRules, view: number, stepMs = 1_000): BlockSeal {
    const { epoch, seats } = rules;
    const proposer = this.leader(view, rules);
    const { beacon: parentBeacon, timeMs } = this.tip.header;
    const input = beaconInput(parentBeacon, epoch, view);
    const { proof, output } = this.holder(seats[proposer]!).vrfProve(input);
    const beacon = nextBeacon({ parentBeacon, epoch, view, output });
    return { view, proposer, timeMs: timeMs + stepMs, beacon, vrfProof: proof };
  }

  /** The rules for the next block, which are those of the next epoch if the tip ends an epoch. */
  nextRules(): LedgerRules {
    const { epoch } = this.tip.header;
    return rulesOnParent(this.tip, isClosed(this.tip) ? epoch + 1 : epoch, this.rules)!;
  }

  /** The keys of a seat, including a seat that joined later. */
  holder({ publicKey }: Seat): SeatKeys {
    const key = hex(publicKey);
    while (!this.#holders.has(key)) {
      if (this.#holders.size > 5_000) throw new Error('nobody has these keys');
      const keys = this.keys.seat(this.#holders.size);
      this.#holders.set(hex(keys.publicKey), keys);
    }
    return this.#holders.get(key)!;
  }

  /** A job for this chain, signed by account 0 and anchored at the tip. */
  job(program: WorldProgram, changes: Partial<Job> = {}): SignedJob {
    const { header, hash: anchorHash } = this.tip;
    const account = this.keys.account(0);
    const job: Job = {
      version: protocolVersion,
      rewriter: rewriterVersion,
      costTable: costTableVersion,
      network: this.rules.network,
      submitter: account.publicKey,
      nonce: this.#nonce++,
      program: blobCid(program.program),
      input: { kind: 'generated', items: 16 },
      cut: 'generated',
      parameters: utf8('{}'),
      subtasks: 8,
      tier: 'exact',
      lossExponent: 9,
      adversary: 'max',
      spare: 0,
      ...simulatedLimits,
      slowItemMs: 1,
      fee: 1n,
      anchorHeight: header.height,
      anchorHash,
      includeByMs: header.timeMs + 60_000,
      waves: 12,
      ...changes,
    };
    const message = signedMessage('job', this.rules.network, jobCodec.encode(job));
    const signed = { job, signature: account.sign(message) };
    this.jobs.set(hex(jobId(job)), { signed, program });
    return signed;
  }

  record(id: Uint8Array): JobRecord | null {
    return new StateCursor(this.tip.map).job(id);
  }

  /** Orders jobs in one block and runs the chain until all of them have ended. */
  run(
    jobs: readonly SignedJob[],
    { heights = 400, skip = 0 }: { heights?: number; skip?: number } = {},
  ): readonly Uint8Array[] {
    const left = this.block(jobs.map((signed) => ({ kind: 'job', signed })));
    if (left.length > 0) throw new Error(`a job was not ordered: ${left[0]!.code}`);
    const ids = jobs.map(({ job }) => jobId(job));
    this.block([], { skip });
    for (let height = 0; height < heights; height++) {
      if (ids.every((id) => this.record(id)!.ended !== null)) return ids;
      this.block(this.due().map((signed) => ({ kind: 'statement', signed })));
    }
    throw new Error('the jobs did not end');
  }

  /** All statements that the seats would send in the current state. */
  due(): readonly SignedStatement[] {
    const cursor = new StateCursor(this.tip.map);
    const certificates = scriptedLanes(this).flatMap((lane) => lane.due() ?? []);
    const statements = cursor.open().flatMap((id) => {
      const record = cursor.job(id)!;
      const lanes = laneKindOf(record) === 'certified' ? 0 : (record.plan?.lanes ?? 0);
      return Array.from({ length: lanes }, (_, lane) => lane).flatMap((lane) => {
        if (laneKindOf(record) === 'hidden') return this.#dueHidden(id, record, lane);
        const state = legacyLaneEntry(cursor, id, lane).existing();
        if (state.outcome !== 'open') return [];
        return state.slots.flatMap((slot) => {
          const role = this.roles.get(slot.seat) ?? 'honest';
          const said = this.#say(role, id, record, lane, state, slot);
          return said.map((statement) => this.sign(statement));
        });
      });
    });
    return [...certificates, ...statements];
  }

  /** The statements that the seats of a hidden lane would send, in the order that a leader chooses. */
  #dueHidden(id: Uint8Array, record: JobRecord, lane: number): readonly SignedStatement[] {
    const state = laneEntry(new StateCursor(this.tip.map), id, lane).existing();
    const statements = state.slots.flatMap((slot) => {
      const role = this.roles.get(slot.seat) ?? 'honest';
      return this.#sayHidden(role, id, record, lane, state, slot);
    });
    const rank = ({ kind }: Statement): number => ['name', 'publish'].indexOf(kind);
    return statements.sort((a, b) => rank(a) - rank(b)).map((statement) => this.sign(statement));
  }

  #sayHidden(
    role: SeatRole,
    id: Uint8Array,
    record: JobRecord,
    lane: number,
    state: LaneState,
    slot: Slot,
  ): readonly Statement[] {
    const { drawId, commitClose } = state.waves[slot.wave]!;
    const subject = { seat: slot.seat, job: id, lane, wave: slot.wave, drawId };
    if (role === 'silent' || state.outcome !== 'open') return [];
    if (role === 'abstain')
      return slot.abstained === null ? [{ kind: 'abstain', ...subject, class: 'timeout' }] : [];
    const { claim, saltKey, value } = this.claimOf(
      id,
      record,
      lane,
      slot,
      drawId,
      lies[role] ?? null,
    );
    const proof =
      role === 'unproven' ? hash('dev', 'made up', slot.seat) : claimProof(subject, claim);
    const name = { ...subject, salt: saltKey, name: claimName(id, lane, claim), proof };
    const commit = { kind: 'commit', ...subject, digest: nameCommit(name) } as const;
    const other = { ...commit, digest: sha256(commit.digest) };
    const statements: Statement[] = [];
    if (commitClose === null) statements.push(commit, ...(role === 'equivocate' ? [other] : []));
    if (role !== 'late' || state.waves.length > 1) statements.push({ kind: 'name', ...name });
    const inline =
      value !== null && (value.length <= 1_024 || record.tier === 'ledger') ? value : null;
    if (role !== 'keeper') statements.push({ kind: 'publish', ...subject, claim, value: inline });
    return statements;
  }

  /** Signs a statement with the key of its seat. */
  sign(statement: Statement): SignedStatement {
    const message = statementMessage(statement, this.rules.network);
    const cursor = new StateCursor(this.tip.map);
    const plan = cursor.job(statement.job)?.plan ?? null;
    const rules = this.nextRules();
    const seats = plan === null ? rules.seats : seatsOf(cursor, plan, rules);
    const seat = seats[statement.seat];
    const keys = seat === undefined ? this.keys.seat(statement.seat) : this.holder(seat);
    return { statement, signature: keys.sign(message) };
  }

  #say(
    role: SeatRole,
    id: Uint8Array,
    record: JobRecord,
    lane: number,
    state: LegacyLane,
    slot: LegacySlot,
  ): readonly Statement[] {
    const wave = state.waves[slot.wave]!;
    const { drawId } = wave;
    const subject = { seat: slot.seat, job: id, lane, wave: slot.wave, drawId };
    if (role === 'silent') return [];
    if (role === 'abstain')
      return slot.abstained === null ? [{ kind: 'abstain', ...subject, class: 'timeout' }] : [];
    const work = this.execute(id, record, lane, slot, drawId, lies[role] ?? null);
    const reveal: Reveal = {
      ...subject,
      claim: work.claim,
      saltKey: work.saltKey,
      workRoot: work.transcript.workRoot,
      value: work.value !== null && work.value.length <= 1_024 ? work.value : null,
    };
    if (wave.commitClose === null) {
      if (slot.commit !== null && (role !== 'equivocate' || slot.equivocated)) return [];
      const digest = commitDigest(reveal);
      const other = { kind: 'commit', ...subject, digest: sha256(digest) } as const;
      const commit = { kind: 'commit', ...subject, digest } as const;
      return role === 'equivocate' ? [commit, other] : [commit];
    }
    if (slot.commit === null || slot.equivocated) return [];
    if (slot.claim === null)
      return role === 'late' && state.waves.length < 2 ? [] : [{ kind: 'reveal', ...reveal }];
    const opens = slot.wave > 0 && !slot.opened && wave.openingBeacon !== null;
    if (!opens || wave.closed !== null || role === 'unopened') return [];
    const picks = pickedItems(
      wave.openingBeacon,
      drawId,
      slot.seat,
      rulesOfLegacyLane(record, this.rules, lane),
    );
    const openings = picks.map(({ subtask, item }) => openItem(work.transcript, subtask, item));
    return [{ kind: 'open', ...subject, openings }];
  }

  /** The result of a seat in a hidden lane. */
  claimOf(
    ...lane: Parameters<LedgerWorld['execute']>
  ): Omit<ReturnType<LedgerWorld['execute']>, 'transcript'> {
    return this.execute(...lane);
  }

  /** Executes a lane as a seat would. Item i has the value i squared, and combine is addition. */
  execute(
    id: Uint8Array,
    record: JobRecord,
    lane: number,
    slot: Pick<LegacySlot, 'seat' | 'wave'>,
    drawId: Uint8Array,
    lie: Lie | null,
  ): {
    readonly claim: LaneClaim;
    readonly saltKey: Uint8Array;
    readonly transcript: LaneTranscript;
    readonly value: Uint8Array | null;
  } {
    const { signed, program } = this.jobs.get(hex(id))!;
    const { job } = signed;
    const { seat, wave } = slot;
    const lanes = record.plan!.lanes;
    const saltKey = this.keys.seat(seat).keyedHash(saltInput(drawId, id, lane));
    const items = itemCount(job);
    let sum = lie === 'value' ? 1 : 0;
    let mapFuel = lie === 'fuel' ? -1n : 0n;
    const failing = program.failing ?? items;
    const works = laneSubtasks(job.subtasks, lanes, lane).map((subtask) => {
      const { first, end } = subtaskItems(items, job.subtasks, subtask);
      const seed = noiseSeed({ beacon: drawId, job: id, subtask, wave, seat });
      const plan = foldPlan(seed, end - first);
      const stack: number[] = [];
      const folds: Uint8Array[] = [];
      for (const entry of plan) {
        if (entry >= 0) stack.push((first + entry) ** 2);
        else folds.push(sha256(uint64(stack[stack.push(stack.pop()! + stack.pop()!) - 1]!)));
      }
      sum += stack[0]!;
      mapFuel += simulatedSum(job, first, end, Math.max(first, failing));
      const results = Array.from({ length: end - first }, (_, place): ItemResult => {
        const item = first + place;
        if (item >= failing) return { ok: false, class: program.failure ?? 'trap' };
        return { ok: true, valueHash: sha256(uint64(item ** 2 + (lie === 'value' ? 1 : 0))) };
      });
      return subtaskWork(
        { subtask, first, plan, items: results, folds: end > failing ? null : folds },
        saltKey,
      );
    });
    const made: LaneLeaf[] = works.map(({ subtask, result }) => ({ subtask, result }));
    if (program.failingFold === lane) made.push(laneFoldFailure(lanes));
    const failed = made.some(({ result }) => !result.ok);
    const honest = failed ? null : concatBytes(uint64(sum), new Uint8Array(program.padding ?? 0));
    const { leaves, value } = program.bend?.({ leaves: made, value: honest }, lane) ?? {
      leaves: made,
      value: honest,
    };
    const transcript = laneTranscript(works);
    const valueCid = value === null ? null : blobCid(value);
    const claim = { laneRoot: laneRoot(leaves), valueCid, mapFuel };
    this.#pieces.set(pieceKey(id, claim), { leaves, value });
    return { claim, saltKey, transcript, value };
  }

  /** Final votes of the first q seats for the block at a height. */
  certificate(height: number): Certificate {
    const { header, hash: block } = this.chains[height]!;
    const subject = { kind: 'final', epoch: header.epoch, view: header.view, block } as const;
    const holders = this.seatsAt(height).map((seat) => this.holder(seat));
    const seats = Array.from({ length: quorum(holders.length) }, (_, seat) => seat);
    const signatures = seats.map((seat) =>
      holders[seat]!.sign(voteMessage(this.rules.network, subject, seat)),
    );
    return { ...subject, seats, signatures };
  }

  /** The seats of the block at a height. */
  seatsAt(height: number): readonly Seat[] {
    if (height === 0) return this.genesis.seats;
    const { epoch } = this.chains[height]!.header;
    return rulesOnParent(this.chains[height - 1]!, epoch, this.rules)!.seats;
  }

  /** The handovers that a node keeps for all epochs that ended before the epoch of `height`. */
  handovers(height: number): readonly Handover[] {
    const { epoch } = this.chains[height]!.header;
    return this.chains.flatMap((chain, at) => {
      if (at > height || chain.header.epoch >= epoch || !isClosed(chain)) return [];
      return proveHandover(chain.header, this.certificate(at), chain.map) ?? [];
    });
  }

  /** What a node that ran everything would gather for a receipt. */
  pieces(id: Uint8Array, finalHeight = this.chains.length - 1): ReceiptPieces {
    const final = this.chains[finalHeight]!;
    const ended = this.ended.flat().find((one) => hex(one.id) === hex(id))?.record ?? null;
    const record = new StateCursor(final.map).job(id) ?? ended;
    return {
      genesis: this.genesis,
      jobId: id,
      final: final.header,
      certificate: this.certificate(finalHeight),
      map: final.map,
      handovers: this.handovers(finalHeight),
      ...(record === null || !featuresOfJob(record).retiredRecords || record.ended === null
        ? {}
        : { ended: proveEnd(this.chains[record.ended]!.map, id) }),
      history: {
        hash: (height) => this.chains[height]?.hash ?? null,
        subtree: () => null,
      },
      header: (height) => this.chains[height]?.header ?? null,
      statementHeights: this.chains
        .map(({ header }) => header.height)
        .filter((height) => record !== null && height > record.includedHeight)
        .filter((height) => height <= (record?.ended ?? 0)),
      body: (height) => this.bodies[height] ?? null,
      lanes: (record?.lanes ?? []).map(
        ({ claim }) =>
          (claim && this.#pieces.get(pieceKey(id, claim))) ?? {
            leaves: [],
            value: null,
          },
      ),
      program: this.jobs.get(hex(id))?.program.program ?? new Uint8Array(0),
    };
  }
}

function pieceKey(id: Uint8Array, { laneRoot: root, valueCid }: LaneClaim): string {
  return `${hex(id)}/${hex(root)}/${valueCid === null ? '' : hex(valueCid)}`;
}

/** A world with fake keys, the default rules, no minimum fee and fixed seats. */
export function fakeWorld(seats: number, seed = 1, changes: Partial<Genesis> = {}): LedgerWorld {
  const keys = fakeKeys(seed);
  const listed = Array.from({ length: seats }, (_, index) => {
    const { publicKey, vrfPublicKey, vrfProve } = keys.seat(index);
    const possession = vrfPossession({ publicKey, vrfPublicKey, vrfProve });
    return { publicKey, vrfPublicKey, possession };
  });
  const { version = defaultRules } = changes;
  return new LedgerWorld(keys, {
    version,
    nonce: hash('dev', 'nonce', seed),
    timeMs: startMs,
    parameters: devParameters,
    seats: listed,
    accounts: [{ key: keys.account(0).publicKey, tokens: 10n ** 15n }],
    contracts: 'fees',
    ...(featuresOf(version).entryFees && { leastFee: 0n, epochMs: 0, leastBond: 0n }),
    ...changes,
  });
}

/** Like `fakeWorld`, but throws unless the rules have hidden lanes. */
export function hiddenWorld(seats: number, seed = 1, changes: Partial<Genesis> = {}): LedgerWorld {
  const world = fakeWorld(seats, seed, changes);
  if (!world.rules.features.hiddenLanes) throw new Error('these rules have no hidden lanes');
  return world;
}

/** A development network with its real keys, whose receipts any auditor can check. */
export function devWorld(
  seats: number,
  version = defaultRules,
  changes: Partial<Genesis> = {},
): LedgerWorld {
  const signers = new Map<number, SeatKeys>();
  const seat = (index: number): SeatKeys => {
    const keys = signers.get(index) ?? nativeKeys(devSeatSeed(index));
    signers.set(index, keys);
    return keys;
  };
  const keys = { suite: rememberingSuite(nativeSuite), seat, account: devAccount };
  const genesis = devGenesis({ seats, nonce: hash('dev', 'nonce', 1), timeMs: startMs, version });
  return new LedgerWorld(keys, { ...genesis, ...changes });
}

export const smallProgram: WorldProgram = { program: utf8('a program of a few bytes') };
