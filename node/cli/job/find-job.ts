/** Finds a job on a node by its name or by the first digits of its id. */

import { bareDigits } from '../../base/saved-text.ts';
import type { Client } from '../../client/http/http.ts';
import { everyPage } from '../connection/connect.ts';
import { CliError, exitCodes, usageError } from '../frame/error.ts';

const shownCountMax = 5;

/**
 * Resolves an id prefix or a job name to the full job id. A prefix takes precedence over a name.
 * @throws CliError JOB_NOT_FOUND, USAGE
 */
export async function findJob(client: Client, text: string, signal: AbortSignal): Promise<string> {
  const prefix = bareDigits(text);
  const isDigits = /^[0-9a-f]{1,64}$/.test(prefix);
  if (isDigits && prefix.length === 64) return prefix;
  if (text === '') throw usageError('missing job id', idHint);
  const begun = new Set<string>();
  const called = new Set<string>();
  for await (const { id, name } of everyPage((page) => client.jobs({ ...page, signal }))) {
    if (isDigits && id.startsWith(prefix)) begun.add(id);
    if (name === text) called.add(id);
  }
  // A name such as `ad d` has the digits of a prefix, but is not written as one.
  if (called.size > 0 && prefix !== text.toLowerCase()) begun.clear();
  const found = begun.size > 0 ? begun : called;
  const [only, ...others] = found;
  if (only !== undefined && others.length === 0) return only;
  if (only !== undefined) {
    const shown = [...found].slice(0, shownCountMax).join('\n');
    throw begun.size > 0
      ? usageError(`${found.size} jobs begin with ${prefix}`, `Give more digits:\n${shown}`)
      : usageError(`${found.size} jobs are called ${text}`, `Give the id of one:\n${shown}`);
  }
  const { historyStart } = await client.status({ signal });
  if (historyStart !== undefined)
    throw new CliError({
      code: 'HISTORY_NOT_KEPT',
      message: `no job matches ${text} since height ${historyStart}, where this node's history starts`,
      hint: 'Check `anwansi job list`, or ask a node that keeps more history.',
      exitCode: exitCodes.inconclusive,
    });
  if (!isDigits) throw usageError(`${text} is neither a job id nor the name of a job`, idHint);
  throw new CliError({
    code: 'JOB_NOT_FOUND',
    message: `the node has no job whose id begins with ${prefix}`,
    hint: 'Check `anwansi job list`, or pass the full id.',
    exitCode: exitCodes.notFound,
  });
}

const idHint = 'Pass a job id, its first few digits, or a job name. See `anwansi job list`.';
