/** The outline that the program of a definition carries, which a client reads without running the program. */
import { unlessThrown } from '../../protocol/errors.ts';
import { isRecord } from '../../protocol/json.ts';
import type { DefinitionOutline } from '../definition/outline.ts';
import { sectionText } from './output.ts';

/** Holds JSON, as docs/reference/definition-format.md describes it. */
export const outlineSection = 'anwansi.outline';

/** Null if the program has none, as those of release 0.8 and earlier. Accepts any bytes. */
export function carriedOutline(program: Uint8Array): DefinitionOutline | null {
  const text = sectionText(program, outlineSection) ?? 'null';
  const outline = unlessThrown(SyntaxError, () => JSON.parse(text));
  return isRecord(outline?.operations) && isRecord(outline.indexes) ? outline : null;
}
