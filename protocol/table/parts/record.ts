/** The record of a call: what it read and what it returned. A serial run can use it in place of the call. */
import { mark } from '../../assert.ts';
import { utf8 } from '../../bytes.ts';
import { unlessThrown } from '../../errors.ts';
import { InvalidRow, textOfBytes } from '../row.ts';
import type { CallTrace, TransactCall } from '../transact/message.ts';

/** The SHA-256 of an answer, in hexadecimal. A sandbox cannot load a library for it, so its host provides it. */
export type AnswerDigest = (answer: Uint8Array) => string;

/** The line of a call that has no record. */
export const noRecord = '';

/** A request is a key or a range, as in the program's import. */
type RecordedRead = readonly [request: unknown, digest: string];
type CallRecord = readonly [fuel: number, output: string, reads: readonly RecordedRead[]];

/** A line of JSON, or `noRecord`. @see spec/protocol/parts.md PT3 */
export function recordOf({ reply, reads }: CallTrace, digestOf: AnswerDigest): string {
  mark('PT3');
  const output = reply && unlessThrown(InvalidRow, () => textOfBytes(reply.value));
  if (reply === null || output === null) return noRecord;
  const recorded = reads.map((read): RecordedRead => {
    if (read.kind === 'row') return [read.key, digestOf(utf8(read.value))];
    const { prefix, from, limit } = read.query;
    return [[prefix, from, limit], digestOf(utf8(`[${read.lines.join()}]`))];
  });
  return JSON.stringify([Number(reply.fuel), output, recorded] satisfies CallRecord);
}

/** Null unless the line has the form of a record. Only a lane of liars can certify any other line. */
function parseRecord(line: string): CallRecord | null {
  const found: unknown = unlessThrown(SyntaxError, () => JSON.parse(line));
  if (!Array.isArray(found)) return null;
  const [fuel, output, reads] = found as unknown[];
  const isRecord =
    Number.isSafeInteger(fuel) &&
    (fuel as number) >= 0 &&
    typeof output === 'string' &&
    Array.isArray(reads) &&
    reads.every((read) => Array.isArray(read) && read.length === 2);
  return isRecord ? (found as unknown as CallRecord) : null;
}

/**
 * A call that first tries a record.
 *
 * Up to the first answer that differs, the real call makes the same requests. A message pays for each of them
 * once, so trying a record changes neither the message's cost nor its outcome.
 * @param digestOf - Null to accept any answer, in a run that only learns which rows are needed.
 * @see spec/protocol/parts.md PT4
 */
export function reusing(
  line: string,
  digestOf: AnswerDigest | null,
  call: TransactCall,
): TransactCall {
  if (line === noRecord) return call;
  return (input, limit, read) => {
    const record = parseRecord(line);
    if (record === null) return call(input, limit, read);
    mark('PT4');
    const [fuel, output, reads] = record;
    const isUnchanged = ([request, digest]: RecordedRead): boolean => {
      const answer = read(utf8(JSON.stringify(request)));
      return answer !== null && (digestOf === null || digestOf(answer) === digest);
    };
    return BigInt(fuel) <= limit && reads.every(isUnchanged)
      ? { kind: 'ok', value: utf8(output), fuel: BigInt(fuel) }
      : call(input, limit, read);
  };
}
