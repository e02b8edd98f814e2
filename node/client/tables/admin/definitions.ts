/** What the administration of a table must respect if its program is a definition. */

import type { TableHead } from '../../../../protocol/ledger/tables/store.ts';
import { separatorOf } from '../../../../protocol/ledger/tables/store.ts';
import { separator } from '../../../definition/keys.ts';
import { isDefinitionProgram } from '../../../program/kind.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { nullIfUnavailable } from '../read/read.ts';
import type { TableSession } from '../session.ts';
import { programOf } from '../write/entry.ts';
import type { TableFormatOptions } from './formats.ts';

type OptionalProgram = Uint8Array | null | undefined;

/** @throws TableError TABLE_NO_SEPARATOR */
export function checkProgramSeparator(program: OptionalProgram, given: string | null): void {
  if (given === separator || !program || !isDefinitionProgram(program)) return;
  throw new TableError(
    'TABLE_NO_SEPARATOR',
    `a definition needs a table with the separator ${separator}, which a new table gets by itself`,
  );
}

export function withProgramSeparator(
  options: TableFormatOptions & { readonly program?: OptionalProgram },
): TableFormatOptions {
  const { program, tableFormat } = options;
  if (!program || tableFormat === 1 || !isDefinitionProgram(program)) return options;
  checkProgramSeparator(program, options.separator ?? separator);
  return { tableFormat, separator };
}

/** An owner must be able to edit a table whose program is lost, so that gives no error. */
export async function warnOfEdit(session: TableSession, head: TableHead): Promise<void> {
  if (head.program === null || separatorOf(head) !== separator) return;
  const program = await programOf(session, head.program).catch(nullIfUnavailable);
  if (program === null || !isDefinitionProgram(program.bytes)) return;
  session.advise?.(
    `an edit bypasses the schemas and indexes of the table ${head.name}; unless it restores a whole export, afterward run \`anwansi table call\` with reindex for each changed collection, or use an import operation instead. If it undoes events, followers that have read them need a new cursor`,
  );
}
