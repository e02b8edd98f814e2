/** Measure jobs of many trivial items against the same program in one process and one instance. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { engine, type Memory } from '../../node/sandbox/executor/engine.ts';
import { sameBytes, utf8 } from '../../protocol/bytes.ts';
import { itemCountMax } from '../../protocol/params.ts';
import { packProgram } from '../../protocol/wasm/manifest.ts';
import {
  type FunctionSource,
  i32,
  i64,
  op,
  program,
} from '../../test/fixtures/programs/assemble.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import {
  growthRow,
  paired,
  processor,
  spread,
  type Taken,
  take,
  wall,
} from '../support/measure.ts';
import { type MeasuredNetwork, startMeasured } from '../support/network.ts';
import { finishJob, type JobOptions, type MeasuredJob, runJob } from './job.ts';

const seats = 4;
const counts = [100, 1_000, 10_000, 100_000, itemCountMax];
/** Bytes of an item, and of a value: a number. */
const itemBytes = 8;
const jobMsMax = 1_800_000;
/** Items from which on a job is measured once. */
const onceCount = 100_000;

const load = (local: number) => [...op.get(local), 0x29, 3, 0];
const store = [0x37, 3, 0];
const numberAt = (address: number) => op.i64((BigInt(address) << 32n) | BigInt(itemBytes));

/** Adds numbers: the item is the value. `count` makes it generate them, from 0 on. */
function adder(count: number | null): Uint8Array {
  const sum = [...op.i32(8), ...load(0), ...load(2), 0x7c, ...store, ...numberAt(8)];
  // Arguments lie in a ring of 4 KiB, so that one instance can be called without end.
  const ring = [0x23, 0, 0x23, 0, 0x20, 0, 0x6a, ...op.i32(4_088), 0x71, 0x24, 0];
  const generating: FunctionSource[] = [
    { name: 'anw_count', params: [i32, i32], results: [i64], body: op.i64(BigInt(count ?? 0)) },
    {
      ...{ name: 'anw_item', params: [i32, i32, i64], results: [i64] },
      body: [...op.i32(16), ...op.get(2), ...store, ...numberAt(16)],
    },
  ];
  const code = program({ anw_alloc: ring, anw_combine: sum }, count === null ? [] : generating);
  const cut = { kind: 'fixed', bytes: itemBytes } as const;
  return packProgram(code, { abi: 1, name: 'adder', version: '1', cut });
}

/** The result as somebody gets it who calls the program in a loop. */
function plainSum(code: Uint8Array, count: number, input: Uint8Array | null): Uint8Array {
  const { exports } = new engine.Instance(new engine.Module(code), {});
  const { buffer } = exports.memory as Memory;
  const call = (name: string, ...values: (number | bigint)[]): Uint8Array => {
    const result = BigInt((exports[name] as (...given: (number | bigint)[]) => bigint)(...values));
    return new Uint8Array(buffer, Number(result >> 32n), Number(result & 0xffff_ffffn)).slice();
  };
  const lend = (bytes: Uint8Array): [number, number] => {
    const pointer = Number((exports.anw_alloc as (size: number) => number)(bytes.length));
    new Uint8Array(buffer, pointer, bytes.length).set(bytes);
    return [pointer, bytes.length];
  };
  let sum: Uint8Array | null = null;
  for (let index = 0; index < count; index++) {
    const item =
      input === null
        ? call('anw_item', 0, 0, BigInt(index))
        : input.subarray(index * itemBytes, (index + 1) * itemBytes);
    const value = call('anw_map', 0, 0, ...lend(item));
    sum = sum === null ? value : call('anw_combine', ...lend(sum), ...lend(value));
  }
  return sum!;
}

async function run(effort: Effort): Promise<readonly Row[]> {
  const folder = await mkdtemp(join(tmpdir(), 'anwansi-bench-'));
  const network = await startMeasured({ seats });
  try {
    const rows: Row[] = [];
    const kinds = [
      { what: 'generated items', isGenerated: true },
      { what: 'items of one line', isGenerated: false },
    ];
    for (const { what, isGenerated } of kinds) {
      const costs: [number, number][] = [];
      // The first one warms up.
      for (const [at, count] of [counts[0]!, ...counts].entries()) {
        const code = adder(isGenerated ? count : null);
        const path = join(folder, `${what} ${count}.wasm`);
        await writeFile(path, code);
        const input = isGenerated ? null : linesOf(count);
        if (input !== null) await writeFile(`${path}.txt`, input);
        const options = { program: path, msMax: jobMsMax };
        const job = await compare(
          network,
          input === null ? options : { ...options, inputPath: `${path}.txt` },
          () => plainSum(code, count, input),
          count < onceCount ? effort.runs(3) : 1,
        );
        if (at === 0) continue;
        rows.push(rowOf(`${count.toLocaleString('en')} ${what}`, job));
        costs.push([count, spread(processor(job.whole)).median]);
      }
      rows.push(growthRow(`processor time, as ${what} grow`, costs));
    }
    return rows;
  } finally {
    await network.stop();
    await rm(folder, { recursive: true, force: true });
  }
}

type Compared = {
  readonly whole: readonly Taken<MeasuredJob>[];
  readonly plain: readonly Taken<Uint8Array>[];
};

async function compare(
  network: MeasuredNetwork,
  options: JobOptions,
  plainly: () => Uint8Array,
  runs: number,
): Promise<Compared> {
  const whole: Taken<MeasuredJob>[] = [];
  const plain: Taken<Uint8Array>[] = [];
  for (let run = 0; run < runs; run++) {
    const alone = await take(plainly);
    let result = new Uint8Array(0);
    const job = await take(async () => {
      const done = await runJob(network, options);
      result = new Uint8Array((await finishJob(network, done)).result);
      return done;
    });
    if (!sameBytes(alone.value, result)) throw new Error('the results differ');
    plain.push(alone);
    whole.push(job);
  }
  return { whole, plain };
}

function rowOf(what: string, { whole, plain }: Compared): Row {
  const { prepareMs, settledMs, record } = whole.at(-1)!.value;
  const [prepared, settled] = [Math.round(prepareMs), Math.round(settledMs)];
  const { perLane } = record.plan!;
  return {
    ...paired(what, 'ms', wall(whole), { name: 'plain, one instance', values: wall(plain) }),
    cpuMs: spread(processor(whole)),
    note: `prepare ${prepared}, settle ${settled} ms; each item is run ${perLane} times`,
  };
}

/** Numbers of seven digits, one a line. */
function linesOf(count: number): Uint8Array {
  const lines = Array.from({ length: count }, (_, at) => `${at}\n`.padStart(itemBytes, '0'));
  return utf8(lines.join(''));
}

export const items: Benchmark = {
  name: 'items',
  question: 'What do many trivial items cost?',
  run,
};
