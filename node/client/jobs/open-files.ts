/** Opens the files that are given to a job: a string is a path, and anything else is content. */
import { type InputData, type InputFile, memoryFile } from '../../program/input.ts';
import { invalidOptions } from '../../program/job-error.ts';

/** A path, folder or pattern (in Node), or the content of a file, with a name if that matters. */
export type JobFile = string | InputData | { readonly name: string; readonly data: InputData };

/** Opens files in the given order. Content without a name is called `what`. */
export async function openFiles(
  sources: readonly JobFile[],
  what: string,
  find: (paths: readonly string[]) => Promise<readonly InputFile[]>,
): Promise<readonly InputFile[]> {
  // Paths are listed together, so that a file which two patterns match is handled as in a command.
  if (sources.every((source) => typeof source === 'string'))
    return sources.length === 0 ? [] : find(sources);
  const files: InputFile[] = [];
  for (const [at, source] of sources.entries())
    if (typeof source === 'string') files.push(...(await find([source])));
    else files.push(contentFile(source, sources.length === 1 ? what : `${what}[${at}]`));
  return files;
}

function contentFile(source: Exclude<JobFile, string>, defaultName: string): InputFile {
  const { name = defaultName, data = source } = Object(source);
  if (data instanceof Uint8Array || data instanceof Blob || Symbol.asyncIterator in Object(data))
    return memoryFile(name, data);
  throw invalidOptions(
    `${defaultName}: expected a path, bytes, a Blob or a stream`,
    'Encode a string with new TextEncoder().encode(text).',
  );
}
