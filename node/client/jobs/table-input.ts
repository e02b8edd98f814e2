/** Opens proved versions of the network's tables as the input of a job. */
import { isAsStrong } from '../../../protocol/job/job.ts';
import type { TableHead, TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import { entryOf } from '../../../protocol/receipt/table/audit.ts';
import { safeNumber } from '../../base/printed-values.ts';
import { invalidOptions } from '../../program/job-error.ts';
import {
  inputTableCountMax,
  type SavedCollections,
  saveVersions,
  versionText,
} from '../../verifier/tables/input.ts';
import { audited, provedVersion } from '../tables/read/read.ts';
import type { EngineContext, JobWork } from './engine.ts';

export type InputTable = Awaited<ReturnType<typeof provedVersion>> &
  Awaited<ReturnType<EngineContext['openTable']>> & {
    /** What the proof of the version shows. */
    readonly entry: TableHead | TransitionRecord;
    /** Set if a query reads its collections. */
    readonly read?: SavedCollections | undefined;
  };

export type TableWork = Pick<JobWork, 'tables' | 'tableTerms'>;

/** Opens each `TABLE` or `TABLE@VERSION`. */
export async function openInputTables(
  names: readonly string[],
  { openTable, emit }: EngineContext,
): Promise<readonly InputTable[]> {
  if (names.length > inputTableCountMax)
    throw invalidOptions(`a job can read at most ${inputTableCountMax} tables`, 'Name fewer.');
  const versions = [];
  for (const text of names) {
    const [, before, number = ''] = /^(.*)@([\d,]+)$/s.exec(text) ?? [];
    const requested = safeNumber(number) ?? undefined;
    const { session, address } = await openTable(requested === undefined ? text : before!);
    const version = await provedVersion(session, address, requested);
    emit({ kind: 'note', isRoutine: true, text: `${versionText(version)}, root ${version.root}` });
    const entry = entryOf(audited(session, address, version.proof));
    versions.push({ ...version, session, address, entry });
  }
  return versions;
}

/** What a job takes from the tables that it reads. */
export function tableWork(tables: readonly InputTable[]): TableWork {
  if (tables.length === 0) return {};
  const adversary = tables
    .map(({ entry }) => entry.adversary)
    .reduce((a, b) => (isAsStrong(a, b) ? a : b));
  const lossExponent = Math.max(...tables.map(({ entry }) => entry.lossExponent));
  return { tables: saveVersions(tables), tableTerms: { adversary, lossExponent } };
}
