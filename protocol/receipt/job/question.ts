/**
 * What a job asked: its program, parameters and input, compared with the reader's own copies.
 *
 * A program is identified only by its content id. Its name and version are unverified claims of its
 * author.
 */
import { mark } from '../../assert.ts';
import { hex, sameBytes } from '../../bytes.ts';
import { unlessThrown } from '../../errors.ts';
import { programForm } from '../../input/form.ts';
import type { Job } from '../../job/job.ts';
import { blobCid, formatCid } from '../../merkle/blob.ts';
import { listRoot } from '../../merkle/list.ts';
import { ProgramError } from '../../wasm/error.ts';
import { programManifest } from '../../wasm/manifest.ts';
import { isSameSource, programSource } from '../../wasm/source.ts';
import { type Check, type CheckOutcome, cannotTell, holds } from '../verdict.ts';

/**
 * The example programs of every release, by content id. A new build adds a row; rows are never removed.
 */
const bundledPrograms: ReadonlyMap<string, string> = new Map([
  ['bafkreiepyrorycqvpuhwzfxakwvjg56ajmo53kcpcofb7qst4ubtrizasi', 'matmul 1.0.0'],
  ['bafkreicwfpcdwvcb7euud7rrsues4fojrhpsy3wtrcom3mv3roewxkhj5q', 'matmul 2.0.0'],
  ['bafkreihglcgs4cq5ac66jafuegpssoz4cwg2lrzkt6xxvdx3zzvrsyjxma', 'matmul-masked 1.0.0'],
  ['bafkreidrgohdizjeniog6rvshprxgurthecdcdnzwsnwy4dajikx2aismq', 'mean 1.0.1'],
  ['bafkreihy5portbrk7334vgecdvz3riou6e6lhagkng4zaznhk7mrjw2n6e', 'mean 2.0.0'],
  ['bafkreifqtvo6ghhyvw3jfdrtdfpj23siileiada3tgjuiyggpg25woqgf4', 'mean 3.0.0'],
  ['bafkreie5etsgy5yx32qifqscyt72u2ijdku6jo6plfwjzxstzj7xeberm4', 'mean-c 1.0.1'],
  ['bafkreihu3gnz42oavv4c6fdgds2ymvylo7g5iqoxjgxegdzm6cgl2zt7xu', 'mean-c 2.0.0'],
  ['bafkreiabgupbcuex5zkzbaxzp7zaz7qbu35cvkvlovflvvjuvsyad4t2du', 'mean-c 3.0.0'],
  ['bafkreibvtqfxezhe5di2bxvh65vj3vo756pt57lpwkumlayt4uncnogh7y', 'montecarlo 1.0.0'],
  ['bafkreig7y7ie3tb2bswb2qsor454l3e7inhnqqsonal2ncaywmi3ubt5bm', 'nqueens 1.0.0'],
  ['bafkreiborjmayznuv7pniftxpxz7dawjiu7hd2uklszzcwexjxupzkdpcy', 'nqueens-as 1.0.0'],
  ['bafkreifur7nboz445fsjwraz5ok77iik74fmsnubv2eztavfl5rpto4isi', 'primes 1.0.0'],
  ['bafkreiczfiaxenh4kwlqkaoyi45zzxsebffz54uacroo3ed5jbvwhc37xa', 'topwords 1.0.0'],
  ['bafkreienevtv3y6ey3pulw3kirbcrjlr4s3ipgqlu4qz57f3beq4d5igly', 'topwords 2.0.0'],
  ['bafkreiean7w7kwglm6psplm62ddr5dyufpdhwzzga75zx64kgerrh4dzrm', 'wordcount 1.0.0'],
  ['bafkreie6jnndru32emhuvq5ykbgj4l263zkhnwjt5j3xpwxueqd5grk46e', 'wordcount 2.0.0'],
]);

/** The reader's input: the content ids of the items into which the job's program splits it. */
export type InputCopy =
  | { readonly cids: readonly Uint8Array[]; readonly notes?: readonly string[] }
  /** Why the copy cannot be the input, for example because the program cannot read it. */
  | { readonly refusal: string };

export type ProgramIdentity = {
  /** The content id. */
  readonly id: string;
  /** Name and version, if the program ships with a release of Anwansi; otherwise null. */
  readonly bundled: string | null;
  /** The name that the program declares, which proves nothing. */
  readonly name: string;
  readonly version: string;
};

/** The program, parameters and input of a job, compared with the reader's copies. */
export type Question = {
  readonly program: ProgramIdentity & {
    /** How it compares with the reader's copy; null if the reader supplied none. */
    readonly comparison: 'same' | 'other-build' | 'other' | null;
  };
  readonly parameters: Uint8Array;
  readonly input: {
    readonly items: number;
    /** The Merkle root of the item list, in hexadecimal; null if the program generates its items. */
    readonly root: string | null;
    readonly comparison: 'same' | 'other' | null;
    /** Notes on how the reader's copy was read, such as rows that were not passed to the program. */
    readonly notes: readonly string[];
  };
  /** Chain time at which the job ended, in milliseconds since 1970. */
  readonly timeMs: number;
};

/** The question of a job, with a finding for each copy that the reader supplied. */
export function questionOf(
  job: Job,
  program: Uint8Array,
  timeMs: number,
  copies: { readonly input?: InputCopy | undefined; readonly program?: Uint8Array | undefined },
  report: <T>(check: Check, ruling: CheckOutcome<T>) => T | null,
  identity: ProgramIdentity = identify(program),
): Question {
  const { input, parameters } = job;
  return {
    program: {
      ...identity,
      comparison: copies.program
        ? report('same-program', compareProgram(program, copies.program))
        : null,
    },
    parameters,
    input: {
      items: input.items,
      root: input.kind === 'generated' ? null : hex(input.root),
      comparison: copies.input ? report('same-input', compareInput(job, copies.input)) : null,
      notes: (copies.input && 'cids' in copies.input && copies.input.notes) || [],
    },
    timeMs,
  };
}

/** Identifies a program. Accepts any bytes, even if they are not a valid module. */
export function identify(program: Uint8Array): ProgramIdentity {
  const id = formatCid(blobCid(program));
  const { name = '', version = '' } =
    unlessThrown(ProgramError, () => programManifest(program)) ?? {};
  return { id, bundled: bundledPrograms.get(id) ?? null, name, version };
}

/** Whether two programs are releases of one example. */
export function isSameExample(one: Uint8Array, other: Uint8Array): boolean {
  const first = identify(one);
  const second = identify(other);
  return first.bundled !== null && second.bundled !== null && first.name === second.name;
}

/** The source embedded in a program, or null. Accepts any bytes. */
export function sourceOf(program: Uint8Array): ReturnType<typeof programSource> {
  return unlessThrown(ProgramError, () => programSource(program));
}

/** @see spec/protocol/receipt.md V83 */
export function compareProgram(
  program: Uint8Array,
  copy: Uint8Array,
): CheckOutcome<Question['program']['comparison']> {
  mark('V83');
  if (sameBytes(program, copy)) return holds('the job ran your program', 'same');
  const carried = sourceOf(program);
  const given = sourceOf(copy);
  const inputRule = (bytes: Uint8Array): string =>
    JSON.stringify(
      unlessThrown(ProgramError, () => [programManifest(bytes).cut, programForm(bytes)]),
    );
  const readsAlike = inputRule(program) === inputRule(copy);
  if (carried !== null && given !== null && readsAlike && isSameSource(carried, given)) {
    const what = carried.isWhole && given.isWhole ? 'source' : 'functions';
    const because = `the job's program embeds the same ${what} as yours, but is a different build`;
    return cannotTell('AUDIT_OTHER_BUILD', because, 'other-build');
  }
  const was = identify(program).bundled;
  const is = identify(copy).bundled;
  const which = was !== null && is !== null ? `: ${was}, not ${is}` : '';
  const because = `the job ran a different program from yours${which}`;
  return cannotTell('AUDIT_OTHER_PROGRAM', because, 'other');
}

/** Whether these are the content ids of the items of a job. */
export function isInputOf({ input }: Job, cids: readonly Uint8Array[]): boolean {
  if (input.kind === 'generated') return false;
  return cids.length === input.items && sameBytes(listRoot(cids), input.root);
}

/** @see spec/protocol/receipt.md V82 */
function compareInput(job: Job, copy: InputCopy): CheckOutcome<Question['input']['comparison']> {
  mark('V82');
  const other = (because: string) => cannotTell('AUDIT_OTHER_INPUT', because, 'other' as const);
  if (job.input.kind === 'generated') return other('you supplied an input, but the job had none');
  if ('refusal' in copy)
    return other(`your input cannot be read as the job's input: ${copy.refusal}`);
  return isInputOf(job, copy.cids)
    ? holds('the job ran on your input', 'same')
    : other("your input differs from the job's input");
}
