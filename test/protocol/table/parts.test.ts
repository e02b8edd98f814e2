// Goal: a group has the same root, outcomes and fuel whichever of its parts have run, and parts cost at most one
// more execution.
// Method: random groups of a small interpreted program, whose hints make random divisions, against the serial run.

import { describe, expect, test } from 'vitest';
import { hex, joinBytes, utf8 } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { blobCid, listBlob } from '../../../protocol/merkle/blob.ts';
import { unpaced } from '../../../protocol/pace.ts';
import {
  groupLogCodec,
  groupResultCodec,
  largeGroupLimits,
  type TableOrder,
  toldTerms,
} from '../../../protocol/table/encoding/orders.ts';
import { recordLane, runGroup } from '../../../protocol/table/group.ts';
import type { GroupPart, PartsRequest } from '../../../protocol/table/host.ts';
import { largeOrderLimits } from '../../../protocol/table/limits.ts';
import { numberedLines } from '../../../protocol/table/messages.ts';
import {
  countCalls,
  divide,
  partCountMax,
  partsOfLane,
} from '../../../protocol/table/parts/division.ts';
import {
  GroupParts,
  type PartSource,
  partsBytesMax,
} from '../../../protocol/table/parts/group-parts.ts';
import {
  piecesOfValue,
  recordsOfParts,
  writeLaneValue,
} from '../../../protocol/table/parts/lane-value.ts';
import type { PartTask } from '../../../protocol/table/parts/part.ts';
import { isWorthSplitting } from '../../../protocol/table/parts/policy.ts';
import { Profiler } from '../../../protocol/table/parts/profile.ts';
import { reusing } from '../../../protocol/table/parts/record.ts';
import { linesOfBytes } from '../../../protocol/table/row.ts';
import { rounds } from '../../support/effort.ts';
import { groupOf } from '../../support/spec/group-vectors.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';
import { TableHost } from '../../support/tables/model.ts';
import {
  drawStepOrder,
  orderOfSteps,
  type Step,
  type StepLine,
  separateLines,
  stepFuel,
  steppingProgram,
} from '../../support/tables/parts.ts';
import { numberedRows, viewOf } from '../../support/tables/trie-model.ts';

const inLedger = 'test/protocol/ledger/tables/part-lanes.test.ts';
reachEveryLine('parts', {
  PT10: inLedger,
  PT11: inLedger,
  PT12: inLedger,
  PT13: 'test/simulation/part-lanes.whole.test.ts',
  PT14: 'test/node/validator/tables/lane-parts.apart.test.ts',
});

const start = viewOf(numberedRows(20, { seen: 1 }, 'p/'), '/');
const terms = { ...groupOf('', utf8('')).terms, rules: 7, root: start.root, rate: 1n };

type Choice = (records: () => readonly string[], part: number) => readonly string[] | null;
const noPart: Choice = () => null;
const everyPart: Choice = (records) => records();

type Setting = { readonly rules?: number | null; readonly lacksRows?: boolean };

/** A host that lacks rows repeats calls, and scouts. */
function hostOf(lacksRows = false): TableHost {
  const host = new TableHost();
  host.tries.add(start);
  host.transaction = steppingProgram;
  if (!lacksRows) host.view = () => start;
  return host;
}

function run(
  orders: readonly TableOrder[],
  choose: Choice,
  { rules = 7, lacksRows }: Setting = {},
) {
  const host = hostOf(lacksRows);
  const spent = { parts: { calls: 0, fuel: 0n }, merge: { calls: 0, fuel: 0n } };
  let phase = spent.merge;
  host.transaction = (input, limit, read) => {
    const reply = steppingProgram(input, limit, read);
    phase.calls++;
    phase.fuel += reply.kind === 'ok' ? reply.fuel : limit;
    return reply;
  };
  host.onParts = ({ parts }, record) => {
    phase = spent.parts;
    const records = parts.map((part, at) => choose(() => record(part), at));
    phase = spent.merge;
    return { records };
  };
  const result = host.run(
    runGroup({ terms: { ...terms, ...toldTerms(rules ?? 6, false) }, orders }),
  );
  const outcomes = (groupLogCodec.decode(host.get(result.log.cid)).outcomes ?? [])
    .flatMap((bytes) => linesOfBytes(bytes))
    .map((line) => JSON.parse(line));
  // The value commits to the root, the outcomes, the fuel and the profile.
  return { value: hex(groupResultCodec.encode(result)), result, outcomes, ...spent };
}

function drawGroup(seed: number) {
  const random = stream(hash('dev', 'parts', seed));
  const keyCount = [3, 40, 400][random.below(3)]!;
  const orders = Array.from({ length: 1 + random.below(6) }, () => drawStepOrder(random, keyCount));
  return { orders, random };
}

describe('random groups', () => {
  test('have the value of the serial run with any subset of their parts', () => {
    const seen = new Set<string>();
    const calls = { serial: 0, merged: 0 };
    for (let seed = 0; seed < rounds(120); seed++) {
      const { orders, random } = drawGroup(seed);
      const rules = seed % 4 === 0 ? null : 7;
      const serial = run(orders, noPart, { rules });
      const whole = run(orders, everyPart, { rules });
      const somePart: Choice = (records) => (random.below(2) === 0 ? records() : null);
      const some = run(orders, somePart, { rules, lacksRows: seed % 3 === 0 });
      expect([whole.value, some.value], `seed ${seed}`).toEqual([serial.value, serial.value]);
      expect(whole.parts.calls).toBeLessThanOrEqual(divide(orders)?.calls ?? 0);
      expect(whole.merge.calls).toBeLessThanOrEqual(serial.merge.calls);
      calls.serial += serial.merge.calls;
      calls.merged += whole.merge.calls;
      for (const { failure } of serial.result.results) seen.add(failure?.code ?? 'succeeded');
      for (const [kind, reply] of serial.outcomes) seen.add(reply === 'bound' ? reply : kind);
    }
    const failures = ['TABLE_BATCH', 'TABLE_BUDGET', 'TABLE_NOT_SMALL', 'TABLE_VERSION'];
    const outcomes = ['bound', 'done', 'invalid', 'out-of-fuel', 'refused', 'trapped'];
    expect([...seen].sort()).toEqual([...failures, ...outcomes, 'succeeded'].sort());
    expect(calls.merged).toBeGreaterThan(calls.serial / 10);
    expect(calls.merged).toBeLessThan(calls.serial / 2);
  });

  test('have the same rows, outcomes and fuel without their hints', () => {
    for (let seed = 0; seed < rounds(20); seed++) {
      const { orders } = drawGroup(seed);
      const hinted = run(orders, everyPart).result;
      const withoutHints = orders.map((order) => ({ ...order, hints: null }));
      const plain = run(withoutHints, everyPart).result;
      expect([plain.root, plain.results]).toEqual([hinted.root, hinted.results]);
    }
  });

  test('have the same records on a host that lacks rows', () => {
    for (let seed = 0; seed < rounds(20); seed++) {
      const { orders } = drawGroup(seed);
      if (divide(orders) === null) continue;
      const valueOn = (host: TableHost) => host.run(recordLane({ terms, orders }, 2, 1));
      expect(valueOn(hostOf(true)), `seed ${seed}`).toEqual(valueOn(hostOf()));
    }
  });

  test('have another value if the merge does not compare reads', () => {
    const withoutReads: Choice = (records) =>
      records().map((line) => line && JSON.stringify([...JSON.parse(line).slice(0, 2), []]));
    const differs = Array.from({ length: 10 }, (_, seed) => {
      const { orders } = drawGroup(seed);
      return (
        run(orders, withoutReads).result.root.join() !== run(orders, noPart).result.root.join()
      );
    });
    expect(differs).toContain(true);
  });
});

const linesOfSteps = (count: number, steps: (at: number) => readonly Step[]): StepLine[] =>
  Array.from({ length: count }, (_, at) => ['k', steps(at)]);

describe('the division', () => {
  const partsOf = (count: number, hints: readonly number[] = []) => {
    const order = orderOfSteps(separateLines(count), { hints: Uint8Array.from(hints) });
    return divide([order]) && [...divide([order])!.partsOfLines[0]!];
  };

  test('deals runs of eight calls, from sixteen calls on', () => {
    expect(partsOf(15)).toBe(null);
    expect(partsOf(18)!.join('')).toBe('000000001111111100');
    expect(new Set(partsOf(2_000)).size).toBe(partCountMax);
  });

  test('keeps equal hints together, the most frequent first', () => {
    const hints = [200, 7, 9, 9, 7, 9, 3, ...new Array(17).fill(0)];
    expect(partsOf(24, hints)!.join('')).toBe('0100102' + '00000000' + '11111111' + '2');
    expect(partsOf(24, new Array(24).fill(5))).toBe(null);
  });

  test('leaves out an order that expects a version', () => {
    const orders = [{}, { expected: 1 }].map((one) => orderOfSteps(separateLines(16), one));
    expect(divide(orders)).toMatchObject({ calls: 16, sizes: [8, 8] });
  });

  test('leaves out an order of steps', () => {
    const order = orderOfSteps(separateLines(16));
    const steps = { ...order, entry: 'step', hints: undefined } as unknown as TableOrder;
    expect(divide([order, steps])).toMatchObject({ calls: 16, sizes: [8, 8] });
  });

  test('stops counting at one more call than it allows, in all orders together', () => {
    const order = orderOfSteps([], { lines: new Uint8Array(40_000).fill(10) });
    expect(countCalls([order, order, order]).counts).toEqual([40_000, 25_537, 0]);
  });

  test('gives each part to one lane, and the fewest to lane 0', () => {
    expect([0, 1, 2].map((lane) => partsOfLane(5, 3, lane))).toEqual([[2], [1, 4], [0, 3]]);
  });
});

describe('the profile', () => {
  const cases: Record<string, [steps: (at: number) => readonly Step[], conflicts: number]> = {
    'rows of their own': [(at) => separateLines(32)[at]![1], 0],
    'additions to one counter': [(at) => [['add', 'c/1', 2 + 2 * (at % 2)]], 0],
    'appends to one stream': [() => [['append', '', 0]], 0],
    'writes to one row': [() => [['set', 'p/1', 0]], 0],
    'a read of a counter': [(at) => [[at === 31 ? 'get' : at === 0 ? 'add' : '', 'c/1', 4]], 1],
    'a read before the write': [(at) => [[at === 0 ? 'get' : 'set', 'q/1', 0]], 0],
    'a range over a new row': [(at) => [at === 0 ? ['set', 'q/5', 0] : ['range', 'q/1', 1]], 24],
    'a full range that ends before it': [
      (at) => [at === 0 ? ['set', 'p/z', 0] : ['range', 'p/', 2]],
      0,
    ],
    'a call that fails': [(at) => [[at === 9 ? 'trap' : '', '', 0]], 1],
  };

  test.each(Object.keys(cases))('counts the calls that run twice, with %s', (name) => {
    const [steps, conflicts] = cases[name]!;
    const { result, merge } = run([orderOfSteps(linesOfSteps(32, steps))], everyPart);
    expect([result.profile!.conflicts, merge.calls]).toEqual([conflicts, conflicts]);
  });

  /** The profile of calls that each have a part, and read and write these keys. */
  function profileOf(...calls: [part: number, reads: unknown[], writes: string[]][]) {
    const profiler = new Profiler();
    const footprints = calls.map(([, reads, writes]) => JSON.stringify([1, reads, writes]));
    unpaced(profiler.add(Uint8Array.from(calls.map(([part]) => part)), footprints));
    return unpaced(profiler.finish())!;
  }

  test('counts a read of its own part only after another part has written the key too', () => {
    const conflictsWith = (part: number) =>
      profileOf(
        [0, [], ['a']],
        [0, ['a'], []],
        [part, [], ['a']],
        [0, ['a'], []],
        [part, [], ['a']],
      ).conflicts;
    expect([0, 1].map(conflictsWith)).toEqual([0, 1]);
  });

  test('ranks keys by their conflicts, and then in key order', () => {
    const readers = [...'cbaddb'].map((key): [number, string[], string[]] => [1, [key], []]);
    const { keys } = profileOf([0, [], [...'abcd']], ...readers);
    expect(keys.map(({ key, count }) => key + count)).toEqual(['b2', 'd2', 'a1']);
  });

  test('compares a range with 64 keys that have its prefix, up to its last row', () => {
    const own = (count: number) => Array.from({ length: count }, (_, at) => `q/a${at}`);
    const conflicts = (before: number, key: string, last: string | null) =>
      profileOf([1, [], [key]], [0, [], own(before)], [0, [['q/', 'q/', last]], []]).conflicts;
    expect([conflicts(63, 'q/b', null), conflicts(64, 'q/b', null)]).toEqual([1, 0]);
    expect([conflicts(0, 'q/b', 'q/b'), conflicts(0, 'q/b', 'q/a')]).toEqual([1, 0]);
    expect(conflicts(0, 'r/b', null)).toBe(0);
  });

  test('counts every key that is read, even after the last range that counts', () => {
    const ranges = new Array(32_769).fill(['z/', 'z/', null]);
    expect(profileOf([0, [...ranges, 'a'], []]).reads).toBe(32_769);
  });

  test('pauses while it reads long footprints, and while it compares many reads', () => {
    const profiler = new Profiler();
    const footprint = JSON.stringify([1, new Array(4_096).fill('accounts/ama'), []]);
    expect([...profiler.add(new Uint8Array(1), [footprint])]).not.toEqual([]);
    expect([...profiler.finish()].length).toBeGreaterThanOrEqual(4);
  });

  test('is null without calls', () => {
    expect(unpaced(new Profiler().finish())).toBe(null);
  });

  test('is the same on a host that does not answer the offer of parts', () => {
    const host = hostOf();
    host.onParts = () => undefined as never;
    const orders = [orderOfSteps(separateLines(16))];
    expect(host.run(runGroup({ terms, orders }))).toEqual(run(orders, noPart).result);
  });

  test('is told to the host', () => {
    const host = hostOf();
    const told: unknown[] = [];
    host.onParts = () => ({ records: [], noteProfile: (profile) => void told.push(profile) });
    const { profile } = host.run(runGroup({ terms, orders: [orderOfSteps(separateLines(16))] }));
    expect(told).toEqual([profile]);
  });

  test('names the three keys that cause most conflicts, and only from rules 7', () => {
    const keys = 'aaaabbbcccdd'.split('').map((letter) => `q/${letter}`);
    const steps = (at: number): Step[] =>
      at === 0 ? keys.map((key) => ['set', key, 0]) : [['get', keys[at - 8] ?? 'q/z', 0]];
    const orders = [orderOfSteps(linesOfSteps(24, steps))];
    expect(run(orders, noPart).result.profile).toMatchObject({
      calls: 24,
      reads: 23,
      conflicts: 12,
      keys: [
        { key: 'q/a', count: 4 },
        { key: 'q/b', count: 3 },
        { key: 'q/c', count: 3 },
      ],
    });
    expect(run(orders, noPart, { rules: null }).result.profile).toBe(null);
  });

  test.each([
    [{}, 32, 2, true],
    [{}, 15, 2, false],
    [{}, 16, 2, true],
    [{}, 32, 1, false],
    [{ fuel: 2n ** 40n }, 32, 1, false],
    [{ conflicts: 26 }, 32, 2, false],
    [{}, 101, 2, false],
    [{ conflicts: 5 }, 500, 2, true],
    [{ reads: 3_201 }, 32, 2, false],
    [{ reads: 3_201 }, 32, 3, true],
  ])('with %o makes %i calls heavy for a width of %i: %s', (changes, calls, width, isHeavy) => {
    const last = { calls: 100, fuel: 100n * 2n ** 23n, reads: 3_200, conflicts: 25, keys: [] };
    expect(isWorthSplitting({ ...last, ...changes }, { calls, width })).toBe(isHeavy);
  });
});

test('the parts of a full group cover its last order, and none of those that do not start', () => {
  const fuel = 2n ** 26n;
  const order = (at: number) =>
    orderOfSteps(
      linesOfSteps(192, (line) => [['burn', '', 2 ** 25 + line + at]]),
      { fuel },
    );
  const { parts, merge, result } = run([0, 1, 2, 3, 4].map(order), everyPart);
  expect([result.results.length, parts.calls, merge.calls]).toEqual([3, 3 * 192, 0]);
});

describe('a part', () => {
  /** The records of the first of two parts, whose task has other limits. */
  function recordsOf(orders: readonly TableOrder[], limits: Partial<PartTask> = {}) {
    const host = hostOf();
    let records: readonly string[] = [];
    host.onParts = ({ parts: [first] }, record) => {
      const open: GroupPart['open'] = function* () {
        const { task, rows } = yield* first!.open();
        return { task: { ...task, ...limits }, rows };
      };
      records = record({ ...first!, open });
      return { records: [] };
    };
    host.run(runGroup({ terms, orders }));
    return records;
  }
  const recordsWith = (steps: readonly Step[], limits?: Partial<PartTask>) =>
    recordsOf([orderOfSteps(linesOfSteps(16, () => steps))], limits);
  const recorded = (records: readonly string[]) => records.filter((line) => line !== '');

  test('has an empty line for each call that does not start, fails, or returns no text', () => {
    const empty = new Array(8).fill('');
    expect(recordsWith([], { groupFuel: 0n })).toEqual(empty);
    for (const verb of ['trap', 'garble']) expect(recordsWith([[verb, '', 0]])).toEqual(empty);
    expect(recorded(recordsWith([], { groupFuel: 1n }))).toHaveLength(8);
  });

  test('ends at its limit on the bytes of records, or on those of rows', () => {
    const bytesOf = (steps: readonly Step[]) => recordsWith(steps).join('').length;
    const counts = [0, 1].map((less) => recorded(recordsWith([], { bytes: bytesOf([]) - less })));
    expect(counts.map(({ length }) => length)).toEqual([8, 7]);
    // The rows of this range are longer than its record.
    const range: Step[] = [['range', 'p/', 20]];
    expect(recorded(recordsWith(range, { bytes: bytesOf(range) })).length).toBeLessThan(8);
  });

  test('may read exactly its limit on the bytes of rows', () => {
    const range: Step[] = [['range', 'p/', 20]];
    const counts = (bytes: number) => recorded(recordsWith(range, { bytes })).length;
    const oneCall = [...Array(2_000).keys()].find((bytes) => counts(bytes) === 1)!;
    expect([8 * oneCall - 1, 8 * oneCall].map(counts)).toEqual([7, 8]);
  });

  test('does not count the record of a call that has exceeded the fuel of its order', () => {
    const orderOf = (hint: number, fuelMax = 2n ** 33n) =>
      orderOfSteps(
        linesOfSteps(8, () => []),
        { fuelMax, hints: new Uint8Array(8).fill(hint) },
      );
    const ordersWith = (fuelMax: bigint) => [orderOf(1, fuelMax), orderOf(1), orderOf(2)];
    // The most fuel that is too little for one call, so that the program itself still returns.
    let fuelMax = 0n;
    for (let step = 2n ** 32n; step > 0n; step /= 2n)
      if (recorded(recordsOf(ordersWith(fuelMax + step))).length === 8) fuelMax += step;
    const orders = ordersWith(fuelMax);
    const records = recordsOf(orders);
    expect(recorded(records)).toHaveLength(8);
    expect(recordsOf(orders, { bytes: records.join('').length })).toEqual(records);
  });
});

describe('a hostile writer', () => {
  test('cannot make the parts of an order use more than its limit', () => {
    const fuelMax = BigInt(10 * stepFuel);
    const orders = [orderOfSteps(separateLines(400, stepFuel - 1_000), { fuelMax })];
    const { parts, merge, result } = run(orders, everyPart);
    expect(result.results[0]!.failure!.code).toBe('TABLE_NOT_SMALL');
    expect(parts.fuel).toBeLessThanOrEqual(fuelMax);
    expect(merge.fuel).toBeLessThanOrEqual(fuelMax);
  });

  test('cannot make the parts use more than the limit of a group', () => {
    const fuel = 2n ** 30n;
    const orders = Array.from({ length: partCountMax }, (_, at) =>
      orderOfSteps(separateLines(8, Number(fuel) - 2 ** 20), {
        fuel,
        hints: new Uint8Array(8).fill(at + 1),
      }),
    );
    const { parts, result } = run(orders, everyPart);
    expect(result.results).toHaveLength(3);
    expect(parts.fuel).toBeLessThanOrEqual(largeGroupLimits.fuel + largeOrderLimits.fuel);
  });

  test('cannot make the profile keep more ranges than its limit', () => {
    const ranges = (): Step[] => Array.from({ length: 64 }, (_, at) => ['range', 'z/', 1 + at]);
    const orders = new Array<TableOrder>(20).fill(orderOfSteps(linesOfSteps(32, ranges)));
    expect(run(orders, noPart).result.profile).toMatchObject({ calls: 640, reads: 32_768 });
  });

  test('cannot make every part parse a malformed order', () => {
    const orders = [orderOfSteps(separateLines(200))];
    let parseCount = 0;
    const parts = new GroupParts(orders, divide(orders)!, {
      terms: { spare: { fuel: 0n, bytes: 0 } },
      callsOf: () => {
        parseCount++;
        return numberedLines(utf8('not JSON\n'));
      },
      openRows: () => null,
    } as unknown as PartSource);
    const request = parts.offer().next().value as PartsRequest;
    for (const { open } of request.parts) hostOf().run(open());
    expect([request.parts.length, parseCount]).toEqual([partCountMax, 1]);
  });

  test('cannot make the records longer than their limit', () => {
    const host = hostOf();
    host.transaction = () => ({ kind: 'ok', value: new Uint8Array(2 ** 18).fill(1), fuel: 1n });
    const orders = [orderOfSteps(separateLines(16))];
    const pieces = piecesOfValue(host.run(recordLane({ terms, orders }, 1, 0)))!;
    const bytes = joinBytes(pieces.map((cid) => host.get(cid)));
    expect(bytes.length).toBeLessThanOrEqual(partsBytesMax + 16);
    expect(linesOfBytes(bytes).filter((line) => line !== '')).toHaveLength(8);
  });
});

describe('records of others', () => {
  const orders = [orderOfSteps(separateLines(40))];
  const serial = run(orders, noPart);

  test('come back from the values of their lanes', () => {
    const host = hostOf();
    const byPart = new Map<number, readonly string[]>();
    for (const lane of [1, 2]) {
      const pieces = piecesOfValue(host.run(recordLane({ terms, orders }, 3, lane)))!;
      const blobs = pieces.map((cid) => host.get(cid));
      const records = host.run(recordsOfParts(blobs, [8, 8]))!;
      for (const [at, part] of partsOfLane(5, 3, lane).entries()) byPart.set(part, records[at]!);
      for (const sizes of [[8], [8, 9]]) expect(host.run(recordsOfParts(blobs, sizes))).toBe(null);
    }
    const merged = run(orders, (_, part) => byPart.get(part) ?? null);
    expect([merged.value, merged.merge.calls]).toEqual([serial.value, 8]);
  });

  test('are taken without a comparison by a run that only looks for rows', () => {
    const call = reusing('[5,"",[["a","62"]]]', null, () => expect.unreachable());
    expect(call(utf8(''), 5n, () => utf8('a')).kind).toBe('ok');
  });

  test('have no empty piece after a full one', () => {
    const pieceCount = (length: number) =>
      piecesOfValue(hostOf().run(writeLaneValue(['a'.repeat(length - 1)])))!.length;
    expect([2 ** 18, 2 ** 18 + 1].map(pieceCount)).toEqual([1, 2]);
  });

  test.each([
    ['[0,"",[]]', 'ok'],
    ['[5,"",[["a","61"]]]', 'ok'],
    ['[6,"",[]]', 'failed'],
    ['[5,"",[["a","62"]]]', 'failed'],
    ['[5,"",[["a","61",0]]]', 'failed'],
    ['[5,"",[["a","61"],null]]', 'failed'],
    ['[5,"",[["refused","61"]]]', 'failed'],
  ])('replace a failing call with a limit of 5, if the line is %s: %s', (line, kind) => {
    const call = reusing(line, hex, () => ({ kind: 'failed', class: 'trap' }));
    const read = (request: Uint8Array) => (request.length === 3 ? utf8('a') : null);
    expect(call(utf8(''), 5n, read).kind).toBe(kind);
  });

  test('are not found in a value or in pieces of another form', () => {
    const cid = blobCid(utf8('a'));
    const values = [Uint8Array.of(0), new Uint8Array(36), joinBytes(new Array(65).fill(cid))];
    expect(values.map(piecesOfValue)).toEqual([null, null, null]);
    expect(piecesOfValue(cid)).toEqual([cid]);
    expect(piecesOfValue(joinBytes(new Array(64).fill(cid)))).toHaveLength(64);
    expect(piecesOfValue(joinBytes([cid, listBlob([]).cid]))).toBe(null);
    const withSecond = (bytes: number) =>
      unpaced(recordsOfParts([utf8('\n'), utf8(`${'a'.repeat(bytes - 1)}\n`)], [2]))?.length;
    expect([2 ** 18, 2 ** 18 + 1].map(withSecond)).toEqual([1, undefined]);
    for (const piece of [Uint8Array.of(255, 10), utf8(`${'a'.repeat(2 ** 18)}\n`)])
      expect(new TableHost().run(recordsOfParts([piece], [1]))).toBe(null);
  });

  test.each(['{', '7', '[]', '[-1,"<1\\n",[]]', '[1,2,[]]', '[1,"<1\\n",[1]]', '[9e9,"<1\\n",[]]'])(
    'are ignored if the line is %s',
    (line) => {
      const merged = run(orders, (records) => records().map(() => line));
      expect([merged.value, merged.merge.calls]).toEqual([serial.value, 40]);
    },
  );
});
