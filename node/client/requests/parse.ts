/** Reads a signed request that a stranger has sent. */
import { checkedKey, checkedValue } from '../../verifier/tables/batch.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { SignedRequest } from './request.ts';

const keyFields = {
  kind: /^(ed25519|p256|passkey)$/,
  publicKey: /^([0-9a-f]{64}|04[0-9a-f]{128})$/,
  nonce: /^[\w-]{1,64}$/,
  body: /^[^\n]+$/,
  signature: /^[0-9a-f]{128}$/,
};
const passkeyFields = { ...keyFields, authenticatorData: /^[0-9a-f]{74,}$/, clientData: /^\{/ };

/**
 * Copies the fields of a signed request from parsed JSON, and no others. It does not check the signature.
 * A back end must call it, or a stranger could send an unsigned message with the back end's rights.
 * @throws TableError REQUEST_INVALID; TABLE_BATCH for a key or a size that no message can have
 */
export function parseRequest(json: unknown): SignedRequest {
  if (typeof json === 'string')
    throw new TableError('REQUEST_INVALID', 'expected a request, not text; call JSON.parse first');
  const { key, message } = Object(json);
  const given = Object(Object(message).signed);
  const fields = Object.entries(given.kind === 'passkey' ? passkeyFields : keyFields);
  for (const [name, form] of fields)
    if (typeof given[name] !== 'string' || !form.test(given[name])) throw malformed(name);
  const { deadlineMs } = given;
  if (!Number.isSafeInteger(deadlineMs) || deadlineMs < 0) throw malformed('deadlineMs');
  const signed = { ...Object.fromEntries(fields.map(([name]) => [name, given[name]])), deadlineMs };
  checkedKey(key, null);
  // A definition answers this key without looking at the message, so a forgery would not be refused.
  if (key === '$describe')
    throw new TableError('REQUEST_INVALID', 'a signed request cannot have the key $describe');
  checkedValue({ signed }, key, null);
  return { key, message: { signed } } as SignedRequest;
}

function malformed(field: string): TableError {
  const message = `expected a signed request, but message.signed.${field} is missing or malformed`;
  return new TableError('REQUEST_INVALID', message);
}
