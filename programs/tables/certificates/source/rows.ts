/**
 * The keys and rows of the registry, and the checks that all messages share.
 *
 * Keys that are equal up to the first `/` are stored together, and can be read as a range. Meters and
 * settings have no `/`, so that a bulk batch can divide them among the validators.
 */

/** The row `meter:NAME`. Only a day after `lastDay` can earn a certificate. */
export type Meter = { utility: string; holder: string; latitude: number; watts: number; lastDay: string };
/** The share of the energy that is lost in the grid, and earns no certificate. */
export type Setting = { lossPercent: number };
/** The web page that may ask for a holder's passkey. */
export type Wallet = { relyingParty: string; origins: string[] };
export type Balance = { cents: number };
/** One meter's energy of one day, in watt-hours. Its id is `DAY.METER`. */
export type Certificate = { wh: number };
export type Offer = { seller: string; wh: number; cents: number; untilMs: number };

export const walletKey = 'wallet';
export const balanceKey = (holder: string) => `holder:${holder}`;
export const certificateKey = (holder: string, id: string) => `holder:${holder}/${id}`;
export const offerKey = (id: string) => `offer/${id}`;
/** Equal copies of the setting. All messages to one row run one after another, so meters share many rows. */
export const settingKeys = Array.from({ length: 64 }, (_, copy) => `setting:${copy}`);

export const dayMs = 86_400_000;
export const centsMax = 1_000_000_000;

export type Fields = Record<string, unknown>;

/** A message can be any JSON. One that is not an object has no fields, so it fails the later checks. */
export const fieldsOf = (message: unknown): Fields =>
  typeof message === 'object' && message !== null ? (message as Fields) : {};

export const isWhole = (value: unknown, min: number, max: number): value is number =>
  typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max;

export const matches = (value: unknown, pattern: RegExp): value is string =>
  typeof value === 'string' && pattern.test(value);

/** `toJSON` gives null or another day for a date that does not exist. */
export const isDay = (value: unknown): value is string =>
  matches(value, /^\d{4}-\d\d-\d\d$/) && new Date(value).toJSON() === `${value}T00:00:00.000Z`;

/** A utility's account, or the id of a holder's key. */
export const isId = (value: unknown): value is string => matches(value, /^[0-9a-f]{64}$/);

export function addMoney(db: Db, holder: string, cents: number): Balance {
  const balance = { cents: (db.get<Balance>(balanceKey(holder))?.cents ?? 0) + cents };
  db.set(balanceKey(holder), balance);
  return balance;
}
