/** Compares a transfer in a definition with the same transfer in a plain `transact`. */
import { join } from 'node:path';
import { buildProgram } from '../../node/authoring/build.ts';
import { runBatches } from '../../node/authoring/table-test.ts';
import { readBatches } from '../../node/authoring/table-test-file.ts';
import { nativeKeys } from '../../node/base/crypto.ts';
import {
  createClient,
  openTable,
  openTables,
  type TablesOptions,
} from '../../node/client/index.ts';
import { openProgram } from '../../node/sandbox/executor/program.ts';
import { threadExecutor } from '../../node/sandbox/executor/thread.ts';
import { hex, utf8 } from '../../protocol/bytes.ts';
import { devAccountSeed } from '../../protocol/receipt/trust/dev-keys.ts';
import { packageRoot } from '../../test/support/cli/anwansi-process.ts';
import { until } from '../../test/support/until.ts';
import { keepUp, rateOf } from '../network/load.ts';
import type { Benchmark } from '../support/benchmark.ts';
import { startValidators } from '../support/checkout.ts';
import { paired } from '../support/measure.ts';
import { withCleanup } from './mirror.ts';
import definition from './transfers/valibot.ts';
import { openingCents, partiesOf } from './writer-tables.ts';

const rowCount = Number(process.env.BENCH_ROWS ?? 100_000);
const roundMs = Number(process.env.BENCH_ROUND_MS ?? 10_000);
const flight = 4_096;
const peerEntry = 'by-hand.js';
const entries = { Valibot: 'valibot.ts', Zod: 'zod.ts' };

type PayCall = (
  input: { from: string; to: string; cents: number },
  once: { id: string; createdMs: number },
) => Promise<unknown>;

export function buildTransfers(entry: string): Promise<Uint8Array> {
  return buildProgram({
    name: 'transfers',
    version: '1',
    language: 'ts',
    cut: { kind: 'lines' },
    sources: [join(import.meta.dirname, 'transfers')],
    entry,
    isOwn: true,
    isTable: true,
  });
}

/** The fuel of a table's second transfer, because the first one also writes the index state. */
async function fuelOf(program: Uint8Array): Promise<number> {
  const input = { from: 'a', to: 'b', cents: 1 };
  const value = { writer: '0'.repeat(64), cents: openingCents };
  const lines = [
    { separator: '/' },
    ...['a', 'b'].map((id) => ({ key: `accounts:${id}`, value })),
    ...['t1', 't2'].map((id) => ({ key: 'pay', message: { input, id, createdMs: 0 } })),
  ];
  const text = utf8(lines.map((line) => JSON.stringify(line)).join('\n'));
  const executor = threadExecutor();
  const { signal } = new AbortController();
  const sandbox = { executor, programPath: await executor.files.write(program), signal };
  const tested = await runBatches(sandbox, readBatches('fuel', text, openProgram(program).exports));
  const { outcome, fuel } = tested.at(-1)!.transaction!;
  if (outcome.cause !== null) throw new Error(outcome.reason);
  return Number(fuel);
}

async function openPayer(entry: string, options: TablesOptions, table: string): Promise<PayCall> {
  const tables = await openTables(options);
  await until('the node has the table', () =>
    tables.status(table).then(
      ({ rows }) => rows === rowCount,
      () => false,
    ),
  );
  if (entry !== peerEntry)
    return (await openTable(definition, { ...options, table, trust: 'dev' })).pay;
  const writer = tables.writer(table);
  return (input, once) => writer.send({ key: 'pay', message: { input, ...once } });
}

async function openTransfers(entry: string, urls: readonly string[]) {
  const accounts = urls.map((url, at) => ({
    node: createClient({ url }),
    keys: nativeKeys(devAccountSeed(at)),
  }));
  const writers = accounts.map(({ keys }) => keys.publicKey);
  const writerOf = (row: number): number => (row >> 1) % writers.length;
  const owner = await openTables({ ...accounts[0]!, onAdvice: () => undefined });
  const program = await buildTransfers(entry);
  const rows = Array.from({ length: rowCount }, (_, at) => ({
    key: `accounts:a${at}`,
    value: { writer: hex(writers[writerOf(at)]!), cents: openingCents },
  }));
  const { address } = await owner.create(entry, { program, rows, writers, separator: '/' });
  const payers = await Promise.all(accounts.map((one) => openPayer(entry, one, address)));
  let serial = 0;
  const send = (): Promise<unknown> => {
    const [from, to] = partiesOf(++serial, rowCount);
    rows[from]!.value.cents--;
    rows[to]!.value.cents++;
    const once = { id: `t${serial}`, createdMs: Date.now() };
    return payers[writerOf(from)]!({ from: `a${from}`, to: `a${to}`, cents: 1 }, once);
  };
  const check = async (): Promise<void> => {
    const expected = new Map(rows.map(({ key, value }) => [key, value.cents]));
    for await (const { key, value } of await owner.rows<{ cents?: number }>(address))
      if (value.cents !== expected.get(key)) throw new Error(`the balance of ${key} is wrong`);
  };
  await keepUp(flight, roundMs, send);
  return { send, check, fuel: await fuelOf(program), rates: [] as number[] };
}

export const definitions: Benchmark = {
  name: 'definitions',
  question: 'What does a definition cost, compared with a program that is written by hand?',
  run: (effort) =>
    withCleanup(async (cleanup) => {
      const { urls, stop } = await startValidators(packageRoot);
      cleanup.push(stop);
      const peer = await openTransfers(peerEntry, urls);
      const own = [];
      for (const [name, entry] of Object.entries(entries))
        own.push({ name, ...(await openTransfers(entry, urls)) });
      for (let run = 0; run < effort.runs(5); run++)
        for (const { send, rates } of [peer, ...own])
          rates.push(await rateOf(flight, roundMs, send));
      for (const { check } of [peer, ...own]) await check();
      return own.flatMap(({ name, rates, fuel }) => [
        paired(`transfers with ${name}`, '/s', rates, { name: 'by hand', values: peer.rates }),
        paired(`fuel with ${name}`, 'units', [fuel], { name: 'by hand', values: [peer.fuel] }),
      ]);
    }),
};
