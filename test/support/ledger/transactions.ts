/** Signs transactions for tests. */
import {
  type SignedTransaction,
  type Transaction,
  transactionMessage,
} from '../../../protocol/account/transaction.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import type { ChainState } from '../../../protocol/ledger/chain.ts';

/** Signs a transfer of one token with the given keys. `changes` are applied before signing. */
export function signedTransfer(
  { publicKey, sign }: Pick<SeatKeys, 'publicKey' | 'sign'>,
  to: Uint8Array,
  { header }: Pick<ChainState, 'header'>,
  changes: Partial<Transaction> = {},
): SignedTransaction {
  const transaction: Transaction = {
    network: header.network,
    account: publicKey,
    nonce: 1n,
    latestMs: header.timeMs + 30_000,
    price: 2n,
    actions: [{ kind: 'transfer', to, tokens: 1n }],
    ...changes,
  };
  return { transaction, signature: sign(transactionMessage(transaction)) };
}
