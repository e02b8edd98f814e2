/**
 * What a job asked: its program, parameters and input, compared with the reader's own copies.
 *
 * A program is identified only by its content id. Its name and version are unverified claims of its
 * author.
 */
import { mark } from '../../assert.ts';
import { hex, sameBytes } from '../../bytes.ts';
import { programForm } from '../../input/form.ts';
import type { Job } from '../../job/job.ts';
import { blobCid, formatCid } from '../../merkle/blob.ts';
import { listRoot } from '../../merkle/list.ts';
import { ProgramError } from '../../wasm/error.ts';
import { programManifest } from '../../wasm/manifest.ts';
import { isSameSource, programSource } from '../../wasm/source.ts';
import { type Check, type CheckOutcome, cannotTell, holds } from '../verdict.ts';
import { bundledPrograms } from './example-programs.ts';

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
  const { name = '', version = '' } = ifModule(() => programManifest(program)) ?? {};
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
  return ifModule(() => programSource(program));
}

function ifModule<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof ProgramError) return null;
    throw error;
  }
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
    JSON.stringify(ifModule(() => [programManifest(bytes).cut, programForm(bytes)]));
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
