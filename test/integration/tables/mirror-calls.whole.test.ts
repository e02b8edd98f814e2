// Goal: the history of each row equals a serial run, in a mirror and from a node, and each call can be proved
// alone. Neither a lying node nor a changed database yields a wrong history in a mirror, or a wrong proof.
// Method: seeded orders on four nodes in this process, between a bulk operation, an edit and a migration. The
// model takes only the sequence of the orders from the ledger. The lies are replaced HTTP responses.
// Needs: postgres
import { copyFileSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type OrderEntries, orderProofsCodec } from '../../../node/api-schema/order-proofs.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { createClient, devAccount, openTable, openTables } from '../../../node/client/index.ts';
import { fastestSuite } from '../../../node/job-host/host.ts';
import { proveMirroredCall } from '../../../node/mirror/calls.ts';
import { type MirrorDatabase, openDatabase } from '../../../node/mirror/database.ts';
import { packProofs, unpackProofs } from '../../../node/mirror/order-proofs.ts';
import { findEntry } from '../../../node/mirror/schema.ts';
import { hex } from '../../../protocol/bytes.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { type EndedOrder, orderStore } from '../../../protocol/ledger/tables/order-store.ts';
import { groupLogCodec } from '../../../protocol/table/encoding/orders.ts';
import { largeOrderLimits } from '../../../protocol/table/limits.ts';
import { bytesOfLines, canonicalText, linesOfBytes } from '../../../protocol/table/row.ts';
import { devTrust } from '../../../protocol/verify.ts';
import { chance } from '../../simulation/random.ts';
import { runWords } from '../../support/cli/command-line.ts';
import cashbook from '../../support/definition/cashbook.ts';
import { buildDefinition } from '../../support/definition/model.ts';
import { type Lie, startMirrorSite } from '../../support/tables/mirror-site.ts';
import { changeTableAt, tableOwner, tablesAt } from '../../support/tables/owner.ts';
import { lacksPostgres, startPostgres } from '../../support/tables/postgres.ts';
import { until } from '../../support/until.ts';

const random = chance(Number(process.env.SEED ?? 1), 'mirror calls');
const directory = temporaryFolder('calls');
const writer = hex(tableOwner.publicKey);
const names = ['ama', 'INV/1', 'o\'"\u0000'];
const keyOf = (name: string): string => `accounts:${name.replace('/', '%2F')}`;
const keys = [...names.map(keyOf), 'turnover:all'];
const createdMs = Date.now();

type Payment = { from: string; to: string; cents: number };
type Message = { input: Payment; id: string; createdMs: number };
type Call = { version: number; order: number; line: number; message: Message; isRefused: boolean };
type Account = { cents: number; level?: number };

/** The serial run. */
const rows = new Map<string, unknown>();
const histories = new Map(keys.map((key) => [key, [] as Record<string, unknown>[]]));
const calls: Call[] = [];
const appliedIds = new Set<string>();
const account = (name: string) => rows.get(keyOf(name)) as Account;
const plus = (row: Account, cents: number): Account => ({ ...row, cents: row.cents + cents });

function write(key: string, after: unknown, by: object): void {
  const before = rows.get(key) ?? null;
  if (canonicalText(before) !== canonicalText(after))
    histories.get(key)!.push({ type: 'change', writer, ...by, before, after });
  rows.set(key, after);
}

/** Returns false for a refusal. */
function modelPayment(message: Message, position: object): boolean {
  const { from, to, cents } = message.input;
  if (appliedIds.has(message.id)) return true;
  if (from !== to && cents > account(from).cents) return false;
  appliedIds.add(message.id);
  const by = { ...position, kind: 'orders', operation: 'pay', message, id: message.id };
  write('turnover:all', Number(rows.get('turnover:all') ?? 0) + cents, by);
  if (from === to) return true;
  write(keyOf(to), plus(account(to), cents), by);
  write(keyOf(from), plus(account(from), -cents), by);
  return true;
}

let site: Awaited<ReturnType<typeof startMirrorSite>>;
let postgres: Awaited<ReturnType<typeof startPostgres>> | undefined;
let table: Uint8Array;
let firstProgram: Uint8Array;
let lastNumber = 0;
/** The versions of the writes that are not transactions, and a group of several orders. */
const versions = { edit: 0, bulk: 0, group: 0, groupNumber: 0 };
let failedOrder: EndedOrder;

const payment = (id: string, from: number, to: number, cents: number): Message => ({
  input: { from: names[from]!, to: names[to]!, cents },
  id,
  createdMs,
});
const drawOrder = (): Message[] =>
  Array.from({ length: 2 + random.below(8) }, () =>
    payment(`p${++lastNumber}`, random.below(3), random.below(3), 1 + random.below(90)),
  );

async function send(lines: readonly string[], expected: number | null = null): Promise<EndedOrder> {
  const tag = BigInt(++lastNumber);
  const { program } = tablesAt(site.node).head(table).get()!;
  changeTableAt(site.node, {
    kind: 'order',
    table,
    tag,
    lines: bytesOfLines(lines),
    program: program!,
    fuel: 2n ** 26n,
    rounds: 1,
    expected,
    budget: 10n ** 7n,
    fuelMax: largeOrderLimits.fuel,
    entry: 'transact',
  });
  const name = { writer: tableOwner.publicKey, tag };
  const read = () =>
    orderStore(new StateCursor(site.node.state().final.map), table).order(name).get();
  await until('the order ends', () => read()?.kind === 'ended');
  return read() as EndedOrder;
}

async function pay(...orders: readonly Message[][]): Promise<void> {
  // A writer can send a line in any spelling.
  const spelled = (message: Message): string =>
    random.below(4) === 0
      ? ` ${JSON.stringify(['pay', message])}`
      : canonicalText(['pay', message]);
  const ended = await Promise.all(
    orders.map(async (messages) => ({ ...(await send(messages.map(spelled))), messages })),
  );
  ended.sort((a, b) => a.record.number - b.record.number || a.place - b.place);
  for (const { record, place, count, messages } of ended) {
    const version = record.version + 1;
    if (count > 1) Object.assign(versions, { group: version, groupNumber: record.number });
    for (const [at, message] of messages.entries()) {
      const position = { version, order: place + 1, line: at + 1 };
      const isRefused = !modelPayment(message, { ...position, timeMs: record.timeMs });
      calls.push({ ...position, message, isRefused });
    }
  }
}

async function makeHistory(): Promise<void> {
  const { tables } = site;
  const node = createClient({ url: site.url });
  firstProgram = await buildDefinition('cashbook.ts');
  await tables.create('book', {
    program: firstProgram,
    writers: [devAccount(1).publicKey],
  });
  table = tables.address('book');
  const latest = (): number => tablesAt(site.node).head(table).get()!.version;
  const book = await openTable(cashbook, { node, trust: 'dev', table: hex(table) });
  await book.load(names.map((id) => ({ id, value: { cents: 100 } })));
  for (const name of names) write(keyOf(name), { cents: 100 }, { version: latest(), line: null });
  // The first two cancel each other. Then an id is refused, applied and repeated, and one is only refused.
  await pay([payment('there', 0, 1, 5), payment('back', 1, 0, 5)]);
  const retried = payment('retried', 0, 1, 150);
  const never = payment('never', 0, 1, 10 ** 6);
  await pay([retried, payment('funds', 2, 0, 60), retried, retried, never, never]);
  await pay(drawOrder(), drawOrder(), drawOrder());
  await book.bonus(3);
  versions.bulk = latest();
  const bonus = { version: versions.bulk, kind: 'batch', message: { bulk: 'bonus', input: 3 } };
  for (const name of names) write(keyOf(name), plus(account(name), 3), bonus);
  const failing = [canonicalText(['pay', payment('failed', 0, 1, 1)])];
  [, failedOrder] = await Promise.all([pay(drawOrder(), drawOrder()), send(failing, 0)]);
  const messages = [{ key: keys[0]!, message: { cents: 500 } }];
  versions.edit = (await tables.apply('book', { isEdit: true, unchecked: true, messages })).version;
  write(keys[0]!, { cents: 500 }, { version: versions.edit, kind: 'edit', message: null });
  await tables.configure('book', { program: await buildDefinition('cashbook-levels.ts') });
  for (const name of names)
    write(keyOf(name), { ...account(name), level: 7 }, { operation: '$migrate' });
  await pay([payment('shared', 0, 0, 1)], drawOrder());
  const other = await openTables({ node, keys: devAccount(1) });
  const shared = { key: 'pay', message: payment('shared', 0, 1, 10 ** 6) };
  await other.apply(hex(table), { messages: [shared] });
  await book.$close();
}

beforeAll(async () => {
  site = await startMirrorSite(directory);
  if (!lacksPostgres) postgres = await startPostgres();
  await makeHistory();
  await site.mirror('book', 'book.db');
  if (postgres) await site.mirror('book', '', { open: () => openDatabase(postgres!.url, 'write') });
}, 240_000);
afterAll(async () => {
  await site?.stop();
  await postgres?.remove();
  await removeTemporaryFolder(directory);
});

const command = (line: string, ...more: string[]) =>
  runWords([...tableCommands, verify], [...line.split(' '), ...more, '--trust', 'dev'], {
    directory,
    environment: { ANWANSI_DATA_DIR: directory, ANWANSI_API: site.url },
  });
const errorOf = async (line: string) => (await command(`${line} --json`)).document.errors[0];

async function historyOf(key: string, ...options: string[]): Promise<Record<string, unknown>[]> {
  const { out, err, exitCode } = await command('table history book --json', key, ...options);
  expect(exitCode, err).toBe(0);
  return out.split('\n').flatMap((line) => (line.startsWith('{"type"') ? JSON.parse(line) : []));
}

async function inDatabase<T>(target: string, work: (database: MirrorDatabase) => Promise<T>) {
  const database = await openDatabase(
    target.includes('://') ? target : join(directory, target),
    'write',
  );
  return work(database).finally(database.close);
}

function copyOf(file: string): string {
  copyFileSync(join(directory, file), join(directory, `${++lastNumber}.db`));
  return `${lastNumber}.db`;
}

const callsWith = (id: string): Call[] => calls.filter(({ message }) => message.id === id);
const at = ({ version, order, line }: Call): string =>
  `--at ${version} --position ${order}.${line}`;

describe.each(['SQLite', ...(lacksPostgres ? [] : ['PostgreSQL']), 'a node'])('from %s', (kind) => {
  const target = (): string => (kind === 'SQLite' ? 'book.db' : postgres!.url);
  const options = (): string[] => (kind === 'a node' ? [] : ['--mirror', target()]);
  const prove = (words: string) => command(`table prove book ${words} --json`, ...options());

  test('the history of each row equals the serial run', async () => {
    for (const key of keys)
      expect(await historyOf(key, ...options())).toMatchObject(histories.get(key)!);
    const whole = await historyOf('accounts:INV/1', ...options());
    expect(whole).toMatchObject(histories.get('accounts:INV%2F1')!);
    expect(await historyOf('accounts:INV/1', '--since', `${versions.group}`, ...options())).toEqual(
      whole.filter(({ version }) => Number(version) > versions.group),
    );
    expect(await historyOf('accounts:nobody', ...options())).toEqual([]);
  });

  test('each call is proved by its position', async () => {
    expect(versions.group).toBeGreaterThan(0);
    const auditor = { trust: devTrust, suite: fastestSuite() };
    for (const { message, isRefused, ...wanted } of calls) {
      const proved = await (kind === 'a node'
        ? site.tables.proveCall('book', wanted)
        : inDatabase(target(), async (one) =>
            proveMirroredCall(one, await findEntry(one, 'book'), auditor, wanted),
          ));
      const outcome = { position: wanted.line, message, cause: isRefused ? 'refused' : null };
      expect(proved).toMatchObject({
        version: wanted.version,
        order: wanted.order,
        writer,
        outcome,
      });
      expect(
        Buffer.from(proved.proof)
          .toString('latin1')
          .match(/"createdMs"/g),
      ).toHaveLength(1);
    }
  });

  test('the exit code is that of verify, and other writes get their receipts', async () => {
    const { record, place } = failedOrder;
    const [refused, applied] = callsWith('retried') as [Call, Call];
    for (const [words, exitCode, shown] of [
      [at(applied), 0, { outcome: { cause: null } }],
      [`--at ${refused.version} --position 1`, 8, { outcome: { cause: 'refused' } }],
      [`--at ${versions.bulk}`, 0, { outcome: null, version: versions.bulk }],
      [`--at ${versions.edit}`, 0, { outcome: null, version: versions.edit }],
      [`--at ${record.version + 1} --position ${place + 1}.1`, 8, { failure: 'TABLE_VERSION' }],
    ] as const) {
      const proved = await prove(`${words} --proof call.proof`);
      expect([proved.exitCode, proved.document.data], words).toMatchObject([exitCode, shown]);
      expect((await command('verify call.proof')).exitCode, words).toBe(exitCode);
    }
  });

  test('a position that is missing, unclear or malformed is an error', async () => {
    for (const [words, code] of [
      [`--at ${versions.group}`, 'TABLE_CALL_UNCLEAR'],
      [`--at ${versions.group} --position 1`, 'TABLE_CALL_UNCLEAR'],
      [`--at ${calls[0]!.version}`, 'TABLE_CALL_UNCLEAR'],
      [`--at ${calls[0]!.version} --position 3`, 'TABLE_CALL_UNKNOWN'],
      [`--at ${versions.edit} --position 2.1`, 'TABLE_CALL_UNKNOWN'],
      ['--at 9999', 'TABLE_VERSION_UNKNOWN'],
      ['--at 2 --position 0.1', 'USAGE'],
      ['--at 2 --id there', 'USAGE'],
      ['--position 1', 'USAGE'],
    ])
      expect((await prove(words!)).document.errors[0]?.code, words).toBe(code);
  });

  if (kind !== 'a node')
    test('an id means the call that took effect, or else its last refusal', async () => {
      const positionOf = async (id: string) => {
        const { version, order, outcome } = (await prove(`--id ${id}`)).document.data;
        return { version, order, line: outcome.position };
      };
      expect(callsWith('retried')[1]).toMatchObject(await positionOf('retried'));
      expect(callsWith('never')[1]).toMatchObject(await positionOf('never'));
      for (const id of ['failed', 'none', "'"])
        expect((await prove(`--id ${id}`)).document.errors[0].code).toBe('TABLE_CALL_UNKNOWN');
      const { version, order } = callsWith('shared')[0]!;
      expect((await prove('--id shared')).document.errors[0]).toMatchObject({
        code: 'TABLE_CALL_UNCLEAR',
        message: expect.stringContaining(`at ${order}.1 of version ${version}, 1.1 of version`),
      });
    });

  if (kind !== 'a node')
    test('the view has each call, and the changes one row for each order', async () => {
      const select = (sql: string) =>
        inDatabase(target(), (one) => one.query<{ id: string | null }>(sql));
      const where = `where key = 'accounts:ama' and version <= ${calls[0]!.version}`;
      const listed = await select(
        `select id from book_row_history ${where} order by version, place, line`,
      );
      expect(listed.map(({ id }) => id)).toEqual([null, 'there', 'back']);
      expect(await select(`select version from book_changes ${where}`)).toHaveLength(1);
    });
});

test('the text names the call and the caller, and has no control characters', async () => {
  const { out, err } = await command('table history dev0/book --mirror book.db', keys[2]!);
  const { version } = callsWith('funds')[0]!;
  expect(out).toMatch(
    new RegExp(
      `^version ${version}, position 1\\.2 .*pay.*funds.*\n  \\{"cents":100\\} -> \\{"cents":40\\}$`,
      'm',
    ),
  );
  expect(out).not.toContain('\u0000');
  expect(err).toContain("rest on the mirror's rerun");
  expect((await command('table prove book --mirror book.db --id never')).out).toContain(
    'not-enough-money',
  );
});

describe('a changed database yields no proof', () => {
  test.each([
    `update book_messages set message = replace(message, '150', '15'), sent_as = null where id = 'retried'`,
    `update book_messages set reply = '{"reply":1}' where id = 'funds'`,
    `update book_messages set reply = '{' where id = 'retried' and line = 3`,
    `update book_messages set refusal = 'x' || char(10) where id = 'never'`,
    `update book_messages set reply = null, cause = 'refused', refusal = 'x' where id = 'retried'`,
    `delete from book_messages where id = 'funds'`,
    `update book_messages set line = 9 where id = 'funds'`,
    `update book_messages set id = case id when 'funds' then 'retried' end`,
    'update book_order_proofs set proofs = (select proofs from book_order_proofs order by version desc)',
    'update book_order_proofs set proofs = substr(proofs, 1, 100)',
    'delete from book_order_proofs',
    'update book_versions set proof = (select proof from book_versions where version = 1)',
    `update anwansi_mirrors set owner = address`,
  ])('after: %s', async (statement) => {
    const file = copyOf('book.db');
    await inDatabase(file, (database) => database.query(statement));
    const { code } = await errorOf(
      `table prove book --id retried --mirror ${file} --proof no.proof`,
    );
    expect([code, existsSync(join(directory, 'no.proof'))]).toEqual(['MIRROR_DAMAGED', false]);
  });

  test('after the proofs of two orders are swapped', async () => {
    const file = copyOf('book.db');
    await inDatabase(file, async (database) => {
      const sql =
        'select proof, proofs from book_versions join book_order_proofs using (version) where version = ?';
      const [row] = await database.query<Record<'proof' | 'proofs', Uint8Array>>(sql, [
        versions.group,
      ]);
      const [first, second, ...rest] = unpackProofs(row!.proofs, row!.proof);
      const values = [packProofs([second!, first!, ...rest], row!.proof), versions.group];
      await database.query('update book_order_proofs set proofs = ? where version = ?', values);
    });
    const { code } = await errorOf(
      `table prove book --at ${versions.group} --position 1.1 --mirror ${file}`,
    );
    expect(code).toBe('MIRROR_DAMAGED');
  });

  test('and no history that is not JSON', async () => {
    const file = copyOf('book.db');
    await inDatabase(file, (database) =>
      database.query(`update book_other_writes set value = '{'`),
    );
    expect((await errorOf(`table history book accounts:ama --mirror ${file}`)).code).toBe(
      'MIRROR_DAMAGED',
    );
  });
});

describe('a node', () => {
  const about =
    (route: string, answer: (url: string, ask: Parameters<Lie>[1]) => Promise<Response>): Lie =>
    (url, ask) =>
      url.endsWith(`/transitions/${versions.groupNumber}/${route}`) ? answer(url, ask) : undefined;
  const withCalls = (change: (lines: string[]) => string[]): Lie =>
    about('batch', async (url, ask) => {
      const { orders, ...log } = groupLogCodec.decode(await (await ask(url)).bytes());
      const lines = bytesOfLines(change(linesOfBytes(orders[0]!.lines)));
      return new Response(
        groupLogCodec.encode({ ...log, orders: orders.with(0, { ...orders[0]!, lines }) }),
      );
    });
  const withProofs = (change: (entries: OrderEntries) => OrderEntries): Lie =>
    about('orders', async (url, ask) => {
      const { receipt, entries } = orderProofsCodec.decode(await (await ask(url)).bytes());
      return new Response(orderProofsCodec.encode({ receipt, entries: change(entries) }));
    });
  const lacking = (url: string, ask: Parameters<Lie>[1]) =>
    ask(url.replace(/\d+\/(\w+)$/, '9999/$1'));
  const lastIn = async (file: string): Promise<number> =>
    (await inDatabase(file, (database) => findEntry(database, 'book'))).version;
  const mirrorFrom = (file: string, lie: Lie, options = {}) =>
    site.mirror('book', file, { since: versions.group - 1, ...options }, lie);
  const firstCall = (file: string): string =>
    `table prove book --at ${versions.group} --position 1.1 --mirror ${file}`;

  test.each<[string, Lie]>([
    ['adds a call', withCalls((lines) => [...lines, lines[0]!])],
    ['hides a call', withCalls((lines) => lines.slice(1))],
    ['reorders two calls', withCalls((lines) => lines.toReversed())],
    [
      'swaps the proofs of two orders',
      withProofs(([first, second, ...rest]) => [second!, first!, ...rest]),
    ],
    ['repeats the proof of an order', withProofs((proofs) => proofs.map(() => proofs[0]!))],
    ['leaves out the proof of an order', withProofs((proofs) => proofs.slice(0, -1))],
    [
      'sends the proofs of another group',
      about('orders', (url, ask) => ask(url.replace(/\d+\/orders$/, '1/orders'))),
    ],
  ])('that %s gets nothing into a mirror', async (name, lie) => {
    await expect(mirrorFrom(`${name}.db`, lie)).rejects.toMatchObject({
      code: 'TABLE_ANSWER_WRONG',
    });
    expect(await lastIn(`${name}.db`)).toBe(versions.group - 1);
  });

  test('that names other candidates for an id gets no other call proved', async () => {
    const count = tablesAt(site.node).head(table).get()!.transitions;
    const all = [...Array(count).keys()];
    const proveAmong = async (candidates: readonly number[]) => {
      const answer = async () => Response.json({ candidates, incomplete: 0 });
      const node = createClient({
        url: site.url,
        fetch: (url, init) => (url.includes('/calls?') ? answer() : fetch(url, init)),
      });
      return (await openTables({ node })).proveCall('book', { id: 'retried' });
    };
    const { version, order, line } = callsWith('retried')[1]!;
    const proved = await proveAmong([...all.toReversed(), ...all].slice(0, 32));
    expect(proved).toMatchObject({ version, order, outcome: { position: line } });
    await expect(proveAmong([0, count - 1])).rejects.toMatchObject({ code: 'TABLE_CALL_UNKNOWN' });
    expect((await errorOf('table prove book --id retried')).code).toBe('API_NOT_ARCHIVE');
  });

  test('that lacks the proofs for a moment loses none', async () => {
    const missing: number[] = [];
    let pauseCount = 0;
    const late = about('orders', (url, ask) => (pauseCount < 3 ? lacking(url, ask) : ask(url)));
    await mirrorFrom('late.db', late, {
      pause: async () => void pauseCount++,
      onMissingProofs: (version: number) => missing.push(version),
    });
    expect([pauseCount, missing, await errorOf(firstCall('late.db'))]).toEqual([3, [], undefined]);
  });

  test('that never has the proofs costs one wait and one warning, and the calls are stored', async () => {
    const missing: number[] = [];
    let pauseCount = 0;
    const old: Lie = (url, ask) => (url.endsWith('/orders') ? lacking(url, ask) : undefined);
    await mirrorFrom('old.db', old, {
      since: 0,
      pause: async () => void pauseCount++,
      onMissingProofs: (version: number) => missing.push(version),
    });
    expect([pauseCount, missing]).toEqual([5, [calls[0]!.version]]);
    expect(await errorOf(firstCall('old.db'))).toMatchObject({
      code: 'TABLE_CALL_UNPROVABLE',
      message: expect.stringContaining('because the node lacked them'),
    });
    expect(await historyOf(keys[0]!, '--mirror', 'old.db')).toMatchObject(histories.get(keys[0]!)!);
  });

  test('that lacks a version leaves a gap, which the mirror names', async () => {
    const last = await lastIn('book.db');
    const progress = await mirrorFrom('gap.db', about('batch', lacking), { skipGaps: true });
    expect(progress).toMatchObject({ version: last, callsSince: last + 1 });
    expect((await command('table mirror book gap.db --once')).err).toContain(
      `from version ${last + 1} on`,
    );
    const snapshot = { type: 'change', kind: 'snapshot', writer: null, order: null };
    expect(await historyOf(keys[0]!, '--mirror', 'gap.db')).toMatchObject([
      { type: 'gap', first: 1, last: versions.group - 1, reason: 'snapshot' },
      { ...snapshot, before: null },
      { type: 'gap', first: versions.group, last, reason: 'snapshot' },
      { ...snapshot, after: rows.get(keys[0]!) },
    ]);
    expect((await errorOf(firstCall('gap.db'))).code).toBe('TABLE_CALL_UNPROVABLE');
  });
});

test('a history that is longer than a page ends with the deletion of the table', async () => {
  const since = tablesAt(site.node).head(table).get()!.version;
  const many = () => Array.from({ length: 200 }, () => payment(`p${++lastNumber}`, 0, 0, 1));
  await pay(many(), many(), many());
  const beforeDeletion = tablesAt(site.node).head(table).get()!.version;
  await site.mirror('book', 'book.db');
  const fromNode = await historyOf('turnover:all', '--since', `${since}`);
  await site.tables.delete('book');
  write('turnover:all', null, { kind: 'delete', version: beforeDeletion + 1, writer: null });
  const expected = histories.get('turnover:all')!;
  expect(fromNode).toMatchObject(expected.slice(-601, -1));
  for (const target of ['book.db', ...(postgres ? [postgres.url] : [])]) {
    expect((await command('table mirror book --once', target)).exitCode).toBe(0);
    expect(await historyOf('turnover:all', '--mirror', target)).toMatchObject(expected);
  }
  expect(await errorOf(`table history book turnover:all --since ${beforeDeletion}`)).toMatchObject({
    code: 'TABLE_FEED_GAP',
    hint: expect.stringMatching(/--mirror.*archive.*--since/),
  });
});

test('a node shows the deletion of a table that was created again', async () => {
  await site.tables.create('brief', { program: firstProgram });
  await site.tables.apply('brief', { messages: [{ key: 'count', message: { input: 5 } }] });
  await site.tables.delete('brief');
  // A node forgets the program of a deleted table.
  await site.tables.create('brief', { program: firstProgram });
  const { out } = await command('table history brief turnover:all');
  expect(out).toMatch(
    /count 5\n {2}none -> 5\nversion 2 {2}the table was deleted\n {2}5 -> none\n$/,
  );
});
