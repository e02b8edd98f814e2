/** Finds the program that a job ran, and compares it with the reader's copy. */

import { sameBytes } from '../../../protocol/bytes.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import type { Cid } from '../../../protocol/merkle/cid.ts';
import { claimedJob } from '../../../protocol/receipt/job/bundle.ts';
import { compareProgram, type ProgramIdentity } from '../../../protocol/receipt/job/question.ts';
import { keptLike } from '../../engines/outputs/link.ts';
import { programRecipe, recipesDiffer } from '../../engines/python/recipe.ts';
import { linkedAgain } from '../../engines/wasi/link.ts';
import { programOrigin } from '../../engines/wasi/origin.ts';
import { programOutput } from '../../program/output.ts';
import { type CopyComparison, type Dependency, notCompared } from '../evidence.ts';
import { otherBuildAdvice } from '../other-build.ts';
import type {
  BuiltProgram,
  FileContent,
  ProgramSource,
  VerifyHost,
  VerifyRequest,
} from '../request.ts';
import { programWords } from '../text.ts';

/** A copy that is a built module. */
export function moduleSource({ name, bytes }: FileContent): ProgramSource {
  return {
    name,
    read: async () => bytes,
    build: async (_, link) => ({ name, bytes: link(bytes) }),
  };
}

export type JobProgram = {
  /** What the receipt claims; empty if it only names a program that nobody supplied. */
  readonly ran: Uint8Array;
  /** For a receipt that only names its program: that program, or else what was offered instead. */
  readonly supplied: Uint8Array | undefined;
  /** Set if `supplied` is the stand-in of a Python script: the content id of the real program. */
  readonly standsFor?: Cid | undefined;
  /** The reader's copy, linked like the program that ran. */
  readonly copy: BuiltProgram | undefined;
  /** Set if the reader gave RECEIPT.wasm as the copy: its name. That file proves nothing. */
  readonly sendersCopy?: string;
};

/** A receipt that only names its program gets it from the supplied files or from the reader's copy. */
export async function jobProgram(
  bytes: Uint8Array,
  { name, copies, supplied = [], host }: VerifyRequest,
): Promise<JobProgram> {
  const source = copies.program;
  const { program = new Uint8Array(), lacking = null } = claimedJob(bytes) ?? {};
  if (lacking === null)
    return {
      ran: program,
      supplied: undefined,
      copy: source && (await built(source, program, host)),
    };
  const file = (await source?.read()) ?? undefined;
  const claimed = claimedJob(bytes, [file, ...supplied])!;
  const ran = claimed.program;
  if (claimed.lacking !== null) {
    // A folder may still build it. If not, the audit says that another program was given.
    const copy =
      source && file === undefined
        ? await withEngineOf(lacking, await built(source, ran, host), host)
        : undefined;
    const offered = copy?.bytes ?? file ?? supplied[0];
    return { ran: claimedJob(bytes, [offered])!.program, supplied: offered, copy };
  }
  if (file === undefined || !sameBytes(file, ran))
    return { ran, supplied: ran, copy: source && (await built(source, ran, host)) };
  // A linked command does not prove which module it was made from.
  const copy = programOrigin(ran) === null ? { name: source!.name, bytes: ran } : undefined;
  const isSenders =
    copy === undefined ||
    /\.receipts?\.wasm$/.test(copy.name) ||
    `/${name}.wasm`.endsWith(`/${copy.name}`);
  return { ran, supplied: ran, copy, ...(isSenders && { sendersCopy: source!.name }) };
}

async function built(
  source: ProgramSource,
  ran: Uint8Array,
  host: VerifyHost,
): Promise<BuiltProgram> {
  if (programOrigin(ran) === null && programOutput(ran) !== 'kept')
    return source.build(ran, (module) => module);
  const { shims, keeper } = await host.linkedModules();
  return source.build(ran, (module) => keptLike(ran, linkedAgain(module, ran, shims), keeper));
}

/** A Python project is built with the current engine, but version 1 may have run it. */
async function withEngineOf(
  id: Cid,
  copy: FileContent,
  { python, signal }: VerifyHost,
): Promise<FileContent> {
  const recipe = programRecipe(copy.bytes);
  if (recipe === null || python === undefined || sameBytes(blobCid(copy.bytes), id)) return copy;
  return { ...copy, bytes: await python.buildProgram(recipe, 1, signal) };
}

export function compareProgramCopy(
  ran: Uint8Array,
  copy: BuiltProgram | undefined,
): CopyComparison {
  if (copy === undefined) return notCompared;
  if (recipesDiffer(ran, copy.bytes)) {
    const reason = 'the job ran a different program from yours';
    return { status: 'different', copy: copy.name, code: 'AUDIT_OTHER_PROGRAM', reason };
  }
  const { code, because } = compareProgram(ran, copy.bytes);
  if (code === null) return { status: 'same', copy: copy.name };
  const advice = copy.rebuilt && { where: otherBuildAdvice(copy.bytes, ran) };
  return { status: 'different', copy: copy.name, code, reason: because, ...advice };
}

export function programDependency(
  identity: ProgramIdentity,
  comparison: CopyComparison,
): Dependency {
  const isReleased = identity.bundled !== null;
  const isOtherBuild = 'code' in comparison && comparison.code === 'AUDIT_OTHER_BUILD';
  return {
    role: 'program',
    description: comparison.status === 'same' && !isReleased ? '' : programWords(identity),
    details: [
      ...(isOtherBuild ? ['another build, with the same source inside'] : []),
      `content id ${identity.id}`,
    ],
    give: 'program',
    ...(comparison.status === 'not-compared' && isReleased ? { status: 'released' } : comparison),
  };
}
