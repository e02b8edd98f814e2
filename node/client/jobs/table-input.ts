/** Opens proved versions of the network's tables as the input of a job. */
import { safeNumber } from '../../base/printed-values.ts';
import { invalidOptions } from '../../program/job-error.ts';
import { TableError } from '../../verifier/tables/error.ts';
import {
  hasNoRows,
  type InputVersion,
  inputTableCountMax,
  saveVersions,
  versionText,
} from '../../verifier/tables/input.ts';
import { provedVersion } from '../tables/read/read.ts';
import type { EngineContext } from './engine.ts';

/** Opens each `TABLE` or `TABLE@VERSION`. `proof` is the file that belongs next to the receipt. */
export async function openInputTables(
  names: readonly string[],
  { openTable, emit }: EngineContext,
  { isQuery = false } = {},
): Promise<{ readonly versions: readonly InputVersion[]; readonly proof: Uint8Array }> {
  if (names.length > inputTableCountMax)
    throw invalidOptions(`a job can read at most ${inputTableCountMax} tables`, 'Name fewer.');
  const versions = [];
  for (const text of names) {
    const [, before, number = ''] = /^(.*)@([\d,]+)$/s.exec(text) ?? [];
    const requested = safeNumber(number) ?? undefined;
    const { session, address } = await openTable(requested === undefined ? text : before!);
    const version = await provedVersion(session, address, requested);
    if (hasNoRows(version)) {
      const text = `${versionText(version)} has no rows`;
      if (!isQuery) throw new TableError('INPUT_EMPTY', text);
      emit({ kind: 'warning', text: `${text}, so its only column is key` });
    }
    emit({ kind: 'note', isRoutine: true, text: `${versionText(version)}, root ${version.root}` });
    versions.push(version);
  }
  return { versions, proof: saveVersions(versions) };
}
