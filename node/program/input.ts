/** The input of a job: files, read one after the other and cut into items for its program. */
import { concatBytes } from '../../protocol/brand.ts';
import { Cutter } from '../../protocol/input/cut.ts';
import { InputError } from '../../protocol/input/error.ts';
import { isColumnForm, isNumberedForm, programForm } from '../../protocol/input/form.ts';
import { InputReader, linesOfFile } from '../../protocol/input/input.ts';
import { numberedItem } from '../../protocol/input/numbered.ts';
import { lineEnds } from '../../protocol/input/text.ts';
import { itemBytesMax, itemCountMax, parameterBytesMax } from '../../protocol/params.ts';
import { programManifest } from '../../protocol/wasm/manifest.ts';
import { ClientError } from './error.ts';
import { type PackedFile, unpacked } from './unpack.ts';

/** A file on a disk, in a page or in memory. It may be larger than the memory. */
export type InputFile = PackedFile & {
  /** Its path below the folder that was given, with slashes; the base name of a single file. */
  readonly name: string;
  /** Whether it was found in a folder or by a pattern, and not named itself. */
  readonly isFound?: boolean;
  /** Null for a stream. */
  readonly bytes: number | null;
  readonly open: (signal?: AbortSignal) => AsyncIterable<Uint8Array>;
  /** A range of it; absent for a stream. */
  readonly slice?: (start: number, end: number) => Promise<Uint8Array>;
};

/** For which job an input is read. */
export type InputOf = {
  /** The program's bytes. */
  readonly program: Uint8Array;
  readonly parameters: Uint8Array;
  readonly signal?: AbortSignal | undefined;
  /** Told of the bytes of each piece that was read from a file. */
  readonly onRead?: ((bytes: number) => void) | undefined;
};

/** An item, and where it begins: its line in its file, from 1, and its byte in all that was read. */
export type ReadItem = {
  readonly bytes: Uint8Array;
  /** 0 for an item that is a whole file. */
  readonly line: number;
  readonly start: number;
  /** The path of its file, where there are several. */
  readonly file?: string | undefined;
};

/** What is known once the input was read to its end. */
export type ReadInput = {
  /** Those of the job: a column that was named has its number. */
  readonly parameters: Uint8Array;
  /** What the submitter should know of the input. */
  readonly notes: readonly string[];
  /** Which line of a table was taken for its titles; null if the form does not decide that. */
  readonly reading: string | null;
  /** Whether the file was read into another form, so that bytes are not counted in it. */
  readonly isReformed: boolean;
  /** Bytes of the files. */
  readonly bytes: number;
};

export type JobInput = {
  readonly files: readonly InputFile[];
  /**
   * Hands over the items one by one, so that the input is never held whole. Ends early once `keep`
   * returns false.
   * @throws ClientError INPUT_EMPTY, InputError, ProgramError; what `keep` throws
   */
  readonly read: (job: InputOf, keep: (item: ReadItem) => Promise<unknown>) => Promise<ReadInput>;
};

/** Files in the form that the program declares. Each is cut by itself. */
export function filesInput(files: readonly InputFile[]): JobInput {
  return { files, read: (job, keep) => readFiles(files, job, keep) };
}

async function readFiles(
  files: readonly InputFile[],
  job: InputOf,
  keep: (item: ReadItem) => Promise<unknown>,
): Promise<ReadInput> {
  const form = programForm(job.program);
  if (isNumberedForm(form)) return readNumbered(files, job, keep, form.kind === 'files');
  const isReformed = form.kind !== 'bytes';
  const notes: string[] = [];
  let [count, start, bytes] = [0, 0, 0];
  let parameters: Uint8Array | null = null;
  let reading: string | null = null;
  let goesOn = true;
  for (const one of files) {
    const file = files.length > 1 ? one.path : undefined;
    const reader = new InputReader(job.program, job.parameters);
    let lines = 0;
    const keepAll = async (items: readonly Uint8Array[]): Promise<void> => {
      for (const item of items) {
        if (++count > itemCountMax)
          throw new InputError({ code: 'INPUT_TOO_MANY_ITEMS', itemCountMax });
        goesOn =
          (await keep({ bytes: item, line: reader.firstLine() + lines, start, file })) !== false;
        if (!goesOn) return;
        lines += linesOfFile(item, form);
        start += item.length;
      }
    };
    const before = count;
    const pieces = counted(one.open(job.signal), (length) => {
      bytes += length;
      job.onRead?.(length);
    });
    await naming(file, async () => {
      for await (const piece of isReformed ? unpacked(pieces, one) : pieces) {
        await keepAll(reader.push(piece));
        if (!goesOn) return;
      }
      await keepAll(reader.finish());
    });
    if (count === before) continue;
    notes.push(...reader.notes().map((note) => (file === undefined ? note : `${file}: ${note}`)));
    reading ??= reader.reading();
    const own = reader.parameters();
    parameters =
      parameters === null || !isColumnForm(form)
        ? own
        : agreed(parameters, own, form.digits, one.path);
    if (!goesOn) break;
  }
  if (parameters === null) throw new ClientError({ code: 'INPUT_EMPTY', path: pathsOf(files) });
  return { parameters, notes: fewNotes(notes), reading, isReformed, bytes };
}

/** Bytes as they are, not even unpacked: a command may be the one that unpacks them. */
async function readNumbered(
  files: readonly InputFile[],
  job: InputOf,
  keep: (item: ReadItem) => Promise<unknown>,
  hasPaths: boolean,
): Promise<ReadInput> {
  const { cut } = programManifest(job.program);
  const isWhole = hasPaths || cut.kind === 'whole';
  let [count, start, bytes] = [0, 0, 0];
  async function* partsOf(one: InputFile): AsyncGenerator<Uint8Array, void, undefined> {
    const cutter = new Cutter(isWhole ? { kind: 'whole' } : cut, true);
    const tell = (length: number): void => {
      bytes += length;
      job.onRead?.(length);
    };
    for await (const piece of counted(one.open(job.signal), tell)) yield* cutter.push(piece);
    const last = cutter.finish();
    yield* hasPaths ? [concatBytes(...last)] : last;
  }
  const keepAll = async (one: InputFile): Promise<boolean> => {
    const file = isWhole || files.length > 1 ? one.path : undefined;
    let line = isWhole ? 0 : 1;
    for await (const part of partsOf(one)) {
      if (count === itemCountMax)
        throw new InputError({ code: 'INPUT_TOO_MANY_ITEMS', itemCountMax });
      const item = numberedItem(count++, part, hasPaths ? one.name : undefined);
      if ((await keep({ bytes: item, line, start, file })) === false) return false;
      if (!isWhole) line += lineEnds(part);
      start += item.length;
    }
    return true;
  };
  for (const one of files) {
    const goesOn = await keepAll(one).catch((error: unknown) => {
      if (error instanceof InputError && error.code === 'INPUT_UNSPLITTABLE')
        error.message = `${isWhole ? '' : 'a line of '}${one.path} does not fit into an item of ${itemBytesMax / 2 ** 20} MiB`;
      throw error;
    });
    if (!goesOn) break;
  }
  if (count === 0) throw new ClientError({ code: 'INPUT_EMPTY', path: pathsOf(files) });
  return { parameters: job.parameters, notes: [], reading: null, isReformed: true, bytes };
}

export async function* counted(
  pieces: AsyncIterable<Uint8Array>,
  tell: (bytes: number) => void,
): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const piece of pieces) {
    tell(piece.length);
    yield piece;
  }
}

/** Runs the reading of one file, and puts its path before what is wrong with it. */
export async function naming<T>(path: string | undefined, read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    if (error instanceof InputError && path !== undefined)
      error.message = `${path}: ${error.message}`;
    throw error;
  }
}

/** The files of an input, for a message. */
export function pathsOf(files: readonly InputFile[]): string {
  const [{ path = '' } = {}, ...others] = files;
  return others.length === 0 ? path : `${path} and ${others.length} more`;
}

/** A folder may have the same to say of thousands of files. */
const noteCountMax = 20;

export function fewNotes(notes: readonly string[]): readonly string[] {
  const more = notes.length - noteCountMax;
  return more <= 0
    ? notes
    : [...notes.slice(0, noteCountMax), `and ${more} more notes of this kind`];
}

/** A job has one set of parameters: its files may differ only in their decimal places. */
function agreed(one: Uint8Array, other: Uint8Array, digits: string, path: string): Uint8Array {
  const [first, second] = [one, other].map((bytes) => {
    const { [digits]: places = 0, ...rest } =
      JSON.parse(new TextDecoder().decode(bytes) || '{}') ?? {};
    return { places, rest: JSON.stringify(rest) };
  });
  if (first!.rest === second!.rest) return second!.places > first!.places ? other : one;
  const reason =
    `${path} has its column or its titles in another place than the files before it ` +
    `(${second!.rest}, not ${first!.rest}): run it as a job of its own, or use \`anwansi sql\``;
  throw new InputError({ code: 'INPUT_HEADER', reason });
}

/** Bytes of a file in memory that are processed at once, so that a page stays responsive. */
const pieceBytes = 1024 * 1024;

/** What programs and pages have of a file. A stream can be read once. */
export type InputData = Uint8Array | Blob | AsyncIterable<Uint8Array>;

export function memoryFile(name: string, data: InputData): InputFile {
  if (!(data instanceof Uint8Array || data instanceof Blob))
    return { path: name, name, bytes: null, open: () => data };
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
