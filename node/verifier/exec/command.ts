/**
 * Describes the receipt of a WASI command to the verifier.
 *
 * The module, the linked files and the input are compared like those of any program. The submitter
 * also chooses things of which the reader has no copy, and these become cautions:
 *
 * - the environment, the accepted exit statuses and the memory limit, unless they are the defaults;
 * - a clock that is far from the job's date;
 * - a cut for which the checks of `./input.ts` and `./cut-check.ts` warn, given the reader's input.
 *
 * The check of the cut runs the command on a sample, and a host that cannot do so says that instead.
 * Python scripts run as commands, so they get the same cautions.
 */
import { isNumberedForm, programForm } from '../../../protocol/input/form.ts';
import { fuelCallMax } from '../../../protocol/params.ts';
import { oneLine } from '../../base/text.ts';
import { programInput } from '../../engines/reader/program-input.ts';
import { daySeconds, timeText } from '../../engines/wasi/clock.ts';
import {
  type CommandCall,
  type CommandSetting,
  commandCall,
  mayOmitFiles,
  memoryMiBRange,
  programOrigin,
} from '../../engines/wasi/origin.ts';
import type { Caution } from '../evidence.ts';
import { inputCautions } from '../jobs/input-cautions.ts';
import type { InputOpener } from '../jobs/job-copies.ts';
import {
  describeProgram,
  type JobDescription,
  type UnauditedJob,
} from '../jobs/job-description.ts';
import { movedFileCautions } from '../jobs/linked-files.ts';
import type { ProvedProgram } from '../jobs/program-cautions.ts';
import type { VerifyHost, VerifyRequest } from '../request.ts';
import { fewNames } from '../text.ts';
import { type CutTrial, checkCut, hasSeveralParts } from './cut-check.ts';
import { commandInput } from './input.ts';

/** A verified job of a command or script. */
export type ProvedCommand = ProvedProgram & {
  /** When the job ended. */
  readonly timeMs: number;
  /** What the command sees of the parameters; null if that is unknown. */
  readonly call: CommandCall | null;
  readonly setting: CommandSetting;
  readonly files: readonly { readonly name: string }[];
  /** Those of `files` that are in the working folder, in the order in which it lists them. */
  readonly linked: ProvedCommand['files'];
  /** A variable that the engine sets itself. */
  readonly ownVariable?: string;
  readonly checkCut: typeof checkCut;
  /** The program that maps items; null if this verifier cannot build it. */
  readonly program: () => Promise<Uint8Array | null>;
};

export async function describeCommandJob(
  job: UnauditedJob,
  request: VerifyRequest,
): Promise<JobDescription<never> | null> {
  const copies = await job.copies();
  const setting = copies.work && programOrigin(copies.work.program);
  if (setting === null) return null;
  const compared = await describeProgram(copies, request, openCommandInput);
  const command = {
    setting,
    files: setting.files,
    linked: setting.files,
    copies,
    compared,
    checkCut,
  };
  return {
    ...compared,
    cautions: (work, { timeMs }) =>
      commandCautions(
        {
          ...command,
          work,
          timeMs,
          call: commandCall(work.parameters, setting),
          program: async () => work.program,
        },
        request.host,
      ),
  };
}

/** Any program can claim to be a command, so its input form decides. */
export const openCommandInput: InputOpener = async (program, files) => {
  const setting = isNumberedForm(programForm(program)) ? programOrigin(program) : null;
  return setting === null ? programInput(program, files) : commandInput(files, setting);
};

export async function commandCautions(
  command: ProvedCommand,
  host: VerifyHost,
): Promise<readonly Caution[]> {
  const cut = await cutWarning(command, host);
  return [
    ...settingCautions(command),
    ...movedFileCautions(command.files, command.copies.linked),
    ...inputCautions(command.work, command.compared),
    ...(cut === null ? [] : [cut]),
  ];
}

/** The default time of a script is up to a day before its job starts. */
const clockDistanceMax = 2 * daySeconds;

function settingCautions({
  call,
  timeMs,
  setting,
  linked,
  ownVariable,
}: ProvedCommand): readonly string[] {
  const variables = (call?.env ?? [])
    .map((one) => one.split('=', 1)[0]!)
    .filter((name) => name !== ownVariable);
  const failures = setting.okStatuses.filter((status) => status !== 0);
  return [
    call === null &&
      'Anwansi did not write the parameters of this job, so its arguments and environment are unknown.',
    variables.length > 0 &&
      `The submitter set ${fewNames(variables)} in the environment, which can change what the program and its libraries do.`,
    setting.time !== undefined &&
      Math.abs(setting.time - timeMs / 1_000) > clockDistanceMax &&
      `The program's clock started at ${timeText(setting.time)}, far from the date of the job. That can change ages, deadlines and the century of two-digit years.`,
    failures.length > 0 &&
      `The submitter accepted exit status ${fewNames(failures.map(String))} as success, so the result may lack the output of runs that failed.`,
    linked.some(({ name }, at) => at > 0 && name <= linked[at - 1]!.name) &&
      'The submitter chose the order of the embedded files, in which the program lists them.',
    setting.linker === 1 &&
      mayOmitFiles(setting) &&
      'The job used version 1 of the linker, which gives an empty file where the command writes nothing.',
    setting.memoryMiB < memoryMiBRange.max &&
      `The submitter lowered the memory limit to ${setting.memoryMiB} MiB. A program that carries on without enough memory can give a different result.`,
  ].filter((caution) => caution !== false);
}

const cutNotChecked =
  'This verifier cannot run the program, so it did not check whether the result depends on how the input was cut.';

async function cutWarning(command: ProvedCommand, host: VerifyHost): Promise<Caution | null> {
  const {
    work,
    setting,
    copies,
    compared: { matched },
  } = command;
  if (matched === undefined || !hasSeveralParts(setting, copies.work!.items)) return null;
  const executor = await host.executor?.();
  let isSkipped = false;
  let programPath: string | undefined;
  const sandbox: CutTrial['sandbox'] = async () => {
    if (executor && programPath === undefined) {
      const program = await command.program();
      if (program) programPath = await executor.files.write(program);
    }
    isSkipped = programPath === undefined;
    if (!executor || programPath === undefined) return null;
    const { files } = executor;
    return { executor, files, programPath, parameters: work.parameters, signal: host.signal };
  };
  // With the job's own limits, the submitter could make the trial fail.
  const limits = {
    item: fuelCallMax,
    combine: fuelCallMax,
    fold: fuelCallMax,
    render: fuelCallMax,
  };
  try {
    const warning = await command.checkCut(setting, {
      item: async () => matched.largestItem,
      sandbox,
      limits,
    });
    if (isSkipped) return cutNotChecked;
    return warning === null ? null : { contradiction: oneLine(warning) };
  } finally {
    if (programPath !== undefined) await executor!.files.remove(programPath);
  }
}
