/** The input of a job: files that are read in sequence and split into items for its program. */

import { assert } from '../../protocol/assert.ts';
import { hex, unhex } from '../../protocol/bytes.ts';
import { InputError } from '../../protocol/input/error.ts';
import {
  isColumnForm,
  isNumberedForm,
  isTableForm,
  programForm,
} from '../../protocol/input/form.ts';
import { InputReader, linesOfFile, type TableWatcher } from '../../protocol/input/input.ts';
import { decompressedPath } from '../../protocol/input/numbered.ts';
import { itemBytesMax, itemCountMax, parameterBytesMax } from '../../protocol/params.ts';
import { programManifest } from '../../protocol/wasm/manifest.ts';
import { type PackedFile, unpacked } from './decompress.ts';
import { ClientError } from './error.ts';
import { cutLines, cutRows, type ItemLayout, type NumberedSummary } from './numbered-items.ts';

/** A file on disk, in a web page or in memory. It may be larger than the available memory. */
export type InputFile = PackedFile & {
  /** The path relative to the given folder, with forward slashes. For a single file, its base name. */
  readonly name: string;
  /** Whether the file was found in a folder or by a pattern, rather than named directly. */
  readonly isFound?: boolean;
  /** Null for a stream. */
  readonly bytes: number | null;
  readonly open: (signal?: AbortSignal) => AsyncIterable<Uint8Array>;
  /** Reads a byte range; absent for a stream. */
  readonly slice?: (start: number, end: number) => Promise<Uint8Array>;
};

/** The job for which an input is read. */
export type InputOf = {
  /** The program's bytes. */
  readonly program: Uint8Array;
  readonly parameters: Uint8Array;
  readonly signal?: AbortSignal | undefined;
  /** Called with the size of each chunk that is read from a file. */
  readonly onRead?: ((bytes: number) => void) | undefined;
};

/** An item and where it starts: the line in its file (from 1), and the byte offset in all data read. */
export type ReadItem = {
  readonly bytes: Uint8Array;
  /** 0 for an item that is a whole file. */
  readonly line: number;
  readonly start: number;
  /** The path of the item's file, if the input has several files. */
  readonly file?: string | undefined;
};

/** What is known after the whole input has been read. */
export type ReadInput = {
  /** The job's parameters, with a column name resolved to its number. */
  readonly parameters: Uint8Array;
  /** Notes about the input for the submitter. */
  readonly notes: readonly string[];
  /** Describes which line was taken as the header row; null if the form does not detect one. */
  readonly reading: string | null;
  /** Whether the file was converted to another form, so that byte offsets do not refer to it. */
  readonly isReformed: boolean;
  /** Total size of the files in bytes. */
  readonly bytes: number;
};

export type JobInput = {
  readonly files: readonly InputFile[];
  /**
   * Passes the items to `keep` one at a time, so that the whole input is never in memory. Stops early
   * if `keep` returns false.
   * @throws ClientError INPUT_EMPTY, InputError, ProgramError; any error that `keep` throws
   */
  readonly read: (job: InputOf, keep: (item: ReadItem) => Promise<unknown>) => Promise<ReadInput>;
  /** Produces the same items as `read`. */
  readonly cutter?: (job: InputOf) => FileCutter;
};

/** Receives an item and its line number. Return false to stop reading early. */
export type KeepItem = (bytes: Uint8Array, line: number, layout?: ItemLayout) => Promise<unknown>;

/**
 * Splits an input file by file, so that the items of a file can be cached for the next job.
 * @typeParam Summary - Other facts about a file that are known once it has been split, as plain JSON.
 */
export type FileCutter<Summary = unknown> = {
  /** The name of the form, and all settings that affect how any file is split into items. */
  readonly form: readonly [name: string, ...settings: unknown[]];
  /** Whether each item starts with an added line that is not in its file. */
  readonly isNumbered: boolean;
  /** A key for how the files taken so far affect the items of this file. */
  readonly context: (file: InputFile) => string;
  /** Splits the file that will be taken next. */
  cut(file: InputFile, keep: KeepItem): Promise<Summary>;
  take(file: InputFile, summary: Summary, items: number): void;
  /** Null if the job's items are not simply those of each file, so the files must be read together. */
  readonly finish: () => Omit<ReadInput, 'bytes'> | null;
};

/** Reads files in the form that the program declares. Each file is split separately. */
export function filesInput(files: readonly InputFile[]): JobInput {
  return cutterInput(files, (job) =>
    isNumberedForm(programForm(job.program)) ? numberedCutter(files, job) : formCutter(files, job),
  );
}

/** Reads files one after another with the given cutter. */
export function cutterInput(
  files: readonly InputFile[],
  cutter: (job: InputOf) => FileCutter,
): JobInput {
  const read: JobInput['read'] = async (job, keep) => {
    let count = 0;
    let start = 0;
    let bytes = 0;
    let shouldContinue = true;
    const onRead = (length: number): void => {
      bytes += length;
      job.onRead?.(length);
    };
    const cutting: FileCutter = cutter({ ...job, onRead });
    for (const one of files) {
      const before = count;
      const summary = await cutting.cut(one, async (item, line) => {
        if (++count > itemCountMax)
          throw new InputError({ code: 'INPUT_TOO_MANY_ITEMS', itemCountMax });
        const file = line === 0 || files.length > 1 ? one.path : undefined;
        shouldContinue = (await keep({ bytes: item, line, start, file })) !== false;
        start += item.length;
        return shouldContinue;
      });
      cutting.take(one, summary, count - before);
      if (!shouldContinue) break;
    }
    return { ...cutting.finish()!, bytes };
  };
  return { files, read, cutter };
}

type FormSummary = {
  readonly notes: readonly string[];
  readonly reading: string | null;
  /** The parameters in hexadecimal; null if the form does not change them. */
  readonly parameters: string | null;
};

export function formCutter(
  files: readonly InputFile[],
  job: InputOf,
  watch?: (file: InputFile) => TableWatcher,
): FileCutter<FormSummary> {
  const form = programForm(job.program);
  const isReformed = form.kind !== 'bytes';
  const named = ({ path }: InputFile) => (files.length > 1 ? path : undefined);
  const notes: string[] = [];
  let parameters: Uint8Array | null = null;
  let reading: string | null = null;
  const given = isTableForm(form) ? hex(job.parameters) : null;
  return {
    form: [form.kind, form, programManifest(job.program).cut, given],
    isNumbered: false,
    context: () => '',
    cut: async (file, keep) => {
      const reader = new InputReader(job.program, job.parameters, watch?.(file));
      let lines = 0;
      const keepAll = async (items: readonly Uint8Array[]): Promise<boolean> => {
        for (const item of items) {
          if ((await keep(item, reader.firstLine() + lines)) === false) return false;
          lines += linesOfFile(item, form);
        }
        return true;
      };
      const pieces = counted(file.open(job.signal), (length) => job.onRead?.(length));
      await naming(named(file), async () => {
        for await (const piece of isReformed ? unpacked(pieces, file) : pieces)
          if (!(await keepAll(reader.push(piece)))) return;
        await keepAll(reader.finish());
      });
      const own = given === null ? null : hex(reader.parameters());
      return { notes: reader.notes(), reading: reader.reading(), parameters: own };
    },
    take: (file, summary, items) => {
      if (items === 0) return;
      const path = named(file);
      notes.push(...summary.notes.map((note) => (path === undefined ? note : `${path}: ${note}`)));
      reading ??= summary.reading;
      const own = summary.parameters === null ? job.parameters : unhex(summary.parameters)!;
      parameters =
        parameters === null || !isColumnForm(form)
          ? own
          : agreed(parameters, own, form.digits, file.path);
    },
    finish: () => {
      if (parameters === null) throw new ClientError({ code: 'INPUT_EMPTY', path: pathsOf(files) });
      return { parameters, notes: fewNotes(notes), reading, isReformed };
    },
  };
}

/** Decompresses only if the form says so, because the command itself may expect compressed bytes. */
export function numberedCutter(
  files: readonly InputFile[],
  job: InputOf,
): FileCutter<NumberedSummary> {
  const form = programForm(job.program);
  assert(isNumberedForm(form), 'the items are numbered');
  const { cut } = programManifest(job.program);
  let count = 0;
  let filesLeft = files.length;
  let header: string | null = null;
  return {
    form: form.header || form.decompress ? [form.kind, cut, form] : [form.kind, cut],
    isNumbered: true,
    context: ({ name }) =>
      form.header ? `${count} ${filesLeft === 1} ${header}` : `${count} ${name}`,
    cut: async (file, keep) => {
      const raw = counted(file.open(job.signal), (length) => job.onRead?.(length));
      const pieces = form.decompress ? unpacked(raw, file) : raw;
      const place = { cut, index: count, isLast: filesLeft === 1 };
      const isWhole = form.kind === 'files' || cut.kind === 'whole';
      try {
        if (form.header)
          return await naming(file.path, () => cutRows(pieces, { ...place, header }, keep));
        const path = form.decompress ? decompressedPath(file.name) : file.name;
        await cutLines(pieces, { ...place, path: form.kind === 'files' ? path : undefined }, keep);
        return null;
      } catch (error) {
        if (error instanceof InputError && error.code === 'INPUT_UNSPLITTABLE')
          error.message = `${isWhole ? '' : 'a line of '}${file.path} does not fit into an item of ${itemBytesMax / 2 ** 20} MiB`;
        throw error;
      }
    },
    take: (_, summary, items) => {
      count += items;
      filesLeft -= 1;
      header ??= summary?.header ?? null;
    },
    finish: () => {
      if (count === 0) throw new ClientError({ code: 'INPUT_EMPTY', path: pathsOf(files) });
      return { parameters: job.parameters, notes: [], reading: null, isReformed: true };
    },
  };
}

export async function* counted(
  pieces: AsyncIterable<Uint8Array>,
  report: (bytes: number) => void,
): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const piece of pieces) {
    report(piece.length);
    yield piece;
  }
}

/** Calls `read` for one file, and prefixes the message of any input error with the file's path. */
export async function naming<T>(path: string | undefined, read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    if (error instanceof InputError && path !== undefined)
      error.message = `${path}: ${error.message}`;
    throw error;
  }
}

/** Names the files of an input, for use in a message. */
export function pathsOf(files: readonly InputFile[]): string {
  const [{ path = '' } = {}, ...others] = files;
  return others.length === 0 ? path : `${path} and ${others.length} more`;
}

/** Limits the notes, because thousands of files in a folder may produce the same note. */
const noteCountMax = 20;

export function fewNotes(notes: readonly string[]): readonly string[] {
  const more = notes.length - noteCountMax;
  return more <= 0
    ? notes
    : [...notes.slice(0, noteCountMax), `and ${more} more notes of this kind`];
}

/** A job has one set of parameters, so its files may differ only in their decimal places. */
function agreed(one: Uint8Array, other: Uint8Array, digits: string, path: string): Uint8Array {
  const parsed = (bytes: Uint8Array) => {
    const { [digits]: places = 0, ...rest } =
      JSON.parse(new TextDecoder().decode(bytes) || '{}') ?? {};
    return { places, rest: JSON.stringify(rest) };
  };
  const first = parsed(one);
  const second = parsed(other);
  if (first.rest === second.rest) return second.places > first.places ? other : one;
  const reason =
    `${path} has its column or its header row in a different position from the files before it ` +
    `(${second.rest}, not ${first.rest}): run it as a job of its own, or use \`anwansi sql\``;
  throw new InputError({ code: 'INPUT_HEADER', reason });
}

/** Bytes of an in-memory file that are processed at a time, so that a web page stays responsive. */
const pieceBytes = 1024 * 1024;

/** The ways in which programs and web pages can supply a file. A stream can be read only once. */
export type InputData = Uint8Array | Blob | AsyncIterable<Uint8Array>;

export function memoryFile(name: string, data: InputData): InputFile {
  if (!(data instanceof Uint8Array || data instanceof Blob))
    return { path: name, name, bytes: null, open: () => byteChunks(name, data) };
  const bytes = data instanceof Blob ? data.size : data.length;
  const slice = async (start: number, end: number): Promise<Uint8Array> =>
    data instanceof Blob
      ? new Uint8Array(await data.slice(start, end).arrayBuffer())
      : data.subarray(start, end);
  async function* open(): AsyncGenerator<Uint8Array, void, undefined> {
    for (let at = 0; at < bytes; at += pieceBytes) yield await slice(at, at + pieceBytes);
  }
  return { path: name, name, bytes, open, slice };
}

/** Rejects strings instead of encoding them: those from `readline` have lost their line breaks. */
async function* byteChunks(
  path: string,
  stream: AsyncIterable<Uint8Array | string>,
): AsyncGenerator<Uint8Array, void, undefined> {
  const reason = 'the stream yields strings; pass a stream of bytes, without an encoding';
  for await (const chunk of stream) {
    if (typeof chunk === 'string')
      throw new ClientError({ code: 'INPUT_UNREADABLE', path, reason });
    yield chunk;
  }
}

/** Checks that parameters are JSON; they are never parsed for the program. @throws ClientError */
export function checkParameters(text: string): Uint8Array {
  const bytes = new TextEncoder().encode(text);
  if (bytes.length > parameterBytesMax)
    throw new ClientError({
      code: 'PARAMETERS_TOO_LONG',
      bytes: bytes.length,
      bytesMax: parameterBytesMax,
    });
  if (text === '') return bytes;
  try {
    JSON.parse(text);
  } catch (cause) {
    const reason = (cause as Error).message;
    throw new ClientError({ code: 'PARAMETERS_NOT_JSON', reason }, { cause });
  }
  return bytes;
}
