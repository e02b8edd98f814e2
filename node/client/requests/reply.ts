/** Reads the reply of a signed request, whose message succeeds even if its handler refuses or throws. */
import { readSignedReply } from '../../../protocol/receipt/table/signed-outcome.ts';
import type { MessageOutcome } from '../../../protocol/table/transact/outcomes.ts';

export type HandledRequest = { readonly outcome: MessageOutcome; readonly isRepeat: boolean };

/** Returns null unless the reply has exactly the form that `runSigned` gives it. */
export function handledRequestOf(messageReply: unknown): HandledRequest | null {
  const request = readSignedReply(messageReply);
  if (request === null) return null;
  const { status, reason, repeated: isRepeat } = request;
  return status === 'done'
    ? { outcome: { cause: null, reply: Object(messageReply).reply }, isRepeat }
    : { outcome: { cause: status === 'failed' ? 'threw' : 'refused', reason }, isRepeat };
}
