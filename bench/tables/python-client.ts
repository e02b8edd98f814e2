/** Compares one Python process that sends full orders with the JavaScript writer, on the same table. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { buildExample } from '../../node/authoring/load-program.ts';
import { createClient, openTables } from '../../node/client/index.ts';
import { packageRoot } from '../../test/support/cli/anwansi-process.ts';
import { pythonPackageEnvironment, pythonPath } from '../../test/support/python-client.ts';
import { keepUp } from '../network/load.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { startValidators } from '../support/checkout.ts';
import { paired, spread, take } from '../support/measure.ts';
import { openingCents, partiesOf } from './writer-tables.ts';

const roundMs = Number(process.env.BENCH_ROUND_MS ?? 8_000);
const rowCount = 10_000;
const flight = 16_384;
/** A full order has 1,474 transfers, so both clients have about as many in flight. */
const threadCount = 11;

type WrittenRound = { readonly count: number; readonly ms: number };

async function pythonRound(url: string): Promise<WrittenRound & { readonly cpuMs: number }> {
  const words = [url, 'bank', rowCount, threadCount, roundMs / 1_000].map(String);
  const script = join(packageRoot, 'bench/tables/python-writer.py');
  const options = { env: pythonPackageEnvironment };
  return JSON.parse((await promisify(execFile)(pythonPath!, [script, ...words], options)).stdout);
}

async function compare(url: string, runs: number): Promise<readonly Row[]> {
  const tables = await openTables({ node: createClient({ url }) });
  const rows = Array.from({ length: rowCount }, (_, at) => ({
    key: `a${at}`,
    value: { cents: openingCents },
  }));
  await tables.create('bank', { program: await buildExample('bank'), rows });
  const writer = tables.writer('bank');
  const send = (serial: number): Promise<unknown> => {
    const [from, to] = partiesOf(serial, rowCount);
    return writer.send({ key: `a${from}`, message: { to: `a${to}`, cents: 1 } });
  };
  const javascript: WrittenRound[] = [];
  const python: Awaited<ReturnType<typeof pythonRound>>[] = [];
  // The first run is for the compilers, and for the writer to learn the size of an order.
  for (let run = 0; run <= runs; run++) {
    const { value: count, ms } = await take(() => keepUp(flight, roundMs, send));
    javascript.push({ count, ms });
    python.push(await pythonRound(url));
  }
  let missing = [...javascript, ...python].reduce((sum, { count }) => sum + count, 0);
  for await (const { value } of await tables.rows<{ cents: number }>('bank'))
    missing -= Math.max(0, value.cents - openingCents);
  if (missing !== 0) throw new Error(`the payees' balances are off by ${missing} cents`);
  const rates = (rounds: readonly WrittenRound[]): number[] =>
    rounds.slice(1).map(({ count, ms }) => (1_000 * count) / ms);
  const peer = { name: 'the JavaScript writer', values: rates(javascript) };
  const costs = python.slice(1).map(({ count, cpuMs }) => (1_000 * cpuMs) / count);
  return [
    paired('Python: transfers', '/s', rates(python), peer),
    { what: 'Python: processor time per transfer', unit: 'µs', figure: spread(costs) },
  ];
}

async function run(effort: Effort): Promise<readonly Row[]> {
  if (pythonPath === undefined) throw new Error('it needs Python 3.11 with `cryptography`');
  const { urls, stop } = await startValidators(packageRoot);
  return compare(urls[0]!, effort.runs(5)).finally(stop);
}

/**
 * Both clients use one key and one of four validators, and each of Python's orders has an id. It needs
 * Python 3.11 with `cryptography`.
 */
export const pythonClient: Benchmark = {
  name: 'pythonClient',
  question: 'Does one Python process write as fast as the JavaScript writer?',
  run,
};
