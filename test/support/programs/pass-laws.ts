// Runs the check of the laws as a job command does, and returns the lines about what was not tested.

import type { Executor } from '../../../node/base/interfaces.ts';
import { jobPrinter } from '../../../node/cli/job/print-events.ts';
import { untestedLines } from '../../../node/cli/job/print-laws.ts';
import type { Emit } from '../../../node/client/jobs/events.ts';
import { openHost } from '../../../node/job-host/host.ts';
import { folderFiles } from '../../../node/program/files.ts';

export async function passLaws(
  job: never,
  { executor, scratch }: { executor: Executor; scratch: string },
  named: Parameters<typeof jobPrinter>[0],
  context: Parameters<typeof jobPrinter>[1],
): Promise<readonly string[]> {
  const printer = jobPrinter(named, context);
  let untested: readonly string[] = [];
  const emit: Emit = (event) => {
    if (event.kind === 'laws-checked' && event.status.report.verdict === 'untested')
      untested = untestedLines(event.status, named);
    printer.emit(event);
  };
  await openHost({ ...context, emit }).checkLaws(job, { executor, files: folderFiles(scratch) });
  return untested;
}
