/** Decides how the values of rows and messages are presented. Anyone can have written them. */
import type { SentMessage } from '../../node/client/feed/one-version.ts';
import { outcomeOfMessage } from '../../node/client/tables/text.ts';
import { parseJson } from '../../protocol/json.ts';
import { timeMsMax } from '../../protocol/params.ts';

/** A column with a longer value comes after the others. */
const shortLengthMax = 32;

export const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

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

/** What a message in the form of a signed request claims. `body` is JSON. */
export type ClaimedRequest = { readonly body: string; readonly deadlineMs: number };

/** Null for any other message. The signature is not checked. */
export function claimedRequest(message: string): ClaimedRequest | null {
  const { signed, ...others } = Object(parseJson(message));
  const { body, deadlineMs } = Object(signed);
  const isTime = Number.isInteger(deadlineMs) && deadlineMs >= 0 && deadlineMs <= timeMsMax;
  if (typeof body !== 'string' || !isTime || Object.keys(others).length > 0) return null;
  try {
    return { body: JSON.stringify(parseJson(body)), deadlineMs };
  } catch {
    return null;
  }
}

/** `tone` is the class of its badge. */
export type ShownOutcome = {
  readonly text: string;
  readonly tone: 'settled' | 'failed' | 'repeat';
};

/** A signed request is used up even if it is refused, so its message succeeds, and only the reply tells. */
export function shownOutcome(
  sent: Pick<SentMessage, 'message' | 'reply' | 'failure' | 'refusal' | 'cause'>,
): ShownOutcome {
  if ((sent.failure ?? sent.cause) !== null)
    return { text: outcomeOfMessage(sent), tone: 'failed' };
  const isSigned = 'signed' in Object(parseJson(sent.message));
  const reply = Object(isSigned ? parseJson(sent.reply ?? 'null') : null);
  const end = ['refused', 'failed'].find((name) => typeof reply[name] === 'string');
  const isRepeat = reply.repeated === true;
  if (end !== undefined)
    return { text: `${isRepeat ? 'repeated ' : ''}request ${end}: ${reply[end]}`, tone: 'failed' };
  return isRepeat
    ? { text: 'repeated request, not applied again', tone: 'repeat' }
    : { text: 'applied', tone: 'settled' };
}
