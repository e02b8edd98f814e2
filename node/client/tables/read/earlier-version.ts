/** Finds the version that has a number, or was current at a time, from verified records. */
import { stallMs } from '../../../api-schema/schemas.ts';
import { poll } from '../../../base/async.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { nodeSource } from '../../feed/source.ts';
import { recordsAround } from '../../feed/start.ts';
import type { TableSession } from '../session.ts';
import { provedRow } from './read.ts';

export function unknownVersion(reason: string, cause?: unknown): TableError {
  return new TableError('TABLE_VERSION_UNKNOWN', reason, {}, { cause });
}

export function versionGone(what: string, cause?: unknown): TableError {
  return unknownVersion(`the node no longer has ${what}; read it from a mirror`, cause);
}

/** An old head could hide a transition, so a time needs a current head, from a block after that time. */
async function headFor(session: TableSession, table: Uint8Array, at: Date, maxAgeMs?: number) {
  const read = async () => {
    const latest = await provedRow(session, table, '-', { maxAgeMs });
    if (latest.blockTimeMs >= +at) return latest;
    if (+at > Date.now()) throw unknownVersion(`${at.toISOString()} is in the future`);
  };
  const latest = await poll(read, { intervalMs: 200, timeoutMs: stallMs, signal: session.signal });
  if (latest !== undefined) return latest;
  throw new TableError('TABLE_READ_STALE', `the node has no block after ${at.toISOString()}`);
}

/**
 * As in a mirror, a time selects the version after the last transition that had begun by then. Two adjacent
 * records decide, so a node that withholds one can only make the search fail.
 * @returns `timeMs` is a time at which the version was current, and `programs` were installed at that version.
 * @throws TableError TABLE_VERSION_UNKNOWN, TABLE_READ_STALE
 */
export async function earlierVersion(
  session: TableSession,
  table: Uint8Array,
  at: number | Date,
  maxAgeMs?: number,
) {
  const isTime = at instanceof Date;
  const { head } = await (isTime
    ? headFor(session, table, at, maxAgeMs)
    : provedRow(session, table, '-', { at }));
  const wanted = isTime ? `the version of ${at.toISOString()}` : `version ${at}`;
  // Such a head does not show since when the table exists, and a deletion leaves no record.
  if (head.format === 1) throw unknownVersion(`in table format 1, only a mirror finds ${wanted}`);
  if (!isTime && at > head.version) throw unknownVersion(`the table is at version ${head.version}`);
  // Unlike a feed, a read does not wait for a node that is down.
  const source = nodeSource({ ...session, retryPolicy: { awayMs: 0 } }, table);
  const { before, after, next } = await recordsAround(source, head.transitions, (record) =>
    isTime ? record.timeMs > +at : record.version >= at,
  );
  if (before === null && next > 0) throw versionGone(wanted);
  const { version, root } = after?.record ?? head;
  const { createdMs } = head;
  const timeMs = isTime ? +at : Math.max(createdMs, before?.record.timeMs ?? 0);
  if (Math.min(timeMs, after?.record.timeMs ?? timeMs) < createdMs || (!isTime && version !== at))
    throw unknownVersion(
      `the table was created or converted only at ${new Date(createdMs).toISOString()}`,
    );
  // An installation leaves no record, but the transitions that made and left the version show their program.
  const ran = [before?.record, after?.record].filter(
    (one) => one?.outcome.kind === 'done' && !one.isEdit && one.timeMs >= createdMs,
  );
  const programs = [...ran, ...(version === head.version ? [head] : [])].map((one) => one!.program);
  return { version, root, timeMs, programs };
}
