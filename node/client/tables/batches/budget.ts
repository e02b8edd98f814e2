/** Chooses a message's fuel limit and a transition's budget, using the ledger's own jobs and escrows. */

import { minBigInt } from '../../../../protocol/big-integers.ts';
import { contractsOf, machinePrice } from '../../../../protocol/ledger/contract-calls.ts';
import type { Genesis } from '../../../../protocol/ledger/genesis.ts';
import { type MeasuredSize, tableDepositOf } from '../../../../protocol/ledger/tables/deposit.ts';
import type { TableHead, TableRun } from '../../../../protocol/ledger/tables/store.ts';
import { gatherTask, stepTask } from '../../../../protocol/ledger/tables/task.ts';
import type { TableTask, TaskLedger } from '../../../../protocol/ledger/tasks/store.ts';
import type { TableFormat } from '../../../../protocol/table/encoding/format.ts';
import {
  messageFuelMax,
  partCountMax,
  roundBytesMax,
  type TableSize,
} from '../../../../protocol/table/encoding/rounds.ts';
import { rowWorkBytes } from '../../../../protocol/table/encoding/trie-rounds.ts';
import { byteFuel } from '../../../../protocol/table/limits.ts';
import { partCostMin, rowCost } from '../../../../protocol/table/trie/gather.ts';
import { pagedWork } from '../legacy/paged-writes.ts';
import type { TransitionForecast } from '../local/sample.ts';

/** A message may use this many times the fuel of the most expensive sampled message. */
const fuelFactor = 3n;
/** Minimum fuel for all messages of a round together, because a few messages make a poor sample. */
const roundFuelMin = 2n ** 29n;
const messageFuelMin = 2n ** 14n;
/** The bytes of the shortest row, and those that a line of a part needs for the number of its sender. */
const rowBytesMin = 8;
const senderBytes = 10;

export function fuelFor({ fuel, rounds }: TransitionForecast): bigint {
  const most = Math.max(16, ...rounds.map(({ messages }) => messages));
  const candidates = [fuelFactor * fuel, roundFuelMin / BigInt(Math.min(most, roundBytesMax))];
  return minBigInt(
    candidates.reduce((a, b) => (a > b ? a : b), messageFuelMin),
    messageFuelMax,
  );
}

export type BudgetTerms = {
  readonly genesis: Genesis;
  readonly seats: number;
  readonly head: TableHead;
  readonly fuel: bigint;
  readonly isEdit: boolean;
};

/** What the escrow of a round's step depends on. */
type RoundWork = Readonly<Record<'parts' | 'messages' | 'partBytes', number>>;
type ForecastRounds = TransitionForecast['rounds'];

/** The sum of all jobs' escrows (their refunds do not return to the budget) and the deposit for growth. */
export function budgetFor(
  terms: BudgetTerms,
  { rounds, growth }: Omit<TransitionForecast, 'fuel'>,
): bigint {
  const { head } = terms;
  const addressed = rounds.map(({ messages, bytes }) => ({
    messages,
    bytes: bytes + senderBytes * messages,
  }));
  const forecasts: Record<TableFormat, typeof trieWork> = { 1: pagedWork, 2: trieWork };
  const { grown, work } = forecasts[head.format](terms, addressed, growth);
  return escrowsAndDeposit(terms, rounds[0]?.bytes ?? 0, work, grown);
}

/** The budget that converts a table at its present size to format 2. @see spec/protocol/trie.md Z113 */
export function conversionBudget(terms: Pick<BudgetTerms, 'genesis' | 'seats' | 'head'>): bigint {
  const { head } = terms;
  const round = trieRound(0n, { messages: 0, bytes: 0 }, head);
  const converted = { ...head, format: 2, pages: 0 } as const;
  return escrowsAndDeposit({ ...terms, fuel: 1n, isEdit: true }, 0, [round], converted);
}

/** The table after a transition, and the work of its rounds. Each also carries the rows that earlier ones changed. */
function trieWork(
  { head, fuel, isEdit }: BudgetTerms,
  rounds: ForecastRounds,
  growth: number,
): { readonly grown: MeasuredSize; readonly work: readonly RoundWork[] } {
  const messageCount = rounds.reduce((sum, round) => sum + round.messages, 0);
  const added = Math.min(messageCount, Math.ceil(growth / rowBytesMin));
  const grown = { ...head, bytes: head.bytes + growth, rows: head.rows + added };
  const averageRow = Math.ceil(head.bytes / Math.max(1, head.rows));
  let earlier = 0;
  const work = rounds.map(({ messages, bytes }) => {
    const rows = Math.min(earlier, grown.rows);
    const carried = { rows, bytes: rows && rows * averageRow + grown.bytes - head.bytes };
    earlier += messages;
    const read = bytes + averageRow * messages;
    return trieRound(isEdit ? 0n : fuel, { messages, bytes: read }, carried);
  });
  return { grown, work };
}

/** @see spec/protocol/trie.md Z109 */
function trieRound(
  fuel: bigint,
  { messages, bytes }: ForecastRounds[number],
  carried: Pick<TableSize, 'rows' | 'bytes'>,
): RoundWork {
  const rows = messages + carried.rows;
  const cost =
    fuel * BigInt(messages) + rowCost * BigInt(rows) + byteFuel * BigInt(bytes + carried.bytes);
  return {
    parts: Math.min(rows, Number(cost / partCostMin) + 1),
    messages,
    partBytes: bytes + carried.bytes + rowWorkBytes * rows,
  };
}

function escrowsAndDeposit(
  { genesis, seats, head, fuel, isEdit }: BudgetTerms,
  batchBytes: number,
  rounds: readonly RoundWork[],
  after: MeasuredSize,
): bigint {
  const price = machinePrice({ genesis });
  // These are stubs: the escrow depends only on the fields that are set here.
  const ledger = { price, count: () => 0, rules: { features: {} } } as unknown as TaskLedger;
  const any = head.root;
  const escrow = ({ job: { subtasks: items, fuelItem, fee } }: TableTask): bigint =>
    contractsOf(genesis).escrow({ items, fuelItem, fee, seats });
  const gather = (values: readonly Uint8Array[], bytes: number): bigint =>
    escrow(
      gatherTask(
        ledger,
        any,
        head,
        { format: 1, root: any, batch: null, isEach: false, values },
        bytes,
      ),
    );
  // A deposit that is freed returns only at the end, so it pays for no job.
  const deposit = tableDepositOf(after, price) - head.deposit;
  let budget = gather([], batchBytes) + (deposit > 0n ? deposit : 0n);
  for (const round of rounds) {
    const parts = new Array(Math.max(1, Math.min(partCountMax, round.parts))).fill(any);
    const gathered = { ...round, parts } as unknown as Parameters<typeof stepTask>[4];
    const run = { fuel, isEdit, program: null } as TableRun;
    budget += escrow(stepTask(ledger, any, head, run, gathered)) + gather([any], 0);
  }
  return budget;
}

/** Allows for what a sample can miss: every permitted round, each twice the size of the largest. */
export function withReserve(
  { rounds, growth }: TransitionForecast,
  roundsMax: number,
): Omit<TransitionForecast, 'fuel'> {
  const most = (of: 'messages' | 'bytes'): number =>
    2 * Math.max(16, ...rounds.map((round) => round[of]));
  const round = { messages: most('messages'), bytes: most('bytes') };
  return { rounds: new Array(roundsMax).fill(round), growth: 4 * growth + round.bytes + 2 ** 20 };
}
