/** Connects a writer to a table on a network. */
import { hex } from '../../../../protocol/bytes.ts';
import { semaphore, sharedSignal } from '../../../base/async.ts';
import type { WriterDeps } from '../calls/queue.ts';
import { withSources } from '../local/sources.ts';
import { checkCall } from '../options.ts';
import { hasLargeOrders, waitsForDownSeat } from '../order/basis.ts';
import { checkDeadline, explainTimeout } from '../order/deadline.ts';
import { isOrderQueued } from '../order/follow.ts';
import type { TableSession } from '../session.ts';
import { applyBatch } from './apply.ts';
import { checkTerms, type TransitionOptions } from './request.ts';
import { outcomesOf } from './result.ts';

export type WriterOptions = Pick<
  TransitionOptions,
  'program' | 'entry' | 'fuel' | 'timeoutMs' | 'signal'
>;

export function writerDeps(
  session: TableSession,
  table: Uint8Array,
  options: WriterOptions,
): WriterDeps {
  checkCall('tables.writer', options);
  checkDeadline(options);
  const { program, entry, fuel } = options;
  checkTerms({ entry, fuel });
  const shared = { program, entry, fuel, bulkSlots: semaphore(1) };
  const name = hex(table);
  const basis = () => session.orderBases.get(name);
  return {
    signal: session.signal,
    deadline: {
      timeoutMs: options.timeoutMs,
      signal: options.signal && sharedSignal(options.signal),
    },
    isLarge: () => hasLargeOrders(session, basis()?.status),
    pages: () => basis()?.head.pages ?? 0,
    isSeatDown: () => waitsForDownSeat(basis()?.status),
    isQueued: (tag) => isOrderQueued(session, table, tag),
    apply: (bytes, count, own) =>
      applyBatch(session, table, { bytes, count, lineOf: (line) => line }, { ...shared, ...own }),
    outcomesOf: (applied) => outcomesOf(session, table, applied),
    withSources: (applied) => withSources(session, table, applied),
    explain: (reason) => explainTimeout(session.node, reason),
  };
}
