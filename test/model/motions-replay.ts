/** Replays traces of spec/model/motions.qnt as real blocks, and compares the limits and votes after every step. */
import type { LimitChange } from '../../protocol/account/limit-change.ts';
import type { Action } from '../../protocol/account/transaction.ts';
import { hex } from '../../protocol/bytes.ts';
import { storedLimitVotes } from '../../protocol/ledger/epochs/limit-motions.ts';
import { expelledKeys } from '../../protocol/ledger/epochs/motion-store.ts';
import { tokensMax } from '../../protocol/ledger/genesis.ts';
import { limitsOf } from '../../protocol/ledger/limits.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { funds, keyOf } from '../support/ledger/changing-world.ts';
import { signedTransfer } from '../support/ledger/transactions.ts';
import { fakeKeys, fakeWorld, type LedgerWorld } from '../support/ledger/world.ts';
import { type Comparison, firstMismatch } from './compare-states.ts';
import type { Trace } from './quint.ts';
import { storedTraces } from './stored-traces.ts';

type Change = { kind: LimitChange['kind']; amount: number };
type Input = { kind: string; who: number; number: number; change: Change };
type Ledger = {
  time: number;
  owners: number[];
  expelled: number[];
  votes: { owner: number; change: Change; cast: number; count: number }[];
  limits: { space: number; fee: number; issued: number; passed: number };
};

export type MotionsTrace = Trace<{ ledger: Ledger; last: { input: Input; refusal: string } }>;

// The model's ROOM and FEE_MAX.
const room = 10n;
const feeMax = 256n;
/** The account that gets the issued tokens. It starts with all tokens that the voters do not have. */
const treasury = 200;

/** A closed network whose first epoch outlasts a trace. All its seats have led a view, so any can be expelled. */
function begin({ owners, limits }: Ledger): LedgerWorld {
  const { seat } = fakeKeys(1);
  const voters = [...owners, owners.length].map((who) => ({
    key: seat(who).publicKey,
    tokens: funds,
  }));
  const rest = tokensMax - room - funds * BigInt(voters.length);
  const world = fakeWorld(owners.length, 1, {
    version: 7,
    admits: true,
    epochMs: 366 * 86_400_000,
    leastBond: 100n,
    leastFee: BigInt(limits.fee),
    tableBytes: limits.space,
    accounts: [...voters, { key: seat(treasury).publicKey, tokens: rest }],
  });
  for (const _ of [...owners, ...owners]) world.block();
  return world;
}

function* replay(trace: MotionsTrace): Iterable<Comparison> {
  let before = trace[0]!.state.ledger;
  const world = begin(before);
  const startMs = world.tip.header.timeMs;
  const treasuryOf = (cursor: StateCursor): bigint => cursor.tokens(keyOf(world, treasury));
  const startTokens = treasuryOf(new StateCursor(world.tip.map));
  const nameOf = (who: number): string => hex(keyOf(world, who));
  let nonce = 1n;

  function changeOf({ kind, amount }: Change): LimitChange {
    if (kind === 'space') return { kind, bytes: amount };
    const tokens = BigInt(amount);
    return kind === 'fee' ? { kind, tokens } : { kind, to: keyOf(world, treasury), tokens };
  }

  function sign(who: number, action: Action) {
    const signed = signedTransfer(world.keys.seat(who), keyOf(world, who), world.tip, {
      nonce: nonce++,
      price: action.kind === 'motion' ? 0n : feeMax,
      actions: [action],
    });
    return { kind: 'transaction', signed } as const;
  }

  function itemsOf({ kind, who, number, change }: Input) {
    const key = keyOf(world, who);
    if (kind === 'vote') return [sign(who, { kind: 'motion', number, change: changeOf(change) })];
    if (kind === 'entrust')
      return [sign(before.owners[who]!, { kind, key, to: keyOf(world, number) })];
    const others = before.owners.filter((_, seat) => ![who, ...before.expelled].includes(seat));
    return [...new Set(others)].map((owner) => sign(owner, { kind: 'expel', key }));
  }

  for (const { state } of trace) {
    const { ledger, last } = state;
    const stepMs = (ledger.time - before.time) * 1_000;
    // A transaction is valid only for a short time, so an empty block makes the jump.
    if (stepMs > 1_000) world.block([], { stepMs: stepMs - 1_000 });
    const refused = stepMs === 0 ? [] : world.block(itemsOf(last.input));
    before = ledger;
    const cursor = new StateCursor(world.tip.map);
    const { tableBytes, leastFee, issued, passed } = limitsOf(cursor, world.rules);
    yield {
      input: last.input,
      model: {
        refusals: last.refusal ? [last.refusal] : [],
        limits: ledger.limits,
        received: ledger.limits.issued,
        owners: ledger.owners.map(nameOf),
        expelled: new Set(ledger.expelled.map(nameOf)),
        votes: ledger.votes.map(({ owner, change, cast, count }) => ({
          owner: keyOf(world, owner),
          change: changeOf(change),
          castMs: startMs + cast * 1_000,
          count,
        })),
      },
      code: {
        refusals: refused.map(({ code }) => code),
        limits: { space: tableBytes, fee: Number(leastFee), issued: Number(issued), passed },
        received: Number(treasuryOf(cursor) - startTokens),
        owners: cursor.members().map(({ owner }) => hex(owner)),
        expelled: expelledKeys(cursor),
        votes: storedLimitVotes(cursor).get() ?? [],
      },
    };
  }
}

export function motionsMismatch(
  traces: readonly MotionsTrace[] = storedTraces('motions'),
): string | null {
  return firstMismatch(traces.map(replay));
}
