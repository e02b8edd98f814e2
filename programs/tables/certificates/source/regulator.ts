/** The regulator's messages. The key says what a message is about. */
import {
  addMoney,
  centsMax,
  dayMs,
  fieldsOf,
  isDay,
  isId,
  isWhole,
  type Meter,
  matches,
  settingKeys,
  walletKey,
} from './rows.ts';

const dayBefore = (timeMs: number): string => new Date(timeMs - dayMs).toISOString().slice(0, 10);

export function regulate(message: unknown, db: Db, { key, from, owners, timeMs, refuse }: Transaction): unknown {
  if (!owners.includes(from.writer)) return refuse('only the regulator can send an unsigned message');
  const fields = fieldsOf(message);

  if (key === 'setting') {
    const { lossPercent } = fields;
    if (!isWhole(lossPercent, 0, 100)) return refuse('lossPercent must be from 0 to 100');
    for (const copy of settingKeys) db.set(copy, { lossPercent });
    return { lossPercent };
  }
  if (key === walletKey) {
    const { origin } = fields;
    const host = typeof origin === 'string' && /^https?:\/\/([a-z0-9.-]+)(:\d+)?$/.exec(origin)?.[1];
    if (!host) return refuse('expected an origin such as https://wallet.example.com');
    return db.set(key, { relyingParty: host, origins: [origin] });
  }
  if (/^utility:[0-9a-f]{64}$/.test(key)) {
    if (!matches(fields.name, /^.{1,80}$/)) return refuse('expected a name of 1 to 80 characters');
    return db.set(key, { name: fields.name });
  }
  if (/^meter:[\w-]{1,32}$/.test(key)) {
    const { utility, holder, latitude, watts, firstDay = null } = fields;
    if (!isId(utility) || db.get(`utility:${utility}`) === null) return refuse('the utility is not registered');
    if (!isId(holder)) return refuse('expected the id of a holder');
    if (!isWhole(latitude, -90, 90) || !isWhole(watts, 1, 1e9)) return refuse('expected a latitude and watts');
    if (firstDay !== null && !isDay(firstDay)) return refuse('expected firstDay as YYYY-MM-DD');
    // A meter that is registered again must not issue its past days again.
    const lastDay = db.get<Meter>(key)?.lastDay || dayBefore(firstDay === null ? timeMs : Date.parse(firstDay));
    return db.set(key, { utility, holder, latitude, watts, lastDay });
  }
  if (/^holder:[0-9a-f]{64}$/.test(key)) {
    if (!isWhole(fields.deposit, 1, centsMax)) return refuse(`a deposit must be from 1 to ${centsMax} cents`);
    return addMoney(db, key.slice('holder:'.length), fields.deposit);
  }
  return refuse('expected the key setting, wallet, utility:ACCOUNT, meter:NAME or holder:ID');
}
