/** Runs one file format of the reader by itself, and records what it reports. */
import { jsonRows } from '../../../node/engines/reader/json.ts';
import { parquetRows } from '../../../node/engines/reader/parquet/parquet.ts';
import type {
  CellWriter,
  FormatContext,
  RowChunks,
  SeekableFile,
} from '../../../node/engines/reader/source.ts';
import { utf8 } from '../../../protocol/bytes.ts';

export type Recorded = {
  readonly names: string[];
  /** Each cell is its kind and its value, such as `decimal 1.50`. */
  readonly rows: (string | null)[][];
  readonly notes: string[];
};

export function seekable(bytes: Uint8Array): SeekableFile {
  return { bytes: bytes.length, slice: async (start, end) => bytes.subarray(start, end) };
}

async function recorded(
  read: (source: FormatContext) => RowChunks,
  needed?: readonly string[],
): Promise<Recorded> {
  const { names, rows, notes }: Recorded = { names: [], rows: [], notes: [] };
  const cell = (kind: string) => (value: unknown) => JSON.stringify(`${kind} ${value}`);
  const writerOf = (given: string, at: number, all: readonly string[]): CellWriter => {
    const name = all.indexOf(given) === at ? given : `${given}_${at + 1}`;
    if (!names.includes(name)) names.push(name);
    return {
      index: names.indexOf(name),
      string: cell('string'),
      nested: cell('string'),
      number: cell('number'),
      decimal: cell('decimal'),
      real: cell('real'),
      boolean: cell('boolean'),
      stored: () => {},
      exported: () => {},
      unreadable: (reason) => void notes.push(`${name} ${reason}`),
    };
  };
  const chunks = read({
    path: 'file',
    writersOf: (given) => given.map(writerOf),
    isNeeded: (index) => needed?.includes(names[index]!) ?? true,
    startRow: () => {},
    note: (text) => void notes.push(text),
    lose: (_, text) => void notes.push(text),
  });
  for await (const chunk of chunks)
    for (const line of new TextDecoder().decode(chunk).split('\n').slice(0, -1))
      rows.push(line.split('\t').map((text) => JSON.parse(text || 'null')));
  return { names, rows, notes };
}

export function readParquet(bytes: Uint8Array, needed?: readonly string[]): Promise<Recorded> {
  return recorded((source) => parquetRows(seekable(bytes), source), needed);
}

export function readJson(text: string, chunkBytes = 2 ** 20): Promise<Recorded> {
  const bytes = utf8(text);
  async function* chunks(): RowChunks {
    for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes);
  }
  return recorded((source) => jsonRows(chunks(), source));
}

/** The code and message of a promise's error, or `read` if there is none. */
export function outcomeOf(reading: Promise<unknown>): Promise<string> {
  return reading.then(
    () => 'read',
    (error) => `${error.detail?.code} ${error.message}`,
  );
}
