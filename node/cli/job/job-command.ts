/** Runs `run`, `sql`, `exec` or `python`: opens a network, and passes the work through the pipeline. */
import { checkNewNetworkRules } from '../../base/new-network-rules.ts';
import type { Client } from '../../client/http/http.ts';
import type { EngineWork } from '../../client/jobs/arrangement.ts';
import type { EngineContext } from '../../client/jobs/engine.ts';
import type { Emit } from '../../client/jobs/events.ts';
import { checkPlan, runPipeline } from '../../client/jobs/pipeline.ts';
import { type JobPlan, withTableTerms } from '../../client/jobs/plan.ts';
import { StageError } from '../../client/jobs/stage-error.ts';
import { openHost } from '../../job-host/host.ts';
import { defaultFee } from '../../program/fuel.ts';
import { cacheRewritten } from '../../sandbox/executor/rewrite.ts';
import { installHashes } from '../../validator/runtime/hashes.ts';
import { openClient, retriesOf, shortened, toCliError } from '../connection/connect.ts';
import { type Context, flagOf } from '../frame/command.ts';
import { checkApart } from '../frame/files.ts';
import { fuelLimitsOf, parseTier } from '../frame/options.ts';
import { checkReceiptFolder, checkTarget, unwritable } from '../frame/write-files.ts';
import { adversaryWord, checkFaults, checkName, checkSince, tryCreating } from './check-options.ts';
import { chosenNode } from './choose-network.ts';
import type { JobConnection } from './embedded-network.ts';
import type { JobNetworks, JobValues } from './job-options.ts';
import { jobPrinter } from './print-events.ts';
import type { NamedJob } from './print-forecast.ts';
import type { Present } from './print-run.ts';
import { saveAndPrint } from './save-receipt.ts';

/** What differs between the job commands. */
export type JobCommand = {
  /** The job's arguments for `program check` and `program bench`, which are used in hints. */
  readonly named: NamedJob;
  readonly prepare: (engine: EngineContext) => Promise<EngineWork>;
  /** Converts the verified result to the output that is printed or written to `--out`. */
  readonly present?: Present;
};

/** Runs a job through a node, or on an embedded network. */
export async function runJobCommand(
  context: Context,
  values: JobValues,
  command: JobCommand,
  { start, find }: JobNetworks,
): Promise<void> {
  const faults = checkFaults(values);
  checkName(values.name);
  checkSince(values);
  await installHashes();
  const client = await chosenNode(values, find, context);
  try {
    const printer = jobPrinter(command.named, context);
    const engine = engineContext(values, printer.emit, context);
    const work = await command.prepare(engine);
    // Sandboxes read the cache, but only this process may fill it.
    cacheRewritten(work.program.bytes);
    const seats = client === null ? faults.nodes : await seatsOf(client, context);
    const plan = withTableTerms(planOf(work, values, seats, context), engine);
    await checkTargets(plan, values, context);
    await checkPlan(plan, engine);
    const startedAt = Date.now();
    const connection =
      client === null
        ? await connectEmbedded(start, plan, { ...values, ...faults }, context)
        : await connectRemote(client, { ...values, name: values.name ?? work.title }, context);
    const networkMs = Date.now() - startedAt;
    printer.connect(connection);
    const running = runPipeline(plan, { ...engine, ...connection }).catch((error: unknown) => {
      if (error instanceof StageError) return { kind: 'stopped', error } as const;
      throw error;
    });
    const outcome = await printer.during(plan, running);
    return await saveAndPrint(
      outcome,
      { ...command, plan, connection, networkMs },
      values.out?.startsWith('/') ? { ...values, out: context.resolvePath(values.out) } : values,
      context,
    );
  } catch (error) {
    throw await toCliError(error);
  }
}

export function engineContext(values: JobValues, emit: Emit, context: Context): EngineContext {
  return {
    host: openHost({ ...context, emit }),
    signal: context.signal,
    emit,
    option: flagOf,
    openTable: async (name) => (await import('./input-table.ts')).openTable(name, values, context),
  };
}

async function seatsOf({ url, status }: Client, { output, signal }: Context): Promise<number> {
  const { network, seats } = await status({ signal });
  output.detail(`node ${url}, network ${shortened(network)} of ${seats} validators`);
  return seats;
}

function planOf(
  work: EngineWork,
  values: JobValues,
  seats: number,
  context: Context,
): JobPlan & EngineWork {
  const { since, receipt, feeMax } = values;
  return {
    ...work,
    subtasks: values.subtasks ?? null,
    ...parseTier(values.loss),
    adversary: adversaryWord(values.adversary, seats, context),
    spare: values.spare,
    expectWorkers: values.expectWorkers,
    fee: defaultFee,
    feeMax: feeMax === undefined ? undefined : BigInt(feeMax),
    fuel: fuelLimitsOf(values),
    unchecked: values.unchecked,
    since: since === undefined ? undefined : { earlier: since, next: receipt ?? since },
    upload: values.upload,
    detach: values.detach,
  };
}

/** A job costs tokens, so its output files are checked before it runs. */
async function checkTargets(
  { program, outputs }: JobPlan,
  { since, ...values }: JobValues,
  { resolvePath }: Context,
): Promise<void> {
  const out = outputs === undefined ? values.out : undefined;
  if (out?.endsWith('/'))
    throw unwritable(
      out,
      'it names a folder, but the result of this job is a single file; for one output per input file, use exec or python with --each',
    );
  const named = values.receipt ?? since;
  if (named === undefined) await checkReceiptFolder(resolvePath('.'));
  for (const file of [named, out]) if (file !== undefined) await checkTarget(file);
  if (since !== undefined && out !== undefined)
    await checkApart([{ what: '--out', path: out }], [{ what: '--since', path: since }]);
  const receipt = named ?? resolvePath(`${program.name}-${process.pid}.receipt`);
  for (const file of [receipt, out]) if (file !== undefined) await tryCreating(file);
}

async function connectEmbedded(
  start: JobNetworks['start'],
  { adversary, data, stores = data?.stores ?? [] }: JobPlan,
  values: Pick<JobValues, 'seed' | 'rules' | 'unchecked'> & ReturnType<typeof checkFaults>,
  context: Context,
): Promise<JobConnection> {
  const { nodes: seats, faulty, fault, seed = null, rules, unchecked } = values;
  // With --unchecked this process skips the check of the laws, so the seats must run it.
  const seatsCheckLaws = unchecked;
  if (rules !== undefined) checkNewNetworkRules(rules);
  // Imported late, because only an embedded network needs the code of a node.
  const { embeddedConnection } = await import('./embedded-network.ts');
  const network = await start(
    { seats, faulty, fault, seed, seatsCheckLaws, rules, stores, adversary },
    context,
  );
  return embeddedConnection(network, context);
}

async function connectRemote(
  { url }: Client,
  values: JobValues,
  context: Context,
): Promise<JobConnection> {
  const { remoteConnection } = await import('./remote-job.ts');
  const uploadClient = await openClient({ ...values, api: url }, context, retriesOf.upload);
  return remoteConnection(uploadClient, values, context);
}
