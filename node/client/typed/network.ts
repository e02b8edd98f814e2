/** Gives a typed client its access to a table on a network. */

import { hex } from '../../../protocol/bytes.ts';
import { anyAge } from '../http/proved.ts';
import { nodeListOf } from '../http/transport.ts';
import { awaitOutcome } from '../requests/outcome.ts';
import { applyBatch } from '../tables/batches/apply.ts';
import { type TableSession, withSignal } from '../tables/session.ts';
import type { OpenedVersion, TableAccess } from './access.ts';
import { awaitFinish } from './finish.ts';
import { openDefinition, openEarlier, openLatest, openRows } from './open-version.ts';
import { provableCalls } from './provable-calls.ts';

/**
 * @param opened - The result of `openDefinition`, if the caller has it.
 * @throws TableError TABLE_UNKNOWN, TABLE_NO_DEFINITION
 */
export async function networkAccess(
  session: TableSession,
  table: Uint8Array,
  fuel?: bigint,
  opened?: OpenedVersion,
): Promise<TableAccess> {
  const firstOutline = await (
    opened ?? (await openDefinition(session, table, anyAge))
  ).carriedOutline();
  return { ...accessThrough(openLatest, session, table, fuel), firstOutline };
}

/** For a deployment, which also reads a table that has no definition yet. */
export function deploymentAccess(session: TableSession, table: Uint8Array): TableAccess {
  return accessThrough(async (...given) => (await openRows(...given)).version, session, table);
}

function accessThrough(
  open: typeof openLatest,
  session: TableSession,
  table: Uint8Array,
  fuel?: bigint,
): TableAccess {
  const address = hex(table);
  const writer = provableCalls(session, table, { fuel });
  const until = (signal?: AbortSignal) => (signal ? withSignal(session, signal) : session);
  return {
    address,
    writer: hex(session.account),
    latest: ({ signal, maxAgeMs, minVersion }) =>
      open(until(signal), table, { maxAgeMs, minVersion }),
    earlier: (at, { signal, maxAgeMs }) => openEarlier(until(signal), table, at, maxAgeMs),
    preferNextNode: () => nodeListOf(session.node)?.moveOn(),
    send: writer.send,
    finish: (scan, deadline) => awaitFinish(session, table, scan, deadline),
    apply: async (batch, options) => {
      const entry = options.isEdit ? undefined : 'step';
      const applied = await applyBatch(session, table, batch, { ...options, entry });
      return { ...applied, applied };
    },
    outcome: (request, options) => awaitOutcome(session, table, request, options),
    close: writer.close,
  };
}
