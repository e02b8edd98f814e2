/** Narrows tagged values of tables to the variant that a test expects. */
import { assert } from '../../../protocol/assert.ts';
import type { TableFormat } from '../../../protocol/table/encoding/format.ts';

export function inFormat2<T extends { readonly format: TableFormat }>(value: T): T & { format: 2 } {
  assert(value.format === 2, 'the value has format 2');
  return value as T & { format: 2 };
}
