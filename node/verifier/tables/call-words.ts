/**
 * Splits a call into the terms of a definition: its operation, input, id and result.
 *
 * No proof shows that a program is a definition. So only the exact forms of `node/definition/program.ts` are
 * recognized, and the terms include every field of the message and the reply.
 */
import { unlessThrown } from '../../../protocol/errors.ts';
import { parseJson } from '../../../protocol/json.ts';
import { readSignedReply } from '../../../protocol/receipt/table/signed-outcome.ts';
import { InvalidRow, parseJsonText, valueText } from '../../../protocol/table/row.ts';
import type { ScheduleOrigin } from './schedule-origin.ts';

/** `input`, `result` and `signed` are JSON. */
export type CallWords = {
  readonly operation: string;
  /** Null if the call has none. */
  readonly input: string | null;
  readonly id: string | null;
  /** When the caller says that it chose the id. */
  readonly createdMs: number | null;
  /** For a signed request: its fields other than the input. `readSignedReply` has its signer and its reason. */
  readonly signed: string | null;
  /** Null if the call was refused or has failed. */
  readonly result: string | null;
  /** The reply is that of an earlier call with the same id or request, so this call changed nothing. */
  readonly repeated: boolean;
};

/** The message and the reply are JSON. The reply is null if the call had no effect. */
type TextCall = { readonly key: string; readonly message: string; readonly reply: string | null };
type CallFields = Readonly<Record<string, unknown>>;

const isObject = (value: unknown): value is CallFields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
const namesOf = (value: CallFields): string => JSON.stringify(Object.keys(value).sort());
const has = (value: CallFields, ...names: string[]): boolean =>
  namesOf(value) === JSON.stringify(names.sort());
const textOf = (value: unknown): string | null => (value === undefined ? null : valueText(value));

/** The origin stands for two of these fields, and two only limit the calls that follow. A repetition stays whole. */
function withoutOrigin(sent: unknown, { kind }: ScheduleOrigin): unknown {
  const {
    scheduled: _id,
    scanned: _scan,
    left: _left,
    isSigned: _is,
    meantMs: _ms,
    ...rest
  } = Object(sent);
  return kind === 'repetition' ? sent : rest;
}

/** Returns null for any other form. Show the key, the message and the reply then. */
export function callWords(
  { key, message, reply }: TextCall,
  origin: ScheduleOrigin | null = null,
): CallWords | null {
  const sent = origin === null ? parseJson(message) : withoutOrigin(parseJson(message), origin);
  const answer = reply === null ? {} : parseJson(reply);
  if (!isObject(sent) || !isObject(answer)) return null;
  const { repeated, hasBigints, ...end } = answer;
  if ([repeated, hasBigints].some((flag) => flag !== undefined && flag !== true)) return null;
  const common = { operation: key, result: textOf(end.reply), repeated: repeated === true };
  if (has(sent, 'signed') && isObject(sent.signed)) {
    const { body, ...rest } = sent.signed;
    const isValue =
      typeof body === 'string' && unlessThrown(InvalidRow, () => valueText(parseJsonText(body)));
    if (!isValue || (reply !== null && readSignedReply(answer) === null)) return null;
    return { ...common, input: body, id: null, createdMs: null, signed: valueText(rest) };
  }
  if (reply !== null && !has(end, 'reply')) return null;
  const { input, ...rest } = sent;
  const words = { ...common, input: textOf(input), signed: null };
  if (has(rest)) return repeated ? null : { ...words, id: null, createdMs: null };
  const { id, createdMs } = rest;
  return has(rest, 'id', 'createdMs') && typeof id === 'string' && Number.isInteger(createdMs)
    ? { ...words, id, createdMs: createdMs as number }
    : null;
}
