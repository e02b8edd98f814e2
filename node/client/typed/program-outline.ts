/** Gets the outline of the program that a proved head or record names, for readers that have no definition. */
import type { TableHead, TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import type { DefinitionOutline } from '../../definition/outline.ts';
import { isDefinitionProgram } from '../../program/kind.ts';
import { carriedOutline } from '../../program/outline-section.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { nodeSource } from '../feed/source.ts';
import { anyAge } from '../http/proved.ts';
import { programOf } from '../tables/entry.ts';
import type { TableSession } from '../tables/session.ts';
import { fetchDefinition, openRows } from './open-version.ts';
import { outlineIn } from './outline.ts';

export type OutlinedProgram = { readonly program: Uint8Array; readonly outline: DefinitionOutline };

/** Null unless the program is that of a definition. */
export async function outlinedProgram(
  session: TableSession,
  table: Uint8Array,
  entry: TableHead | TransitionRecord,
): Promise<OutlinedProgram | null> {
  const { name, program: cid } = entry;
  if (cid === null) return null;
  const download = async (shared: TableSession): Promise<Uint8Array> =>
    ('number' in entry ? await nodeSource(shared, table).program(entry) : null) ??
    fetchDefinition(shared, table, name, cid);
  try {
    const { bytes: program } = await programOf(session, cid, download);
    if (!isDefinitionProgram(program)) return null;
    const carried = carriedOutline(program);
    if (carried !== null) return { program, outline: carried };
    // The reply depends on no row, so any version will do.
    const { version } = await openRows(session, table, anyAge);
    const executor = await session.executor();
    const programPath = await executor.files.write(program);
    const described = outlineIn(version, { executor, programPath, signal: session.signal });
    return { program, outline: await described.finally(() => executor.files.remove(programPath)) };
  } catch (error) {
    if (error instanceof TableError && error.code === 'TABLE_NO_DEFINITION') return null;
    throw error;
  }
}
