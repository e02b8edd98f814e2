/** Cuts one file into the numbered items that commands read, with or without a repeated header row. */
import { concatBytes, hex, lineFeed, unhex, utf8 } from '../../protocol/bytes.ts';
import { Cutter } from '../../protocol/input/cut.ts';
import { InputError } from '../../protocol/input/error.ts';
import { numberedItem } from '../../protocol/input/numbered.ts';
import { RowCutter, sameHeader } from '../../protocol/input/row-cutter.ts';
import { lineEnds, textEncoding } from '../../protocol/input/text.ts';
import { itemBytesMax, itemBytesTarget } from '../../protocol/params.ts';
import type { CutRule } from '../../protocol/wasm/manifest.ts';
import { plainText } from '../base/text.ts';
import { compressionOf, peeked } from './decompress.ts';

/** How an item with a repeated header row relates to the bytes of its file. */
export type ItemLayout = {
  /** The number of bytes at the start of the item that were added. */
  readonly addedBytes: number;
  /** The bytes of the file that were left out before the rest of the item. */
  readonly omitted: Uint8Array;
};

/** Null unless the form has a header row and the file is not empty. */
export type NumberedSummary = {
  /** The job's header row in hexadecimal, if this file supplies it. */
  readonly header: string | null;
  readonly doubtfulLine: number | null;
} | null;

type Keep = (bytes: Uint8Array, line: number, layout?: ItemLayout) => Promise<unknown>;

/** The rule of the job, and the index of the file's first item. */
type FilePlace = { readonly cut: CutRule; readonly index: number };

const carriageReturn = 0x0d;
const nothing: Uint8Array = new Uint8Array(0);
/** The number of bytes from which the type of a file is detected. */
const headBytes = 4_096;

async function* partsOf(
  pieces: AsyncIterable<Uint8Array>,
  cutter: Cutter | RowCutter,
): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const piece of pieces) yield* cutter.push(piece);
  yield* cutter.finish();
}

/** With a `path`, the file is one item, even if it is empty. @throws InputError */
export async function cutLines(
  pieces: AsyncIterable<Uint8Array>,
  { cut, index, path }: FilePlace & { readonly path: string | undefined },
  keep: Keep,
): Promise<void> {
  const isWhole = path !== undefined || cut.kind === 'whole';
  let next = index;
  let line = isWhole ? 0 : 1;
  for await (const part of partsOf(pieces, new Cutter(isWhole ? { kind: 'whole' } : cut, true))) {
    if ((await keep(numberedItem(next++, part, path), line)) === false) return;
    if (!isWhole) line += lineEnds(part);
  }
  if (path !== undefined && next === index) await keep(numberedItem(index, nothing, path), 0);
}

/**
 * @param place - `header` is the header row of the first file, in hexadecimal; null for that file.
 * @throws InputError
 * @see spec/protocol/execution.md X132, X133
 */
export async function cutRows(
  given: AsyncIterable<Uint8Array>,
  place: FilePlace & { readonly header: string | null; readonly isLast: boolean },
  keep: Keep,
): Promise<NumberedSummary> {
  const cutter = new RowCutter(place.cut.kind === 'whole' ? itemBytesMax : itemBytesTarget);
  let header = place.header === null ? null : unhex(place.header)!;
  let { index } = place;
  let line = 1;
  let omitted = nothing;
  let parts = 0;
  const keepRows = (rows: Uint8Array): Promise<unknown> => {
    const item = numberedItem(index++, concatBytes(header!, rows));
    return keep(item, line, { addedBytes: item.length - rows.length, omitted });
  };
  for await (const raw of partsOf(onlyLines(given), cutter)) {
    const lineEnd = utf8(header?.at(-2) === carriageReturn ? '\r\n' : '\n');
    const part = place.isLast || raw.at(-1) === lineFeed ? raw : concatBytes(raw, lineEnd);
    if (parts++ > 0) {
      if ((await keepRows(part)) === false) return null;
      omitted = nothing;
    } else if (header === null) {
      header = part;
      if ((await keep(numberedItem(index++, part), line)) === false) return null;
    } else if (sameHeader(header, part)) omitted = part;
    else throw otherHeader(part, header);
    line += lineEnds(part);
  }
  if (parts === 0) return null;
  // The output of item 0 is not part of the result, so a table without rows needs another item.
  if (index === 1) await keepRows(nothing);
  return {
    header: place.header === null ? hex(header!) : null,
    doubtfulLine: parts > 2 ? cutter.doubtfulLine() : null,
  };
}

function otherHeader(found: Uint8Array, expected: Uint8Array): InputError {
  const shown = (row: Uint8Array): string => plainText(new TextDecoder().decode(row), 120);
  const reason =
    `its header row (${shown(found)}) differs from that of the first file (${shown(expected)}): ` +
    'run it as a separate job, or use --each';
  return new InputError({ code: 'INPUT_HEADER', reason });
}

async function* onlyLines(
  given: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  const [head, pieces] = await peeked(given, headBytes);
  const fault = whyNotLines(head);
  // The error is thrown inside the loop, which closes the file.
  for await (const piece of pieces) {
    if (fault === null) yield piece;
    else {
      const reason = `no header row can be read, because the file is ${fault.found}: ${fault.remedy}`;
      throw new InputError({ code: 'INPUT_HEADER', reason });
    }
  }
}

/** Why a file that starts with these bytes cannot be cut at line feeds; null if it can. */
export function whyNotLines(
  start: Uint8Array,
): { readonly found: string; readonly remedy: string } | null {
  const head = start.subarray(0, headBytes);
  if (compressionOf(head) !== null) return { found: 'compressed', remedy: 'add --decompress' };
  try {
    if (textEncoding(head)[0] !== 'utf-8')
      return { found: 'UTF-16', remedy: 'convert it with `iconv -f UTF-16 -t UTF-8`' };
  } catch (error) {
    if (!(error instanceof InputError) || error.detail.code !== 'INPUT_NOT_TEXT') throw error;
    return { found: error.detail.found, remedy: 'convert it to plain text, or use --each' };
  }
  if (head.includes(lineFeed) || !head.subarray(0, -1).includes(carriageReturn)) return null;
  return { found: 'text with CR line endings', remedy: "convert it with `tr '\\r' '\\n'`" };
}
