/** Checks the options of a job command against each other. */

import { rm } from 'node:fs/promises';
import { type AdversaryName, adversaryName } from '../../../protocol/job/job.ts';
import { faultyMax } from '../../../protocol/params.ts';
import { defaultAdversary } from '../../../protocol/sampling/plan.ts';
import { defaultSeatCount } from '../../base/defaults.ts';
import { jobNameMax } from '../../base/interfaces.ts';
import { isMissing } from '../../base/system-error.ts';
import { plainText } from '../../base/text.ts';
import { type FaultName, faultNames } from '../../validator/runtime/simulated-faults.ts';
import type { Context } from '../frame/command.ts';
import { CliError, usageError } from '../frame/error.ts';
import { parseAdversary } from '../frame/options.ts';
import { unwritable, writeNew } from '../frame/write-files.ts';
import type { JobValues } from './job-options.ts';

export function checkName(name: string | undefined): void {
  if (name === undefined || (name !== '' && name === plainText(name, jobNameMax))) return;
  throw usageError(
    `--name: expected one line of 1 to ${jobNameMax} characters`,
    'Use a shorter name on one line.',
  );
}

export function checkSince({ data, since, upload, detach }: JobValues): void {
  if (data.length === 0 && (since !== undefined || upload))
    throw usageError(
      `${upload ? '--upload' : '--since'} needs --data`,
      'Create a data set first: anwansi data add NAME PATH',
    );
  if (since !== undefined && detach)
    throw usageError(
      '--since and --detach cannot be used together',
      'Remove --detach: the command must keep running to submit each job.',
    );
}

export function checkFaults({ nodes = defaultSeatCount, faulty = 0, fault }: JobValues): {
  readonly nodes: number;
  readonly faulty: number;
  readonly fault: FaultName | null;
} {
  if (faulty > 0 && fault === undefined)
    throw usageError('--faulty needs --fault', `Add --fault ${faultNames.join('|')}.`);
  if (faulty >= nodes)
    throw usageError(
      `--faulty ${faulty} leaves no honest validator among ${nodes}`,
      'Lower --faulty, or raise --nodes.',
    );
  if (fault === 'equivocate' && faulty > faultyMax(nodes))
    throw usageError(
      `${faulty} of ${nodes} equivocating validators can break consensus itself`,
      `Use at most ${faultyMax(nodes)}.`,
    );
  return { nodes, faulty, fault: faulty > 0 ? (fault ?? null) : null };
}

/**
 * Creates and removes a file, because permissions do not show whether a file system accepts new files
 * (/proc does not).
 * @throws CliError
 */
export async function tryCreating(file: string): Promise<void> {
  try {
    await writeNew(file, new Uint8Array(0));
  } catch (error) {
    if (error instanceof CliError && error.code === 'OUTPUT_EXISTS') return;
    const { cause } = error as Error;
    if (!isMissing(cause)) throw error;
    throw unwritable(file, 'the file system does not allow new files there', cause as Error);
  }
  await rm(file, { force: true });
}

export function adversaryWord(
  text: string | undefined,
  seats: number,
  { output }: Context,
): AdversaryName {
  const word = adversaryName(text === undefined ? defaultAdversary(seats) : parseAdversary(text));
  if (text === undefined) output.detail(`adversary ${word} (default)`);
  return word;
}
