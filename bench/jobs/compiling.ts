/** Measure what modules that are made to be slow to compile cost a sandbox, at the caps of both rewriters. */
import { readFileSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createExecutor } from '../../node/sandbox/executor/pool.ts';
import { type InstrumentLimits, largeLimits, protocolLimits } from '../../protocol/wasm/limits.ts';
import { unsigned } from '../../test/fixtures/programs/assemble.ts';
import {
  type AddedBody,
  programWith,
  repeated,
} from '../../test/support/execution/large-programs.ts';
import type { Benchmark, Row } from '../support/benchmark.ts';
import { childrenCpu, exactly } from '../support/measure.ts';

const joined = (...parts: readonly ArrayLike<number>[]): Uint8Array =>
  Buffer.concat(parts.map((part) => Uint8Array.from(part)));
/** Loads a word, so that no compiler knows it. */
const unknown = [0x41, 0, 0x28, 2, 0];
const filled = (code: readonly number[], bytes: number): Uint8Array =>
  repeated(code, Math.floor((bytes - 64) / code.length));
/** Each local gets a value of its own before the code, and is stored behind it. */
const alive = (locals: number, code: Uint8Array): AddedBody => {
  const each = (use: (local: number[]) => number[]) =>
    Array.from({ length: locals }, (_, local) => use(unsigned(local))).flat();
  const before = each((local) => [
    0x41,
    ...local.slice(0, -1),
    local.at(-1)! | 0x80,
    0,
    0x28,
    0,
    0,
    0x21,
    ...local,
  ]);
  return {
    locals,
    code: joined(
      before,
      code,
      each((local) => [0x41, 0, 0x20, ...local, 0x36, 2, 0]),
    ),
  };
};
const constructs = (limits: InstrumentLimits): number =>
  Math.floor(limits.localsByConstructs / limits.locals) - 1;

const shapes: Readonly<Record<string, (limits: InstrumentLimits) => AddedBody>> = {
  'loads and stores': ({ functionBytes }) => ({
    ...{ locals: 1, code: filled([0x41, 8, ...unknown, 0x36, 2, 0], functionBytes) },
  }),
  branches: ({ functionBytes }) => ({
    ...{
      locals: 1,
      code: filled([...unknown, 0x04, 0x40, 0x41, 1, 0x41, 1, 0x36, 2, 0, 0x0b], functionBytes),
    },
  }),
  'floats that need one NaN': ({ functionBytes }) => ({
    locals: 1,
    code: joined(
      [0x41, 8, ...unknown, 0xb2],
      filled([0x91, 0x8c], functionBytes / 4),
      [0x38, 2, 0],
    ),
  }),
  'locals by empty loops': (limits) => ({
    ...{ locals: limits.locals, code: repeated([0x03, 0x40, 0x0b], constructs(limits)) },
  }),
  'live locals by branches': (limits) =>
    alive(
      limits.locals,
      repeated([...unknown, 0x04, 0x40, 0x41, 1, 0x21, 0, 0x0b], constructs(limits)),
    ),
  'live locals by nested loops': (limits) => {
    const depth = Math.min(limits.nesting - 1, constructs(limits));
    const inner = alive(limits.locals, new Uint8Array()).code;
    const code = joined(
      repeated([0x03, 0x40], depth),
      inner,
      repeated([0x41, 4, 0x28, 2, 0x80, 0x80, 2, 0x0d, 0, 0x0b], depth),
    );
    return { locals: limits.locals, code };
  },
};

/** Bytes of code of each module: the cost of more functions is that much more. */
const sampleBytes = 2 ** 19;
/** The optimizing compiler works beside the program; it is watched for so long. */
const watchedMsMax = 40_000;

async function cost(body: AddedBody, folder: string) {
  const bytes = programWith(body, Math.max(1, Math.floor(sampleBytes / body.code.length)));
  const [programPath, hotPath] = [join(folder, 'cold.wasm'), join(folder, 'hot.wasm')];
  await writeFile(programPath, bytes);
  await writeFile(hotPath, programWith(body));
  const executor = await createExecutor({ children: 1, readable: [folder] });
  try {
    const item = { kind: 'file', path: programPath, part: { start: 0, bytes: 1 } } as const;
    const run = (path: string, count: number) => {
      const items = Array.from({ length: count }, () => item);
      const plan = items.flatMap((_, at) => (at === 0 ? [0] : [at, -1]));
      const fuel = { item: 2n ** 30n, combine: 2n ** 30n };
      const subtask = { programPath: path, parameters: new Uint8Array(), items, plan, fuel };
      return executor.runSubtask(subtask, AbortSignal.timeout(60_000));
    };
    const begunMs = childrenCpu().allMs;
    const outcome = await run(programPath, 1);
    if (outcome.kind === 'local') throw new Error(outcome.reason);
    if (outcome.value === null) throw new Error(outcome.said);
    const coldMs = childrenCpu().allMs - begunMs;
    await run(hotPath, 200);
    let [lastMs, isBusy] = [childrenCpu().allMs, true];
    for (let waited = 0; waited < watchedMsMax && isBusy; waited += 200) {
      await sleep(200);
      [isBusy, lastMs] = [childrenCpu().allMs > lastMs, childrenCpu().allMs];
    }
    const [pid] = executor.pids();
    const peak = pid && /^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1];
    const hot =
      pid === undefined
        ? 'ended its sandbox'
        : `${isBusy ? 'more than ' : ''}${Math.round(lastMs - begunMs - coldMs)} ms, ${Math.round(Number(peak) / 1_000)} MB`;
    return { perByte: (coldMs * 1e6) / bytes.length, hot };
  } finally {
    await executor.close();
  }
}

async function measure(): Promise<readonly Row[]> {
  const folder = await mkdtemp(join(tmpdir(), 'anwansi-bench-'));
  const rows: Row[] = [];
  try {
    for (const [what, shape] of Object.entries(shapes)) {
      const first = await cost(shape(protocolLimits), folder);
      const second = await cost(shape(largeLimits), folder);
      const against = { name: 'rewriter 1', figure: exactly(first.perByte) };
      rows.push({
        ...{ what, unit: 'ns a byte', figure: exactly(second.perByte) },
        against: { ...against, ratio: exactly(second.perByte / first.perByte) },
        note: `one function, 200 calls: ${second.hot}; with rewriter 1: ${first.hot}`,
      });
    }
    return rows;
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

export const compiling: Benchmark = {
  name: 'compiling',
  question: 'What does it cost to rewrite and compile a module that is made to be slow at it?',
  run: measure,
};
