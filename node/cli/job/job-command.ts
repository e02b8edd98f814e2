/** The code shared by `run`, `sql` and `exec`: options, choice of network, the job and its receipt. */

import { rm } from 'node:fs/promises';
import { hex } from '../../../protocol/bytes.ts';
import {
  type AdversaryName,
  adversaryDenominators,
  adversaryWords,
} from '../../../protocol/job/job.ts';
import { spareCountMax } from '../../../protocol/params.ts';
import { defaultAdversary } from '../../../protocol/sampling/plan.ts';
import { defaultRules, featuresOf, latestRules } from '../../../protocol/versions.ts';
import type { Client } from '../../client/http/http.ts';
import type { JobOptions } from '../../client/jobs/prepare.ts';
import {
  defaultFeeFactor,
  defaultLoss,
  defaultSeatCount,
  defaultSubtaskCount,
} from '../../defaults.ts';
import { jobNameMax } from '../../interfaces.ts';
import { ClientError } from '../../program/error.ts';
import { defaultFee } from '../../program/fuel.ts';
import type { Embedded } from '../../runtime/dev-network.ts';
import { type FaultName, faultNames } from '../../runtime/simulated-faults.ts';
import { isMissing } from '../../system-error.ts';
import { plainText } from '../../text.ts';
import {
  defaultApi,
  findNode,
  type NodeValues,
  nodeOptions,
  openClient,
  retriesOf,
  shortened,
  toldError,
} from '../connection/connect.ts';
import type { JobData } from '../data/open.ts';
import type { Context, Values } from '../frame/command.ts';
import { CliError, exitCodes, usageError } from '../frame/error.ts';
import {
  checkReceiptFolder,
  checkTarget,
  type FuelValues,
  fuelLimitsOf,
  fuelOptions,
  parseAdversary,
  parseTier,
  unwritable,
  writeNew,
  writeTarget,
} from '../frame/options.ts';
import type { NamedJob } from './print-forecast.ts';
import { attachLine, leaving } from './print-job.ts';
import type { Present } from './print-run.ts';
import { failureOf, tellRun } from './print-run.ts';
import type { RemoteValues } from './remote-job.ts';
import type { EmbeddedJobOptions, FinishedJob, JobConnection } from './run-job.ts';

export const jobOptions = {
  data: {
    kind: 'repeated',
    placeholder: 'NAME',
    describe: 'A data set as the input; see `anwansi data add`.',
  },
  since: {
    kind: 'path',
    placeholder: 'RECEIPTS',
    describe: 'With --data, run only what the receipts in this file lack, and add to them.',
  },
  upload: {
    kind: 'flag',
    describe: 'With --data, upload the items, for seats that may not read their store.',
  },
  subtasks: {
    kind: 'integer',
    placeholder: 'M',
    describe: `Number of subtasks. Default: one per item, at most ${defaultSubtaskCount}; more if that is cheaper.`,
    min: 1,
    max: 65_536,
  },
  loss: {
    kind: 'text',
    placeholder: 'P',
    describe: 'Accepted probability of a wrong result, 1e-1 to 1e-15; `none` checks nothing.',
    default: defaultLoss,
  },
  adversary: {
    kind: 'text',
    placeholder: 'SHARE',
    describe: 'Share of seats assumed to collude: 0.05, 0.1, 0.2, max.',
  },
  spare: {
    kind: 'integer',
    placeholder: 'N',
    describe:
      'Seats of a lane that may be silent without a further draw; those that work are paid. Default: none; under rules 2 and 3, one where a lane has no more than K seats.',
    min: 0,
    max: spareCountMax,
  },
  expectWorkers: {
    kind: 'integer',
    placeholder: 'N',
    describe: 'Cores in the fleet of each seat: more subtasks, and deadlines N times shorter.',
    min: 1,
    max: 65_536,
  },
  ...fuelOptions,
  feeMax: {
    kind: 'integer',
    placeholder: 'N',
    describe: `Most tokens to offer for a million units of fuel. Default: ${defaultFeeFactor} times the minimum fee.`,
    min: 1,
    max: 2 ** 40,
  },
  unchecked: {
    kind: 'flag',
    describe: 'Submit without the checks of the laws and the cut, even if test items fail.',
  },
  nodes: {
    kind: 'integer',
    placeholder: 'N',
    describe: `Validators of an embedded network. Default: ${defaultSeatCount}.`,
    min: 4,
    max: 31,
  },
  faulty: {
    kind: 'integer',
    placeholder: 'K',
    describe: 'Number of faulty validators in an embedded network.',
    min: 0,
    max: 31,
  },
  fault: {
    kind: 'text',
    placeholder: 'KIND',
    describe: 'Fault of these validators.',
    choices: faultNames,
  },
  seed: {
    kind: 'text',
    placeholder: 'S',
    describe: 'Seed for a reproducible embedded network.',
  },
  rules: {
    kind: 'integer',
    placeholder: 'N',
    describe: `Version of the rules of an embedded network. Default: ${defaultRules}.`,
    min: 1,
    max: latestRules(),
  },
  api: {
    kind: 'text',
    placeholder: 'URL',
    describe: `URL of a node, or \`embedded\`. Default: ${defaultApi} if a node answers there.`,
  },
  tokenFile: nodeOptions.tokenFile,
  keyFile: {
    kind: 'source',
    placeholder: 'FILE',
    describe: 'Key of the paying account, with a node. Default on development networks: dev0.',
  },
  trust: {
    kind: 'text',
    placeholder: 'FILE|dev',
    orSource: true,
    describe: 'Trust file, with a node. Default: that of the node.',
  },
  name: {
    kind: 'text',
    placeholder: 'NAME',
    describe: 'Name shown in `job list`; only the node that you submit to stores it.',
  },
  detach: { kind: 'flag', describe: 'Print the job id and exit without waiting; needs a node.' },
  out: {
    kind: 'target',
    orOutput: true,
    placeholder: 'FILE',
    describe: 'File for the result. Default: standard output.',
  },
  receipt: {
    kind: 'target',
    placeholder: 'FILE',
    describe: 'File for the receipt. Default: PROGRAM-ID.receipt in this directory.',
  },
} as const;

/** Starts an embedded network. */
type Start = (request: EmbeddedJobOptions, context: Context) => Promise<Embedded>;

/** Finds a running node; null if there is none. */
type Find = (values: NodeValues, context: Context, needsNode: boolean) => Promise<Client | null>;

/** The job that a command has prepared, and how to show its result. */
export type JobWork = Pick<
  JobOptions,
  'program' | 'parameters' | 'input' | 'isLawful' | 'freeFuel' | 'defaultSubtasks'
> & {
  /** The job's arguments for `program check` and `program bench`, which are used in hints. */
  readonly named: NamedJob;
  /** Converts the verified result to the output that is printed or written to `--out`. */
  readonly present?: Present;
  /** The data set that `input` reads. */
  readonly data?: JobData | undefined;
  /** The proof of the table versions that `input` reads. It is saved next to the receipt. */
  readonly tables?: Uint8Array | undefined;
};

/** The ways to get a network for a job. Tests substitute their own. */
export type JobNetworks = { readonly start: Start; readonly find: Find };

export const defaultNetworks: JobNetworks = {
  start: async (options, context) => (await import('./run-job.ts')).startNetwork(options, context),
  find: findNode,
};

/** Runs a job through a node, or on an embedded network; returns the exit code. */
export async function runJobCommand(
  context: Context,
  values: Values<object, typeof jobOptions>,
  work: () => Promise<JobWork>,
  { start, find }: JobNetworks = defaultNetworks,
): Promise<number> {
  const faults = checkFaults(values);
  checkName(values.name);
  checkSince(values);
  const client = await chosenNode(values, find, context);
  const running =
    client === null
      ? runEmbedded(start, { ...values, ...faults, work }, context)
      : runRemote(client, { ...values, work }, context);
  return running.catch(async (error: unknown) => {
    throw await toldError(error);
  });
}

type NetworkValues = {
  readonly nodes: number | undefined;
  readonly faulty: number | undefined;
  readonly fault: FaultName | undefined;
  readonly seed: string | undefined;
  readonly rules: number | undefined;
};

type JobValues = FuelValues & {
  readonly unchecked: boolean;
  readonly since: string | undefined;
  readonly upload: boolean;
  readonly work: () => Promise<JobWork>;
  readonly subtasks: number | undefined;
  readonly loss: string;
  readonly adversary: string | undefined;
  readonly spare: number | undefined;
  readonly expectWorkers?: number | undefined;
  readonly feeMax: number | undefined;
  readonly out: string | undefined;
  readonly receipt: string | undefined;
};

/** Options of a job on any network. */
type RunValues = JobValues & Pick<RemoteValues, 'detach' | 'trust'>;

type ChosenValues = NetworkValues &
  NodeValues &
  RemoteValues & {
    readonly detach: boolean;
  };

function checkName(name: string | undefined): void {
  if (name === undefined || (name !== '' && name === plainText(name, jobNameMax))) return;
  throw usageError(
    `--name: expected one line of 1 to ${jobNameMax} characters`,
    'Use a shorter name on one line.',
  );
}

function checkSince({ data, since, upload, detach }: Values<object, typeof jobOptions>): void {
  if (data.length === 0 && (since !== undefined || upload))
    throw usageError(
      `${upload ? '--upload' : '--since'} needs --data`,
      'Make the files a data set: anwansi data add NAME PATH',
    );
  if (since !== undefined && detach)
    throw usageError(
      '--since and --detach exclude each other',
      'The jobs are submitted one by one.',
    );
}

function checkFaults({ nodes = defaultSeatCount, faulty = 0, fault }: NetworkValues): {
  readonly nodes: number;
  readonly faulty: number;
  readonly fault: FaultName | null;
} {
  if (faulty > 0 && fault === undefined)
    throw usageError('--faulty needs --fault', `Add --fault ${faultNames.join('|')}.`);
  if (faulty >= nodes)
    throw usageError(`--faulty ${faulty} leaves no honest validator of ${nodes}`, 'Use fewer.');
  if (fault === 'equivocate' && faulty > Math.floor((nodes - 1) / 3))
    throw usageError(
      `${faulty} of ${nodes} equivocating validators can break consensus itself`,
      `Use at most ${Math.floor((nodes - 1) / 3)}.`,
    );
  return { nodes, faulty, fault: faulty > 0 ? (fault ?? null) : null };
}

/** The given node, or one found at the default URL; null for an embedded network. @throws USAGE */
async function chosenNode(
  values: ChosenValues,
  find: Find,
  context: Context,
): Promise<Client | null> {
  const { api, nodes, faulty, fault, seed, rules } = values;
  const own = Object.entries({ nodes, faulty, fault, seed, rules })
    .filter(([, value]) => value !== undefined)
    .map(([name]) => `--${name}`);
  const remote = api !== undefined && api !== 'embedded';
  if (remote && own.length > 0)
    throw usageError(
      `${own.join(', ')} and --api ${api} exclude each other`,
      'The first is for an embedded network, the second for an existing one.',
    );
  if (remote) return openClient(values, context);
  // These options need a node.
  const nodeOnlyFlags = [
    ...(values.detach ? ['--detach'] : []),
    ...(values.keyFile === undefined ? [] : ['--key-file']),
    ...(values.trust === undefined ? [] : ['--trust']),
  ];
  const needsNode = nodeOnlyFlags.length > 0;
  const client =
    api === 'embedded' || own.length > 0 ? null : await find(values, context, needsNode);
  if (client !== null) return client;
  if (needsNode)
    throw usageError(
      `${nodeOnlyFlags.join(', ')}: not possible with an embedded network, which ends with this command`,
      `Give a node with --api URL; none was found at ${defaultApi}, or an embedded network was chosen.`,
    );
  return null;
}

/** The requested job, checked as far as possible without a network. */
async function requestOf(
  values: JobValues,
  seats: number,
  context: Context,
): Promise<JobOptions & JobWork> {
  const { isGenerated } = await import('../../client/jobs/prepare.ts');
  const { checkParameters } = await import('../../program/input.ts');
  const { resolvePath } = context;
  const work = await values.work();
  const request = {
    ...work,
    subtasks: values.subtasks ?? null,
    ...parseTier(values.loss),
    adversary: adversaryWord(values.adversary, seats, context),
    spare: values.spare,
    expectWorkers: values.expectWorkers,
    fee: defaultFee,
    feeMax: values.feeMax === undefined ? undefined : BigInt(values.feeMax),
    fuel: fuelLimitsOf(values),
    unchecked: values.unchecked,
  };
  checkParameters(request.parameters);
  isGenerated(request);
  // A job costs tokens, so check its output files before it runs.
  const named = values.receipt ?? values.since;
  if (named === undefined) await checkReceiptFolder(resolvePath('.'));
  for (const file of [named, values.out]) if (file !== undefined) await checkTarget(file);
  if (values.since !== undefined) await (await import('./since.ts')).checkSinceJob(request, values);
  const receipt = named ?? resolvePath(`${request.program.name}-${process.pid}.receipt`);
  for (const file of [receipt, values.out]) if (file !== undefined) await tryCreating(file);
  return request;
}

/**
 * Creates and removes a file, because permissions do not show whether a file system accepts new files
 * (/proc does not).
 * @throws CliError
 */
async function tryCreating(file: string): Promise<void> {
  try {
    await writeNew(file, new Uint8Array(0));
  } catch (error) {
    if (error instanceof CliError && error.code === 'OUTPUT_EXISTS') return;
    const { cause } = error as Error;
    if (!isMissing(cause)) throw error;
    throw unwritable(file, 'the system lets no file be made there', cause as Error);
  }
  await rm(file, { force: true });
}

async function runEmbedded(
  start: Start,
  values: RunValues & ReturnType<typeof checkFaults> & Pick<ChosenValues, 'seed' | 'rules'>,
  context: Context,
): Promise<number> {
  // Imported late, so that help and errors appear immediately.
  const { embeddedConnection } = await import('./run-job.ts');
  const { nodes: seats, faulty, fault, seed = null, rules } = values;
  const request = await requestOf(values, seats, context);
  if (!featuresOf(rules ?? defaultRules).tiers && request.tier === 'none')
    throw usageError(
      '--loss none needs --rules 2 or later',
      'Leave out --rules 1, or choose a loss.',
    );
  const started = Date.now();
  const looking = values.unchecked;
  const stores = Object.values(request.data?.stores ?? {}).flatMap((one) => one?.access ?? []);
  const network = await start({ seats, faulty, fault, seed, looking, rules, stores }, context);
  const connection = await embeddedConnection(network, context);
  return runThrough(connection, { request, networkMs: Date.now() - started }, values, context);
}

async function runRemote(
  { url, status: ask }: Client,
  values: JobValues & ChosenValues,
  context: Context,
): Promise<number> {
  const { remoteConnection } = await import('./remote-job.ts');
  const started = Date.now();
  const status = await ask({ signal: context.signal });
  context.output.note(
    `node ${url}, network ${shortened(status.network)} of ${status.seats} validators`,
  );
  const request = await requestOf(values, status.seats, context);
  const uploadClient = await openClient({ ...values, api: url }, context, retriesOf.upload);
  const connection = await remoteConnection(uploadClient, values, context);
  return runThrough(connection, { request, networkMs: Date.now() - started }, values, context);
}

/** Runs the job through a node, in this process or another, and saves its receipt. */
async function runThrough(
  connection: JobConnection,
  { request, networkMs }: { readonly request: JobOptions & JobWork; readonly networkMs: number },
  values: RunValues,
  context: Context,
): Promise<number> {
  const { finishAndPrint, submitAndPrint } = await import('./run-job.ts');
  const { passLaws, unlookedLine } = await import('./law-check.ts');
  const { trustWord } = await import('../verify/trust.ts');
  const { output } = context;
  const { url } = connection;
  const doubts = request.isLawful
    ? []
    : values.unchecked
      ? [unlookedLine]
      : await passLaws(request, connection, request.named, context);
  const trust = trustWord(connection.trust, values.trust);
  let pendingNotes = doubts;
  const submit = async (part: Partial<JobOptions>) => {
    const leave = leaving(url, context);
    const following = (id: Uint8Array): void => leave.following(hex(id));
    const submitting = submitAndPrint({ ...request, ...part }, connection, context, (id) => {
      pendingNotes.forEach(output.note);
      pendingNotes = [];
      following(id);
    }).catch(async (error: unknown) => {
      throw await toldError(error);
    });
    const submitted = await leave.during(submitting).catch(refusing(request, context));
    const finish = async (): Promise<FinishedJob> => {
      const job = await leave.during(finishAndPrint(submitted, connection, context, following));
      leave.over();
      return job;
    };
    return { id: submitted.prepared.id, finish, leave: leave.over };
  };
  const report = (job: FinishedJob, files: JobValues): Promise<number> => {
    const again =
      url === null
        ? 'Its network ended with this command: run the job again for a receipt.'
        : `The node has it: anwansi job receipt ${hex(job.prepared.id)} --out FILE --api ${url}`;
    return saveAndPrint(job, { networkMs, trust, work: request, again }, files, context);
  };
  const { data } = request;
  const input =
    data &&
    (await (
      await import('./data-job.ts')
    ).dataInput(request, data, values.upload, connection, context));
  const { since, out } = values;
  if (since !== undefined) {
    const run = async (part: Partial<JobOptions>): Promise<FinishedJob> => {
      const job = await (await submit(part)).finish();
      // A job without a result ends the command. Its receipt must not overwrite the earlier receipts.
      if (job.conclusion.result === null) await report(job, { ...values, receipt: undefined });
      return job;
    };
    const files = { since, receipt: values.receipt ?? since, out };
    const { runSince } = await import('./since.ts');
    return runSince({ request, input: input ?? null, ...files, trust, run }, connection, context);
  }
  const job = await submit({ supplied: await input?.inputOf(input.all.items) });
  if (!values.detach || url === null) return report(await job.finish(), values);
  job.leave();
  const tables = await saveTables(request, await receiptFileOf(request, job.id, values, context));
  if (tables !== null) context.output.note(`its input is proved by: verify --table ${tables}`);
  return detached(hex(job.id), url, context);
}

/** Reports why a job would fail; nothing was submitted. */
function refusing(
  { program, named }: JobWork,
  { output }: Context,
): (error: unknown) => Promise<never> {
  return async (error) => {
    const { foreseenDocument, refusedJob } = await import('./print-forecast.ts');
    if (output.json && error instanceof ClientError && 'failure' in error.detail) {
      const failure = foreseenDocument(error.detail.failure);
      output.result({ job: null, state: 'refused', result: null, failure }, '');
    }
    throw refusedJob(error, named, program);
  };
}

function detached(job: string, url: string, { output }: Context): number {
  const attach = attachLine(job, url);
  output.note(`the job continues in the background; follow it: ${attach}`);
  output.note('if no block includes it before its deadline, it is not resubmitted: run it again');
  output.result({ job, state: 'pending', attach }, job);
  return exitCodes.done;
}

type Ended = {
  readonly networkMs: number;
  readonly trust: string;
  readonly work: JobWork;
  /** A hint on how to get the receipt if its file cannot be written. */
  readonly again: string;
};

async function receiptFileOf(
  { program }: JobWork,
  id: Uint8Array,
  { receipt }: JobValues,
  { resolvePath }: Context,
): Promise<string> {
  const { shortId } = await import('./run-job.ts');
  return receipt ?? resolvePath(`${program.name}-${shortId(id)}.receipt`);
}

/** Saves the proof of the input tables and returns its path; null if the job reads no table. */
async function saveTables({ tables }: JobWork, receiptFile: string): Promise<string | null> {
  if (tables === undefined) return null;
  await writeTarget(`${receiptFile}.table`, tables);
  return `${receiptFile}.table`;
}

/** Saves the receipt and prints the outcome. */
async function saveAndPrint(
  job: FinishedJob,
  { networkMs, trust, work, again }: Ended,
  values: JobValues,
  context: Context,
): Promise<number> {
  const receiptFile = await receiptFileOf(work, job.prepared.id, values, context);
  const { saveProgram, verifyLine } = await import('./saved-program.ts');
  let tables: string | null = null;
  const saving = writeTarget(receiptFile, job.receipt).then(async () => {
    await saveProgram(receiptFile, job.audit);
    tables = await saveTables(work, receiptFile);
  });
  const unkept = await failureOf(saving, again);
  const outFile = values.out ?? null;
  const files = {
    networkMs,
    verifying: `${verifyLine(receiptFile, trust, job.audit)}${tables === null ? '' : ` --table ${tables}`}`,
    receiptFile,
    unkept,
    outFile,
    named: work.named,
    present: work.present,
  };
  return tellRun(job, files, context);
}

function adversaryWord(
  text: string | undefined,
  seats: number,
  { output }: Context,
): AdversaryName {
  const denominator = text === undefined ? defaultAdversary(seats) : parseAdversary(text);
  const word = adversaryWords[adversaryDenominators.indexOf(denominator)]!;
  if (text === undefined) output.detail(`adversary ${word} (default)`);
  return word;
}
