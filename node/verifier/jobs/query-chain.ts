/** Links a job to the query before it in a chain. */
import { mark } from '../../../protocol/assert.ts';
import { cannotTell, holds } from '../../../protocol/receipt/verdict.ts';
import { oneLine } from '../../base/text.ts';
import { filesOfTable, resembles } from '../../engines/sql/match-files.ts';
import type { InputFile } from '../../program/input.ts';
import { type FileEvidence, reportFinding } from '../evidence.ts';
import type { InputSource, SavedResult, VerifyRequest } from '../request.ts';
import { fewNames, namedPaths } from '../text.ts';
import { describeJob, type JobFields, resultEvidence } from './job.ts';
import { findSaved, type SavedCopy } from './saved-result.ts';

/** The names of the tables that a job read; empty unless it is a query. */
export function tableNames({ sql, staged }: JobFields): readonly string[] {
  if (sql === null || sql.query === null) return [];
  return (staged?.tables ?? [sql.input, ...sql.linked]).map(({ name }) => name);
}

/**
 * Gives each query of a chain the reader's files that have the names of its tables. The first query also
 * gets all other files, so a later query could take one that was meant for it. That gives a caution.
 */
export async function inputsByStep(
  input: InputSource,
  steps: readonly JobFields[],
): Promise<{
  readonly inputs: readonly (InputSource | undefined)[];
  readonly cautions: readonly string[];
}> {
  const files = await input.files(false);
  const named = steps.map((step, at) => {
    const followsQuery = at === 0 || steps[at - 1]!.proved?.rows;
    return new Set(
      followsQuery ? tableNames(step).flatMap((name) => filesOfTable(name, files)) : [],
    );
  });
  const isUnnamed = (file: InputFile): boolean => !named.some((some) => some.has(file));
  const inputs = named.map((some, at) => {
    const own = files.filter((file) => some.has(file) || (at === 0 && isUnnamed(file)));
    const name = own.length === files.length ? input.name : namedPaths(own).join(', ');
    return own.length === 0 ? undefined : { name, files: async () => own };
  });
  const taken = files.filter((file) => !named[0]!.has(file) && !isUnnamed(file));
  const mayLackFiles = (name: string): boolean =>
    filesOfTable(name, files).length === 0 &&
    (taken.some((file) => resembles(file, { name })) ||
      !files.some((file) => resembles(file, { name })));
  const open = taken.length > 0 && inputs[0] ? tableNames(steps[0]!).filter(mayLackFiles) : [];
  const cautions = open.map(
    (name) =>
      `The submitter gave ${fewNames(taken.map(({ path }) => path))} to a later query, and not to the table ${oneLine(name)} of the first.`,
  );
  return { inputs, cautions };
}

/** Verifies a query, one of whose tables must be the previous result. @see spec/protocol/outputs.md O10 */
export async function queryAfterQuery(
  bytes: Uint8Array,
  request: VerifyRequest,
  previous: readonly SavedResult[],
): Promise<FileEvidence<JobFields>> {
  mark('O10');
  const job = await resultEvidence(bytes, { ...request, previous });
  const tables = job.fields.fromPrevious.map(oneLine).join(', ');
  const link =
    tables === ''
      ? cannotTell('AUDIT_OTHER_INPUT', 'no table of this query is the result of the previous step')
      : holds(`the result of the previous step is the table ${tables}`, true);
  return {
    ...job,
    findings: [...job.findings, reportFinding('same-input', link)],
    // Following a chain does not oblige the reader to have the query's other tables.
    question: job.question.map((row) => {
      if (!('code' in row) || row.code !== 'AUDIT_INPUT_NEEDED') return row;
      const { code: _, reason: __, ...rest } = row;
      return { ...rest, status: 'not-compared' };
    }),
  };
}

/** The previous result in the format in which a program read it; null if it read something else. */
export async function resultAsInput(
  bytes: Uint8Array,
  request: VerifyRequest,
  previous: readonly SavedResult[],
  fileName: string,
): Promise<InputSource | null> {
  const sourceOf = ({ label, files }: SavedCopy): InputSource => ({
    name: label,
    files: async () => files,
  });
  const found = await findSaved(previous, fileName, async (copy) => {
    const { input } = await describeJob(bytes, { ...request, copies: { input: sourceOf(copy) } });
    return input.status === 'same';
  });
  return found && sourceOf(found);
}
