/** Calls the loops of programs/runtime/rows/, which use SIMD. A view of their memory is valid until the next call. */
import type { TextSurvey } from '../../../protocol/input/text.ts';
import { compileModule, engine } from '../../sandbox/executor/engine.ts';
import { kernelBase64 } from './kernel-bytes.ts';

type RowKernel = Readonly<
  Record<'survey' | 'split' | 'locate' | 'narrow', (...numbers: number[]) => number>
> & {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): number };
};

/** The address of a call's settings, above the stack. The input and the output follow them. */
const settingsAt = 4_096;
const pageBytes = 65_536;
const padded = (bytes: number): number => (bytes + 127) & ~63;

let instance: RowKernel | undefined;

type KernelCall = {
  readonly kernel: RowKernel;
  readonly settings: DataView;
  readonly inputAt: number;
  readonly outputAt: number;
};

function load(input: Uint8Array, settingsBytes: number, outputBytes: number): KernelCall {
  if (instance === undefined) {
    const bytes = Uint8Array.from(atob(kernelBase64), (character) => character.charCodeAt(0));
    instance = new engine.Instance(compileModule(bytes), {}).exports as unknown as RowKernel;
  }
  const { memory } = instance;
  const inputAt = settingsAt + padded(settingsBytes);
  const outputAt = inputAt + padded(input.length);
  const lacking = outputAt + padded(outputBytes) - memory.buffer.byteLength;
  if (lacking > 0) memory.grow(Math.ceil(lacking / pageBytes));
  new Uint8Array(memory.buffer).set(input, inputAt);
  return { kernel: instance, settings: new DataView(memory.buffer, settingsAt), inputAt, outputAt };
}

export type SimpleSplitter = {
  readonly out: Uint8Array;
  /** Continues at these offsets of the text and of `out`, up to the first record that is not simple. */
  readonly split: (
    read: number,
    written: number,
  ) => Readonly<Record<'read' | 'written' | 'lines', number>>;
};

export function simpleSplitter(
  text: Uint8Array,
  outBytes: number,
  delimiter: number,
  quote: number,
): SimpleSplitter {
  const { kernel, settings, inputAt, outputAt } = load(text, 12, outBytes);
  return {
    out: new Uint8Array(kernel.memory.buffer, outputAt, outBytes),
    split: (read, written) => {
      settings.setUint32(0, inputAt + read, true);
      settings.setUint32(4, outputAt + written, true);
      settings.setUint32(8, 0, true);
      kernel.split(settingsAt, inputAt + text.length, delimiter, quote);
      return {
        read: settings.getUint32(0, true) - inputAt,
        written: settings.getUint32(4, true) - outputAt,
        lines: settings.getUint32(8, true),
      };
    },
  };
}

function select(
  name: 'locate' | 'narrow',
  rows: Uint8Array,
  needed: readonly boolean[],
  outputBytes: number,
): Uint8Array {
  const { kernel, settings, inputAt, outputAt } = load(rows, 8 * needed.length + 12, outputBytes);
  const columns = [...needed.keys()].filter((at) => needed[at]);
  for (const [at, number] of [needed.length, columns.length, ...columns].entries())
    settings.setUint32(4 * at, number, true);
  const end = kernel[name](settingsAt, inputAt, inputAt + rows.length, outputAt);
  return new Uint8Array(kernel.memory.buffer, outputAt, end - outputAt);
}

/** For each row with exactly these columns: the offsets of its start, its line feed and its needed cells. */
export function locateCells(rows: Uint8Array, needed: readonly boolean[]): Int32Array {
  const rowCountMax = Math.ceil(rows.length / needed.length);
  const { buffer, byteOffset, length } = select(
    'locate',
    rows,
    needed,
    4 * rowCountMax * (2 + needed.length),
  );
  return new Int32Array(buffer, byteOffset, length / 4);
}

/** The rows with only their needed cells filled. */
export function narrowRows(rows: Uint8Array, needed: readonly boolean[]): Uint8Array {
  return select('narrow', rows, needed, rows.length);
}

/** The memory grows with the largest input, and never shrinks. */
export const chunkBytesMax = 4 * 1024 * 1024;

export function surveyText(text: Uint8Array): TextSurvey {
  let lines = 0;
  let isAscii = true;
  for (let at = 0; at < text.length; at += chunkBytesMax) {
    const chunk = text.subarray(at, at + chunkBytesMax);
    const { kernel, inputAt } = load(chunk, 0, 0);
    const found = kernel.survey(inputAt, inputAt + chunk.length);
    lines += found >> 1;
    isAscii &&= found % 2 === 0;
  }
  return { lines, isAscii };
}
