// Goal: a program runs a signed request at most once, only on its table and until its deadline, whatever the
// writer who submits it does.
// Method: a built program on a table in memory. Each refused request has a valid twin that differs in one point.

import { ed25519 } from '@noble/curves/ed25519.js';
import { p256 } from '@noble/curves/nist.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { beforeAll, describe, expect, test } from 'vitest';
import {
  markerKeptMs,
  markerKeyOf,
  markerPrefix,
  type RequestSigner,
  requestLifetimeMsMax,
  type SignedRequest,
  signerId,
  signRequest,
} from '../../../node/client/requests/request.ts';
import { concatBytes, hex, unhex, utf8 } from '../../../protocol/bytes.ts';
import { chance } from '../../simulation/random.ts';
import { withOldRuntime } from '../../support/definition/old-runtimes.ts';
import { rounds } from '../../support/effort.ts';
import { memoryTable } from '../../support/tables/memory-table.ts';
import { buildTableProgram } from '../../support/tables/transactions.ts';

const source = `import { isSigned, runSigned } from 'anwansi:requests';
const passkeys = { relyingParty: 'example.com', origins: ['https://wallet.example.com'] };
export function transact(message, db, context) {
  const { key, refuse } = context;
  if (!isSigned(message)) return new Function('db', 'return ' + message)(db);
  const handle = ({ body, signer }) => {
    db.set('count', (db.get('count') ?? 0) + 1);
    if (body === 'throw') db.get('missing').cents;
    if (body === 'random') try { Math.random(); } catch {}
    if (body === 'catch') try { refuse('caught'); } catch {}
    if (body === 'long') return 'x'.repeat(1023);
    if (body === 'half') db.set('half', { text: '\\u{1f600}'.slice(0, 1) });
    if (body === 'half a name') db.set('half', { ['\\u{1f600}'.slice(0, 1)]: 1 });
    if (body === 'odd') throw Object.assign(new Error(), { message: { toString: 1 } });
    if (body === 'nested') runSigned(message, db, context, handle);
    if (body === 'pay' && db.get('cents') === null) refuse('no money');
    return [signer, key, body];
  };
  if (key === 'fee') db.set('fee', (db.get('fee') ?? 0) + 1);
  try {
    return runSigned(message, db, context, handle, key === 'no passkeys' ? {} : { passkeys });
  } finally {
    if (key === 'meddle') refuse('afterward');
  }
}
export const step = (row, to, { send }) => (to === null ? null : (send(to, null), row));`;

let program: Uint8Array;
beforeAll(async () => {
  program = await buildTableProgram(source);
}, 60_000);

const secretOf = (name: string) => sha256(utf8(name));
const edwards = (name: string): RequestSigner => ({
  kind: 'ed25519',
  publicKey: ed25519.getPublicKey(secretOf(name)),
  sign: async (text) => ({ signature: ed25519.sign(text, secretOf(name)) }),
});
const nist: RequestSigner = {
  kind: 'p256',
  publicKey: p256.getPublicKey(secretOf('nist'), false),
  sign: async (text) => ({ signature: p256.sign(text, secretOf('nist')) }),
};
type Assertion = { party?: string; flags?: number[]; [field: string]: unknown };
const passkey = ({
  party = 'example.com',
  flags = [1, 0, 0, 0, 0],
  ...client
}: Assertion = {}) => ({
  ...nist,
  kind: 'passkey' as const,
  sign: async (text: Uint8Array) => {
    const clientData = JSON.stringify({
      type: 'webauthn.get',
      challenge: Buffer.from(sha256(text)).toString('base64url'),
      origin: 'https://wallet.example.com',
      ...client,
    });
    const authenticatorData = concatBytes(sha256(utf8(party)), Uint8Array.from(flags));
    const signed = await nist.sign(concatBytes(authenticatorData, sha256(utf8(clientData))));
    return { ...signed, authenticatorData, clientData };
  },
});
const ama = edwards('ama');
const refused = (reason: string) => ['refused', expect.stringContaining(reason)];
const edited = ({ key, message }: SignedRequest, changes: object) => ({
  key,
  message: { signed: { ...message.signed, ...changes } },
});

async function open(separator: string | null = '/') {
  const table = await memoryTable(program, new Map(), separator);
  const evaluate = async (message: string) => table.send({ key: 'k', message });
  return Object.assign(table, {
    evaluate,
    sign: (body: unknown = 'hello', more = {}, signer = ama) =>
      signRequest(signer, table.scope, {
        key: 'k',
        body,
        deadlineMs: table.timeMs + 60_000,
        ...more,
      }),
    row: async (key: string) => (await evaluate(`db.get('${key}')`))[1],
    markers: async (): Promise<string[]> =>
      (await evaluate(`db.range('${markerPrefix}', { limit: 99 }).map((row) => row.key)`))[1],
  });
}

describe.each([ama, nist, passkey()])('a request signed with $kind', (signer) => {
  const id = signerId(signer);

  test('runs once, and leaves its outcome in its marker', async () => {
    const table = await open();
    const body = { text: 'a\nb\0é\u{1f600}', 2: [1.5, null] };
    const request = await table.sign(body, { key: 'k\n\0' }, signer);
    const outcome = { signer: id, reply: [id, 'k\n\0', body] };
    expect(await table.send(request)).toEqual(['done', outcome]);
    expect(await table.row(markerKeyOf(table.scope, request))).toEqual(outcome);
    const { root } = table;
    expect(await table.send(request)).toEqual(['done', { ...outcome, repeated: true }]);
    expect(table.root).toEqual(root);
  });

  test('cannot be altered', async () => {
    const table = await open();
    const request = await table.sign(5, {}, signer);
    const { deadlineMs, signature } = request.message.signed;
    const stranger =
      signer === ama ? edwards('jonas').publicKey : p256.getPublicKey(secretOf('jonas'), false);
    const forgeries = [
      { ...request, key: 'other' },
      edited(request, { body: '6' }),
      edited(request, { body: ' 5' }),
      edited(request, { nonce: 'other' }),
      edited(request, { deadlineMs: deadlineMs + 1 }),
      edited(request, { publicKey: hex(stranger) }),
      edited(request, { signature: signature.slice(64) + signature.slice(0, 64) }),
    ];
    for (const forged of forgeries)
      expect(await table.send(forged)).toEqual(refused('signature is wrong'));
    expect(await table.markers()).toEqual([]);
    expect((await table.send(request))[1].reply).toEqual([id, 'k', 5]);
  });

  test('is not valid for another table, or for one that was created later', async () => {
    const table = await open();
    const content = { key: 'k', body: 1, deadlineMs: table.timeMs };
    for (const other of [{ table: '08'.repeat(32) }, { createdMs: table.scope.createdMs - 1 }]) {
      const request = await signRequest(signer, { ...table.scope, ...other }, content);
      expect(await table.send(request)).toEqual(refused('another table'));
    }
    expect((await table.send(await signRequest(signer, table.scope, content)))[0]).toBe('done');
  });
});

test('a second valid signature does not make a new request', async () => {
  const table = await open();
  const request = await table.sign('hello', {}, nist);
  const { r, s } = p256.Signature.fromBytes(unhex(request.message.signed.signature)!);
  const mirrored = new p256.Signature(r, p256.Point.Fn.ORDER - s).toHex();
  await table.send(request);
  expect((await table.send(edited(request, { signature: mirrored })))[1].repeated).toBe(true);
  expect(await table.row('count')).toBe(1);
});

test('one key has a different id for each kind', () => {
  expect(signerId(nist)).not.toBe(signerId(passkey()));
});

test('a line feed cannot move text between the body and the key', async () => {
  const table = await open();
  const request = await table.sign(1, { key: '\nk' });
  const moved = { ...edited(request, { body: '1\n' }), key: 'k' };
  expect(await table.send(moved)).toEqual(refused('expected a signed request'));
});

test.each([
  [{ type: 'webauthn.create' }, 'of an assertion'],
  [{ challenge: 'AAAA' }, 'signature is wrong'],
  [{ party: 'example.org' }, 'does not belong to example.com'],
  [{ origin: 'https://other.example.com' }, 'on a page'],
  [{ crossOrigin: true }, 'on a page'],
  [{ flags: [4, 0, 0, 0, 0] }, 'not present'],
  [{ flags: [1] }, 'of an assertion'],
])('refuses a passkey with %j', async (change, reason) => {
  const table = await open();
  expect(await table.send(await table.sign(1, {}, passkey(change)))).toEqual(refused(reason));
});

test('refuses passkeys unless the program names its relying party', async () => {
  const table = await open();
  const request = await table.sign(1, { key: 'no passkeys' }, passkey());
  expect(await table.send(request)).toEqual(refused('does not accept passkeys'));
});

test('refuses any malformed field without an exception', async () => {
  const table = await open();
  const request = await table.sign(1, {}, passkey());
  const { signed } = request.message;
  const odd = [null, -1, 0.5, '', 'zz\n', 'constructor', [], {}];
  const lines = Object.entries(signed).flatMap(([name, value]) =>
    [...odd, [value]]
      .filter((one) => name !== 'nonce' || one !== 'constructor')
      .map((one) => edited(request, { [name]: one })),
  );
  lines.push(edited(request, { publicKey: signed.publicKey.toUpperCase() }));
  for (const line of [
    ...lines,
    ...odd.filter((one) => one !== null).map((one) => ({ key: 'k', message: { signed: one } })),
  ])
    expect((await table.send(line))[0], JSON.stringify(line)).toBe('refused');
});

test('runtime 2 and runtime 3, also under rules 7, give every request the same outcome', async () => {
  const tables = [
    await memoryTable(await buildTableProgram(source, withOldRuntime(2))),
    await memoryTable(program),
    await memoryTable(program, new Map(), '/', { rules: 7 }),
  ];
  const { sign } = await open();
  const { below } = chance(Number(process.env.SEED ?? 0), 'edits');
  const pick = <T>(list: readonly T[]): T => list[below(list.length)]!;
  const letters = [
    '',
    '0',
    'a',
    'A',
    'g',
    '_',
    '"',
    '\\',
    '\0',
    '\n',
    '[',
    'é',
    '\u0130',
    '\u{1f600}',
  ];
  const editOf = (text: string): string => {
    const at = pick([0, text.length - 1, below(text.length + 1)]);
    return (text.slice(0, at) + pick(letters) + text.slice(at + below(3))).toWellFormed();
  };
  const seen = new Set<string>();
  for (let turn = 0; turn < rounds(400, 20); turn++) {
    const body = pick(letters).repeat(pick([1, 1, 1_000]));
    const content = { key: `k${pick(letters)}`, nonce: `${turn}` };
    const request = await sign(body, content, pick([ama, nist, passkey()]));
    const altered = Object.entries(request.message.signed).map(([name, value]) =>
      edited(request, { [name]: editOf(`${value}`) }),
    );
    const results = await Promise.all(tables.map((table) => table.run([request, ...altered])));
    const [second, ...third] = results.map((all) => all.map(({ outcome }) => outcome));
    expect(third).toEqual([second, second]);
    for (const [cause, reason] of second!) seen.add(cause === 'done' ? cause : reason.slice(0, 22));
  }
  expect([...seen]).toEqual(
    expect.arrayContaining(['done', 'the signature is wrong', 'expected a signed requ']),
  );
}, 60_000);

test('a refused request cannot be submitted again once the money has arrived', async () => {
  const table = await open();
  const request = await table.sign('pay');
  const outcome = { signer: signerId(ama), refused: 'no money' };
  expect(await table.send(request)).toEqual(['done', outcome]);
  await table.evaluate("db.set('cents', 5)");
  expect(await table.send(request)).toEqual(['done', { ...outcome, repeated: true }]);
  expect(await table.row('count')).toBeNull();
  expect((await table.send(await table.sign('pay')))[1]).toHaveProperty('reply');
});

test.each([
  ['throw', 'failed', 'TypeError'],
  ['random', 'failed', 'a catch hid'],
  ['long', 'failed', 'more than 1024 bytes'],
  ['half', 'failed', 'half a character'],
  ['half a name', 'failed', 'half a character'],
  ['odd', 'failed', 'Error: {"toString":1}'],
  ['nested', 'failed', 'only one signed request'],
  ['catch', 'refused', 'caught'],
])('the request "%s" is used up, and only its handler is undone', async (body, field, reason) => {
  const table = await open();
  const request = await table.sign(body, { key: 'fee' });
  const outcome = { signer: signerId(ama), [field]: expect.stringContaining(reason) };
  expect(await table.send(request)).toEqual(['done', outcome]);
  expect(await table.send(request)).toEqual(['done', { ...outcome, repeated: true }]);
  expect(await table.markers()).toEqual([markerKeyOf(table.scope, request)]);
  expect([await table.row('fee'), await table.row('count')]).toEqual([1, null]);
});

test('logs the source line of an exception', async () => {
  const table = await open();
  const [result] = await table.run([await table.sign('throw')]);
  expect(result!.log.join()).toContain('program.ts:8');
});

test('no other code of the program can remove or forge a marker', async () => {
  const table = await open();
  const request = await table.sign('pay', { key: 'meddle' });
  const marker = markerKeyOf(table.scope, request);
  expect((await table.send(request))[1].refused).toBe('no money');
  for (const write of [`db.delete('${marker}')`, `db.set('${markerPrefix}x', 1)`])
    expect(await table.evaluate(write)).toEqual(['threw', expect.stringContaining('reserved')]);
  await table.evaluate("db.set('cents', 5)");
  await table.run(
    [marker, 'cents'].map((key) => ({ key, message: null })),
    'step',
  );
  expect(await table.markers()).toEqual([marker]);
  expect(await table.row('cents')).toBeNull();
});

test('what a step sends to a marker does not vanish', async () => {
  const table = await open();
  const sendTo = (to: string) => table.run([{ key: 'k', message: to }], 'step');
  await sendTo('other');
  await expect(sendTo(`${markerPrefix}x`)).rejects.toThrow('TABLE_SENT_REFUSED');
});

test('a body has the limits of a message, and a deep one is cheap to refuse', async () => {
  const table = await open();
  const request = await table.sign();
  const nested = (depth: number) => '['.repeat(depth) + ']'.repeat(depth);
  const reasonFor = async (body: string) => {
    const [result] = await table.run([edited(request, { body })]);
    expect(result!.fuel).toBeLessThan(8_000_000n);
    return result!.outcome[1];
  };
  for (const body of ['['.repeat(2_000), nested(33), '1e999', '[1e16]', '{"a":"\\ud83d"}'])
    expect(await reasonFor(body)).toBe('expected a signed request');
  const wide = JSON.stringify([...Array(40).fill({}), `"${'['.repeat(40)}`]);
  for (const body of [nested(32), wide, '[1e15]'])
    expect(await reasonFor(body)).toContain('signature is wrong');
});

test('accepts deadlines from now to the cap', async () => {
  const table = await open();
  table.timeMs += 2 * markerKeptMs;
  const sendWith = async (aheadMs: number) =>
    table.send(await table.sign(1, { deadlineMs: table.timeMs + aheadMs }));
  for (const aheadMs of [-1, -markerKeptMs])
    expect(await sendWith(aheadMs)).toEqual(['refused', 'the request has expired']);
  expect(await sendWith(-markerKeptMs - 1)).toEqual(refused('expired, but it may have run'));
  expect((await sendWith(0))[0]).toBe('done');
  expect((await sendWith(requestLifetimeMsMax))[0]).toBe('done');
  expect(await sendWith(requestLifetimeMsMax + 1)).toEqual(refused('24 hours'));
});

/** Whether a request removes markers if it runs now. That depends on the first seven bits of its id. */
function isRemover({ scope, timeMs }: Awaited<ReturnType<typeof open>>, request: SignedRequest) {
  const firstByte = Number.parseInt(markerKeyOf(scope, request).slice(-64, -62), 16);
  return ((firstByte >> 1) + timeMs) % 128 === 0;
}

test('one request in 128 removes 256 markers, an hour after their deadline', async () => {
  const table = await open();
  const old = await Promise.all(
    Array.from({ length: 257 }, (_, n) => table.sign(n, { deadlineMs: table.timeMs })),
  );
  const runOld = async () => {
    const results = [];
    for (let from = 0; from < old.length; from += 64)
      results.push(...(await table.run(old.slice(from, from + 64))));
    return results;
  };
  await runOld();
  // The row `count`.
  const others = table.rowCount() - old.length;
  let sentCount = 0;
  let serial = 0;
  const oldLeftAfter = async (removes: boolean): Promise<number> => {
    const request = await table.sign('pay', { nonce: `${serial++}` });
    if (isRemover(table, request) !== removes) return oldLeftAfter(removes);
    await table.send(request);
    return table.rowCount() - others - ++sentCount;
  };
  table.timeMs += markerKeptMs;
  expect(await oldLeftAfter(true)).toBe(257);
  table.timeMs += 1;
  expect(await oldLeftAfter(false)).toBe(257);
  expect([await oldLeftAfter(true), await oldLeftAfter(true)]).toEqual([1, 0]);
  for (const { outcome } of await runOld())
    expect(outcome).toEqual(refused('expired, but it may have run'));
});

test.each([null, '#'])('explains a table with the separator %j', async (separator) => {
  const table = await open(separator);
  expect(await table.send(await table.sign())).toEqual([
    'threw',
    expect.stringContaining('--separator /'),
  ]);
});

test('runs each request at most once, in any order and at any time', async () => {
  let removedCount = 0;
  for (let seed = 0; seed < rounds(20, 1); seed++) {
    const { below } = chance(seed, 'requests');
    const table = await open();
    const requests: SignedRequest[] = [];
    const used = new Set<SignedRequest>();
    for (let turn = 0; turn < 60; turn++) {
      table.timeMs += [0, 1, markerKeptMs / 2][below(3)]!;
      const deadlineMs = table.timeMs + [0, 1, markerKeptMs, 3 * markerKeptMs][below(4)]!;
      let newest = await table.sign('same', { deadlineMs, nonce: `${turn}` });
      // Few requests remove markers, so every tenth is chosen to be one.
      for (let tried = 0; turn % 10 === 9 && tried < 2_000 && !isRemover(table, newest); tried++)
        newest = await table.sign('same', { deadlineMs, nonce: `${turn}-${tried}` });
      requests.push(newest);
      const picked = [0, 1, 2].map(() => requests.at(-1 - below(Math.min(requests.length, 12)))!);
      for (const [at, { outcome }] of (await table.run(picked)).entries()) {
        const request = picked[at]!;
        const isDue = !used.has(request) && request.message.signed.deadlineMs >= table.timeMs;
        expect(outcome[0] === 'done' && !outcome[1].repeated, `seed ${seed}`).toBe(isDue);
        if (isDue) used.add(request);
      }
    }
    expect(await table.row('count')).toBe(used.size);
    removedCount += used.size - (await table.markers()).length;
  }
  expect(removedCount).toBeGreaterThan(0);
});

test('the client names a signer that was not awaited', async () => {
  const pending = Promise.resolve(ama) as never;
  await expect((await open()).sign(1, {}, pending)).rejects.toThrow('await createSigner');
});

test.each([{ deadlineMs: 1.5 }, { deadlineMs: -1 }, { nonce: 'a\nb' }, { nonce: '' }])(
  'the client does not sign with %j',
  async (change) => {
    await expect((await open()).sign(1, change)).rejects.toMatchObject({ code: 'REQUEST_INVALID' });
  },
);
