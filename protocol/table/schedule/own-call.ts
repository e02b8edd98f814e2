/** Runs one call that a table makes to its own program: a scheduled call, a finish, or a slice of a scan. */
import { unlessThrown } from '../../errors.ts';
import type { JsonFields } from '../../machine/json.ts';
import { scheduleWriter } from '../encoding/schedule.ts';
import { TableFault, tableFailure } from '../failure.ts';
import type { TableWork } from '../host.ts';
import { InvalidRow, isKey, parseJsonText, quoted } from '../row.ts';
import { type CallTerms, callContext, callRules } from '../transact/context.ts';
import type { TransactCost } from '../transact/message.ts';
import { failed } from '../transact/output.ts';
import { OrderRows } from '../transact/rows.ts';
import type { SequenceResult } from '../transact/sequence.ts';
import type { TrieOverlay, TrieRow } from '../trie/overlay.ts';

export function isJsonObject(value: unknown): value is JsonFields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** The row of a scheduled call or of a scan request. */
export type StoredCall = JsonFields & { readonly key: string; readonly message: JsonFields };

/** Null if the value has no key or no message. */
export function storedCallOf(value: string): StoredCall | null {
  const found = unlessThrown(InvalidRow, () => parseJsonText(value));
  const isCall = isJsonObject(found) && isKey(found.key) && isJsonObject(found.message);
  return isCall ? (found as StoredCall) : null;
}

/** `fuel` is for the program, and `limit` also covers the rows that it uses. */
export type OwnCallLimits = {
  readonly fuel: bigint;
  readonly limit: bigint;
  readonly keyCountMax?: number;
};

export type OwnCall = OwnCallLimits & {
  readonly key: string;
  /** As JSON. */
  readonly message: string;
  /** The index of the order in its group. */
  readonly place: number;
};

/** `outcome` is a line as in an order's outcomes, and `values` has the new values of rows. */
export type OwnCallRun = {
  readonly outcome: string;
  readonly used: TransactCost;
  readonly values: ReadonlyMap<TrieRow, string>;
};

/** Changes no row. @throws TableFault if the program has no transactions */
export function* runOwnCall(
  terms: CallTerms,
  overlay: TrieOverlay,
  { key, message, place, ...limits }: OwnCall,
): TableWork<OwnCallRun> {
  const { separator } = overlay.view;
  const task = {
    ...callRules(terms, separator),
    ...limits,
    context: callContext(terms, scheduleWriter, separator),
    lines: [`[${quoted(key)},1,${message}]`],
    spare: { fuel: 0n, bytes: 0 },
  };
  const rows = new OrderRows({ overlay, hintBytes: 0 });
  const result = (yield { kind: 'transact', place, task, rows }) as SequenceResult;
  if (result.end === 'no-entry') throw new TableFault(tableFailure('TABLE_NO_TRANSACT'));
  if (result.end === 'exceeded') {
    const { outcome } = failed('out-of-fuel', 'out-of-fuel');
    return { outcome, used: { fuel: limits.limit, bytes: 0 }, values: new Map() };
  }
  const values = yield* rows.valuesAfter(result.changes);
  return { outcome: result.outcomes[0]!, used: result.used, values };
}
