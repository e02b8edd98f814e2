/**
 * The transaction: what an account asks for and signs, its id, and its encoding.
 *
 * An account is a key with tokens. Its transaction names one or more *actions*, which a block applies
 * in their order, all or none. Version 2 of the rules knows transactions.
 *
 * - The *nonce* is drawn from those of the account's jobs: each is used once. So the entry of the
 *   state under a nonce shows whether the transaction was ordered.
 * - After `latestMs` it can no longer be ordered, and its signer may safely sign another.
 *
 * What can be judged from the transaction alone is judged here; balance, time and replay depend on
 * the chain (`../ledger/accounts/transactions.ts`). A further kind of action is a variant of `actionShape` here
 * and an entry of `applied` there. The rules are in spec/protocol/account.md.
 */
import { mark } from '../assert.ts';
import { sameBytes } from '../brand.ts';
import { type Codec, codec } from '../codec/codec.ts';
import {
  bigUint,
  bytesUpTo,
  extended,
  fixedBytes,
  list,
  oneOf,
  type ShapeOf,
  struct,
  uint,
  union,
} from '../codec/schema.ts';
import { type Digest, hash } from '../crypto/hash.ts';
import { signedMessage } from '../crypto/signature.ts';
import type { CryptoSuite } from '../crypto/suite.ts';
import { possessesVrfKey } from '../crypto/vrf.ts';
import { accept, reject, type Verdict } from '../errors.ts';
import { updateShape } from '../machine/value.ts';
import {
  actionCountMax,
  digestBytes,
  gossipBytesMax,
  ledgerValueBytesMax,
  publicKeyBytes,
  signatureBytes,
  timeMsMax,
} from '../params.ts';
import { tableChangeShape } from '../table/change.ts';
import type { RulesFeatures } from '../versions.ts';
import { consentMessage, seatShape } from './seat.ts';

const key = fixedBytes(publicKeyBytes);
const consent = fixedBytes(signatureBytes);
const evidenceShape = bytesUpTo(1_200);

const actionShape = union({
  transfer: struct({ to: key, tokens: bigUint(2n ** 64n - 1n, 1n) }),
  /** Of networks whose seats change. `key` is that of a seat that the account owns. */
  join: struct({ seat: seatShape, consent, bond: bigUint(2n ** 64n - 1n) }),
  leave: struct({ key }),
  rekey: struct({ key, seat: seatShape, consent }),
  entrust: struct({ key, to: key }),
  /** Two encoded messages that one seat must not sign both; or an `early` vote, and its signer's key. */
  accuse: struct({
    about: oneOf(['votes', 'proposals', 'commits', 'early']),
    first: evidenceShape,
    second: evidenceShape,
  }),
  /** Of networks with machines. */
  update: updateShape,
  /** Of networks that admit newcomers: all seats that the account owns admit the seat with this key. */
  admit: struct({ key }),
  /** Of networks with tables. */
  table: struct({ change: tableChangeShape }),
});

/** One thing that a transaction does. */
export type Action = ShapeOf<typeof actionShape>;
export type ActionOf<K extends Action['kind']> = Extract<Action, { kind: K }>;

const transactionFields = {
  network: fixedBytes(digestBytes),
  account: fixedBytes(publicKeyBytes),
  nonce: bigUint(2n ** 64n - 1n),
  latestMs: uint(timeMsMax),
  /** Tokens that the account pays for the order itself. Nobody gets them. */
  price: bigUint(2n ** 64n - 1n),
  actions: list(actionShape, actionCountMax, 1),
};
const transactionShape = extended(transactionFields, {
  /** From version 4 on: it pays by its weight, at least `price` and at most this, also if it fails. */
  priceMax: bigUint(2n ** 64n - 1n),
});

/** A transaction, as its account signs it. */
export type Transaction = ShapeOf<typeof transactionShape>;

// Whatever a block can carry has an id; the ledger refuses what is too long for its version.
export const transactionCodec: Codec<Transaction> = codec(
  'transaction',
  2 * gossipBytesMax,
  transactionShape,
);

export const signedTransactionShape = struct({
  transaction: transactionShape,
  signature: fixedBytes(signatureBytes),
});

/** A transaction with its account's signature over {@link transactionMessage}. */
export type SignedTransaction = ShapeOf<typeof signedTransactionShape>;

export const signedTransactionCodec: Codec<SignedTransaction> = codec(
  'signed transaction',
  ledgerValueBytesMax + 128,
  signedTransactionShape,
);

/** Evidence, and the word of a holder, are worth their place: a key without tokens can bring them. */
export function isFree({ actions }: Pick<Transaction, 'actions'>): boolean {
  return actions.every(
    (one) => one.kind === 'accuse' || (one.kind === 'table' && one.change.kind === 'stored'),
  );
}

/** Whether rules have all that a transaction uses. For those that do not, it is no transaction at all. */
export function knowsTransaction(features: RulesFeatures, transaction: Transaction): boolean {
  const isKnown = (action: Action): boolean =>
    action.kind === 'table'
      ? features.tables
      : features.guardedSeats ||
        !(action.kind === 'admit' || (action.kind === 'accuse' && action.about === 'early'));
  return (
    (features.weights || transaction.priceMax === undefined) && transaction.actions.every(isKnown)
  );
}

/**
 * The id of a transaction: its digest, signature left out.
 * @see spec/protocol/account.md Q1
 */
export function transactionId(transaction: Transaction): Digest {
  mark('Q1');
  return hash('transaction', transactionCodec.encode(transaction));
}

/**
 * The bytes that an account signs.
 * @see spec/protocol/account.md Q2
 */
export function transactionMessage(transaction: Transaction): Uint8Array {
  mark('Q2');
  return signedMessage('transaction', transaction.network, transactionCodec.encode(transaction));
}

/**
 * Checks a transaction without the chain.
 * @see spec/protocol/account.md Q3, Q4, Q21 to Q23
 */
export function admitTransaction(
  { transaction, signature }: SignedTransaction,
  { network, suite }: { readonly network: Digest; readonly suite: CryptoSuite },
): Verdict {
  if (!sameBytes(transaction.network, network)) {
    mark('Q3');
    return reject('TRANSACTION_OTHER_NETWORK');
  }
  if (!suite.verify(transaction.account, transactionMessage(transaction), signature)) {
    mark('Q4');
    return reject('TRANSACTION_SIGNATURE');
  }
  const seats = transaction.actions.flatMap((action) => ('seat' in action ? [action] : []));
  if (seats.length > 1) {
    mark('Q21');
    return reject('TRANSACTION_SEATS');
  }
  for (const { seat, consent: signed } of seats) {
    const { publicKey, vrfPublicKey, possession } = seat;
    if (!suite.verify(publicKey, consentMessage(seat, transaction.account, network), signed)) {
      mark('Q23');
      return reject('SEAT_WITHOUT_CONSENT');
    }
    if (!possessesVrfKey(suite, publicKey, vrfPublicKey, possession)) {
      mark('Q22');
      return reject('SEAT_KEY_NOT_POSSESSED');
    }
  }
  return accept;
}
