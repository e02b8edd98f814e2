/** Items of the `numbered` and `files` forms: unchanged bytes, preceded by a line with the item's index. */
import { mark } from '../assert.ts';
import { concatBytes, utf8 } from '../bytes.ts';
import { itemBytesMax } from '../params.ts';
import { InputError } from './error.ts';

/** The path of a file in the form `files decompress`. */
export function decompressedPath(path: string): string {
  mark('X130');
  return path.replace(/(?<=[^/.])\.(gz|zst)$/, '');
}

/**
 * Builds an item that carries its own index, because a program is not passed the index of the item that
 * it maps.
 * @param index - The index among the items of all files in the job.
 * @param path - The path of the file, in the `files` form.
 * @throws {@link InputError} INPUT_UNSPLITTABLE, INPUT_HEADER
 * @see spec/protocol/execution.md X127 to X129
 */
export function numberedItem(index: number, bytes: Uint8Array, path?: string): Uint8Array {
  mark(path === undefined ? 'X127' : 'X128');
  const line = utf8(path === undefined ? `${index}\n` : `${index} ${path.normalize('NFC')}\n`);
  if (line.subarray(0, -1).some((byte) => byte < 0x20)) {
    mark('X129');
    const reason = `the name ${JSON.stringify(path)} has a control character: rename the file`;
    throw new InputError({ code: 'INPUT_HEADER', reason });
  }
  if (line.length + bytes.length > itemBytesMax)
    throw new InputError({ code: 'INPUT_UNSPLITTABLE', offset: 0, itemBytesMax });
  return concatBytes(line, bytes);
}
