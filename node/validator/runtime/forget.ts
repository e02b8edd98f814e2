/**
 * Deletes the data of jobs at their submitter's request, and asks all other nodes to do the same.
 * @see spec/protocol/network.md W110
 */
import type { Seat } from '../../../protocol/account/seat.ts';
import { mark } from '../../../protocol/assert.ts';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { parseCid } from '../../../protocol/merkle/cid.ts';
import { digestBytes } from '../../../protocol/params.ts';
import {
  emptyReport,
  type ForgetReport,
  type ForgetView,
  forgetCodec,
  forgetMessage,
  keptGroupCountMax,
  readReport,
  signReport,
} from '../../api-schema/forget-view.ts';
import { poll, withTimeout } from '../../base/async.ts';
import { awakeTimeout } from '../../base/awake.ts';
import { nameText } from '../storage/blobs/blob-files.ts';
import { firstUse } from '../storage/blobs/blob-uses.ts';
import { readPlaces, readSignedJob } from '../storage/chain/jobs.ts';
import { noteJob, type SweptJobs } from './job-data.ts';
import { isJobActive, type NodeDeps, tell } from './resources.ts';

/** Milliseconds: for a job to end here too, for a report, and for a peer's answer. A relay waits 20 s. */
const limitsMs = { end: 4_000, report: 18_000, answer: 24_000 };
const answerBytesMax = 32 * 1024;

export class ForgetError extends ProtocolError<{ code: 'JOB_OTHER_SUBMITTER' }> {
  constructor() {
    super({ code: 'JOB_OTHER_SUBMITTER' }, 'only the submitter of a job can delete its data');
  }
}

/** Answers a peer. A validator signs its report, because it may pass through a relay. */
export async function answerForget(deps: NodeDeps, request: Uint8Array): Promise<Uint8Array> {
  const report = await forgetHere(deps, await ownedJobs(deps, request));
  const { keys } = deps.options;
  if (keys === null) return new Uint8Array();
  return signReport(report, request, keys, deps.rules.network);
}

/**
 * @param others - The seats of other epochs, which may have data too.
 * @throws ForgetError, CodecError
 */
export async function forgetEverywhere(
  deps: NodeDeps,
  request: Uint8Array,
  seats: readonly Seat[],
  others: readonly Seat[],
): Promise<ForgetView> {
  const { network, options, rules } = deps;
  const jobs = await ownedJobs(deps, request);
  const reports = new Map<string | null, ForgetReport & { readonly signed: string | null }>();
  const signal = awakeTimeout(limitsMs.answer);
  const ask = async (peer: string): Promise<void> => {
    const answer = await network.request(peer, 'forget', request, signal, answerBytesMax);
    const report = readReport(answer, request, rules.network);
    if (report !== null) reports.set(report.key, report);
  };
  const [own] = await Promise.all([
    forgetHere(deps, jobs),
    Promise.allSettled(network.peers().map(ask)),
  ]);
  const ownKey = options.keys && hex(options.keys.publicKey);
  reports.set(ownKey, {
    ...own,
    signed: options.keys && hex(signReport(own, request, options.keys, rules.network)),
  });
  const keys = new Set([...[...seats, ...others].map(({ publicKey }) => hex(publicKey)), ownKey]);
  const nodes = [...keys].map((key, at) => ({
    ...(reports.get(key) ?? { ...emptyReport('no-answer'), signed: null }),
    key,
    seat: at < seats.length ? at : null,
    isOwn: key === ownKey,
  }));
  return { nodes };
}

type OwnedJobs = { readonly known: readonly Uint8Array[]; readonly hasUnknown: boolean };

/** The jobs of a request that this node knows. @throws ForgetError */
async function ownedJobs({ store, rules }: NodeDeps, bytes: Uint8Array): Promise<OwnedJobs> {
  mark('W110');
  const request = forgetCodec.decode(bytes);
  if (
    !rules.suite.verify(request.submitter, forgetMessage(request, rules.network), request.signature)
  )
    throw new ForgetError();
  const known: Uint8Array[] = [];
  for (const id of request.jobs) {
    const found = (await readSignedJob(store, id))?.job ?? (await firstUse(store, 'job', id));
    if (found === null) continue;
    if (!sameBytes(found.submitter, request.submitter)) throw new ForgetError();
    known.push(id);
  }
  return { known, hasUnknown: known.length < request.jobs.length };
}

/** The deletion continues if it takes longer than a request may. */
async function forgetHere(deps: NodeDeps, { known, hasUnknown }: OwnedJobs): Promise<ForgetReport> {
  const work = forgetJobs(deps, known);
  work.catch((reason: unknown) => tell(deps, { kind: 'failed', reason, fatal: false }));
  const report = await withTimeout(work, limitsMs.report, () => emptyReport('working'));
  // A node that has lost its database, but not its blobs, cannot tell whose they are.
  const mayHaveData =
    hasUnknown &&
    (await firstUse(deps.store, 'earlier', new Uint8Array(digestBytes)))?.cids[0] !== undefined;
  return mayHaveData ? { ...report, state: 'no-record' } : report;
}

async function forgetJobs(deps: NodeDeps, jobs: readonly Uint8Array[]): Promise<ForgetReport> {
  if (jobs.length === 0) return emptyReport('confirmed');
  const { store, jobData } = deps;
  const hasEnded = (id: Uint8Array): boolean => !isJobActive(deps, hex(id));
  await poll(() => jobs.every(hasEnded) || undefined, { intervalMs: 100, timeoutMs: limitsMs.end });
  const ended = jobs.filter(hasEnded);
  const programs = new Set<string | null>();
  let isNew = false;
  for (const id of ended) {
    const job = (await readSignedJob(store, id))?.job;
    if (job !== undefined) programs.add(nameText(job.program));
    if ((await firstUse(store, 'forgotten', id)) !== null) continue;
    isNew = true;
    // A node that ran no lane may still have fetched the program or the input.
    if (job !== undefined) await noteJob(jobData, id, job, await readPlaces(store, id));
    await jobData.note({ kind: 'forgotten', id }, []);
  }
  if (isNew) deps.fleet?.clearCaches();
  const swept = await jobData.sweepFor(ended.map(hex));
  if (swept === null) return emptyReport('working');
  const counts = countKept(deps, swept, programs);
  if (ended.length < jobs.length) return { ...counts, state: 'job-open' };
  return {
    ...counts,
    state: (await deps.fleet?.areCachesClear()) === false ? 'workers' : 'confirmed',
  };
}

function countKept(
  { blobs }: NodeDeps,
  { before, kept }: SweptJobs,
  programs: ReadonlySet<string | null>,
): Omit<ForgetReport, 'state'> {
  const groups = new Map<string, ForgetReport['kept'][number]>();
  let deletedBytes = 0;
  for (const [name, bytes] of before) {
    if (!kept.has(name) && blobs.storedBytes(parseCid(name)!) === null) {
      deletedBytes += bytes;
      continue;
    }
    const isProgram = programs.has(name);
    for (const user of kept.get(name) ?? [{ why: 'in-use', job: null } as const]) {
      const key = `${user.why} ${user.job} ${isProgram}`;
      const sum = groups.get(key) ?? { blobs: 0, bytes: 0 };
      groups.set(key, { ...user, isProgram, blobs: sum.blobs + 1, bytes: sum.bytes + bytes });
    }
  }
  const dataFirst = [...groups.values()].sort((a, b) => Number(a.isProgram) - Number(b.isProgram));
  return { deletedBytes, kept: dataFirst.slice(0, keptGroupCountMax) };
}
