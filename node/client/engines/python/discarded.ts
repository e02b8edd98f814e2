/** Finds output of a script that is not part of the result: refuses files, and warns about standard error. */
import { concatBytes, utf8 } from '../../../../protocol/bytes.ts';
import { cutText, oneLine } from '../../../base/text.ts';
import type { CommandSetting } from '../../../engines/wasi/origin.ts';
import { invalidOptions } from '../../../program/job-error.ts';
import type { JobItems, Measured } from '../../../program/measure.ts';
import type { SandboxedProgram } from '../../../program/program.ts';

/** No further item is started after this much fuel, which takes about a second. */
const trialFuelMax = 2n ** 32n;
const shownLength = 200;

/**
 * Runs the measured items again. With `?` after the parameters, the shim ends each run with a trap
 * that lists the discarded output (programs/runtime/python/shim/abi.c).
 * @throws JobError USAGE
 */
export async function discardedWarnings(
  { name, header, cut, combine }: CommandSetting,
  { executor, programPath, parameters, signal }: SandboxedProgram,
  { items, measured }: { readonly items: JobItems; readonly measured: Measured },
  option: (name: string) => string,
): Promise<string[]> {
  const run = {
    programPath,
    parameters: concatBytes(parameters, utf8('?')),
    plan: [0],
    fuel: measured.limits,
  };
  let files: string | undefined;
  let errors: string | undefined;
  let used = 0n;
  for (const { index, fuel } of measured.items) {
    // A script may fail on the item that has only the header row.
    if (header && index === 0 && items.count > 1) continue;
    const outcome = await executor.runSubtask(
      { ...run, items: [await items.source(index)] },
      signal,
    );
    signal.throwIfAborted();
    const said = outcome.kind === 'local' ? '' : (outcome.said ?? '');
    const report = /discarded files: \[(.*?)\](?:;.*?standard error: (.*)|;.*)?$/s.exec(said);
    files ||= report?.[1];
    errors ||= report?.[2]?.trim();
    if ((used += fuel) > trialFuelMax) break;
  }
  const keep = `${option('combine')} files ${option('out')} FOLDER`;
  if (files)
    throw invalidOptions(
      `${name} writes files that would be discarded: ${oneLine(files)}`,
      `To keep them, use ${keep}. Write temporary files to /tmp, or add ${option('unchecked')}.`,
    );
  // With --each, two items must not write to the same path.
  const redirect =
    cut === 'each'
      ? 'pass {} as the last argument, set sys.stderr = open(sys.argv[-1] + ".log", "w"),'
      : 'set sys.stderr = open("errors.log", "w")';
  const when =
    combine === 'sum' || combine === 'json'
      ? ' in a separate job, because that option does not add up the outputs'
      : '';
  if (!errors) return [];
  return [
    `${name} prints to standard error, which will be discarded: \`${oneLine(cutText(errors, shownLength))}\`. To keep it, ${redirect} and use ${keep}${when}`,
  ];
}
