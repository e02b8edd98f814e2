/** Plant one fault in the products of matmul, on all seats alike, and count how often they agree on it. */
import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildProgram } from '../../node/authoring/build.ts';
import { createExecutor } from '../../node/sandbox/executor/pool.ts';
import { programPath } from '../../programs/build.ts';
import { foldPlan, noiseSeed } from '../../protocol/algebra/execution-order.ts';
import { hex, utf8 } from '../../protocol/bytes.ts';
import { sha256 } from '../../protocol/crypto/hash.ts';
import { stream } from '../../protocol/crypto/stream.ts';
import type { Benchmark, Row } from '../support/benchmark.ts';
import { exactly } from '../support/measure.ts';

/** The share of pairs of factors whose product is wrong, and the products that one with masks takes. */
export const [faultShare, productCount] = [1 / 16, 4];

/** Always the same error, which is the worst case: seats that err at all are likely to agree. */
const fault = `
  u64 mixed = (cells[0] * 0x9e3779b97f4a7c15ull ^ cells[1]) * 0xd6e8feb86659fd93ull;
  mixed = (mixed ^ mixed >> 32) * 0xd6e8feb86659fd93ull;
  if (mixed >> 60 == 0) {
    gathered->left[gathered->count] = plus(times(cells[0], cells[1]), 1);
    gathered->right[gathered->count] = 1;
  }
  gathered->count++;`;

/** The sources of both programs with the fault, for products of one row and one column. */
async function buildFaulty(folder: string, name: string): Promise<string> {
  for (const part of ['matmul', 'matmul-masked', 'shared-c']) {
    const from = fileURLToPath(new URL(`../../programs/jobs/${part}/source`, import.meta.url));
    await cp(from, join(folder, part, 'source'), { recursive: true });
  }
  const file = join(folder, 'matmul/source/matmul.c');
  await writeFile(file, (await readFile(file, 'utf8')).replace('gathered->count++;', fault));
  const sources = [join(folder, name, 'source'), join(folder, 'shared-c/source')] as const;
  const recipe = { name, version: '', language: 'c', cut: { kind: 'lines' }, entry: '' } as const;
  const path = join(folder, `${name}.wasm`);
  await writeFile(path, await buildProgram({ ...recipe, sources }));
  return path;
}

/** What so many seats made of all items, and of those on which the plain program is wrong. */
export type NoiseCounts = {
  readonly seats: number;
  readonly plainWrong: number;
  readonly maskedWrong: number;
  readonly maskedWrongOfFaulty: number;
  readonly maskedDisagreed: number;
};

/** Each item is one product. Each seat runs all of them, with the plan and the noise of its own seed. */
export async function countAgreed(itemCount: number, seatCount: number): Promise<NoiseCounts[]> {
  const folder = await mkdtemp(join(tmpdir(), 'anwansi-bench-'));
  const executor = await createExecutor({ children: 1, readable: [folder] });
  try {
    const chance = stream(sha256(utf8('items')));
    const factor = () => 1e8 + chance.below(9e8);
    const lines = Array.from({ length: itemCount }, () => `${factor()}\t${factor()}\n`);
    const path = join(folder, 'items');
    await writeFile(path, lines.join(''));
    const { length: bytes } = lines[0]!;
    const items = lines.map(
      (_, at) => ({ kind: 'file', path, part: { start: at * bytes, bytes } }) as const,
    );
    const valuesOf = async (program: string, seat: number): Promise<string[]> => {
      const [beacon, job] = [sha256(utf8('beacon')), sha256(utf8('job'))];
      const noise = noiseSeed({ beacon, job, subtask: 0, wave: 0, seat });
      const run = {
        ...{ programPath: program, parameters: utf8('{"rows":1,"columns":1}'), items, noise },
        ...{ plan: foldPlan(noise, itemCount), fuel: { item: 2n ** 24n, combine: 2n ** 24n } },
      };
      const outcome = await executor.runSubtask(run, AbortSignal.timeout(120_000));
      if (outcome.kind === 'local' || outcome.value === null)
        throw new Error('a seat has no value');
      return lines.map((_, at) => hex(outcome.hashes.subarray(32 * at, 32 * at + 32)));
    };
    await cp(programPath('matmul'), join(folder, 'right.wasm'));
    const right = await valuesOf(join(folder, 'right.wasm'), 0);
    const faulty = [
      await buildFaulty(folder, 'matmul'),
      await buildFaulty(folder, 'matmul-masked'),
    ];
    const [plain, masked]: [string[][], string[][]] = [[], []];
    const counts: NoiseCounts[] = [];
    for (let seat = 0; seat < seatCount; seat++) {
      plain.push(await valuesOf(faulty[0]!, seat));
      masked.push(await valuesOf(faulty[1]!, seat));
      const agree = (seats: string[][], at: number) =>
        seats.every((own) => own[at] === seats[0]![at]);
      const wrong = (seats: string[][]) =>
        [...right.keys()].filter((at) => agree(seats, at) && seats[0]![at] !== right[at]);
      counts.push({
        ...{ seats: seat + 1, plainWrong: wrong(plain).length, maskedWrong: wrong(masked).length },
        maskedWrongOfFaulty: wrong(masked).filter((at) => plain[0]![at] !== right[at]).length,
        maskedDisagreed: right.filter((_, at) => !agree(masked, at)).length,
      });
    }
    return counts;
  } finally {
    await executor.close();
    await rm(folder, { recursive: true, force: true });
  }
}

async function measure(): Promise<readonly Row[]> {
  const itemCount = 2_000;
  const share = (count: number) => exactly((100 * count) / itemCount);
  return (await countAgreed(itemCount, 3)).map((one) => ({
    ...{
      what: `${one.seats} seats agree on a wrong value`,
      unit: '%',
      figure: share(one.maskedWrong),
    },
    against: {
      ...{ name: 'without masks', figure: share(one.plainWrong) },
      ratio: exactly(one.maskedWrong / one.plainWrong),
    },
    note:
      `${one.maskedWrong} of ${itemCount}, bound ${(100 * (productCount * faultShare) ** one.seats).toPrecision(3)} %; ` +
      `${one.maskedWrongOfFaulty} of the ${one.plainWrong} faulty items; seats disagree on ${one.maskedDisagreed}`,
  }));
}

export const inputNoise: Benchmark = {
  name: 'noise',
  question: 'How often do seats agree on a fault that they all have, with and without masks?',
  run: measure,
};
