/** Reads the message that a program left in its memory before it trapped, for error messages only. */
import { depthLimit } from '../../../protocol/wasm/outcome.ts';
import { type Exports, engine, type Global } from './engine.ts';

/**
 * The exported global that points to two 32-bit numbers: the address and length of a UTF-8 string.
 * Length 0 means that there is no message.
 */
const messageExport = 'trap_message';
/**
 * The exported function that returns such a string as `pointer << 32 | length`. It is called after a
 * failure, so that an interpreter can report the line at which its program ran out of fuel.
 */
const explainExport = 'explain_trap';
/** The exported function that returns, in the same way, the lines that a transaction has logged. */
const logExport = 'explain_log';
export const logBytesMax = 4_096;
/** Fuel for those functions: some tens of milliseconds at most. */
const explainFuel = 2n ** 26n;
/** Maximum length of a message, in bytes; the rest is left out. */
const messageBytesMax = 1_024;

/** The message of a program that trapped, such as that of a panic; empty if it left none. */
export function trapMessage({ memory, [messageExport]: global }: Exports): string {
  if (!(global instanceof engine.Global) || !(memory instanceof engine.Memory)) return '';
  const { buffer } = memory;
  const place = addressOf(global);
  if (place === null || place + 8 > buffer.byteLength) return '';
  const view = new DataView(buffer, place, 8);
  return oneLine(textAt(buffer, view.getUint32(0, true), view.getUint32(4, true), messageBytesMax));
}

/** An instance's fuel and depth counters, which are restored afterwards. */
type Counters = { readonly fuel: Global; readonly depth: Global };

/** A program's own failure message, from its function or its global; empty if there is none. */
export function failureMessage(exports: Exports, counters: Counters): string {
  if (typeof exports[explainExport] !== 'function') return trapMessage(exports);
  return oneLine(returnedText(exports, explainExport, counters, messageBytesMax));
}

/** What a transaction has logged. */
export function loggedLines(exports: Exports, counters: Counters): readonly string[] {
  const text = returnedText(exports, logExport, counters, logBytesMax).trimEnd();
  return text === '' ? [] : text.split('\n').map(oneLine);
}

/** Empty if the function is missing or fails. */
function returnedText(
  { memory, ...exports }: Exports,
  name: string,
  { fuel, depth }: Counters,
  bytesMax: number,
): string {
  const explain = exports[name];
  if (typeof explain !== 'function' || !(memory instanceof engine.Memory)) return '';
  const fuelLeft = fuel.value;
  const depthLeft = depth.value;
  [fuel.value, depth.value] = [explainFuel, depthLimit];
  try {
    const text: unknown = explain();
    if (typeof text !== 'bigint') return '';
    const start = Number(BigInt.asUintN(32, text >> 32n));
    const length = Number(BigInt.asUintN(32, text));
    return textAt(memory.buffer, start, length, bytesMax);
  } catch {
    // It failed again: then there is no message.
    return '';
  } finally {
    [fuel.value, depth.value] = [fuelLeft, depthLeft];
  }
}

function textAt(buffer: ArrayBufferLike, start: number, length: number, bytesMax: number): string {
  if (start + length > buffer.byteLength) return '';
  return new TextDecoder().decode(
    new Uint8Array(buffer, start, Math.min(length, bytesMax)).slice(),
  );
}

/** Removes escape sequences and bidirectional marks, because the program is untrusted. */
function oneLine(text: string): string {
  return text.replace(/[\p{Cc}\p{Cf}\u2028\u2029]+/gu, ' ').trim();
}

function addressOf(global: Global): number | null {
  try {
    return typeof global.value === 'number' ? global.value >>> 0 : null;
  } catch {
    // JavaScript cannot read a vector global.
    return null;
  }
}
