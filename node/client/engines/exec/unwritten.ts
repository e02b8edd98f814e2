/** Tells the user about input files for which a command wrote nothing. */
import { summedFiles } from '../../../program/kept-outputs.ts';
import { listedFiles } from '../../../program/output.ts';

const namedCountMax = 5;

const stemOf = (path: string): string => path.replace(/(?<=[^/])\.[^/.]*$/, '');

/**
 * A result does not say which item wrote a file, so outputs are matched with inputs by their paths. If
 * the command names its outputs in another way, only their number is compared.
 */
export function unwrittenNote(
  name: string,
  paths: readonly string[],
  result: Uint8Array,
): string | null {
  const inputs = new Set(paths.map((path) => path.normalize('NFC')));
  const outputs = new Set((summedFiles(result) ?? listedFiles(result))?.map(({ path }) => path));
  const stems = new Set([...outputs].filter((path) => !inputs.has(path)).map(stemOf));
  const inputStems = new Set([...inputs].map(stemOf));
  const note = (count: string): string =>
    `${name} wrote nothing for ${count} of ${inputs.size} input files, so no output file is created or replaced for them`;
  if ([...stems].some((stem) => !inputs.has(stem) && !inputStems.has(stem)))
    return outputs.size < inputs.size ? note(`at least ${inputs.size - outputs.size}`) : null;
  const silent = [...inputs].filter(
    (path) => !outputs.has(path) && !stems.has(path) && !stems.has(stemOf(path)),
  );
  if (silent.length === 0) return null;
  const more = silent.length > namedCountMax ? ', …' : '';
  return `${note(`${silent.length}`)}: ${silent.slice(0, namedCountMax).join(', ')}${more}`;
}
