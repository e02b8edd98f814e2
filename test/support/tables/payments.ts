/** Sends a stream of transfers to a ledger, as a back end with retries would, and checks the outcome. */
import { expect, onTestFinished } from 'vitest';
import { wait } from '../../../node/base/async.ts';
import type { Account, Leg, Transfer } from '../../../programs/tables/ledger2/source/rows.ts';
import { chance } from '../../simulation/random.ts';
import { all } from '../nodes/client-answers.ts';
import { until } from '../until.ts';
import { type LedgerNetwork, openingBalance, query, table } from './ledger-network.ts';

const seed = Number(process.env.SEED ?? 1);
const tickMs = 250;
/** The stream pauses while the transfers of this many seconds have no outcome. */
const pendingSecondsMax = 5;
const tryCountMax = 60;

type Row = Partial<Account & Transfer>;
export type LedgerRows = ReadonlyMap<string, Row>;

export function newPayments(network: LedgerNetwork) {
  const { accountCount } = network;
  const random = chance(seed, 'payments');
  /** The transfers by their keys. */
  const sent = new Map<string, Leg>();
  /** For each transfer, the number of failures that may have applied it. */
  const doubts = new Map<string, number>();

  const next = () => {
    const key = `transfer/t${sent.size}`;
    const from = random.below(accountCount);
    const to = (from + 1 + random.below(accountCount - 1)) % accountCount;
    const leg = { from: `a${from}`, to: `a${to}`, amount: 1 + random.below(20), currency: 'EUR' };
    sent.set(key, leg);
    return { key, message: { legs: [leg], createdMs: Date.now() } };
  };

  /** A failed transfer is repeated through the next of these nodes. */
  const stream = async (perSecond: number, names: readonly string[]) => {
    const accounts = await Promise.all(names.map(network.tablesAt));
    const stop = new AbortController();
    const writers = accounts.map((tables) => tables.writer(table, { signal: stop.signal }));
    const counts = { begun: 0, acknowledged: 0, longestMs: 0 };
    const errors: Record<string, number> = {};
    const pay = async (): Promise<void> => {
      const payment = next();
      const first = counts.begun++;
      const beganMs = performance.now();
      for (let tries = 0; tries < tryCountMax && !stop.signal.aborted; tries++)
        try {
          await writers[(first + tries) % writers.length]!.send(payment);
          counts.acknowledged++;
          counts.longestMs = Math.max(counts.longestMs, Math.round(performance.now() - beganMs));
          return;
        } catch (error) {
          const { code, mayBeApplied } = error as { code: string; mayBeApplied: boolean };
          errors[code] = (errors[code] ?? 0) + 1;
          if (mayBeApplied) doubts.set(payment.key, (doubts.get(payment.key) ?? 0) + 1);
          await wait(1_000);
        }
    };
    const timer = setInterval(() => {
      if (counts.begun - counts.acknowledged >= pendingSecondsMax * perSecond) return;
      for (let count = 0; count < (perSecond * tickMs) / 1_000; count++) void pay();
    }, tickMs);
    onTestFinished(() => {
      clearInterval(timer);
      stop.abort();
      console.log('transfers', counts, errors);
    });
    return {
      /** How often each code has failed an attempt. */
      errors,
      /** Waits until this many transfers are acknowledged, beyond those that have already begun. */
      progress: (count: number): Promise<void> => {
        const goal = counts.begun + count;
        return until(`${count} more transfers`, () => counts.acknowledged >= goal, 300_000);
      },
      finish: (): Promise<void> => {
        clearInterval(timer);
        return until('all transfers end', () => counts.acknowledged === counts.begun, 300_000);
      },
    };
  };

  /** Reads all rows through a node. Every transfer must be settled, and must have moved its money once. */
  const expectRows = async (name: string): Promise<LedgerRows> => {
    const found = await all(await (await network.tablesAt(name)).rows<Row>(table));
    const rows = new Map(found.map(({ key, value }) => [key, value]));
    const balances = new Map<string, number>();
    for (let at = 0; at < accountCount; at++) balances.set(`a${at}`, openingBalance);
    for (const { from, to, amount } of sent.values()) {
      balances.set(from, balances.get(from)! - amount);
      balances.set(to, balances.get(to)! + amount);
    }
    expect([...sent.keys()].filter((key) => rows.get(key)?.state !== 'settled')).toEqual([]);
    expect(
      [...balances].filter(([account, sum]) => rows.get(`account/${account}`)?.balance !== sum),
    ).toEqual([]);
    expect(rows.size).toBe(accountCount + sent.size);
    return rows;
  };

  /** The ledger ignores a repeated transfer, so only the mirror's messages show how often each one ran. */
  const expectMirror = async (target: string, rows: LedgerRows): Promise<void> => {
    const select = <Found>(columns: string, rest: string) =>
      query<Found>(target, `select ${columns} from ${table}_${rest}`);
    const copies = await select<{ key: string; value: string }>('key, value', 'rows');
    expect(copies.filter(({ key, value }) => value !== JSON.stringify(rows.get(key)))).toEqual([]);
    expect(copies.length).toBe(rows.size);
    const versions = await select<{ version: number }>('version', 'versions order by version');
    expect(versions.map(({ version }) => version)).toEqual([...versions.keys()]);
    const runs = await select<{ key: string; count: number }>(
      'key, count(*) as count',
      "messages where failure is null and key like 'transfer/%' group by key",
    );
    expect(runs.filter(({ key, count }) => count > 1 + (doubts.get(key) ?? 0))).toEqual([]);
    expect(runs.length).toBe(sent.size);
    console.log(`a mirror has ${copies.length} rows and ${versions.length} versions`);
  };
  return { next, stream, expectRows, expectMirror };
}
