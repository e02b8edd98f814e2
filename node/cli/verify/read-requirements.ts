/** Turns the flags of `anwansi verify` and `anwansi-verify` into the requirements of a request. */

import { parameterBytesMax } from '../../../protocol/params.ts';
import { readBounded } from '../../base/files.ts';
import { savedText } from '../../base/saved-text.ts';
import { ClientError } from '../../program/error.ts';
import type { Requirements, VerifyCondition } from '../../verifier/request.ts';
import { usageError } from '../frame/error.ts';
import { durationMs, paramsOf } from '../frame/options.ts';

export type RequirementFlags = {
  readonly program?: readonly string[] | undefined;
  readonly dialect?: string | undefined;
  readonly param?: readonly string[] | undefined;
  readonly submitter?: string | undefined;
  readonly rowKey?: string | undefined;
  readonly tableName?: string | undefined;
  readonly maxAge?: string | undefined;
  readonly require?: readonly string[] | undefined;
};

/** If the result has a query, `--program` named it, and there is no program to compare. */
export async function readRequirements(
  flags: RequirementFlags,
  resolvePath: (path: string) => string,
): Promise<Requirements> {
  const { program = [], dialect, param = [], submitter, maxAge, require = [] } = flags;
  const maxAgeMs = maxAge === undefined ? undefined : durationMs(maxAge);
  if (Number.isNaN(maxAgeMs))
    throw usageError(`--max-age ${maxAge} is not a duration`, 'Write it like 30min, 12h or 7d.');
  const query = program.find((name) => /\.sql$/i.test(name));
  if (query !== undefined && new Set(program).size > 1)
    throw usageError('--program is given twice', 'A receipt has only one query to compare.');
  return {
    query: query && (await readQuery(resolvePath(query))),
    dialect: dialect as Requirements['dialect'],
    params: paramsOf(param),
    submitter,
    rowKey: flags.rowKey,
    tableName: flags.tableName,
    maxAgeMs,
    // The verifier refuses unknown names.
    require: require.flatMap((list) => list.split(/(?:(?<!\s)\s+)?,\s*/)) as VerifyCondition[],
  };
}

async function readQuery(path: string): Promise<string> {
  const bytes = await readBounded(path, 4 * parameterBytesMax);
  if (bytes === null) throw new ClientError({ code: 'INPUT_NOT_FOUND', path });
  const text = bytes === 'too-long' ? null : savedText(bytes);
  if (text !== null) return text.trimEnd();
  throw usageError(
    `${path} is not a query of at most ${parameterBytesMax} characters, in UTF-8`,
    'Give the file that `anwansi sql --file` read.',
  );
}
