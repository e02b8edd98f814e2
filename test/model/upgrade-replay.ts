/** Replays traces of spec/model/upgrade.qnt as real blocks, and compares the rules and the jobs after every step. */
import assert from 'node:assert';
import { total } from '../../protocol/big-integers.ts';
import { sameBytes } from '../../protocol/bytes.ts';
import { jobId } from '../../protocol/job/job.ts';
import { type BlockItem, blockItemCodec, itemsRoot } from '../../protocol/ledger/block.ts';
import { isClosed, rulesOnParent } from '../../protocol/ledger/epochs/epoch-change.ts';
import { switchedIn } from '../../protocol/ledger/epochs/switch.ts';
import { devParameters } from '../../protocol/ledger/genesis.ts';
import { jobEscrow } from '../../protocol/ledger/jobs/order.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { applyBlock, draftBlock } from '../../protocol/ledger/transition.ts';
import { epochMsMin } from '../../protocol/params.ts';
import { versionAt } from '../../protocol/versions.ts';
import { switchItem } from '../support/ledger/rules-switch.ts';
import { tokenChange } from '../support/ledger/tokens.ts';
import { fakeWorld, type LedgerWorld, smallProgram } from '../support/ledger/world.ts';
import { type Comparison, firstMismatch } from './compare-states.ts';
import type { Trace } from './quint.ts';
import { storedTraces } from './stored-traces.ts';

type Block = {
  version: number;
  signers: { seat: number; term: number; version: number }[];
  claimed: number;
  elapsed: number;
  hasJob: boolean;
  isTrailing: boolean;
};
type Ledger = {
  seats: number;
  hasEpochs: boolean;
  version: number;
  time: number;
  epoch: number;
  isClosed: boolean;
  switched: number;
  jobs: { stage: string; escrow: number; ends: string[] }[];
  balance: number;
  paid: number;
};
export type UpgradeTrace = Trace<{
  ledger: Ledger;
  last: { block: Block; job: number; refusal: string };
}>;

// The model's NONE and FUNDS.
const none = -1;
const funds = 4;
/** The longest step of a block that is not a jump. */
const stepMaxMs = 4_000;
/** No job of a trace reaches the end of a window. */
const windows = { commitWindowMs: 60_000, revealWindowMs: 60_000, openingWindowMs: 60_000 };

/** A block takes a millisecond, unless it advances the model's time. */
class UpgradeReplay {
  readonly #world: LedgerWorld;
  readonly #jobs: Uint8Array[] = [];
  /** What each job holds, which is one token of the model. */
  readonly #escrow: bigint;
  /** The model's unit of time. */
  readonly #unitMs: number;

  constructor({ seats, version, hasEpochs }: Ledger) {
    const world = fakeWorld(seats, 1, {
      version,
      parameters: { ...devParameters, ...windows, stepMinMs: 1, stepMaxMs },
      ...(hasEpochs && { epochMs: epochMsMin }),
    });
    this.#unitMs = hasEpochs ? stepMaxMs : 1_800_000;
    this.#world = world;
    this.#escrow = jobEscrow(world.job(smallProgram).job, world.rules);
  }

  #itemsOf({ version, signers, hasJob }: Block): BlockItem[] {
    const world = this.#world;
    const items: BlockItem[] = [];
    const signatures = signers.flatMap(
      (one) =>
        switchItem(world, { version: one.version, epoch: one.term, seats: [one.seat] }).signers,
    );
    if (version !== none) items.push({ kind: 'switch', version, signers: signatures });
    if (hasJob) items.push({ kind: 'job', signed: world.job(smallProgram) });
    return items;
  }

  /** Returns the block's refusal, or the empty string. The block has the items that its leader would leave out. */
  propose(block: Block): string {
    const world = this.#world;
    const { tip, genesis } = world;
    const unitMs = this.#unitMs;
    const stepMs = block.elapsed ? unitMs - ((tip.header.timeMs - genesis.timeMs) % unitMs) : 1;
    const items = this.#itemsOf(block);
    const rules = block.isTrailing
      ? rulesOnParent(tip, tip.header.epoch, world.rules)!
      : world.nextRules();
    const seal = world.seal(rules, tip.header.view + 1, stepMs);
    const { version: _, ...drafted } = draftBlock(tip, seal, items, rules).header;
    const body = items.map((item) => blockItemCodec.encode(item));
    const claim = block.claimed === none ? {} : { version: block.claimed };
    const header = { ...drafted, ...claim, itemsRoot: itemsRoot(body) };
    const applied = applyBlock(tip, header, body, rules);
    if (!applied.ok) return applied.code;
    if (block.isTrailing) return '';
    world.block(items, { stepMs });
    for (const item of items) if (item.kind === 'job') this.#jobs.push(jobId(item.signed.job));
    return '';
  }

  finish(job: number): string {
    const world = this.#world;
    const id = this.#jobs[job]!;
    for (let blocks = 0; this.#endsOf(id).length === 0; blocks++) {
      assert(blocks < 20, 'the job ends');
      const due = world.due().filter(({ statement }) => sameBytes(statement.job, id));
      const items = due.map((signed) => ({ kind: 'statement', signed }) as const);
      world.block(items, { stepMs: 1 });
    }
    return '';
  }

  #endsOf(id: Uint8Array) {
    return this.#world.ended.flat().filter((job) => sameBytes(job.id, id));
  }

  view() {
    const { tip, chains, genesis, keys, ended } = this.#world;
    const cursor = new StateCursor(tip.map);
    const inJobs = (tokens: bigint): number => Number(tokens) / Number(this.#escrow);
    const jobs = this.#jobs.map((id) => {
      const isIn = (ids: readonly Uint8Array[]) => ids.some((one) => sameBytes(one, id));
      const isDrawn = isIn(cursor.open()) || cursor.hasLane(id, 0);
      return {
        stage: isIn(cursor.ordered()) ? 'ordered' : isDrawn ? 'drawn' : 'ended',
        escrow: inJobs(cursor.job(id)?.escrow ?? 0n),
        ends: this.#endsOf(id).map(({ record }) => record.reason),
      };
    });
    // The seats get only a part of the escrow, and the model counts the rest as paid too.
    const paid = ended.flat().filter(({ payments }) => payments.length > 0).length;
    const earned = total(genesis.seats.map(({ publicKey }) => cursor.tokens(publicKey)));
    const spent = genesis.accounts[0]!.tokens - cursor.tokens(keys.account(0).publicKey);
    return {
      version: versionAt(tip.header, genesis),
      time: Math.floor((tip.header.timeMs - genesis.timeMs) / this.#unitMs),
      epoch: tip.header.epoch,
      isClosed: isClosed(tip),
      switched: switchedIn(cursor).get() ?? none,
      jobs,
      balance: funds - paid - inJobs(spent - earned),
      paid,
      surplus: tokenChange(chains[0]!.map, tip.map),
    };
  }
}

function* replay(trace: UpgradeTrace): Iterable<Comparison> {
  const network = new UpgradeReplay(trace[0]!.state.ledger);
  for (const [step, { state }] of trace.entries()) {
    const { seats: _, hasEpochs: __, ...ledger } = state.ledger;
    const { block, job } = state.last;
    const refusal = step === 0 ? '' : job === none ? network.propose(block) : network.finish(job);
    const jobs = ledger.jobs.map(({ stage, escrow, ends }) => ({ stage, escrow, ends }));
    yield {
      input: { block, job },
      model: { refusal: state.last.refusal, ...ledger, jobs, surplus: 0n },
      code: { refusal, ...network.view() },
    };
  }
}

export function upgradeMismatch(traces = storedTraces<UpgradeTrace>('upgrade')): string | null {
  return firstMismatch(traces.map(replay));
}
