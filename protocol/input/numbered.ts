/** The items of the forms `numbered` and `files`: bytes as they are, behind a line with their place. */
import { mark } from '../assert.ts';
import { concatBytes, utf8 } from '../brand.ts';
import { itemBytesMax } from '../params.ts';
import { InputError } from './error.ts';

/**
 * A program is not told which item it maps, so an item says it.
 * @param index - Among the items of all files of the job.
 * @param path - That of the file, in the form `files`.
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
