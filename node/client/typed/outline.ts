/** Finds out what a table's program declares. */
import type { DefinitionOutline } from '../../definition/outline.ts';
import type { TableSandbox } from '../../program/local-table.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { ReadableVersion } from './access.ts';
import { askWithRows } from './reads.ts';

export const outlineKey = '$describe';

/** A program that is ready to run, with the outline that it carries. */
export type OutlinedSandbox = TableSandbox & { readonly outline?: DefinitionOutline | null };

/**
 * The outline of the installed program, or of the one in `sandbox`. A program of release 0.8 or earlier
 * carries none, so it is run, and its outline has no `shapes`.
 */
export async function outlineIn(
  version: ReadableVersion,
  sandbox?: OutlinedSandbox,
): Promise<DefinitionOutline> {
  const lines = [{ key: outlineKey, message: null }];
  const describe = async (running: TableSandbox): Promise<DefinitionOutline> =>
    (await askWithRows<DefinitionOutline>(version, running, lines, new Map()))[0]!;
  if (sandbox !== undefined) return sandbox.outline ?? describe(sandbox);
  return (await version.carriedOutline()) ?? version.withProgram(describe);
}

/** A page may be unable to run programs, and a very large outline exceeds the limit of a reply. */
const unavailableCodes = ['TABLE_NOT_RUN', 'TABLE_CALL_FAILED'];

function nullIfUnavailable(error: unknown): null {
  if (error instanceof TableError && unavailableCodes.includes(error.code)) return null;
  throw error;
}

/** A process reads few programs, and an outline has a few kilobytes. */
const keptCountMax = 32;
const kept = new Map<ReadableVersion['programId'], Promise<DefinitionOutline | null>>();

/** The outline of the installed program, for each read. Null if an old program cannot give it. */
export async function knownOutline(opened: ReadableVersion): Promise<DefinitionOutline | null> {
  const { programId } = opened;
  // Each client downloads the program itself, so that none waits for another client's node.
  await opened.runtime();
  if (kept.has(programId)) {
    // The read that asked may have been aborted.
    const [shared] = await Promise.allSettled([kept.get(programId)!]);
    if (shared.status === 'fulfilled') return shared.value;
  }
  if (kept.size >= keptCountMax) kept.clear();
  const outline = outlineIn(opened).catch(nullIfUnavailable);
  kept.set(programId, outline);
  return outline;
}
