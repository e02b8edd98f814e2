/** The command `job forget`: asks all nodes to delete the data of jobs. */

import { stat } from 'node:fs/promises';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { jobId } from '../../../protocol/job/job.ts';
import { genesisCodec, networkId } from '../../../protocol/ledger/genesis.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import { isBundle, readBundle } from '../../../protocol/receipt/job/bundle.ts';
import { receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import { isStaged, readStaged } from '../../../protocol/receipt/job/staged.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import {
  emptyReport,
  type ForgetReport,
  type ForgetView,
  forgetJobCountMax,
} from '../../api-schema/forget-view.ts';
import { nativeSuite } from '../../base/crypto.ts';
import { plainText } from '../../base/text.ts';
import { earliestCurrentMs } from '../../client/http/catch-up.ts';
import { nullIfFailed } from '../../client/http/error.ts';
import type { Client } from '../../client/http/http.ts';
import { withoutEnvelope } from '../../engines/python/receipt/envelope.ts';
import { ownKeys } from '../account/keys.ts';
import { keyFile } from '../connection/account-options.ts';
import { askNode, nodeOptions, shortened, trustFileOption } from '../connection/connect.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { exitCodes, usageError } from '../frame/error.ts';
import { chosenTrust } from '../verify/choose-trust.ts';
import { findJob } from './find-job.ts';

export const jobForget = defineCommand({
  name: 'job forget',
  summary: 'Ask all nodes to delete the inputs, results and output files of your jobs.',
  examples: [
    [
      'anwansi job forget pay.receipt --key-file jobs.key',
      'All jobs of a receipt, which stays valid.',
    ],
    ['anwansi job forget 1a2b3c4d 5e6f7a8b', 'Jobs by id. Save their receipts first.'],
  ],
  arguments: { jobs: { kind: 'text', describe: 'Receipts, job ids or job names.', many: true } },
  options: {
    ...nodeOptions,
    keyFile,
    trust: trustFileOption(
      'Trust file that says who the validators are (default: fetched from the node).',
    ),
  },
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const { output, signal, resolvePath } = context;
      const genesis = await client.genesis({ signal });
      const keys = await ownKeys(genesis, values.keyFile, context);
      const network = networkId(genesis);
      const ids = new Set<string>();
      for (const word of values.jobs) {
        const isFile = (await stat(resolvePath(word)).catch(() => null))?.isFile();
        if (isFile) for (const id of await jobsOfReceipt(resolvePath(word), network)) ids.add(id);
        else ids.add(await knownJob(client, word, context));
      }
      if (ids.size > forgetJobCountMax)
        throw usageError(
          `these are ${ids.size} jobs`,
          `Forget at most ${forgetJobCountMax} at a time.`,
        );
      const jobs = [...ids];
      const trust = await chosenTrust(client, values.trust, context);
      const { nodes: reports } = await client.forget(jobs, { keys, network, signal });
      const seats = await provedSeats(client, trust, network, context);
      const nodes = withAllSeats(reports, seats ?? []);
      const confirmed = seats !== null && nodes.every(({ state }) => state === 'confirmed');
      output.result({ jobs, confirmed, nodes }, nodes.flatMap(nodeLines).join('\n'));
      output.note(
        'blocks still have the query or parameters, and any short result or error message',
      );
      if (nodes.some(({ kept }) => kept.some(({ isProgram }) => !isProgram)))
        output.warn('some of the data was kept, for the reasons above');
      if (confirmed) return exitCodes.done;
      output.warn('not every validator has confirmed; run this command again later');
      return exitCodes.network;
    }),
});

async function knownJob(
  client: Client,
  word: string,
  { output, signal }: Context,
): Promise<string> {
  const id = await findJob(client, word, signal);
  // Nodes confirm a job that they do not know, so a mistyped id must fail here.
  await client.job(id, { signal });
  if (id !== word.toLowerCase())
    output.note(`according to the node, ${plainText(word, 100)} is job ${id}`);
  return id;
}

/** The keys of the current validators, by seat. Null, with a warning, if the node does not prove them. */
async function provedSeats(
  client: Client,
  trust: Trust,
  network: Uint8Array,
  { output, signal }: Context,
): Promise<readonly string[] | null> {
  const { auditStateProof } = await import('../../../protocol/receipt/state/audit.ts');
  const { validatorsOf } = await import('../../verifier/validators.ts');
  const unproved = (reason: string): null => {
    output.warn(`the node has not proved who the validators are: ${reason}`);
    return null;
  };
  const bytes = await client.stateProof(stateKeys.epoch(), { signal }).catch(nullIfFailed(signal));
  if (bytes === null) return unproved('it has sent no proof');
  const { proof, proved, findings, code } = auditStateProof(bytes, trust, {
    suite: nativeSuite,
    nowMs: Date.now(),
  });
  if (proved === null) return unproved(findings.find((one) => one.code === code)!.because);
  const genesis = genesisCodec.decode(proof!.genesis);
  if (!sameBytes(networkId(genesis), network)) return unproved('the proof is of another network');
  if (proved.timeMs < earliestCurrentMs(trust)) return unproved('the proof is out of date');
  return validatorsOf({ history: proof! }, trust).map(({ key }) => key);
}

/** Adds the validators that the node has left out. */
function withAllSeats(reports: ForgetView['nodes'], seats: readonly string[]): ForgetView['nodes'] {
  const missing = seats.filter((key) => !reports.some((one) => one.key === key));
  return [
    ...reports,
    ...missing.map((key) => ({
      ...emptyReport('no-answer'),
      key,
      seat: seats.indexOf(key),
      isOwn: false,
      signed: null,
    })),
  ];
}

/** The file is not verified: nodes check for themselves whose jobs these are. */
async function jobsOfReceipt(path: string, network: Uint8Array): Promise<readonly string[]> {
  const { readProof } = await import('../verify/read-proof.ts');
  const file = withoutEnvelope(await readProof(path));
  const parts = isStaged(file)
    ? readStaged(file).value?.stages.flat()
    : isBundle(file)
      ? readBundle(file).value?.segments.map(({ receipt }) => receipt)
      : undefined;
  return (parts ?? [file]).map((bytes) => {
    const job = tryDecode(receiptCodec, bytes)?.job.job;
    if (job === undefined)
      throw usageError(`${path} is not the receipt of a job`, 'Give a receipt or a job id.');
    if (!sameBytes(job.network, network))
      throw usageError(
        `${path} is from another network`,
        'Name a node of that network with --api.',
      );
    return hex(jobId(job));
  });
}

const stateTexts: Readonly<Record<ForgetReport['state'], string>> = {
  confirmed: 'confirmed',
  'job-open': 'NOT confirmed: a job is still open there, so its data is kept',
  working: 'NOT confirmed: still deleting',
  workers: 'NOT confirmed: a worker of its fleet has not cleared its cache',
  'no-record':
    'NOT confirmed: it does not know the job, but has older data that only blobs.keep_days deletes',
  'no-answer': 'NOT confirmed: it is offline',
};

const keptTexts: Readonly<Record<ForgetReport['kept'][number]['why'], string>> = {
  job: 'also used by',
  'data-put': 'stored with `data put`',
  earlier: 'stored by an earlier release, or before a restore; only blobs.keep_days deletes it',
  'in-use': 'needed by a table, a machine or an open job; deleted after that',
  upload: 'uploaded for another job within the last hour; deleted after that',
};

function nodeLines({
  key,
  seat,
  isOwn,
  state,
  deletedBytes,
  kept,
}: ForgetView['nodes'][number]): readonly string[] {
  const place = seat !== null ? `seat ${seat}` : isOwn ? 'this node' : 'former or next validator';
  const bytesText = (bytes: number): string => `${bytes.toLocaleString('en')} bytes`;
  const groups = Map.groupBy(
    kept,
    ({ isProgram, bytes, why }) =>
      `kept ${isProgram ? 'the program' : bytesText(bytes)}: ${keptTexts[why]}`,
  );
  return [
    `${place}${key ? ` (${shortened(key)})` : ''}  ${stateTexts[state]}${deletedBytes > 0 ? `; deleted ${bytesText(deletedBytes)}` : ''}`,
    ...[...groups].map(
      ([text, users]) =>
        `  ${text}${users.flatMap(({ job }) => (job ? [` job ${shortened(job)}`] : [])).join(',')}`,
    ),
  ];
}
