/** Opens the input of a program or a command: files, or one data set. */
import type { InputFile } from '../../program/input.ts';
import { invalidOptions } from '../../program/job-error.ts';
import type { EngineContext } from './engine.ts';
import type { DataSetInput } from './host.ts';
import { type JobFile, openFiles } from './open-files.ts';

export type InputRequest = {
  /** Files that are cut into items. */
  readonly input: readonly JobFile[];
  /** Files that are one item each. */
  readonly each: readonly JobFile[];
  /** Names of data sets; at most one is valid. */
  readonly data: readonly string[];
};

/** @param mayBeEmpty - Whether an empty file is a valid item. @throws JobError, ClientError */
export async function openInput(
  { input, each, data: names }: InputRequest,
  mayBeEmpty: boolean,
  { host, option }: EngineContext,
): Promise<{ readonly files: readonly InputFile[]; readonly data?: DataSetInput }> {
  const sources = [...input, ...each];
  if (names.length === 0)
    return {
      files: await openFiles(sources, 'input', (paths) => host.findFiles(paths, { mayBeEmpty })),
    };
  if (names.length > 1 || sources.length > 0)
    throw invalidOptions(
      `${option('data')} cannot be combined with other inputs`,
      'Pass exactly one data set and no files.',
    );
  const data = await host.openDataSet(names[0]!);
  return { files: data.files, data };
}
