/** Asks a table's program what its definition declares. */
import type { DefinitionOutline } from '../../definition/program.ts';
import type { DataDeclaration } from '../../definition/types.ts';
import type { TableSandbox } from '../../program/local-table.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { OpenedVersion } from './access.ts';
import { askWithRows } from './reads.ts';

export const outlineKey = '$describe';

export function outlineIn(
  version: OpenedVersion,
  sandbox: TableSandbox,
): Promise<DefinitionOutline> {
  return askWithRows(version, sandbox, { key: outlineKey, message: null }, new Map());
}

/** Null if the program cannot say which collections it has. */
type CollectionNames = readonly string[] | null;

/** A page may be unable to run programs, and a very large outline exceeds the limit of a reply. */
const unavailableCodes = ['TABLE_NOT_RUN', 'TABLE_CALL_FAILED'];

async function askCollections(opened: OpenedVersion): Promise<CollectionNames> {
  try {
    const { indexes } = await opened.withProgram((sandbox) => outlineIn(opened, sandbox));
    return Object.keys(indexes);
  } catch (error) {
    if (error instanceof TableError && unavailableCodes.includes(error.code)) return null;
    throw error;
  }
}

const lastAsked = new WeakMap<
  DataDeclaration,
  { readonly programId: OpenedVersion['programId']; readonly names: Promise<CollectionNames> }
>();

/** The collections of the installed program. All readers of one definition share the answer. */
export async function installedCollections(
  opened: OpenedVersion,
  reader: DataDeclaration,
): Promise<CollectionNames> {
  const { programId } = opened;
  const last = lastAsked.get(reader);
  if (last?.programId === programId) {
    // The read that asked may have been aborted.
    const [shared] = await Promise.allSettled([last.names]);
    if (shared.status === 'fulfilled') return shared.value;
  }
  const names = askCollections(opened);
  lastAsked.set(reader, { programId, names });
  return names;
}
