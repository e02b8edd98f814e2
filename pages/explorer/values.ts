/** Decides how the values of rows and messages are presented. Anyone can have written them. */
import type { SentMessage } from '../../node/client/feed/one-version.ts';
import { outcomeOfMessage } from '../../node/client/tables/text.ts';
import type { ValueShape } from '../../node/definition/shapes.ts';
import { tryOrNull } from '../../protocol/errors.ts';
import { isRecord, parseJson } from '../../protocol/json.ts';
import { timeMsMax } from '../../protocol/params.ts';

/** A column with a longer value comes after the others. */
const shortLengthMax = 32;

/** Stored fields are in alphabetical order. Those that most rows have come first here, the short ones leading. */
export function columnsOf(records: readonly ReadonlyMap<string, unknown>[]): readonly string[] {
  const rankOf = (name: string): number => {
    const values = records.flatMap((record) => JSON.stringify(record.get(name) ?? undefined) ?? []);
    const isRare = 2 * values.length < records.length;
    return 2 * Number(isRare) + Number(values.some(({ length }) => length > shortLengthMax));
  };
  const names = new Set(records.flatMap((record) => [...record.keys()]));
  const ranks = new Map([...names].map((name) => [name, rankOf(name)]));
  return [...names].sort((a, b) => ranks.get(a)! - ranks.get(b)!);
}

/** A value of a shape, for the reader to fill in. */
export function exampleOf(shape: ValueShape): unknown {
  if (shape.default !== undefined) return shape.default;
  switch (shape.type) {
    case 'string':
      return '';
    case 'number':
      return 0;
    case 'bigint':
      return { $bigint: '0' };
    case 'boolean':
      return false;
    case 'enum':
      return shape.values[0];
    case 'array':
      return [exampleOf(shape.item)];
    case 'tuple':
      return shape.items.map(exampleOf);
    case 'union':
      return exampleOf(shape.options[0]!);
    case 'object':
      return Object.fromEntries(
        Object.entries(shape.fields).map(([name, field]) => [name, exampleOf(field)]),
      );
    default:
      return null;
  }
}

/** What a message in the form of a signed request claims. `body` is JSON. */
export type ClaimedRequest = { readonly body: string; readonly deadlineMs: number };

/** Null for any other message. The signature is not checked. */
export function claimedRequest(message: string): ClaimedRequest | null {
  const { signed, ...others } = Object(parseJson(message));
  const { body, deadlineMs } = Object(signed);
  const isTime = Number.isInteger(deadlineMs) && deadlineMs >= 0 && deadlineMs <= timeMsMax;
  if (typeof body !== 'string' || !isTime || Object.keys(others).length > 0) return null;
  return tryOrNull(() => ({ body: JSON.stringify(parseJson(body)), deadlineMs }));
}

/** The parts of a call in the format of definitions. A message in any other form is shown whole, as the input. */
export function callParts({
  message,
  reply,
}: Readonly<Record<'message' | 'reply', string | null>>): {
  readonly input: unknown;
  readonly id?: unknown;
  readonly reply: unknown;
} {
  // A node's report can be any text.
  const answer = tryOrNull(() => parseJson(reply ?? 'null'));
  const parts = { reply: isRecord(answer) ? answer.reply : answer };
  if (message === null) return { ...parts, input: undefined };
  const request = tryOrNull(() => claimedRequest(message));
  if (request !== null) return { ...parts, input: parseJson(request.body) };
  const sent = tryOrNull(() => parseJson(message)) ?? message;
  const isCall = isRecord(sent) && Object.keys(sent).every((name) => callFields.includes(name));
  return isCall ? { ...parts, input: sent.input, id: sent.id } : { ...parts, input: sent };
}

const callFields = ['input', 'id', 'createdMs', 'bulk', 'settings'];

/** The operation that a message to `step` names, if it has the format of definitions. */
export function operationOf(message: string): string | null {
  const { bulk, reindex } = Object(tryOrNull(() => parseJson(message)));
  return typeof bulk === 'string' ? bulk : typeof reindex === 'string' ? '$reindex' : null;
}

/** `tone` is the class of its badge. */
export type ShownOutcome = {
  readonly text: string;
  readonly tone: 'settled' | 'failed' | 'repeat';
};

export function shownOutcome(
  sent: Pick<SentMessage, 'request' | 'failure' | 'refusal' | 'cause'>,
): ShownOutcome {
  const { status = 'done', repeated = false } = sent.request ?? {};
  const hasFailed = (sent.failure ?? sent.cause) !== null || status !== 'done';
  const tone = hasFailed ? 'failed' : repeated ? 'repeat' : 'settled';
  return { text: outcomeOfMessage(sent), tone };
}
