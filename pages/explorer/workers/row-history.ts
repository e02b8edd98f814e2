/**
 * Lists the changes of one row, newest first.
 *
 * The node only names transitions. Each one's receipt gives two roots, and the row is read under both. Each
 * change must also end with the value that the next one begins with. So a node can hide only changes that
 * cancel each other out, or claim that it has no earlier versions.
 */
import type { RowChangesView } from '../../../node/api-schema/routes/tables.ts';
import { type TransitionView, transitionView } from '../../../node/api-schema/table-views.ts';
import {
  type FeedSource,
  gapError,
  isGap,
  isUnavailable,
} from '../../../node/client/feed/source.ts';
import { openRows, type VersionName } from '../../../node/client/tables/read/version.ts';
import type { TableSession } from '../../../node/client/tables/session.ts';
import { checkedKey } from '../../../node/verifier/tables/batch.ts';
import { wrongAnswer } from '../../../node/verifier/tables/error.ts';

/** The row in one version, as JSON or null. `next` is the number of a transition from that version. */
export type RowPosition = {
  readonly version: number;
  readonly next: number;
  readonly value: string | null;
};

export type PastChange = {
  readonly transition: TransitionView;
  readonly before: string | null;
  readonly after: string | null;
};

/** The changes between two versions. Only `end`, which says why the search stopped, is not verified. */
export type RowHistory = {
  readonly newest: RowPosition;
  readonly oldest: RowPosition;
  readonly changes: readonly PastChange[];
  readonly end: RowChangesView['end'];
};

/**
 * @param from - The `oldest` of an earlier call, to continue it. Default: the latest version.
 * @throws TableError TABLE_ANSWER_WRONG
 */
export async function rowHistory(
  session: Pick<TableSession, 'ask'>,
  source: Pick<FeedSource, 'head' | 'record'>,
  { table, key }: { readonly table: Uint8Array; readonly key: string },
  from?: RowPosition,
): Promise<RowHistory> {
  checkedKey(key, null);
  const valueAt = async (name: VersionName): Promise<string | null> =>
    (await (await openRows(session, table, name)).valuesOf([key]))[0]!;
  const latest = async (): Promise<RowPosition> => {
    const { head } = await source.head();
    return { version: head.version, next: head.transitions, value: await valueAt(head) };
  };
  const newest = from ?? (await latest());
  let oldest = newest;
  const recordAt = async (number: number) => {
    if (number >= oldest.next) throw wrongAnswer('the changes of a row in a wrong order');
    const found = await source.record(number);
    if (found === null) throw gapError(`the record of transition ${number}`);
    return found.record;
  };
  const checkUnchangedSince = async (name: VersionName): Promise<void> => {
    if (name.version !== oldest.version && (await valueAt(name)) !== oldest.value)
      throw wrongAnswer(`a history that leaves out a change after version ${name.version}`);
  };

  const answer = await session.ask.rowChanges(table, key, newest.next);
  const changes: PastChange[] = [];
  try {
    for (const next of answer.changes) {
      const record = await recordAt(next);
      const { version, outcome } = record;
      const value = await valueAt(record);
      if (outcome.kind !== 'done' || value === oldest.value)
        throw wrongAnswer(`a history with a change that transition ${next} did not make`);
      await checkUnchangedSince({ version: version + 1, root: outcome.root });
      changes.push({ transition: transitionView(record), before: value, after: oldest.value });
      oldest = { version, next, value };
    }
    if (answer.reached !== oldest.next) {
      const record = await recordAt(answer.reached);
      await checkUnchangedSince(record);
      oldest = { ...oldest, version: record.version, next: answer.reached };
    }
  } catch (error) {
    // The oldest versions of a busy table expire while they are being read.
    if (isGap(error) || isUnavailable(error)) return { newest, oldest, changes, end: 'expiry' };
    throw error;
  }
  if (answer.end === 'creation' && oldest.value !== null)
    throw wrongAnswer('a history that leaves out the creation of the row');
  return { newest, oldest, changes, end: answer.end };
}
