/** Describes the failure of a command: where in the input, and its exit status. */

import type { Explanation, JobFault } from '../../jobs/engine.ts';
import { trapOf } from '../../jobs/explain-failure.ts';
import { shownLine } from '../../preflight/predict-failure.ts';

function placeText({ line, file }: NonNullable<JobFault['item']>): string {
  return line === 0 ? `the file ${file}` : `from line ${line} of ${file ?? 'the input'}`;
}

export function explainCommand(fault: JobFault): Explanation {
  const { code, said, item } = fault;
  // The shim reports the status in its trap message (programs/runtime/wasi/source/process.c).
  const status = /\bexit status (\d+)/.exec(said ?? '')?.[1];
  if (status !== undefined) {
    const message = `the command failed${whereText(fault)}: ${trapOf(said) ?? said}`;
    const hint =
      'The command can open only the files that you give with --each or --file. With --each, the input is at {}, without the folder that you named. Write outputs next to the input, such as {.}.txt; they are saved in --out.';
    const isFileMissing = /no such file|not found|open/i.test(said!);
    return {
      instead: { code, message, ...(isFileMissing && { hint }) },
      exitStatus: Number(status),
    };
  }
  if (item === null) return {};
  return { suffix: `; it is ${placeText(item)}${said === null ? '' : ` (${said})`}` };
}

export function whereText({ item, predicted }: JobFault): string {
  const on = (place: NonNullable<JobFault['item']>): string =>
    ` on ${place.line === 0 ? '' : 'the item '}${placeText(place)}`;
  if (item !== null) return on(item);
  if (predicted?.what !== 'item' || predicted.place === null) return '';
  const {
    lines,
    place: { line, file },
  } = predicted;
  if (lines?.least && lines.of === 'input' && lines.first === lines.last)
    return ` on line ${lines.last} of ${file ?? 'the input'}: ${shownLine(lines)}`;
  return line === null ? ` on item ${predicted.item}` : on({ line, file });
}
