// Goal: the example `certificates` conserves money and certificates, applies the regulator's setting to
// every meter, and refuses any malformed message instead of failing.
// Method: a copy from `program new` runs its own tests, seeded histories and its generator's data in the
// sandbox. Each law must also fail for rows that break it.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { outcomeLines, runBatches } from '../../node/authoring/table-test.ts';
import { readBatches } from '../../node/authoring/table-test-file.ts';
import { programBuild, programNew, programTest } from '../../node/cli/program/program.ts';
import { signerId, signRequest } from '../../node/client/requests/request.ts';
import type { TableSandbox } from '../../node/program/local-table.ts';
import { threadExecutor } from '../../node/sandbox/executor/thread.ts';
import { utf8 } from '../../protocol/bytes.ts';
import { hash } from '../../protocol/crypto/hash.ts';
import { portableKeys } from '../../protocol/index.ts';
import type { ProgramExports } from '../../protocol/wasm/abi.ts';
import { chance } from '../simulation/random.ts';
import { runWords } from '../support/cli/command-line.ts';
import { rounds } from '../support/effort.ts';
import { openKit } from '../support/programs/project.ts';
import type { Json, Rows } from '../support/tables/books.ts';

const { directory, remove } = openKit();
afterAll(remove);
const program = (line: string) =>
  runWords([programNew, programBuild, programTest], ['program', ...line.split(' ')], { directory });

let sandbox: TableSandbox;
beforeAll(async () => {
  expect((await program('new registry --template certificates')).err).toMatch(
    /table create registry --separator \//,
  );
  expect((await program('build registry')).err).not.toContain('warning');
  const executor = threadExecutor();
  const bytes = readFileSync(join(directory, 'registry/registry.wasm'));
  const programPath = await executor.files.write(bytes);
  sandbox = { executor, programPath, signal: new AbortController().signal };
});

const regulator = '0'.repeat(64);
const utility = 'a'.repeat(64);
const day = '2025-06-21';
const timeMs = Date.parse('2025-07-01');

/** Runs the lines of a test file on an empty table. */
async function run(lines: readonly unknown[]) {
  const text = [{ separator: '/', timeMs }, ...lines]
    .map((line) => JSON.stringify(line))
    .join('\n');
  const exports = { render: true, transact: true } as ProgramExports;
  const batches = await runBatches(sandbox, readBatches('lines', utf8(text), exports));
  const results: { outcomes: Json[]; rows: Rows }[] = [];
  for (const batch of batches) {
    const rows = (await batch.rows()).map((line) => Object.values(JSON.parse(line)));
    const outcomes = outcomeLines(batch).map((line) => JSON.parse(line));
    results.push({ outcomes, rows: Object.fromEntries(rows) });
  }
  return results;
}

const generate = (...words: string[]): Json[] =>
  execFileSync(process.execPath, [join(directory, 'registry/generate.mjs'), ...words], {
    encoding: 'utf8',
  })
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));

const users = [0, 1, 2].map((number) => {
  const { publicKey, sign } = portableKeys(hash('dev', 'holder', number));
  const key = { kind: 'ed25519', publicKey } as const;
  return {
    ...key,
    id: signerId(key),
    sign: async (text: Uint8Array) => ({ signature: sign(text) }),
  };
});
type User = (typeof users)[number];
const signed = (user: User, key: string, body: unknown, nonce = 'n') =>
  signRequest(
    user,
    { table: regulator, createdMs: 0 },
    { key, body, deadlineMs: timeMs + 1e6, nonce },
  );

const matching = (rows: Rows, pattern: RegExp): [string, Json][] =>
  Object.entries(rows).filter(([key]) => pattern.test(key));
const certificatesIn = (rows: Rows) => matching(rows, /^holder:.*\//);
const energyIn = (rows: Rows): Record<string, number> =>
  Object.fromEntries(certificatesIn(rows).map(([key, { wh }]) => [key.split('/')[1], wh]));

test('a copy passes its own tests', async () => {
  expect((await program('test registry')).out).toContain('2 passed, 0 failed');
});

test('the setting reaches every meter, and a day is issued once', async () => {
  const readings = generate('readings', '12', day);
  const issued = async (lossPercent: number) => {
    const results = await run([
      { key: `utility:${utility}`, message: { name: 'Volta' } },
      ...generate('meters', '12', utility),
      { key: 'setting', message: { lossPercent } },
      ...[0, 1].flatMap(() => [{ entry: 'step', writer: utility }, ...readings]),
    ]);
    const [first, second] = results.slice(-2);
    expect([first!.outcomes.length, second!.outcomes.length]).toEqual([0, 12]);
    expect(second!.rows).toEqual(first!.rows);
    return energyIn(first!.rows);
  };
  const whole = Object.entries(await issued(0));
  expect(whole).toHaveLength(12);
  const reduced = whole.map(([id, wh]) => [id, Math.floor((wh * 75) / 100)]);
  expect(await issued(25)).toEqual(Object.fromEntries(reduced));
});

test.each([
  [null, 0],
  ['2025-06-22', 0],
  ['2025-06-21', 1],
])('a meter with the first day %s earns %i certificates for June 21', async (firstDay, count) => {
  const [{ key, message }] = generate('meters', '1', utility);
  const results = await run([
    { key: `utility:${utility}`, message: { name: 'Volta' } },
    { key, message: { ...message, firstDay } },
    { entry: 'step', writer: utility },
    ...generate('readings', '1', '2025-06-21'),
  ]);
  expect(certificatesIn(results.at(-1)!.rows)).toHaveLength(count);
});

test('a malformed message is refused, and changes nothing', async () => {
  const [ama, kofi] = users as [User, User];
  const id = `${day}.m0`;
  const meter = { utility, holder: ama.id, latitude: 6, watts: 3000 };
  const wrong = [undefined, -1000, 0.5, 2 ** 50, '', [], { toString: 1 }];
  const variants = (message: object, fields = Object.keys(message)): unknown[] => [
    null,
    ...fields.flatMap((field) => wrong.map((value) => ({ ...message, [field]: value }))),
  ];
  const to = (key: string, messages: unknown[]) => messages.map((message) => ({ key, message }));
  const bodies = [
    { kind: 'transfer', to: kofi.id },
    { kind: 'offer', cents: 5, untilMs: timeMs + 1 },
  ].flatMap((body) => variants(body));
  const report = { day, readings: Array(96).fill(1) };
  const reports = [
    ...variants(report),
    ...['2025-02-30', '2025-13-01'].map((other) => ({ ...report, day: other })),
    ...wrong.slice(1).map((value) => ({ day, readings: report.readings.with(50, value) })),
  ];
  const [before, ...results] = await run([
    { key: `utility:${utility}`, value: { name: 'Volta' } },
    { key: 'meter:m0', value: { ...meter, lastDay: '' } },
    { key: `holder:${ama.id}/${id}`, value: { wh: 1 } },
    ...to('setting', variants({ lossPercent: 1 })),
    ...to('wallet', [...variants({ origin: '' }), { origin: 'https://a.example/path' }]),
    ...to(`utility:${utility}`, variants({ name: '' })),
    ...to('meter:m0', variants(meter)),
    ...to('meter:a/b', [meter]),
    ...to(`holder:${ama.id}`, variants({ deposit: 1 })),
    ...(await Promise.all(bodies.map((body, at) => signed(ama, id, body, `${at}`)))),
    await signed(ama, 'x'.repeat(200), { kind: 'withdraw' }),
    { entry: 'step', writer: utility },
    ...to('meter:m0', reports),
  ]);
  const outcomes = results.flatMap((result) => result.outcomes);
  expect(results.at(-1)!.outcomes).toHaveLength(reports.length);
  expect(outcomes.filter(({ refused, reply }) => !(refused ?? reply?.refused))).toEqual([]);
  const unmarked = matching(results.at(-1)!.rows, /^(?!signed-request)/);
  expect(Object.fromEntries(unmarked)).toEqual(before!.rows);
});

/** The laws that one message has broken. `signer` is null for a deposit. */
function brokenLaws(before: Rows, after: Rows, signer: string | null, body: Json): string[] {
  const centsOf = (rows: Rows, id: string): number => rows[`holder:${id}`]?.cents ?? 0;
  const gain = (id: string): number => centsOf(after, id) - centsOf(before, id);
  const listed = (rows: Rows): string =>
    `${certificatesIn(rows)
      .map(([key, { wh }]) => `${key.split('/')[1]} ${wh}`)
      .sort()}`;
  const lost = certificatesIn(before).filter(([key]) => !(key in after));
  const isPaidFor = ([key]: [string, Json]): boolean => {
    const [, holder, id] = key.split(/[:/]/) as [string, string, string];
    return holder === signer || gain(holder) === before[`offer/${id}`]?.cents;
  };
  const laws = {
    money: users.reduce((sum, { id }) => sum + gain(id), 0) === (body.deposit ?? 0),
    debt: users.every(({ id }) => centsOf(after, id) >= 0),
    certificates: listed(before) === listed(after),
    'only the signed price is paid': users.every(
      ({ id }) => gain(id) >= 0 || (id === signer && gain(id) === -body.cents && lost.length === 1),
    ),
    'a certificate is given or paid for': lost.every(isPaidFor),
    'a seller holds the certificate': matching(after, /^offer\//).every(
      ([key, { seller }]) => `holder:${seller}/${key.split('/')[1]}` in after,
    ),
  };
  return Object.keys(laws).filter((law) => !laws[law as keyof typeof laws]);
}

const firstSeed = Number(process.env.SEED ?? 1);
const seeds = Array.from({ length: rounds(10, 1) }, (_, at) => firstSeed + at);

test.each(seeds)('money and certificates are conserved, with seed %i', async (seed) => {
  const { below } = chance(seed, 'certificates');
  const pick = <T>(list: readonly T[]): T => list[below(list.length)]!;
  const ids = [`${day}.m0`, `${day}.m1`];
  const actions: { line: unknown; signer: string | null; body: unknown }[] = [];
  for (let at = 0; at < 300; at++) {
    const user = pick(users);
    const cents = pick([100, 100, 300]);
    const offer = { kind: 'offer', cents, untilMs: timeMs + at + pick([3, 100, 100]) };
    const buy = { kind: 'buy', cents };
    const transfer = { kind: 'transfer', to: pick(users).id };
    const body = pick([offer, offer, offer, buy, buy, buy, transfer, { kind: 'withdraw' }]);
    const replayed = actions[below(at + 1)];
    if (at % 50 === 10) {
      const message = { deposit: cents };
      actions.push({ line: { key: `holder:${user.id}`, message }, signer: null, body: message });
    } else if (replayed?.signer && below(8) === 0) actions.push(replayed);
    else
      actions.push({ line: await signed(user, pick(ids), body, `${at}`), signer: user.id, body });
  }
  const results = await run([
    ...ids.map((id, at) => ({ key: `holder:${users[at]!.id}/${id}`, value: { wh: at + 1 } })),
    ...actions.flatMap(({ line }, at) => [{ timeMs: timeMs + at }, line]),
  ]);
  const steps = actions.map(
    ({ signer, body }, at) => [results[at]!.rows, results[at + 1]!.rows, signer, body] as const,
  );
  expect(steps.flatMap((step, at) => brokenLaws(...step).map((law) => `${at}: ${law}`))).toEqual(
    [],
  );

  // The history has a sale, and each way to spoil that sale breaks a law.
  const [before, after, buyer, body] = steps.find(
    ([one, other, signer]) =>
      signer && one[`holder:${signer}`]?.cents > other[`holder:${signer}`]?.cents,
  )!;
  const [sold, offer] = matching(before, /^offer\//).find(([key]) => !(key in after))!;
  const spoiled = (rows: Rows) => brokenLaws(before, { ...after, ...rows }, buyer, body);
  const seller = `holder:${offer.seller}`;
  const id = sold.split('/')[1];
  expect(spoiled({ [seller]: before[seller] })).toEqual([
    'money',
    'a certificate is given or paid for',
  ]);
  expect(spoiled({ [`holder:${buyer}`]: { cents: -1 } })).toContain('debt');
  expect(spoiled({ [`${seller}/${id}`]: { wh: offer.wh } })).toEqual([
    'certificates',
    'only the signed price is paid',
  ]);
  expect(spoiled({ [sold]: offer })).toEqual(['a seller holds the certificate']);
});
