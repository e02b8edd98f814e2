// Goal: a query in stages gives the right rows on any network, survives lost values and expensive items,
// and has a receipt that reveals only its result.
// Method: the library on embedded networks. Hidden cells contain the word "secret", and each search for it
// is repeated on the receipt of a single job, where it must be found.

import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { runSql, type SqlRequest } from '../../../node/client/engines/sql/generator.ts';
import { type QueryOptions, sql } from '../../../node/client/engines/sql/library.ts';
import type { Client } from '../../../node/client/http/http.ts';
import { type EmbeddedNetwork, startNetwork } from '../../../node/embedded/embedded.ts';
import { auditStaged } from '../../../node/verifier/sql/staged-audit.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { compare, ratio } from '../../../protocol/ratio.ts';
import { isStaged } from '../../../protocol/receipt/job/staged.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { isLong } from '../../support/effort.ts';
import { sqlInStages } from '../../support/programs/forced-stages.ts';

let network: EmbeddedNetwork;
beforeAll(async () => {
  network = await startNetwork({ seats: 4 });
});
afterAll(() => network?.stop());

function csv(header: string, count: number, row: (at: number) => string): Uint8Array {
  return utf8(`${header}\n${Array.from({ length: count }, (_, at) => `${row(at)}\n`).join('')}`);
}

async function* stream(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes;
}

/** 1,800 orders. Only the first and the last card in sort order may appear in a result. */
function ordersOf(noteLength: number): Uint8Array {
  const cardAt = (at: number): string => ['a', 'a', 'z'][at] ?? `secret${at}`;
  return csv(
    'customer,card,note',
    1_800,
    (at) => `${at % 2},${cardAt(at)},${'x'.repeat(noteLength)}`,
  );
}

const orders = {
  'one item': ordersOf(1),
  'three items': ordersOf(1_500),
  '18 MB': ordersOf(10_000),
};
const customers = csv('id,region,email', 2, (at) => `${at},north,secret${at}@example.org`);
const join = 'select region, count(email) n from orders join customers on id = customer group by 1';
const joined = [{ region: 'north', n: 1_800 }];
const small = { orders: orders['one item'], customers };
const hasSecret = (receipt: Uint8Array): boolean =>
  /secret\d/.test(Buffer.from(receipt).toString('latin1'));

const disclosing = { loss: 1e-15, accept: ['disclosure'] } as const;

async function byGenerator(request: SqlRequest) {
  const notes: string[] = [];
  for await (const event of runSql(request, network))
    if (event.kind === 'prepared') notes.push(...event.notes);
    else if (event.kind === 'ended') return { ...event, notes };
  throw new Error('the last event is missing');
}

function withNode(changes: Partial<Client>): QueryOptions {
  return { ...network, node: { ...network.node, ...changes } };
}

describe('a receipt reveals only the result', () => {
  test.each([
    [join, joined],
    ['select count(distinct card) n from orders', [{ n: 1_799 }]],
    ['select card from orders group by 1 having count(*) > 1', [{ card: 'a' }]],
    ['select card from orders order by 1 limit 1', [{ card: 'a' }]],
    ['select min(card) a, max(card) z from orders', [{ a: 'a', z: 'z' }]],
  ])('%s', async (query, expected) => {
    const others = query === join ? { customers } : {};
    for (const [size, data] of Object.entries(orders)) {
      if (size === '18 MB' && !isLong && query !== join) continue;
      const { rows, receipt, warnings } = await sql(query, {
        ...network,
        tables: { orders: data, ...others },
      });
      expect([rows, hasSecret(receipt), warnings], size).toEqual([expected, false, []]);
      expect(isStaged(receipt), size).toBe(query === join || size === '18 MB');
    }
    const request = { query, tables: { orders: orders['three items'], ...others } };
    expect(hasSecret((await byGenerator(request)).receipt!)).toBe(false);
    const { receipt, notes } = await byGenerator({ ...request, ...disclosing });
    expect([isStaged(receipt!), hasSecret(receipt!)]).toEqual([false, true]);
    expect(notes).toEqual([expect.stringContaining('its receipt reveals more than the result')]);
  });

  test.each([
    [1_500, false],
    [3_000, true],
  ])('an average of two salaries, in rows of %i bytes', async (bytes, inStages) => {
    const salary = 0x12345678;
    // The first two items go to different lanes.
    const row = (at: number) =>
      ({ 0: `board,${salary}`, [Math.ceil(1.5e6 / bytes)]: 'board,2' })[at] ?? 'staff,1';
    const staff = csv('dept,pay,note', 1_800, (at) => `${row(at)},${'x'.repeat(bytes)}`);
    const query = "select dept, avg(pay) mean from staff where note <> '' group by 1";
    const hasSalary = (receipt: Uint8Array) =>
      Buffer.from(receipt).includes(Buffer.from(Uint32Array.of(salary).buffer));
    const { rows, receipt, warnings } = await sql(query, { ...network, tables: { staff } });
    expect([rows[0]!.mean, warnings]).toEqual([salary / 2 + 1, []]);
    expect([hasSalary(receipt), isStaged(receipt)]).toEqual([false, inStages]);
    const single = await byGenerator({ query, tables: { staff }, ...disclosing });
    expect(hasSalary(single.receipt!)).toBe(true);
    expect(single.notes).toEqual([expect.stringContaining('single cells')]);
  });

  test.runIf(isLong).each([
    { seats: 7, loss: 1e-9 },
    { seats: 7, loss: 'none' },
  ] as const)('on $seats seats, with loss $loss', async ({ loss, ...settings }) => {
    const other = await startNetwork(settings);
    onTestFinished(other.stop);
    const tables = { orders: orders['three items'], customers };
    const { rows, receipt } = await sql(join, { ...other, loss, tables });
    expect([rows, hasSecret(receipt)]).toEqual([joined, false]);
  });

  test('or there is none, if the network has more lanes than the fillers allow for', async () => {
    const status: Client['status'] = async (asking) => ({
      ...(await network.node.status(asking)),
      seats: 1,
    });
    await expect(
      sql(join, { ...withNode({ status }), loss: 'none', tables: small }),
    ).rejects.toThrow('would contain intermediate rows');
  });

  test('or the query is refused, if it must be one job', async () => {
    const options = { ...network, loss: 1e-15 };
    await expect(sql(join, { ...options, tables: small })).rejects.toMatchObject({
      code: 'SQL_DISCLOSURE',
      message: expect.stringContaining('all of customers'),
    });
    const first = await sql('select card from orders order by 1 limit 1', {
      ...options,
      tables: { orders: orders['three items'] },
    });
    expect([first.rows, hasSecret(first.receipt)]).toEqual([[{ card: 'a' }], false]);
    const large = sql('select median(customer) from orders', {
      ...options,
      tables: { orders: orders['18 MB'] },
    });
    await expect(large).rejects.toMatchObject({
      code: 'SQL_TOO_LARGE',
      message: expect.stringContaining('stages'),
    });
  });
});

describe.runIf(isLong)('stages', () => {
  const twice = 'select count(*) n from orders where card > (select min(card) from orders)';

  test('upload a compressed stream once, and keep within the loss', async () => {
    const uploaded: string[] = [];
    const putBlob: Client['putBlob'] = (bytes, asking) => {
      if (bytes instanceof Uint8Array && bytes.length > 500_000) uploaded.push(hex(blobCid(bytes)));
      return network.node.putBlob(bytes, asking);
    };
    const tables = { orders: stream(gzipSync(orders['18 MB'])) };
    const { rows, receipt, jobs } = await sql(twice, {
      ...withNode({ putBlob }),
      tables,
      loss: 1e-13,
    });
    expect(rows).toEqual([{ n: 1_798 }]);
    expect(uploaded.length).toBeGreaterThan(16);
    expect(uploaded).toEqual([...new Set(uploaded)]);
    const { assurance, segments } = auditStaged(receipt, devTrust).audit;
    expect(segments).toHaveLength(jobs.length);
    expect(compare(assurance!.loss, ratio(1n, 10n ** 13n))).toBeLessThanOrEqual(0);
  });

  test('answer a query of runSql that is too large for one job', async () => {
    const { table, receipt, notes } = await byGenerator({
      query: twice,
      tables: { orders: stream(orders['18 MB']) },
    });
    expect([table!.rows, isStaged(receipt!), notes]).toEqual([[[1_798n]], true, []]);
  });

  test('join a table without rows', async () => {
    const tables = { ...small, customers: utf8('id,region,email\n') };
    const { rows } = await sql(join.replace('join', 'left join'), {
      ...network,
      tables,
      types: { id: 'integer' },
    });
    expect(rows).toEqual([{ region: null, n: 0 }]);
  });

  test('report a misspelled column before either table is read to its end', async () => {
    let chunks = 0;
    async function* long(): AsyncGenerator<Uint8Array> {
      yield utf8('k,v\n');
      while (++chunks < 100) yield utf8(`1,${'x'.repeat(997)}\n`.repeat(1_000));
    }
    const running = sql('select w from a join b using (k)', {
      ...network,
      tables: { a: long(), b: long() },
    });
    await expect(running).rejects.toMatchObject({ code: 'SQL_UNKNOWN_NAME' });
    expect(chunks).toBeLessThan(50);
  });

  test('are not paid for again if the node withholds their values', async () => {
    const output: Client['output'] = async () => utf8('not the value');
    const options = { ...withNode({ output }), tables: { orders: small.orders } };
    const error = await sqlInStages('select max(card) from orders', options, 1).catch(
      (thrown) => thrown,
    );
    expect([error.code, error.detail.stopped.jobs.length]).toEqual(['OUTPUTS_MISSING', 1]);
  });

  /** Twelve items. No sample has the third one, in which one row has a different `n`. */
  const oneOddRow = (n: string) => ({
    t: csv(
      'n,note',
      12_000,
      (at) => `${at === 2_500 ? n : '1'.repeat(n.length)},${'x'.repeat(999)}`,
    ),
  });

  test('run again with more fuel if an item costs far more than the sample', async () => {
    const query =
      "select sum(instr(printf('%.*c', (n - 1) * 24000, 'x'), printf('%.*c', (n - 1) * 12000, 'x') || 'y')) from t";
    const options = { ...network, tables: oneOddRow('2') };
    const { rows, warnings } = await sqlInStages(query, options, 1);
    expect([rows, warnings]).toEqual([
      [[0n]],
      [expect.stringContaining('--dialect'), expect.stringContaining('more fuel')],
    ]);
    // The receipt omits the first attempt, which keeps a receipt of its own.
    const { data: jobs } = await network.node.jobs();
    const replaced = jobs.find(({ state }) => state === 'failed')!;
    expect((await network.node.receipt(replaced.id)).length).toBeGreaterThan(0);
    await expect(sqlInStages(query, { ...options, fuel: { item: 5e8 } }, 1)).rejects.toMatchObject({
      code: 'JOB_ITEM_FAILED',
    });
  });

  test("fail with the engine's message, and say whether anything was paid", async () => {
    const options = { ...network, tables: oneOddRow('9') };
    for (const [n, paid] of [
      [1, 0],
      [9, 1],
    ]) {
      const error = await sqlInStages(
        `select max(json(iif(n = ${n}, '{', '1'))) from t`,
        options,
        1,
      ).catch((thrown) => thrown);
      expect([error.code, error.message]).toEqual([
        'SQL_FAILED',
        expect.stringContaining('malformed JSON'),
      ]);
      // The receipt of a failed stage can contain rows.
      const { stopped, receipt } = error.detail;
      expect([stopped.jobs.length, receipt]).toEqual([paid, undefined]);
    }
  });

  test('join and group skewed keys, and refuse a partition that fits no item', async () => {
    const a = csv('k,v', 20_000, (at) => `${at % 10 === 0 ? at : 0},${at}`);
    const b = csv('k,w', 20_000, (at) => `${at},${at % 7}`);
    const query =
      'select k, count(distinct v), sum(w + 1) from a join b using (k) group by 1 order by 2 desc, 1 limit 2';
    const { rows } = await sqlInStages(query, { ...network, tables: { a, b } }, 50);
    expect(rows).toEqual([
      [0n, 18_001n, 18_001n],
      [10n, 1n, 4n],
    ]);
    const window =
      'select max(r) from (select rank() over (partition by customer < 5 order by note, card) r from orders)';
    await expect(
      sql(window, { ...network, tables: { orders: orders['18 MB'] } }),
    ).rejects.toMatchObject({ code: 'SQL_TOO_LARGE' });
  });
});
