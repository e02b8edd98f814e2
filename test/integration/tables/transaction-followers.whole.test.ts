// Goal: on a network whose seats hold only shares, transactions give the rows and outcomes of a sequential
// model: in the table, the feed, a mirror and `verify --reexecute`. Outcomes outlive the seats that made them.
// Method: nodes in this process with real disks, and orders that are signed without a client. The model takes
// the sequence and the times from the ledger. test:long adds seven seats, PostgreSQL and the explorer.
// Needs: postgres

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { createClient } from '../../../node/client/index.ts';
import { provedOutcomes } from '../../../node/client/tables/read/outcomes.ts';
import { provedReceipt } from '../../../node/client/tables/read/read.ts';
import { openSession, tableAccountOf } from '../../../node/client/tables/tables.ts';
import { type MirrorDatabase, openDatabase } from '../../../node/mirror/database.ts';
import { runMirror } from '../../../node/mirror/mirror.ts';
import { startApi } from '../../../node/validator/api/server.ts';
import type { NodeOptions } from '../../../node/validator/runtime/node.ts';
import { PageFiles } from '../../../node/validator/tables/page-store/files.ts';
import { links } from '../../../pages/explorer/links.ts';
import { hex } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { type EndedOrder, orderStore } from '../../../protocol/ledger/tables/order-store.ts';
import { logBytesMax } from '../../../protocol/table/encoding/orders.ts';
import { largeOrderLimits } from '../../../protocol/table/limits.ts';
import { chromiumPath, startChromium } from '../../fixtures/browser/chromium.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { withOldRuntime } from '../../support/definition/old-runtimes.ts';
import { isLong, rounds } from '../../support/effort.ts';
import { testApi } from '../../support/nodes/api.ts';
import { all } from '../../support/nodes/client-answers.ts';
import { checkMirror, type ModelRows } from '../../support/tables/history.ts';
import { linesOf } from '../../support/tables/model.ts';
import {
  applyAt,
  changeTableAt,
  createTableAt,
  recordAt,
  tableOwner,
  tablesAt,
  untilHeld,
} from '../../support/tables/owner.ts';
import { lacksPostgres, startPostgres } from '../../support/tables/postgres.ts';
import { seatsOf } from '../../support/tables/seats.ts';
import {
  buildTableProgram,
  drawScriptedLine,
  modelTransaction,
  type ScriptedLine,
  scriptedSource,
} from '../../support/tables/transactions.ts';
import { until } from '../../support/until.ts';

const firstSeed = Number(process.env.SEED ?? 1);
const directory = temporaryFolder('transactions');
afterAll(() => removeTemporaryFolder(directory));

const writer = tableOwner.publicKey;
const range = (count: number): number[] => [...Array(count).keys()];
const sharing = (options: NodeOptions): NodeOptions => ({
  ...options,
  trieLimits: { replicatedBytesMax: 0, segmentBytes: 16_384 },
});

/** No seat is late on this network, so no further ones are drawn for a group. */
async function startSite(count: number) {
  const seats = await seatsOf(count, {}, 600_000);
  const { nodes, executor, scratch } = seats;
  await seats.start(range(count), sharing);
  let lastTag = 1_000n;
  /** Resolves when the order has ended. */
  const send = async (table: Uint8Array, lines: readonly unknown[], entry = 'transact') => {
    const tag = ++lastTag;
    changeTableAt(nodes[0]!, {
      kind: 'order',
      table,
      tag,
      lines: linesOf(lines),
      program: tablesAt(nodes[0]!).head(table).get()!.program!,
      fuel: 2n ** 25n,
      rounds: 1,
      expected: null,
      budget: 10n ** 7n,
      ...(entry === 'transact' && { fuelMax: largeOrderLimits.fuel, entry }),
    });
    const read = () =>
      orderStore(new StateCursor(nodes[0]!.state().final.map), table).order({ writer, tag }).get();
    await until('the order ends', () => read()?.kind === 'ended');
    return read() as EndedOrder;
  };
  const serve = async (seat: number) => {
    const node = nodes[seat]!;
    const { app, deps } = testApi({ node, executor, scratch }, { stateProof: node.stateProof });
    const api = await startApi({
      app,
      host: '127.0.0.1',
      port: 0,
      allowRemote: false,
      log: deps.log,
    });
    onTestFinished(() => api.stop());
    const url = api.address;
    const session = await openSession({ node: createClient({ url }) });
    const environment = { ANWANSI_DATA_DIR: directory, ANWANSI_API: url };
    const command = (line: string) =>
      runWords([...tableCommands, verify], line.split(' '), { directory, environment });
    const receiptOf = (table: Uint8Array, { record }: EndedOrder) =>
      session.ask.order(table, writer, `${record.tag}`, 10_000);
    const mirror = (table: Uint8Array, target: string, since: number) =>
      runMirror(session, table, { open: () => openDatabase(target, 'write'), once: true, since });
    return { url, session, tables: tableAccountOf(session), command, receiptOf, mirror };
  };
  return { ...seats, send, serve };
}

async function inDatabase<T>(target: string, work: (database: MirrorDatabase) => Promise<T>) {
  const database = await openDatabase(target, 'write');
  return work(database).finally(database.close);
}

const query = (target: string, sql: string) =>
  inDatabase(target, (database) => database.query<Record<string, string | null>>(sql));

function changedRows(earlier: Map<string, unknown>, later: Map<string, unknown>): Set<object> {
  const changes = [...new Set([...earlier.keys(), ...later.keys()])].map((key) => {
    const before = earlier.get(key) ?? null;
    const after = later.get(key) ?? null;
    return { op: after === null ? 'd' : before === null ? 'c' : 'u', key, before, after };
  });
  return new Set(changes.filter(({ before, after }) => !isDeepStrictEqual(before, after)));
}

test.each(range(rounds(4, 1)).map((at) => [firstSeed + at, at % 2 === 0 ? 4 : 7]))(
  'random transactions equal their model, with seed %i and %i seats',
  async (seed, count) => {
    const random = stream(hash('machine', 'followers', seed));
    const { nodes, send, serve } = await startSite(count);
    // Only runtime 1 lets a value that is too deep reach the host.
    const program = await buildTableProgram(scriptedSource, withOldRuntime(1));
    const table = await createTableAt(nodes[0]!, 't', program, 9, { separator: '/' });
    // A follower fetches up to 16 rows at once, so it lacks most of these.
    const rows = new Map<string, unknown>(
      range(600).map((at) => [`${'pqrstu'[at % 6]}/${at}`, { next: `r/${at}` }]),
    );
    await applyAt(nodes[0]!, table, { batch: linesOf([...rows]), isEdit: true });
    await untilHeld(nodes, table);
    const { bytes } = tablesAt(nodes[0]!).head(table).get()!;
    expect(nodes.some((node) => node.tables.bytes(table).held < bytes)).toBe(true);

    const snapshot = () => Object.fromEntries(rows) as ModelRows;
    const versions = [{}, snapshot()];
    const messages: { version: number; place: number; cause: unknown; [field: string]: unknown }[] =
      [];
    const changesOfCalls: object[] = [];
    const orders: EndedOrder[] = [];
    const failing = ['refuse', 'throw', 'loop', 'deep'].map(
      (verb): ScriptedLine => [
        'p/',
        [
          ['set', 'p/1', 1],
          [verb, 'q/1', 1],
        ],
      ],
    );
    for (const orderCount of [1, 3, 2]) {
      const packed = range(orderCount).map(() =>
        range(1 + random.below(25)).map(() => drawScriptedLine(random)),
      );
      if (orderCount === 1) packed[0]!.push(...failing);
      const ended = await Promise.all(
        packed.map(async (lines) => ({ ...(await send(table, lines)), lines })),
      );
      ended.sort((a, b) => a.record.number - b.record.number || a.place - b.place);
      for (const { record, place, lines } of ended) {
        expect(record.outcome.kind).toBe('done');
        const version = record.version + 1;
        for (const [at, line] of lines.entries()) {
          const context = { writer: hex(writer), timeMs: record.timeMs };
          const earlier = new Map(rows);
          const [kind, value] = modelTransaction(rows, line, context);
          changesOfCalls.push(changedRows(earlier, rows));
          const end =
            kind === 'done'
              ? { cause: null, refusal: null, reply: value }
              : { cause: kind, refusal: value, reply: null };
          messages.push({
            version,
            place,
            entry: 'transact',
            line: at + 1,
            key: line[0],
            message: line[1],
            ...end,
          });
        }
        versions[version] = snapshot();
      }
      orders.push(...ended);
    }

    const { tables, session, command, receiptOf, mirror } = await serve(0);
    const stored = await all(await tables.rows('t'));
    expect(Object.fromEntries(stored.map(({ key, value }) => [key, value]))).toEqual(snapshot());

    // This follower starts without rows, and runs the program in its own thread, as a browser does.
    const watched: object[] = [];
    const watchedChanges: object[] = [];
    const followed: Record<string, unknown> = { ...versions[1] };
    for await (const { version, orders, changes } of tables.watch('t', { since: 1, once: true })) {
      for (const { place, entry, messages } of orders)
        for (const { changes: own, ...one } of messages) {
          watched.push({ version, place, entry, ...one });
          watchedChanges.push(new Set(own));
        }
      for (const { key, after } of changes)
        if (after === null) delete followed[key];
        else followed[key] = after;
      expect(followed, `version ${version}`).toEqual(versions[version]);
    }
    expect(watched).toEqual(messages);
    expect(watchedChanges).toEqual(changesOfCalls);
    // The command does the same with a sandbox process.
    const { out } = await command('table watch t --since 1 --once');
    const events = out
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    expect(
      events.flatMap(({ type, order, ...rest }) =>
        type === 'message' ? [{ ...rest, place: order }] : [],
      ),
    ).toMatchObject(messages);
    expect(
      events.flatMap(({ type, changes }) => (type === 'message' ? [new Set(changes)] : [])),
    ).toEqual(changesOfCalls);
    const logged = JSON.parse((await command('table log t --at 2 --json')).out).data.messages;
    expect(logged.map(({ changes }: { changes: object[] }) => new Set(changes))).toEqual(
      changesOfCalls.filter((_, at) => messages[at]!.version === 2),
    );
    const [{ key, before, after }] = logged.flatMap(
      ({ changes }: { changes: object[] }) => changes,
    );
    const { line } = logged.find(({ changes }: { changes: object[] }) => changes.length > 0);
    const shown = [before, after].map((value) => (value === null ? 'none' : JSON.stringify(value)));
    expect((await command('table log t --at 2')).out).toContain(
      `\n  call 1.${line} changed ${JSON.stringify(key)}: ${shown.join(' -> ')}\n`,
    );

    const file = join(directory, `${seed}.db`);
    await mirror(table, file, 1);
    expect(await inDatabase(file, (database) => checkMirror(database, 't', versions))).toBe(
      versions.length - 1,
    );
    const unescaped = (text: string | null | undefined) => text && JSON.parse(`"${text}"`);
    const mirrored = await query(file, 'select * from t_messages order by version, place, line');
    expect(
      mirrored.map((one) => ({
        ...one,
        key: unescaped(one.key),
        refusal: unescaped(one.refusal),
        message: JSON.parse(one.message!),
        reply: JSON.parse(one.reply ?? 'null'),
      })),
    ).toMatchObject(messages);

    writeFileSync(join(directory, 'trust.json'), await session.node.trust());
    const last = orders.at(-1)!;
    const ofGroup = ({ record }: EndedOrder) =>
      messages.filter(({ version }) => version === record.version + 1);
    const ofOrder = (order: EndedOrder) =>
      ofGroup(order).filter(({ place }) => place === order.place);
    for (const [proved, receipt] of [
      [ofOrder(orders[0]!), await receiptOf(table, orders[0]!)],
      [ofOrder(last), await receiptOf(table, last)],
      [ofGroup(orders[1]!), await session.ask.receipt(table, orders[1]!.record.number)],
    ] as const) {
      writeFileSync(join(directory, 'receipt'), receipt);
      const { exitCode, out, err } = await command(
        'verify receipt --trust trust.json --reexecute 1',
      );
      expect([exitCode, out + err]).toEqual([
        proved.some(({ cause }) => cause !== null) ? 8 : 0,
        expect.stringContaining('was run again on this computer'),
      ]);
    }
    const { report } = await tables.audit('t', { since: 1 });
    expect(report.verdict).toBe('verified');
  },
);

const echoSource = `
export function step(row, amount, { refuse }) {
  if (amount < 0) refuse('negative');
  return amount;
}
export function transact([text, count], db, { key, refuse }) {
  if (count === 0) refuse(text);
  db.set(key, count);
  return text.repeat(count);
}`;

test('outcomes are flushed before the vote, and reach every node and every view', async () => {
  const { nodes, start, stop, send, serve, directoryOf } = await startSite(4);
  const table = await createTableAt(nodes[0]!, 'echo', await buildTableProgram(echoSource));
  const { url, session, command, receiptOf, mirror } = await serve(0);
  const targets = [join(directory, 'echo.db')];
  if (isLong && !lacksPostgres) {
    const postgres = await startPostgres();
    onTestFinished(postgres.remove);
    targets.push(postgres.url);
  }
  await send(
    table,
    [
      ['a', 1],
      ['a', -1],
    ],
    'step',
  );
  for (const target of targets) {
    await mirror(table, target, 0);
    expect(await query(target, 'select format from anwansi_mirrors')).toEqual([{ format: 3 }]);
  }
  changeTableAt(nodes[0]!, { kind: 'convert', table, tag: 1n, budget: 10n ** 6n });
  await recordAt(nodes[0]!, table, 1);
  await untilHeld(nodes, table);

  // While the files that have the outcomes cannot be flushed, blocks pass and the group does not end.
  const written = vi.spyOn(PageFiles.prototype, 'append');
  const hasOutcomes = (files: PageFiles): boolean =>
    written.mock.calls.some(
      ([pages], at) =>
        written.mock.contexts[at] === files && Buffer.concat(pages).includes('["done","<b><b>"]'),
    );
  const flushing = new Set<PageFiles>();
  const gate = Promise.withResolvers<void>();
  const { flush } = PageFiles.prototype;
  vi.spyOn(PageFiles.prototype, 'flush').mockImplementation(async function (this: PageFiles) {
    if (hasOutcomes(this) && flushing.add(this)) await gate.promise;
    return flush.call(this);
  });
  const sending = send(table, [
    ['a', ['<b>', 2]],
    ['b', ['no\0', 0]],
    ['c', [null, 1]],
  ]);
  try {
    await until('both voters flush', () => flushing.size === 2);
    const height = (): number => nodes[0]!.state().final.header.height;
    const laterHeight = height() + 6;
    await until('blocks pass', () => height() >= laterHeight);
    expect(tablesAt(nodes[0]!).run(table).get()?.stage.kind).toBe('computing');
  } finally {
    gate.resolve();
    vi.restoreAllMocks();
  }
  const small = await sending;
  const large = await send(
    table,
    range(100).map((at) => [`k${at}`, ['xy', 8_000]]),
  );
  expect(large.log!.bytes).toBeGreaterThan(logBytesMax.plain);

  for (const target of targets) {
    await mirror(table, target, 0);
    const sql = 'select entry, cause, refusal, reply from echo_messages order by version, line';
    const stepped = { entry: 'step', reply: null };
    const done = (reply: string) => ({ entry: 'transact', cause: null, refusal: null, reply });
    expect(await query(target, sql)).toEqual([
      { ...stepped, cause: null, refusal: null },
      { ...stepped, cause: 'refused', refusal: 'negative' },
      done('"<b><b>"'),
      { entry: 'transact', cause: 'refused', refusal: 'no\\u0000', reply: null },
      {
        entry: 'transact',
        cause: 'threw',
        refusal: expect.stringMatching(/^TypeError/),
        reply: null,
      },
      ...range(100).map(() => done(`"${'xy'.repeat(8_000)}"`)),
    ]);
  }
  expect((await command('table log echo --at 3')).out).toMatch(
    /applied, reply "<b><b>"\n {2}call 1\.1 changed .* -> 2\n.*refused: no.*\n.*threw: TypeError/,
  );
  const { headers, body } = await fetch(`${url}/v1/tables/${hex(table)}/transitions/3/batch`);
  await body!.cancel();
  expect(headers.get('content-encoding')).toBe('gzip');
  const refusalsOf = ({ record }: EndedOrder) =>
    session.ask.orderRefusals(table, writer, `${record.tag}`);
  expect(await refusalsOf(large)).toHaveLength(0);
  for (const ask of [() => refusalsOf(small), () => session.ask.refusals(table, 2)])
    await expect(ask()).rejects.toMatchObject({ code: 'API_TABLE_UNKNOWN' });

  if (isLong && chromiumPath !== null) {
    await until(
      'the page is built',
      async () => (await fetch(url, { headers: { accept: 'text/html' } })).ok,
    );
    const browser = await startChromium(chromiumPath);
    onTestFinished(browser.close);
    const page = await browser.context.newPage();
    await page.goto(`${url}/${links.version(hex(table), 3)}`);
    await expect
      .poll(() => page.locator('main').innerText(), { timeout: 100_000 })
      .toMatch(
        /2 refused.*Messages\s+Verified.*Reply.*applied\s+<b><b>.*refused: no.*threw: TypeError/s,
      );
  }

  const receipts = await Promise.all([small, large].map((one) => receiptOf(table, one)));
  const outcomesAt = async (seat: number) => {
    const { session } = await serve(seat);
    return Promise.all(
      receipts.map((one) => provedOutcomes(session, table, provedReceipt(session, table, one))),
    );
  };
  const outcomes = await outcomesAt(0);
  expect(outcomes).not.toContain(null);
  const seats = range(4);
  const restartWithout = async (...folders: readonly string[]): Promise<void> => {
    for (const node of nodes)
      for (const number of [2, 3])
        await until(
          'it is in the journal',
          async () => (await node.tables.journal.input(table, number)) !== null,
        );
    await stop(...seats);
    for (const seat of seats)
      for (const folder of folders) rmSync(join(directoryOf(seat), folder), { recursive: true });
    await start(seats, sharing);
  };
  // First only the voters have the logs, and then only the journals.
  for (const lost of [['journal'], ['tables', 'blobs']]) {
    await restartWithout(...lost);
    for (const seat of seats) expect(await outcomesAt(seat)).toEqual(outcomes);
  }
  await restartWithout('journal');
  await expect(outcomesAt(0)).rejects.toMatchObject({ code: 'API_TABLE_UNAVAILABLE' });
});
