/** The last step of a deployment, which marks the indexes as complete and the moves as done. */
import { indexStatePrefix } from '../../definition/keys.ts';
import type { DefinitionOutline } from '../../definition/outline.ts';
import { readRefusal } from '../../definition/refusals.ts';
import type { TableAccess } from '../typed/access.ts';
import { applyToEach, buildIndexes } from '../typed/bulk-calls.ts';
import { readRows } from '../typed/reads.ts';
import type { SendRepair } from './pieces.ts';
import type { RowSurvey } from './survey.ts';

/**
 * The program takes the word of a table's only owner. For anyone else, it checks every row in bulk batches, for
 * which other writers wait. Returns the reason if the transaction has failed, and otherwise null.
 * @param send - Null to use the bulk batches in any case.
 */
export async function finishDeployment(
  access: TableAccess,
  send: SendRepair | null,
  { indexes, migrations = [] }: DefinitionOutline,
  survey: RowSurvey,
): Promise<string | null> {
  if (send !== null) {
    const { cause, refusal } = await send({ key: '$migrate', message: 'finish' });
    if (cause === null) return null;
    if (readRefusal(refusal ?? '').refusal !== 'not-allowed') return refusal || cause;
  }
  const stateKeys = migrations.flatMap(({ from }) => (from ? indexStatePrefix + from : []));
  const states = await readRows(await access.latest({}), stateKeys);
  if (states.some((state) => state !== null)) await applyToEach(access, { endMoves: true }, {});
  for (const [collection, names] of Object.entries(indexes))
    if (names.some((index) => survey.indexes.has(`${collection}.${index}`)))
      await buildIndexes(access, { collection });
  return null;
}
