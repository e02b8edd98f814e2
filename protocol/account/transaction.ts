/**
 * Transactions: the requests that accounts sign, with their ids and their encoding.
 *
 * An account is a key with a token balance. A transaction lists one or more *actions*, which a block
 * applies in order and atomically. Transactions exist from version 2 of the rules.
 *
 * - An account's transactions and jobs share one set of *nonces*, and each nonce is used once. The
 *   state entry for a nonce therefore shows whether the transaction was ordered.
 * - After `latestMs` a transaction can no longer be ordered, and its signer may safely sign another.
 *
 * This file has the checks that need only the transaction. Balance, time and replay depend on the
 * chain (`../ledger/accounts/transactions.ts`). To add a kind of action, add a variant to
 * `actionShape` here and an entry to `applied` there. The rules are in spec/protocol/account.md.
 */

import { mark } from '../assert.ts';
import { type Hex, hex, sameBytes } from '../bytes.ts';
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
import { knowsAdversary } from '../job/job.ts';
import { updateShape } from '../machine/value.ts';
import {
  actionCountMax,
  digestBytes,
  gossipBytesMax,
  ledgerValueBytesMax,
  motionNumberMax,
  publicKeyBytes,
  signatureBytes,
  timeMsMax,
} from '../params.ts';
import { knowsLayout, type TableChange, tableChangeShape } from '../table/encoding/change.ts';
import type { RulesFeatures } from '../versions.ts';
import { limitChangeShape } from './limit-change.ts';
import { consentMessage, seatShape } from './seat.ts';

const key = fixedBytes(publicKeyBytes);
const consent = fixedBytes(signatureBytes);
const evidenceShape = bytesUpTo(1_200);

const actionShape = union({
  transfer: struct({ to: key, tokens: bigUint(2n ** 64n - 1n, 1n) }),
  /** For networks whose seats can change. `key` identifies a seat that the account owns. */
  join: struct({ seat: seatShape, consent, bond: bigUint(2n ** 64n - 1n) }),
  leave: struct({ key }),
  rekey: struct({ key, seat: seatShape, consent }),
  entrust: struct({ key, to: key }),
  /** Two conflicting encoded messages signed by one seat; or an `early` vote and its signer's key. */
  accuse: struct({
    about: oneOf(['votes', 'proposals', 'commits', 'early']),
    first: evidenceShape,
    second: evidenceShape,
  }),
  /** For networks with machines. */
  update: updateShape,
  /** For networks with admission: all of the account's seats vote to admit the seat with this key. */
  admit: struct({ key }),
  /** For networks with tables. */
  table: struct({ change: tableChangeShape }),
  /** For networks with motions: all of the account's seats vote to require admission, or to expel a seat. */
  restrict: struct<Record<never, never>>({}),
  expel: struct({ key }),
  /** From rules 7: all of the account's seats vote for a change of the network's limits. */
  motion: struct({ number: uint(motionNumberMax, 1), change: limitChangeShape }),
});

/** One operation of a transaction. */
export type Action = ShapeOf<typeof actionShape>;
export type ActionOf<K extends Action['kind']> = Extract<Action, { kind: K }>;

const transactionFields = {
  network: fixedBytes(digestBytes),
  account: fixedBytes(publicKeyBytes),
  nonce: bigUint(2n ** 64n - 1n),
  latestMs: uint(timeMsMax),
  /** Tokens that the account pays to have the transaction ordered. They are burned. */
  price: bigUint(2n ** 64n - 1n),
  actions: list(actionShape, actionCountMax, 1),
};
const transactionShape = extended(transactionFields, {
  /**
   * From version 4: the cost depends on weight, between `price` and this, and is paid even on failure.
   */
  priceMax: bigUint(2n ** 64n - 1n),
});

/** A transaction, as its account signs it. */
export type Transaction = ShapeOf<typeof transactionShape>;

// Any transaction that fits in a block has an id; the ledger refuses any too long for its version.
export const transactionCodec: Codec<Transaction> = /* @__PURE__ */ codec(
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

/** The canonical encoding of a signed transaction. */
export const signedTransactionCodec: Codec<SignedTransaction> = codec(
  'signed transaction',
  ledgerValueBytesMax + 128,
  signedTransactionShape,
);

/**
 * Whether a transaction has the form of rules 2 and 3, which rules 4 still accept: it names no
 * `priceMax`, and it is refused and pays nothing if an action fails.
 */
export function isLegacyTransaction({ priceMax }: Pick<Transaction, 'priceMax'>): boolean {
  return priceMax === undefined;
}

/**
 * A key without tokens may send evidence and a holder's confirmation, which are worth their space, and a
 * vote on the limits, which may be the only way to get tokens.
 */
export function isFree({ actions }: Pick<Transaction, 'actions'>): boolean {
  return actions.every(
    (one) =>
      one.kind === 'accuse' ||
      one.kind === 'motion' ||
      (one.kind === 'table' && one.change.kind === 'stored'),
  );
}

/**
 * Whether the rules support everything that a transaction uses. If not, it is not a valid transaction.
 */
export function knowsTransaction(features: RulesFeatures, transaction: Transaction): boolean {
  if (
    !features.motions &&
    transaction.actions.some(({ kind }) => kind === 'restrict' || kind === 'expel')
  )
    return false;
  if (!features.limitMotions && transaction.actions.some(({ kind }) => kind === 'motion'))
    return false;
  const isKnown = (action: Action): boolean =>
    action.kind === 'table'
      ? knowsTableChange(features, action.change)
      : features.guardedSeats ||
        !(action.kind === 'admit' || (action.kind === 'accuse' && action.about === 'early'));
  return (
    (features.weights || isLegacyTransaction(transaction)) && transaction.actions.every(isKnown)
  );
}

function knowsTableChange(features: RulesFeatures, change: TableChange): boolean {
  if (change.kind === 'create' && !knowsAdversary(features, change.adversary)) {
    mark('Z146');
    return false;
  }
  return knowsLayout(features, change);
}

/**
 * The id of a transaction: its digest, excluding the signature.
 * @see spec/protocol/account.md Q1
 */
export function transactionId(transaction: Transaction): Digest {
  mark('Q1');
  return hash('transaction', transactionCodec.encode(transaction));
}

const hexIds = /* @__PURE__ */ new WeakMap<Transaction, Hex>();

/** The id in hexadecimal. It is cached, because a node looks up each transaction many times. */
export function transactionHexId(transaction: Transaction): Hex {
  let id = hexIds.get(transaction);
  if (id === undefined) hexIds.set(transaction, (id = hex(transactionId(transaction))));
  return id;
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
 * Runs the checks of a transaction that do not depend on the chain.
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
