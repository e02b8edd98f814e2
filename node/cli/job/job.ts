/** The commands under `job`: list, show, watch, result, receipt, cancel. */

import { jobStates } from '../../../protocol/ledger/job-record.ts';
import { plainText } from '../../base/text.ts';
import type { Client, JobEvent, JobView } from '../../client/http/http.ts';
import { retryStreamWhileDown } from '../../client/http/retry.ts';
import { isEnd, seenJob } from '../../client/jobs/gateway.ts';
import { refusePrefix } from '../../client/jobs/outputs.ts';
import { receiptFiles } from '../../client/jobs/receipt-file.ts';
import { hasFiles } from '../../program/output.ts';
import { resultDocument } from '../../verifier/document.ts';
import { checkNetwork } from '../connection/check-network.ts';
import {
  agoText,
  askNode,
  latestList,
  limitOption,
  nodeOptions,
  shortened,
  toldAway,
} from '../connection/connect.ts';
import { type Context, defineCommand, flagOf } from '../frame/command.ts';
import { exitCodes, usageError } from '../frame/error.ts';
import { table } from '../frame/output.ts';
import { checkTarget, writeTarget } from '../frame/write-files.ts';
import { trustWord } from '../verify/choose-trust.ts';
import { readTrust } from '../verify/read-proof.ts';
import { findJob } from './find-job.ts';
import { jobOptions } from './job-options.ts';
import type { FailureWords } from './print-fuel.ts';
import {
  badEnd,
  guessText,
  jobLines,
  jobProgress,
  leaving,
  programText,
  progressView,
} from './print-job.ts';
import { writeFiles } from './print-outputs.ts';
import { tellCertainty } from './print-summary.ts';
import { auditRemote, checkVerified, receiptBill, receiptFailure, resultOf } from './remote-job.ts';
import { saveProgram, verifyLine } from './saved-program.ts';

export const jobList = defineCommand({
  name: 'job list',
  summary: 'List the jobs on a node, newest first.',
  examples: [
    ['anwansi job list', 'List the jobs on your local node.'],
    ['anwansi job list --state running --limit 5', 'List the five newest running jobs.'],
  ],
  options: {
    ...nodeOptions,
    state: {
      kind: 'text',
      placeholder: 'STATE',
      describe: 'List only jobs in this state.',
      choices: ['pending', 'cancelled', ...jobStates],
    },
    limit: limitOption('Maximum number of jobs.', 10_000),
  },
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const { output, signal } = context;
      const { limit, state } = values;
      const filter = { signal, ...(state && { state }) };
      const { data } = await latestList((page) => client.jobs({ ...page, ...filter }), limit + 1);
      const jobs = data.slice(0, limit);
      const more = data.length > limit;
      if (more) output.note(`Showing the newest ${jobs.length}. Raise --limit to see more.`);
      if (jobs.length === 0) output.note('No jobs found. To submit one, see: anwansi run --help');
      output.result({ jobs, more }, jobTable(jobs));
    }),
});

/** Width of the column that shows a program and its parameters. */
const programLengthMax = 48;

function jobTable(jobs: readonly JobView[]): string {
  return table([
    ['job', 'state', 'items', 'ordered', 'ended', 'reason', 'submitted', 'program', 'name'],
    ...jobs.map((job) => [
      shortened(job.id),
      job.state,
      String(job.items ?? ''),
      String(job.includedHeight ?? ''),
      String(job.endedHeight ?? ''),
      job.reason?.code ?? '',
      job.submittedAt ? agoText(Date.parse(job.submittedAt)) : '',
      plainText([programText(job), job.parameters ?? ''].join(' '), programLengthMax),
      plainText(job.name ?? '', programLengthMax),
    ]),
  ]);
}

/** The argument that identifies a job. */
const jobArgument = {
  kind: 'text',
  describe: 'A job id, its first few digits, or a unique job name.',
} as const;

export const jobShow = defineCommand({
  name: 'job show',
  summary: 'Show the state of a job, and what it is waiting for.',
  examples: [['anwansi job show 1a2b3c4d', 'The first digits of the id are enough.']],
  arguments: { job: jobArgument },
  options: { ...nodeOptions, trust: jobOptions.trust },
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const { output, signal } = context;
      const job = await client.job(await findJob(client, values.job, signal), { signal });
      const failure =
        job.state === 'failed' ? await failureOf(client, job.id, values.trust, context) : null;
      const lines = failure === null ? [] : failureLines(failure);
      output.result({ ...job, failure }, [...jobLines(job, client.url), ...lines].join('\n'));
    }),
});

/** The failure of a job according to its receipt; null if the node has no receipt. */
async function failureOf(
  client: Client,
  id: string,
  trustName: string | undefined,
  context: Context,
) {
  const { signal, output } = context;
  const trust = await readTrust(trustName ?? null, context);
  if (trust !== null) checkNetwork(trust, await client.genesis({ signal }));
  return receiptFailure(client, id, trust, signal).catch((error: unknown) => {
    signal.throwIfAborted();
    output.detail(
      `could not read the cause of the failure from the receipt: ${(error as Error).message}`,
    );
    return null;
  });
}

function failureLines({ message, hint }: FailureWords): readonly string[] {
  return [`failed    ${message}`, `remedy    ${hint.replaceAll('\n', ' ')}`];
}

export const jobWatch = defineCommand({
  name: 'job watch',
  summary: 'Follow a job until it ends.',
  examples: [
    ['anwansi job watch 1a2b3c4d', 'Press Ctrl+C to stop watching. The job keeps running.'],
    ['anwansi job watch 1a2b3c4d --json', 'Print one JSON value per line, for scripts.'],
  ],
  arguments: { job: jobArgument },
  options: nodeOptions,
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const { signal } = context;
      const id = await findJob(client, values.job, signal);
      const first = await client.job(id, { signal });
      const leave = leaving(client.url, context);
      leave.following(id);
      return leave.during(watch(client, first, context));
    }),
});

/**
 * Yields the state of a job and then its changes, even across restarts of the node. Each event stream
 * starts with the current state; duplicates are skipped.
 */
async function* sightings(
  client: Client,
  first: JobView,
  context: Context,
): AsyncGenerator<JobEvent, void, undefined> {
  if (isEnd(first)) return yield { kind: 'ended', job: first };
  yield { kind: 'seen', job: first };
  const { signal } = context;
  let last = first;
  let isFirst = true;
  const open = (): AsyncIterable<JobEvent> => {
    isFirst = true;
    return client.events(first.id, { signal });
  };
  const retryOptions = { signal, away: toldAway(client.url, context) };
  for await (const event of retryStreamWhileDown(open, retryOptions)) {
    const again = isFirst && event.kind === 'seen' && isSameView(event.job, last);
    isFirst = false;
    last = event.job;
    if (!again) yield event;
  }
}

/** Whether two views are equal except for their height. */
function isSameView(a: JobView, b: JobView): boolean {
  return JSON.stringify({ ...a, at: 0 }) === JSON.stringify({ ...b, at: 0 });
}

async function watch(client: Client, first: JobView, context: Context): Promise<number> {
  const { output } = context;
  const { url } = client;
  const startedAt = Date.now();
  const progress = jobProgress(output);
  let last = first;
  try {
    for await (const event of sightings(client, first, context)) {
      last = event.job;
      if (output.json) output.event(event, '');
      const elapsedMs = Date.now() - startedAt;
      const terms = { subtasks: event.job.subtasks, loss: null };
      const seen = progressView({ job: seenJob(event.job), elapsedMs }, terms);
      progress.show({ ...seen, guess: guessText(event.job) });
    }
  } finally {
    progress.end();
  }
  const { id, state, reason } = last;
  if (state !== 'settled' && state !== 'failed') {
    output.result(last, jobLines(last, url).join('\n'));
    output.note(
      'reported by the node (not verified); ask a node that you trust before you submit it again',
    );
    throw badEnd(id, state, reason?.code ?? 'NOT_INCLUDED');
  }
  output.note(`Get and verify the result: anwansi job result ${id} --api ${url}`);
  output.note(`Save the receipt: anwansi job receipt ${id} --out FILE --api ${url}`);
  output.result(last, jobLines(last, url).join('\n'));
  return state === 'settled' ? exitCodes.done : exitCodes.jobFailed;
}

export const jobResult = defineCommand({
  name: 'job result',
  summary: 'Get the result of a job, and verify its receipt on this computer.',
  examples: [
    ['anwansi job result 1a2b3c4d', 'Print the result to standard output.'],
    [
      'anwansi job result 1a2b3c4d --out words.json --trust trust.json',
      'Write it to a file, and use your own trust file.',
    ],
    [
      'anwansi job result 1a2b3c4d --out html/',
      'Download the output files that are not yet in the folder.',
    ],
  ],
  arguments: { job: jobArgument },
  options: {
    ...nodeOptions,
    out: {
      kind: 'target',
      orOutput: true,
      orStore: true,
      placeholder: 'PATH',
      describe:
        'File for the result, or a folder or s3://PREFIX for output files. Default: standard output.',
    },
    trust: jobOptions.trust,
  },
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const { output, signal } = context;
      const id = await findJob(client, values.job, signal);
      const audited = await auditRemote(client, id, values.trust, context);
      const result = resultOf(audited);
      const out = values.out ?? null;
      const { audit } = audited;
      const fuel = receiptBill(audit);
      const document = { job: id, result: resultDocument(result, out), fuel, verdict: 'verified' };
      if (out !== null && hasFiles(audit.receipt!.program)) {
        const job = { audit, node: client, url: client.url };
        const { shown, fields } = await writeFiles(out, result, job, context);
        output.result({ ...document, ...fields }, shown);
        return undefined;
      }
      if (out !== null) {
        refusePrefix(out, { option: flagOf });
        await checkTarget(out);
        await writeTarget(out, result);
      }
      output.result(document, out === null ? result : `result ${out}`);
    }),
});

export const jobReceipt = defineCommand({
  name: 'job receipt',
  summary: 'Save the receipt of a job, which anyone can verify offline.',
  examples: [
    ['anwansi job receipt 1a2b3c4d --out job.receipt', 'Download and verify the receipt.'],
  ],
  arguments: { job: jobArgument },
  options: {
    ...nodeOptions,
    out: {
      kind: 'target',
      placeholder: 'FILE',
      describe: 'Output file for the receipt (required).',
    },
    trust: jobOptions.trust,
  },
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const { out } = values;
      const { output, signal } = context;
      if (out === undefined)
        throw usageError('no file for the receipt was given', 'Add --out FILE.');
      await checkTarget(out);
      const id = await findJob(client, values.job, signal);
      const audited = await auditRemote(client, id, values.trust, context);
      const { receipt, audit, trust } = audited;
      const files = await receiptFiles(receipt, audit.receipt?.program);
      // A receipt that does not verify is saved too, because it is evidence.
      await writeTarget(out, files.receipt);
      await saveProgram(out, files);
      checkVerified(audited, out);
      tellCertainty(audit, output);
      const again = verifyLine(out, trustWord(trust, values.trust), files);
      output.note(`Verify it offline: ${again}`);
      const document = {
        job: id,
        verdict: 'verified',
        receipt: { file: out, bytes: files.receipt.length },
      };
      output.result(document, `receipt ${out}`);
    }),
});

export const jobCancel = defineCommand({
  name: 'job cancel',
  summary: 'Cancel a job that is not yet in a block.',
  examples: [['anwansi job cancel 1a2b3c4d', 'Cancel a pending job.']],
  arguments: { job: jobArgument },
  options: nodeOptions,
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const { output, signal } = context;
      const job = await findJob(client, values.job, signal);
      await client.cancel(job, { signal });
      output.note('The job may still run if other nodes have already received it.');
      output.result({ job, state: 'cancelled' }, `cancelled ${job}`);
    }),
});

export const jobCommands = [jobList, jobShow, jobWatch, jobResult, jobReceipt, jobCancel];
