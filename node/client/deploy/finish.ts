/**
 * The last step of a deployment, which marks the indexes as complete and the moves as done.
 *
 * The program takes the word of a table's only owner for that. The word is about one survey, so the owner stores a
 * *token* before that survey, and can finish only while the table has it. Whatever could outdate the survey deletes
 * the token first: the marks of an edit, and the installation of another program.
 */
import { indexStatePrefix } from '../../definition/keys.ts';
import type { DefinitionOutline } from '../../definition/outline.ts';
import { readRefusal } from '../../definition/refusals.ts';
import type { TableAccess } from '../typed/access.ts';
import { applyToEach, buildIndexes } from '../typed/bulk-calls.ts';
import { readRows } from '../typed/reads.ts';
import type { SendRepair } from './pieces.ts';
import type { RowSurvey } from './survey.ts';

/** The token is null if the program refuses it. The survey must read `minVersion`, or a later one. */
export async function beginDeployment(
  send: SendRepair,
): Promise<{ readonly token: string | null; readonly minVersion: number }> {
  const token = crypto.randomUUID();
  const { cause, version } = await send({ key: '$migrate', message: { begin: token } });
  return { token: cause === null ? token : null, minVersion: version };
}

export type FinishTarget = {
  readonly access: TableAccess;
  /** Rejects if the table has another program by now. */
  readonly send: SendRepair;
  /** Whether the table's scheduled work waits for something, such as tokens. */
  readonly isStalled: () => Promise<boolean>;
};

/** Returns false if the scan cannot run, or has found a row that still needs work. */
async function finishByScan({ access, send, isStalled }: FinishTarget): Promise<boolean> {
  const { reply, version } = await send({ key: '$migrate', message: { scan: true } });
  const id: unknown = Object(Object(reply).reply).scan;
  if (typeof id !== 'string') return false;
  if (!(await isStalled()))
    return Object((await access.finish({ id, version }, {})).reply).reply === true;
  // The request would hold up the table's other scans.
  await send({ key: '$migrate', message: { scan: id } });
  return false;
}

/**
 * Without a valid token, the program checks every row in a scan. If it cannot, it does so in bulk batches, for
 * which other writers wait.
 * Returns the reason if the transaction has failed, and otherwise null.
 */
export async function finishDeployment(
  target: FinishTarget,
  token: string | null,
  { indexes, migrations = [] }: DefinitionOutline,
  survey: RowSurvey,
): Promise<string | null> {
  const { access, send } = target;
  if (token !== null) {
    const { cause, refusal } = await send({ key: '$migrate', message: { finish: token } });
    if (cause === null) return null;
    if (readRefusal(refusal ?? '').refusal !== 'not-allowed') return refusal || cause;
  }
  if (await finishByScan(target)) return null;
  const stateKeys = migrations.flatMap(({ from }) => (from ? indexStatePrefix + from : []));
  const states = await readRows(await access.latest({}), stateKeys);
  if (states.some((state) => state !== null)) await applyToEach(access, { endMoves: true }, {});
  for (const [collection, names] of Object.entries(indexes))
    if (names.some((index) => survey.indexes.has(`${collection}.${index}`)))
      await buildIndexes(access, { collection });
  return null;
}
