/** Checks the laws of a program before a job is submitted, and caches the reports in a folder. */

import { randomBytes, randomUUID } from 'node:crypto';
import { constants } from 'node:fs';
import { open, readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { hex, sameBytes } from '../../../../protocol/bytes.ts';
import { nullIfError } from '../../../../protocol/errors.ts';
import { type Cid, formatCid, parseCid } from '../../../../protocol/merkle/cid.ts';
import { listRoot } from '../../../../protocol/merkle/list.ts';
import { costTableVersion, rewriterVersion } from '../../../../protocol/params.ts';
import { nativeSha256 } from '../../../base/crypto.ts';
import { makeFolder } from '../../../base/folders.ts';
import type { LocalSandbox } from '../../../base/interfaces.ts';
import { nameBlob } from '../../../base/name-blob.ts';
import { countItems } from '../../../program/count-items.ts';
import { ClientError } from '../../../program/error.ts';
import type { InputOf, JobInput } from '../../../program/input.ts';
import type { Program, SandboxedProgram } from '../../../program/program.ts';
import { trackedFiles } from '../../../program/tracked-files.ts';
import { type Check, checkLaws, quickBounds, quickLimits, quickRunCount } from './check.ts';
import { lawDeadline } from './deadline.ts';
import {
  type LawBlob,
  type LawReport,
  lawReportBytesMax,
  readLawReport,
  refutesProgram,
} from './report.ts';
import { type Items, noItems } from './runner.ts';

/** Maximum number of cached reports; the oldest are deleted first. */
const rememberedCountMax = 1_024;

/** Reports of earlier checks. They only save time: an unreadable report counts as missing. */
export type ReportCache = {
  /**
   * The report that decides whether a program with these parameters may run; null if there is none.
   */
  readonly read: (program: Cid, parameters: Uint8Array) => Promise<LawReport | null>;
  /** The latest report that refutes the program only for the items that it names; null if none. */
  readonly readForItems: ReportCache['read'];
  /** Stores a report with a verdict. Never replaces a counterexample by a report without one. */
  readonly write: (program: Cid, parameters: Uint8Array, blob: LawBlob) => Promise<void>;
};

/** A cache that stores nothing. */
export const forgetful: ReportCache = {
  read: async () => null,
  readForItems: async () => null,
  write: async () => undefined,
};

/** Caches reports in a folder, which is created when needed. */
export function rememberedIn(folder: string): ReportCache {
  const fileOf = (program: Cid, digest: Uint8Array, isForItems: boolean): string =>
    join(
      folder,
      `${formatCid(program)}-${hex(digest).slice(0, 16)}${isForItems ? '.items' : ''}.law`,
    );
  const settled = (bytes: Uint8Array, program: Cid, digest: Uint8Array): LawReport | null => {
    // The report contains the versions under which it was made.
    const report = readLawReport(bytes);
    if (report === null || !sameBytes(report.program, program)) return null;
    if (!sameBytes(report.parameters, digest)) return null;
    if (report.rewriter !== rewriterVersion || report.costTable !== costTableVersion) return null;
    return report.verdict === 'untested' ? null : report;
  };
  const reader =
    (isForItems: boolean): ReportCache['read'] =>
    async (program, parameters) => {
      const digest = nativeSha256(parameters);
      const file = fileOf(program, digest, isForItems);
      const bytes = await readAtMost(file, lawReportBytesMax).catch(() => null);
      const report = bytes === null ? null : settled(bytes, program, digest);
      return report !== null && refutesItems(report) === isForItems ? report : null;
    };
  const read = reader(false);
  return {
    read,
    readForItems: reader(true),
    write: async (program, parameters, { bytes }) => {
      const digest = nativeSha256(parameters);
      const report = settled(bytes, program, digest);
      if (report === null) return;
      // A counterexample stays valid, even if another seed does not find it.
      const known = report.verdict === 'refuted' ? null : await read(program, parameters);
      if (known?.verdict === 'refuted') return;
      const draft = join(folder, `${randomUUID()}.draft`);
      try {
        await makeFolder(folder, 0o700);
        await writeFile(draft, bytes, { mode: 0o600 });
        await rename(draft, fileOf(program, digest, refutesItems(report)));
        await bound(folder);
      } catch {
        // Without a writable folder, the program is checked again.
        await rm(draft, { force: true }).catch(() => undefined);
      }
    },
  };
}

function refutesItems(report: LawReport): boolean {
  return report.verdict === 'refuted' && !refutesProgram(report);
}

/** Reads a file only if no other user can write it, since a forged report could approve any program. */
async function readAtMost(path: string, bytesMax: number): Promise<Uint8Array | null> {
  // Non-blocking, because opening a pipe would wait for a writer.
  const file = await open(path, constants.O_RDONLY | (constants.O_NONBLOCK ?? 0));
  try {
    const status = await file.stat();
    const isOwn = process.getuid === undefined || status.uid === process.getuid();
    if (!status.isFile() || !isOwn || (status.mode & othersMayWrite) !== 0) return null;
    return status.size > bytesMax ? null : new Uint8Array(await file.readFile());
  } finally {
    await file.close();
  }
}

/** Permission bits; Windows does not have them. */
const othersMayWrite = process.platform === 'win32' ? 0 : 0o022;

async function bound(folder: string): Promise<void> {
  const names = (await readdir(folder)).filter((name) => isOurs(name));
  if (names.length <= rememberedCountMax) return;
  const dated = names.map(async (name) => ({
    path: join(folder, name),
    ms: (await stat(join(folder, name))).mtimeMs,
  }));
  const oldest = (await Promise.all(dated)).sort((a, b) => a.ms - b.ms);
  for (const { path } of oldest.slice(0, names.length - rememberedCountMax))
    await rm(path, { force: true });
}

function isOurs(name: string): boolean {
  // Files of earlier versions, named only by content id, are deleted in the same way.
  const [, program = ''] = /^([^-]*)(?:-[0-9a-f]{16})?(?:\.items)?\.law$/.exec(name) ?? [];
  return parseCid(program) !== null;
}

// The check before a job, with a time limit.

/**
 * Additional milliseconds for shrinking a counterexample, because then the job is not submitted.
 */
export const shrinkMsMax = 3_000;
/** Additional milliseconds for calls in progress to finish. */
const lastCallsMsMax = 2_000;

/** What is known about the laws of a program before its job. */
export type LawStatus = {
  readonly report: LawReport;
  /** Null if the report came from the cache. */
  readonly check: Check | null;
  /** The time limit in milliseconds, if the check reached it. */
  readonly timedOutMs: number | null;
};

/** The files that the check writes are removed at its end. */
export type LawCheckDeps = LocalSandbox & {
  readonly remembered: ReportCache;
  /**
   * Called when a law is broken, before its counterexample is shrunk within {@link shrinkMsMax}.
   */
  readonly broke?: () => void;
  /** Called when the check starts, and so not if its report is cached. */
  readonly onStart?: () => void;
};

/**
 * Runs a short check on the first items of the input, or returns a cached report. Returns null if the
 * parameters or the input are invalid; that error is reported when the job is prepared.
 */
export async function lawsBefore(
  {
    program,
    parameters,
    input,
  }: {
    readonly program: Program;
    readonly parameters: string;
    readonly input: JobInput | null;
  },
  {
    executor,
    files: shared,
    remembered,
    signal,
    onStart,
    broke: onBroken = () => {},
  }: LawCheckDeps,
): Promise<LawStatus | null> {
  const cid = nameBlob(program.bytes).cid as Cid;
  const passed = new TextEncoder().encode(parameters);
  const narrow = await remembered.readForItems(cid, passed);
  const job = { program: program.bytes, parameters: passed, signal };
  const isRefuted = narrow !== null && (await hasItems(input, job, narrow.input));
  const known = isRefuted ? narrow : await remembered.read(cid, passed);
  if (known !== null) return { report: known, check: null, timedOutMs: null };
  const files = trackedFiles(shared);
  const late = lawDeadline(program);
  const { runs, bounds, msMax } = quickLimits(program);
  late.set(msMax);
  let shrinkDeadline = Number.POSITIVE_INFINITY;
  const isSmallEnough = (): boolean => performance.now() >= shrinkDeadline;
  const broke = (): void => {
    late.set(shrinkMsMax + lastCallsMsMax);
    shrinkDeadline = performance.now() + shrinkMsMax;
    onBroken();
  };
  try {
    const programPath = await files.write(program.bytes);
    const subject: SandboxedProgram = {
      program,
      programPath,
      files,
      executor,
      parameters: passed,
      signal: AbortSignal.any([signal, late.signal]),
    };
    const first = await firstItems(subject, input);
    if (first === null) return null;
    onStart?.();
    const seed = randomBytes(4).toString('hex');
    const settled = { ...subject, parameters: first.parameters };
    const check = await checkLaws(settled, first.items, {
      runs,
      bounds,
      seed,
      broke,
      isSmallEnough,
    });
    signal.throwIfAborted();
    const { report, blob } = check;
    if (blob !== null) await remembered.write(cid, passed, blob);
    return { report, check, timedOutMs: late.signal.aborted ? msMax : null };
  } finally {
    late.clear();
    await files.removeAll();
  }
}

/** Whether a job has the items that a report names, at the same indices. */
async function hasItems(
  given: JobInput | null,
  job: InputOf,
  input: LawReport['input'],
): Promise<boolean> {
  if (input.kind !== 'list' || given === null) return input.kind === 'generated';
  const cids: Uint8Array[] = [];
  let place = 0;
  // Errors in the input are reported when the job is prepared.
  await given
    .read(job, async ({ bytes }) => {
      if (input.places.includes(place++)) cids.push(nameBlob(bytes).cid);
      return cids.length < input.places.length;
    })
    .catch(() => null);
  return cids.length === input.places.length && sameBytes(listRoot(cids), input.root);
}

/**
 * Whether a report is at least as thorough as the check before a job: it has as many statements, has
 * equal or higher limits, and used items of an input.
 */
export function standsForQuick({ verdict, runs, bounds, input }: LawReport): boolean {
  const names = Object.keys(quickBounds) as (keyof typeof quickBounds)[];
  // Shrinking does not affect the verdict.
  const isWide = names.every((name) => name === 'shrunk' || bounds[name] >= quickBounds[name]);
  return verdict === 'none-found' && input.kind !== 'none' && runs >= quickRunCount && isWide;
}

/** The first items of the job, without reading the whole input, and the resulting parameters. */
async function firstItems(
  subject: SandboxedProgram,
  input: JobInput | null,
): Promise<{ readonly items: Items; readonly parameters: Uint8Array } | null> {
  const { program, parameters: given } = subject;
  if (program.exports.generates) {
    const items = await generatedItems(subject);
    return items === null ? null : { items, parameters: given };
  }
  if (input === null) return null;
  const paths: string[] = [];
  const found: Uint8Array[] = [];
  const read = await input
    .read({ program: program.bytes, parameters: given }, async ({ bytes }) => {
      paths.push(await subject.files.write(bytes));
      return found.push(bytes) < quickBounds.items;
    })
    .catch(() => null);
  if (read === null) return null;
  const items: Items = {
    count: found.length,
    source: (index) => ({ kind: 'file', path: paths[index]! }),
    bytes: async (index) => found[index]!,
  };
  return { items, parameters: read.parameters };
}

async function generatedItems(subject: SandboxedProgram): Promise<Items | null> {
  const nullIfUncounted = nullIfError(ClientError, 'COUNT_FAILED', 'COUNT_OUT_OF_RANGE');
  const count = await countItems(subject, quickBounds.callFuel).catch(nullIfUncounted);
  if (count === null) return null;
  const places = [...new Set([0, count >> 1, count - 1])].sort((a, b) => a - b);
  return { ...noItems, count, places };
}
