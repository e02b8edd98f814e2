/** What the administration of a table must respect if its program is a definition. */

import { separator } from '../../../definition/keys.ts';
import { isDefinitionProgram } from '../../../program/kind.ts';
import { TableError } from '../../../verifier/tables/error.ts';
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
