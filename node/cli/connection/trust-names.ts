/** Reads and writes the names in a user's trust file. */
import {
  type AcceptedName,
  type Checkpoint,
  formatTrust,
  parseTrust,
} from '../../../protocol/receipt/trust/trust.ts';
import { writeWhole } from '../../base/files.ts';
import type { Context } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';

export const trustFileOption = {
  kind: 'source',
  placeholder: 'FILE',
  describe: 'Your trust file (required).',
} as const;

export async function readNamedTrust(
  file: string | undefined,
  context: Context,
): Promise<Checkpoint> {
  const { readTrust } = await import('../verify/read-proof.ts');
  const trust = await readTrust(file ?? null, context);
  if (trust?.kind === 'checkpoint') return trust;
  throw usageError('names are kept in a trust file', 'Give yours with --trust FILE.');
}

/** Keeps the names of all other keys. Returns the names that the file has afterward. */
export async function saveNames(
  file: string,
  trust: Checkpoint,
  added: readonly AcceptedName[],
  { output, resolvePath }: Context,
): Promise<readonly AcceptedName[]> {
  const all = [...(trust.names ?? []), ...added];
  const names = [...new Map(all.map((one) => [one.key, one])).values()];
  if (added.length === 0) return names;
  const text = formatTrust({ ...trust, names });
  // Never write a file that has become too large to read.
  parseTrust(text);
  await writeWhole(resolvePath(file), text);
  output.note(`updated ${file}`);
  return names;
}
