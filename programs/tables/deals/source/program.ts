/**
 * Deals with a hidden price, and auctions with sealed bids.
 *
 * - `deal/ID` is a deal. Its seller offers a private `price`, and its buyer accepts that field's hash.
 * - `deal/ID/HASH` has the box of a price that the seller has replaced.
 * - `auction/ID` is an auction. It takes bids until `closesMs`, and their openings until `endsMs`.
 * - `auction/ID/BIDDER` is a bid, whose `cents` are only committed. A field is bound to its row, and the
 *   row's key names the bidder, so nobody can open a copy of someone else's bid.
 *
 * No row is ever deleted, because a new row with the same key would accept the old openings.
 */
import { checkOpening, isPrivateField, type PrivateField } from 'anwansi:private';

type Deal = { seller: string; buyer: string; price: PrivateField; isAccepted: boolean };
type Auction = {
  seller: string;
  closesMs: number;
  endsMs: number;
  best: { bidder: string; cents: number } | null;
};
/** A writer can send any JSON. */
type Message = Readonly<Record<string, unknown>> | null;

export function transact(message: Message, db: Db, context: Transaction) {
  const { key, from, refuse } = context;
  if (/^deal\/[\w-]+$/.test(key)) return runDeal(message, db, context);
  const [, auctionKey, bidder] = /^(auction\/[\w-]+)(?:\/(\w+))?$/.exec(key) ?? [];
  if (auctionKey === undefined) return refuse('expected the key of a deal, an auction or a bid');
  if (bidder === undefined) return startAuction(message, db, context);
  if (bidder !== from.writer) return refuse('the key of a bid must end with your account');
  return runBid(message, db, context, auctionKey);
}

function runDeal(message: Message, db: Db, { key, from, refuse }: Transaction) {
  const deal = db.get<Deal>(key);
  const { kind, buyer, price, hash } = message ?? {};
  if (kind === 'offer') {
    if (deal !== null && deal.seller !== from.writer) return refuse('the deal has another seller');
    if (deal?.isAccepted) return refuse('the deal has been accepted');
    if (typeof buyer !== 'string' || !/^[0-9a-f]{64}$/.test(buyer) || !isPrivateField(price))
      return refuse('expected the account of a buyer, and a private price');
    // The buyer accepts a hash, so a hash must keep the box that the buyer may have read.
    const isSameHash = deal?.price.hash === price.hash;
    const earlier = isSameHash ? deal.price : db.get<{ box?: string }>(`${key}/${price.hash}`);
    if (earlier !== null && earlier.box !== price.box) return refuse('this hash was offered with another box');
    if (deal !== null && !isSameHash) db.set(`${key}/${deal.price.hash}`, { box: deal.price.box });
    db.set(key, { seller: from.writer, buyer, price, isAccepted: false });
    return 'offered';
  }
  if (kind !== 'accept') return refuse('expected the kind offer or accept');
  if (deal?.buyer !== from.writer) return refuse('only the buyer can accept');
  // The seller may have replaced the offer since the buyer read it.
  if (hash !== deal.price.hash) return refuse('the offer has another price');
  db.set(key, { ...deal, isAccepted: true });
  return 'accepted';
}

function startAuction(message: Message, db: Db, { key, from, timeMs, refuse }: Transaction) {
  const { kind, closesMs, endsMs } = message ?? {};
  if (kind !== 'start') return refuse('expected the kind start');
  if (db.get(key) !== null) return refuse('the auction exists');
  if (!isWhole(closesMs) || !isWhole(endsMs) || closesMs <= timeMs || endsMs <= closesMs)
    return refuse('expected closesMs in the future, and a later endsMs');
  db.set(key, { seller: from.writer, closesMs, endsMs, best: null });
  return 'started';
}

function runBid(message: Message, db: Db, context: Transaction, auctionKey: string) {
  const { table, key, from, timeMs, refuse } = context;
  const { kind, cents, opening } = message ?? {};
  const auction = db.get<Auction>(auctionKey);
  if (auction === null) return refuse('there is no such auction');
  if (kind === 'bid') {
    if (timeMs >= auction.closesMs) return refuse('bidding has closed');
    // Everyone with the group key could read a box before bidding closes.
    if (!isPrivateField(cents) || cents.box !== undefined) return refuse('expected committed cents');
    db.set(key, { cents });
    return 'sealed';
  }
  if (kind !== 'open') return refuse('expected the kind bid or open');
  if (timeMs < auction.closesMs) return refuse('bidding has not closed');
  if (timeMs >= auction.endsMs) return refuse('the auction has ended');
  const sealed = db.get<{ cents: PrivateField }>(key)?.cents;
  if (!checkOpening({ table, key, field: 'cents' }, sealed, opening))
    return refuse('the opening does not match your bid');
  // A hash can commit to any value.
  if (!isWhole(opening.value)) return refuse('the bid is not in whole cents');
  // Of equal bids, the first to be opened wins.
  if (auction.best === null || opening.value > auction.best.cents)
    db.set(auctionKey, { ...auction, best: { bidder: from.writer, cents: opening.value } });
  return 'opened';
}

function isWhole(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) > 0;
}
