/** A program of transactions that needs no sandbox, and random groups for it. */
import { textOf, utf8 } from '../../../protocol/bytes.ts';
import type { Stream } from '../../../protocol/crypto/stream.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import type { TableOrder } from '../../../protocol/table/encoding/orders.ts';
import type { TransactCall } from '../../../protocol/table/transact/message.ts';
import { linesOf } from './model.ts';

export type Step = readonly [verb: string, key: string, number: number];
export type StepLine = readonly [key: string, steps: readonly Step[]];

/**
 * Runs a list of steps. Its fuel, its later keys and its output depend on all that it has read, so a stale read
 * shows in the result.
 */
export const steppingProgram: TransactCall = (input, limit, read) => {
  const { message } = JSON.parse(textOf(input)) as { message: readonly Step[] };
  let seen = input.length;
  let fuel = 100;
  const lines = { updates: [] as string[], writes: [] as string[] };
  let hasAdded = false;
  const ask = (request: unknown): boolean => {
    const answer = read(utf8(JSON.stringify(request)));
    for (const byte of answer ?? []) seen = (seen * 31 + byte) % 9_973;
    fuel += seen % 100;
    return answer !== null;
  };
  const output = (...all: readonly string[]): ReturnType<TransactCall> => ({
    kind: 'ok',
    value: utf8(`${all.join('\n')}\n`),
    fuel: BigInt(fuel),
  });
  for (const [verb, key, number] of message) {
    const write = (value: unknown) => lines.writes.push(`=${JSON.stringify([key, value])}`);
    const requests: Record<string, unknown> = {
      get: key,
      follow: `p/${seen % 40}`,
      range: [key.slice(0, 2), key, number],
      invalid: [key],
    };
    if (verb in requests && !ask(requests[verb])) return { kind: 'failed', class: 'trap' };
    if (verb === 'set') write({ seen });
    if (verb === 'delete') write(null);
    if (verb === 'burn') fuel += number;
    if (verb === 'add') lines.updates.push(`+${JSON.stringify([key, number - 3, -4, 6, 0])}`);
    if (verb === 'append') lines.updates.push(`>${JSON.stringify(['s/log', { seen }])}`);
    if (verb === 'trim') lines.updates.push(`-${JSON.stringify(['s/log', 5_000, number])}`);
    hasAdded ||= verb === 'add';
    if (BigInt(fuel) > limit) return { kind: 'failed', class: 'out-of-fuel' };
    if (verb === 'refuse' && seen % 2 === 0) return output(`!"${seen}"`);
    if (verb === 'trap') return { kind: 'failed', class: 'trap' };
    if (verb === 'garble') return { kind: 'ok', value: Uint8Array.of(255), fuel: BigInt(fuel) };
  }
  if (BigInt(fuel) > limit) return { kind: 'failed', class: 'out-of-fuel' };
  const fallback = hasAdded ? [`=["q/refused",${seen}]`, '<"bound"'] : [];
  return output(...lines.updates, ...lines.writes, `<${seen}`, ...fallback);
};

export const stepFuel = 2 ** 20;

export function orderOfSteps(
  lines: readonly StepLine[],
  changes: Partial<Extract<TableOrder, { entry: 'transact' }>> = {},
): TableOrder {
  return {
    size: 'large',
    entry: 'transact',
    writer: new Uint8Array(32).fill(1),
    tag: 0n,
    lines: linesOf(lines),
    fuel: BigInt(stepFuel),
    rounds: 1,
    program: blobCid(utf8('')),
    expected: null,
    budget: 10n ** 9n,
    fuelMax: 2n ** 33n,
    hints: null,
    ...changes,
  };
}

/** Each line changes a row of its own, and uses this much fuel. */
export const separateLines = (count: number, fuel = 0): StepLine[] =>
  Array.from({ length: count }, (_, at) => [
    'k',
    [
      ['get', `p/${at}`, 0],
      ['burn', '', fuel],
      ['set', `p/${at}`, 0],
    ],
  ]);

function drawSteps({ below }: Stream, keyCount: number): readonly Step[] {
  const usual = ['get', 'get', 'follow', 'range', 'set', 'set', 'delete', 'add', 'append', 'trim'];
  const rare = ['refuse', 'refuse', 'trap', 'invalid', 'garble', 'burn', 'burn'];
  return Array.from({ length: below(5) }, (): Step => {
    const verbs = below(10) === 0 ? rare : usual;
    const verb = verbs[below(verbs.length)]!;
    const key = `${verb === 'add' ? 'c' : 'ppqcs'[below(5)]}/${below(keyCount)}`;
    // Whether such a call runs out of fuel depends on what it has read.
    return [verb, key, verb === 'burn' ? stepFuel - 100 - below(150) : 1 + below(5)];
  });
}

/** Some orders fail: by their limit, their budget, their version or a malformed line. */
export function drawStepOrder(random: Stream, keyCount: number): TableOrder {
  const { below } = random;
  const lines = Array.from(
    { length: 1 + below(40) },
    (): StepLine => ['k', drawSteps(random, keyCount)],
  );
  const hintCount = 1 + below(30);
  const hints = Uint8Array.from({ length: 1 + below(50) }, () => below(hintCount));
  const nearLimit = lines.length * (60_000 + below(240_000));
  const failing = [
    { fuelMax: BigInt(nearLimit) },
    { fuelMax: BigInt(nearLimit) },
    { budget: BigInt(below(12)) },
    { expected: below(3) },
    { lines: Uint8Array.of(...linesOf(lines), ...utf8('not JSON\n')) },
  ];
  return orderOfSteps(lines, { ...(below(2) === 0 && { hints }), ...failing[below(12)] });
}
