/**
 * Runs a table through a seeded history of liars, crashes and seat changes, and reports the broken laws.
 */
import { offerSeat } from '../../../protocol/account/seat.ts';
import type { Action } from '../../../protocol/account/transaction.ts';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import type { TableChange } from '../../../protocol/table/encoding/change.ts';
import { parseJsonText, valueText } from '../../../protocol/table/row.ts';
import { type Asked, centsOf, drawAsked, drawRows, interpret, type Rows, rootOf } from './model.ts';
import { endOf, smallPages, TableWorld } from './world.ts';

export const tableLaws = {
  sequential: 'the rows are those of a sequential interpreter',
  atomic: 'a transition counts wholly or not at all',
  money: 'money is conserved',
  tokens: 'tokens are conserved',
  root: 'the root depends on the rows alone',
  kept: 'no page is lost while any K seats are',
  loss: 'the losses of all its jobs add up to at most that of the table',
} as const;

/** The failures that the sequential interpreter cannot predict. */
export const outerCodes = [
  'TABLE_CANCELLED',
  'TABLE_JOB_FAILED',
  'TABLE_NOT_STORED',
  'TABLE_BUDGET',
];

export function liveTable(seed: number, batches: number, moreLiars = 0) {
  const chance = stream(hash('dev', 'table laws', seed));
  const { below } = chance;
  const seats = [4, 7, 10][seed % 3]!;
  const bad = (seats - 1) / 3;
  // Rules 6 have hidden lanes, and rules 7 have certificates.
  const version = 6 + (seed % 2);
  const world = new TableWorld(seats, seed, { version, epochMs: 20_000, leastBond: 10n });
  const liars = chance
    .shuffled(seats)
    .slice(0, below(bad + 1) * Number(moreLiars === 0) + moreLiars);
  const table = world.create();
  const first = drawRows(chance, 40);
  world.apply(table, [...first], { isEdit: true });
  const [broken, ends] = [new Set<string>(), [] as string[]];
  const asked = new Map<bigint, Asked>();
  const losses = new Map<string, number>();
  let [rows, seen, newcomers]: [Rows, number, number] = [first, 1, 0];
  const keep = (law: keyof typeof tableLaws, holds: boolean): void => {
    if (!holds) broken.add(tableLaws[law]);
  };

  const check = (before: Uint8Array): void => {
    const { root } = world.head(table);
    const records = world.records(table).slice(seen);
    seen += records.length;
    keep('atomic', sameBytes(root, before) || records.some((one) => endOf(one) === 'done'));
    for (const record of records) {
      const [end, expected] = [endOf(record), interpret(rows, asked.get(record.tag)!)];
      ends.push(end);
      if (record.outcome.kind !== 'done') {
        keep('sequential', expected === null || outerCodes.includes(end));
        continue;
      }
      rows = world.host.rows(record.outcome.root);
      const found = {
        rows,
        refusals: world.host.lines(record.refusals),
        messages: record.messages,
      };
      keep('sequential', expected !== null && textOf(found) === textOf(expected));
      keep('money', centsOf(rows) === centsOf(first));
      keep('root', sameBytes(record.outcome.root, rootOf(rows, smallPages)));
      if (sameBytes(record.outcome.root, record.root)) continue;
      // The liars count among the K seats that may be lost.
      for (const page of world.host.pages(record.outcome.root).filter((one) => one.rows > 0))
        keep(
          'kept',
          [...world.disks.values()].filter((disk) => disk.has(hex(page.cid))).length >
            bad - liars.length,
        );
    }
    keep('tokens', world.surplus() === 0n);
    const cursor = new StateCursor(world.tip.map);
    for (const id of cursor.open()) losses.set(hex(id), 10 ** -cursor.job(id)!.lossExponent);
    const loss = [...losses.values()].reduce((sum, one) => sum + one, 0);
    keep('loss', loss <= 10 ** -world.head(table).lossExponent);
  };

  const event = (): readonly [number, Action | TableChange] | null => {
    const draw = below(40);
    const run = world.store.run(table).get();
    if (draw === 0 && run !== null && below(2) === 0)
      return [0, { kind: 'cancel', table, writer: run.writer, tag: run.tag }];
    if (draw === 1 && newcomers < 2) {
      const offer = offerSeat(
        world.keys.seat(seats + newcomers++),
        world.address(1),
        world.rules.network,
      );
      return [1, { kind: 'join', ...offer, bond: 10n }];
    }
    if (draw === 2 && newcomers > 0)
      return [1, { kind: 'leave', key: world.keys.seat(seats).publicKey }];
    if (asked.size === batches || (run !== null && draw < 36)) return null;
    const next = drawAsked(chance, 60);
    const each = next.each && valueText(parseJsonText(JSON.stringify(next.each)));
    const request = world.request(table, next.lines, {
      each,
      rounds: next.rounds,
      ...(below(12) === 0 && { budget: 12_000n }),
    });
    asked.set(request.tag, next);
    return [below(3), request];
  };

  for (let block = 0; asked.size < batches || world.store.run(table).get() !== null; block++) {
    if (block > 400 * batches) throw new Error('a transition does not end');
    // Crashes, and occasionally a partition that silences half of the seats.
    if (block % 8 === 0) {
      world.roles.clear();
      const down = [0, 0, 0, bad, bad, Math.floor(seats / 2)][below(6)]!;
      for (const seat of chance.shuffled(seats).slice(0, down)) world.roles.set(seat, 'silent');
      for (const seat of liars) world.roles.set(seat, 'lie');
    }
    const { root } = world.head(table);
    world.step(...[event()].filter((one) => one !== null));
    check(root);
  }
  const seatSets = new Set(world.chains.map(({ header }) => hex(header.seatSetHash))).size;
  return { broken: [...broken], ends, seatSets };
}

export function textOf({
  rows,
  refusals,
  messages,
}: {
  rows: Rows;
  refusals: unknown;
  messages: number;
}): string {
  return JSON.stringify([[...rows].sort(([a], [b]) => (a < b ? -1 : 1)), refusals, messages]);
}
