/** Reads the reply of a signed request, whose message succeeds even if its handler refuses or throws. */
import type { MessageOutcome } from '../../../protocol/table/transact/outcomes.ts';

export type HandledRequest = { readonly outcome: MessageOutcome; readonly isRepeat: boolean };

/** Returns null unless the reply has exactly the form that `runSigned` gives it. */
export function handledRequestOf(messageReply: unknown): HandledRequest | null {
  const { signer, repeated, ...rest } = Object(messageReply);
  const hasSigner = typeof signer === 'string' && /^[\da-f]{64}$/.test(signer);
  if (!hasSigner || Object.keys(rest).length !== 1) return null;
  const { reply, refused, failed } = rest;
  const isRepeat = repeated === true;
  if (reply !== undefined) return { outcome: { cause: null, reply }, isRepeat };
  const reason = refused ?? failed;
  if (typeof reason !== 'string') return null;
  return { outcome: { cause: refused === undefined ? 'threw' : 'refused', reason }, isRepeat };
}
