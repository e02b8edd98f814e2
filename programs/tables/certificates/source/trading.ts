/** The requests that holders sign. The key of a request is the id of a certificate. */
import {
  addMoney,
  type Certificate,
  centsMax,
  certificateKey,
  fieldsOf,
  isId,
  isWhole,
  type Offer,
  offerKey,
} from './rows.ts';

const offerLifetimeMsMax = 30 * 86_400_000;

export function trade(body: unknown, signer: string, db: Db, context: Transaction): unknown {
  const { key: id, timeMs, refuse } = context;
  if (!/^[\d-]{10}\.[\w-]{1,32}$/.test(id)) return refuse('expected the id of a certificate');
  const { kind, to, cents, untilMs } = fieldsOf(body);
  if (kind === 'buy') return buy(cents, signer, db, context);

  const certificate = db.get<Certificate>(certificateKey(signer, id));
  if (certificate === null) return refuse('you do not hold this certificate');
  switch (kind) {
    case 'transfer':
      if (!isId(to) || to === signer) return refuse('expected the id of another holder');
      return move(db, id, signer, to);
    case 'offer':
      if (!isWhole(cents, 1, centsMax)) return refuse(`a price must be from 1 to ${centsMax} cents`);
      if (!isWhole(untilMs, timeMs + 1, timeMs + offerLifetimeMsMax)) return refuse('an offer must end within 30 days');
      return db.set(offerKey(id), { seller: signer, wh: certificate.wh, cents, untilMs });
    case 'withdraw':
      return db.delete(offerKey(id));
    default:
      return refuse('expected the kind transfer, offer, withdraw or buy');
  }
}

/** The buyer has signed the price, so a seller who changes the offer gets a refusal and no money. */
function buy(signedCents: unknown, buyer: string, db: Db, { key: id, timeMs, refuse }: Transaction): void {
  const offer = db.get<Offer>(offerKey(id));
  if (offer === null) return refuse('the certificate is not for sale');
  if (timeMs >= offer.untilMs) return refuse('the offer has ended');
  if (offer.cents !== signedCents) return refuse('the offer has another price');
  if (offer.seller === buyer) return refuse('this is your own offer');
  // A refusal undoes the debit.
  if (addMoney(db, buyer, -offer.cents).cents < 0) return refuse('not enough money');
  addMoney(db, offer.seller, offer.cents);
  move(db, id, offer.seller, buyer);
}

/** An offer ends when its certificate moves, so the seller of an offer always holds the certificate. */
function move(db: Db, id: string, from: string, to: string): void {
  db.set(certificateKey(to, id), db.get(certificateKey(from, id)));
  db.delete(certificateKey(from, id));
  db.delete(offerKey(id));
}
