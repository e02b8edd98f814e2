/** The functions of programs/runtime/javascript/native/native.c, for a definition's source. */
import { compareBytes, utf8 } from '../../../protocol/bytes.ts';

/** Answers a request of a transaction's import. */
export type RowReader = (request: string) => string;

type NativeArguments =
  | [request: string]
  | [a: string, b: string]
  | [request: string, limit: number, removedMax: number, timeAt: number, keptFromMs: number];

const scannedBytesMax = 330 * 1024;

const numberAt = (text: string): number => Number(/^\d{0,16}/.exec(text)![0]);

function timeOf(value: unknown): number {
  const [, rest = ''] = /^\{"(?:[^"\\]|\\.)*":(.{0,16})/.exec(JSON.stringify(value)) ?? [];
  return numberAt(rest);
}

export function nativeOf(
  read: RowReader,
): (...given: NativeArguments) => string | number | undefined {
  return (...given) => {
    // A number selects a shortcut. All of them decline, so the source is the reference for their results.
    if (typeof given[0] === 'number') return undefined;
    if (given.length === 1) return timeOf(JSON.parse(read(given[0])));
    if (given.length === 2) return compareBytes(utf8(given[0]), utf8(given[1]));
    const [request, limit, removedMax, timeAt, keptFromMs] = given;
    const lines: string[] = [];
    let bytes = 0;
    for (const [at, [key, value]] of (JSON.parse(read(request)) as [string, unknown][]).entries()) {
      const timeMs = timeAt === 0 ? timeOf(value) : numberAt(key.slice(timeAt));
      if (timeMs < keptFromMs) lines.push(`=${JSON.stringify([key, null])}\n`);
      bytes += 1 + utf8(JSON.stringify([key, value])).length;
      if (at + 1 === limit || lines.length === removedMax || bytes > scannedBytesMax)
        return lines.join('') + JSON.stringify(key);
    }
    return lines.join('');
  };
}
