/** Reads an account's signed `configure` of a table. Its signature does not show that it was ordered, or counted. */
import {
  admitTransaction,
  type SignedTransaction,
  signedTransactionCodec,
} from '../../account/transaction.ts';
import { sameBytes } from '../../bytes.ts';
import { tryDecode } from '../../codec/codec.ts';
import type { Digest } from '../../crypto/hash.ts';
import type { CryptoSuite } from '../../crypto/suite.ts';
import type { TableChangeOf } from '../../table/encoding/change.ts';

export type SignedDecision = {
  readonly bytes: Uint8Array;
  readonly signer: Uint8Array;
  /** The transaction could not be ordered after this chain time. */
  readonly latestMs: number;
  readonly change: TableChangeOf<'configure'>;
};

/** Null if the transaction has any other action, which could reveal the content of a call. */
export function configurationIn(
  { transaction: { actions } }: SignedTransaction,
  table: Uint8Array,
): TableChangeOf<'configure'> | null {
  const [action, other] = actions;
  if (action?.kind !== 'table' || other !== undefined) return null;
  const { change } = action;
  return change.kind === 'configure' && sameBytes(change.table, table) ? change : null;
}

/** Null unless the bytes are such a transaction, with a valid signature for this network. */
export function readDecision(
  bytes: Uint8Array,
  table: Uint8Array,
  { network, suite }: { readonly network: Uint8Array; readonly suite: CryptoSuite },
): SignedDecision | null {
  const verifier = { network: network as Digest, suite };
  const signed = tryDecode(signedTransactionCodec, bytes);
  const change = signed && configurationIn(signed, table);
  if (!signed || !change || admitTransaction(signed, verifier).verdict !== 'accept') return null;
  const { account: signer, latestMs } = signed.transaction;
  return { bytes, signer, latestMs, change };
}
