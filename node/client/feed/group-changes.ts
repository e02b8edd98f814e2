/** Runs a group again, and collects the rows that each of its orders and each of its calls has changed. */

import { present } from '../../../protocol/assert.ts';
import type { GroupLog, GroupResult } from '../../../protocol/table/encoding/orders.ts';
import { pageLimits } from '../../../protocol/table/encoding/page.ts';
import { isDueOrder } from '../../../protocol/table/encoding/schedule.ts';
import { runGroup } from '../../../protocol/table/group.ts';
import type { TableWork, TransactRequest } from '../../../protocol/table/host.ts';
import type { RowWrite, SequenceResult } from '../../../protocol/table/transact/sequence.ts';
import type { TextChange } from './format-replica.ts';

/** For each line of an order, the rows that its call has changed. */
export type CallChanges = readonly (readonly TextChange[])[];

/** A group pays for every value in these lists, so its limit on the bytes of rows bounds their size. */
export type GroupChanges = {
  /** One net change for each order and row. */
  readonly changes: readonly TextChange[];
  /** By place. Null unless the order is a successful order of transactions. */
  readonly callChanges: readonly (CallChanges | null)[];
};

function changeOf(place: number, key: string, before: string, after: string): TextChange {
  const orNull = (value: string): string | null => (value === 'null' ? null : value);
  return { key, before: orNull(before), after: orNull(after), place };
}

/** Call this before the group continues, while `rows` still has the values from before the order. */
function changesOfCalls(
  { place, rows }: TransactRequest,
  writes: readonly (readonly RowWrite[])[],
): CallChanges {
  const values = new Map<string, string>();
  return writes.map((written) => {
    const changes: TextChange[] = [];
    for (const [key, after] of written) {
      const before = values.get(key) ?? present(rows.rows([key])[0], 'a row that was written')[0];
      values.set(key, after);
      if (after !== before) changes.push(changeOf(place, key, before, after));
    }
    return changes;
  });
}

/** The result and the requests are those of `runGroup`, except that each order reports its writes. */
export function* runGroupWithChanges(log: GroupLog): TableWork<GroupResult & GroupChanges> {
  const changes: TextChange[] = [];
  const byPlace = new Map<number, CallChanges>();
  const work = runGroup(
    log,
    pageLimits,
    (...change) => changes.push(changeOf(...change)),
    (place, calls) =>
      byPlace.set(
        place,
        calls.map((rows) => rows.map((row) => changeOf(place, ...row))),
      ),
  );
  let next = work.next();
  while (!next.done) {
    const request = next.value;
    if (request.kind !== 'transact' || isDueOrder(log.orders[request.place]!)) {
      next = work.next(yield request);
      continue;
    }
    const task = { ...request.task, reportsWrites: true };
    const ran = (yield { ...request, task }) as SequenceResult;
    if (ran.end === 'done')
      byPlace.set(request.place, changesOfCalls(request, present(ran.writes, 'the writes')));
    next = work.next(ran);
  }
  // An order can still fail after its calls have run, for example if the table is full.
  const callChanges = next.value.results.map(({ failure }, place) =>
    failure === null ? (byPlace.get(place) ?? null) : null,
  );
  return { ...next.value, changes, callChanges };
}
