/** Measures transfers that users sign, against unsigned ones and the checkout in `BENCH_RELEASED`. */
import { resolve } from 'node:path';
import { sha256 } from '@noble/hashes/sha2.js';
import { nativeKeys } from '../../node/base/crypto.ts';
import { createSigner, type TableRow } from '../../node/client/index.ts';
import { handledRequestOf } from '../../node/client/requests/reply.ts';
import {
  markerPrefix,
  type RequestScope,
  type RequestSigner,
  type SignerKind,
  signerId,
  signRequest,
} from '../../node/client/requests/request.ts';
import { concatBytes, hex, utf8 } from '../../protocol/bytes.ts';
import { devAccountSeed } from '../../protocol/receipt/trust/dev-keys.ts';
import { packageRoot } from '../../test/support/cli/anwansi-process.ts';
import { memoryTable } from '../../test/support/tables/memory-table.ts';
import { buildTableProgram } from '../../test/support/tables/transactions.ts';
import { rateOf } from '../network/load.ts';
import type { Benchmark, Row } from '../support/benchmark.ts';
import { startValidators } from '../support/checkout.ts';
import { importFrom } from '../support/import-from.ts';
import { spread } from '../support/measure.ts';
import { alternate, flight } from './large-tables.ts';
import { withCleanup } from './mirror.ts';
import {
  openAccounts,
  openBenchTable,
  openingCents,
  type WriterAccounts,
} from './writer-tables.ts';

const userCount = 1_000;
const fuelKeyCount = 20;
const sweepSlackCount = 2_048;
const lifetimeMs = 3_600_000;
const warmUpShare = 1 / 4;
/** Transfers in one run. */
const counts = {
  signed: Math.ceil(flight / 2),
  unsigned: flight,
};

const passkeySite = { relyingParty: 'example.com', origins: ['https://example.com'] };

export const signedSource = `import { isSigned, runSigned } from 'anwansi:requests';
export function transact(message, db, context) {
  // The benchmark needs this time to sign requests.
  if (!isSigned(message)) return context.createdMs;
  return runSigned(message, db, context, ({ body, signer }) => {
    const { to, cents } = body ?? {};
    const payer = db.get(signer);
    const payee = typeof to === 'string' && /^[0-9a-f]{64}$/.test(to) && to !== signer ? db.get(to) : null;
    if (payer === null || payee === null) return context.refuse('expected two accounts');
    if (!Number.isInteger(cents) || cents < 1 || cents > payer.cents) return context.refuse('wrong amount');
    db.set(signer, { cents: payer.cents - cents });
    db.set(to, { cents: payee.cents + cents });
    return { left: payer.cents - cents };
  }, { passkeys: ${JSON.stringify(passkeySite)} });
}`;

const checkSource = `import { hexToBytes, verifyEd25519, verifyP256 } from 'anwansi:crypto';
export function transact({ kind, parts }) {
  const bytes = parts.map(hexToBytes);
  return { ed25519: verifyEd25519, p256: verifyP256, none: () => true }[kind](...bytes);
}`;

type BenchUser = RequestSigner & { readonly id: string };

/** A table that can send a number of transfers at once, and returns their rate. */
type RatedTable = {
  readonly rate: (count: number) => Promise<number>;
  readonly check: () => Promise<void>;
};

/** Signs as a browser's authenticator does, for a user who is present and verified. */
async function softwarePasskey(): Promise<BenchUser> {
  const { publicKey, sign } = await createSigner('p256');
  const authenticatorData = concatBytes(
    sha256(utf8(passkeySite.relyingParty)),
    Uint8Array.of(5, 0, 0, 0, 0),
  );
  return {
    kind: 'passkey',
    publicKey,
    id: signerId({ kind: 'passkey', publicKey }),
    sign: async (text) => {
      const challenge = Buffer.from(sha256(text)).toString('base64url');
      const clientData = JSON.stringify({
        type: 'webauthn.get',
        challenge,
        origin: passkeySite.origins[0],
        crossOrigin: false,
      });
      const { signature } = await sign(concatBytes(authenticatorData, sha256(utf8(clientData))));
      return { signature, authenticatorData, clientData };
    },
  };
}

export function createSigners(kind: SignerKind, length = userCount): Promise<BenchUser[]> {
  const create = () => (kind === 'passkey' ? softwarePasskey() : createSigner(kind));
  return Promise.all(Array.from({ length }, create));
}

/** The users pay in turn. */
function paymentsOf(users: readonly BenchUser[]) {
  const balances = new Map(users.map((user) => [user.id, openingCents]));
  let serial = 0;
  const next = () => {
    const payer = users[serial % users.length]!;
    const key = payer.id;
    const to = users[(7 * serial + 1) % users.length]!.id;
    const cents = 1 + (serial % 11);
    balances.set(key, balances.get(key)! - cents).set(to, balances.get(to)! + cents);
    serial++;
    return { payer, to, cents };
  };
  return {
    keys: [...balances.keys()],
    next: (length: number) => Array.from({ length }, next),
    /** Also expects one new marker for each transfer, and fewer expired ones. */
    check: async (rows: Iterable<TableRow> | AsyncIterable<TableRow>) => {
      let count = 0;
      let expiredCount = 0;
      for await (const { key, value } of rows) {
        if (!key.startsWith(markerPrefix) && Object(value).cents !== balances.get(key))
          throw new Error(`the balance of ${key} is wrong`);
        if (key.startsWith(`${markerPrefix}00000000`)) expiredCount++;
        else count++;
      }
      // One request in 128 removes markers, so a short run can have none that does.
      if (expiredCount > serial + sweepSlackCount)
        throw new Error(`${expiredCount} expired markers are left`);
      const expected = users.length + serial;
      if (count !== expected) throw new Error(`there are ${count} rows, not ${expected}`);
    },
  };
}

/** The accounts, two expired markers for each request to come, and a function that signs requests. */
function signedWorkload(users: readonly BenchUser[], requestCount: number) {
  const { keys, next, check } = paymentsOf(users);
  const markers = Array.from({ length: 2 * requestCount }, (_, at) => {
    const signer = keys[at % keys.length]!;
    const key = `${markerPrefix}${`${at}`.padStart(16, '0')}-${signer}`;
    return { key, value: { reply: { left: openingCents }, signer } };
  });
  return {
    rows: [...keys.map((key) => ({ key, value: { cents: openingCents } })), ...markers],
    sign: (count: number, scope: RequestScope, timeMs: number) =>
      Promise.all(
        next(count).map(({ payer, to, cents }, at) => {
          const deadlineMs = timeMs + lifetimeMs + at;
          return signRequest(payer, scope, { key: 'pay', body: { to, cents }, deadlineMs });
        }),
      ),
    check,
  };
}

function expectPaid(reply: unknown): void {
  const handled = handledRequestOf(reply);
  if (handled?.outcome.cause !== null || handled.isRepeat)
    throw new Error(`a transfer was not made: ${JSON.stringify(reply)}`);
}

export async function openSigned(
  { owner }: WriterAccounts,
  program: Uint8Array,
  users: readonly BenchUser[],
  requestCount: number,
): Promise<RatedTable> {
  const { rows, sign, check } = signedWorkload(users, requestCount);
  const { address } = await owner.create(`signed-${users[0]!.kind}`, {
    program,
    rows,
    separator: '/',
  });
  const writer = owner.writer(address);
  const createdMs = (await writer.send({ key: 'time', message: {} })).reply as number;
  return {
    rate: async (count) => {
      const requests = await sign(count, { table: address, createdMs }, Date.now());
      return rateOf(count, 0, async (turn) =>
        expectPaid((await writer.send(requests[turn]!)).reply),
      );
    },
    check: async () => check(await owner.rows(address)),
  };
}

async function fuelRows(signedProgram: Uint8Array): Promise<Row[]> {
  const checker = await memoryTable(await buildTableProgram(checkSource));
  const text = new Uint8Array(256).fill(1);
  const found: Row[] = [];
  for (const [kind, name] of [
    ['ed25519', 'Ed25519'],
    ['p256', 'P-256'],
  ] as const) {
    const users = await createSigners(kind, fuelKeyCount);
    const checks: number[] = [];
    for (const { sign, publicKey } of users) {
      const parts = [(await sign(text)).signature, text, publicKey].map(hex);
      const lines = [kind, 'none'].map((one) => ({ key: 'a', message: { kind: one, parts } }));
      const [checked, unchecked] = await checker.run(lines);
      if (checked!.outcome[1] !== true) throw new Error('a valid signature was rejected');
      checks.push(Number(checked!.fuel - unchecked!.fuel));
    }
    const { rows, sign } = signedWorkload(users, users.length);
    const table = await memoryTable(
      signedProgram,
      new Map(rows.map(({ key, value }) => [key, value])),
    );
    const transfers = await table.run(await sign(users.length, table.scope, table.timeMs));
    for (const { outcome } of transfers) expectPaid(outcome[1]);
    const wholes = transfers.map(({ fuel }) => Number(fuel));
    found.push(
      { what: `${name}: one check`, unit: 'fuel', figure: spread(checks) },
      { what: `${name}: a signed transfer`, unit: 'fuel', figure: spread(wholes) },
    );
  }
  return found;
}

/**
 * A contender gets all transfers of a run at once, and the time runs until the last outcome. No signed
 * request may be refused, while one in twenty transfers of `ledger2` is an overdraft. Every balance is
 * checked afterward. Fuel is that of a call, for 20 keys of each kind, and a check covers 256 bytes.
 */
export const writersSigned: Benchmark = {
  name: 'writersSigned',
  question: 'How many transfers does a table complete if each user signs their own?',
  details: /a signed transfer/,
  run: (effort) =>
    withCleanup(async (cleanup) => {
      const runs = effort.runs(5);
      const users = await createSigners('ed25519');
      const program = await buildTableProgram(signedSource);
      const fuel = await fuelRows(program);
      const tables: (RatedTable & { name: string; count: number; site: WriterAccounts })[] = [];
      const add = async (
        name: string,
        count: number,
        root: string,
        open: (site: WriterAccounts) => Promise<RatedTable>,
      ) => {
        const { urls, stop } = await startValidators(root);
        cleanup.push(stop);
        const site = await openAccounts({ root, urls, owner: nativeKeys(devAccountSeed(0)) });
        const table = await open(site);
        await table.rate(Math.ceil(warmUpShare * count));
        await site.synchronized();
        tables.push({ ...table, name, count, site });
      };
      const requestCount = runs * counts.signed + Math.ceil(warmUpShare * counts.signed);
      await add('signed', counts.signed, packageRoot, (site) =>
        openSigned(site, program, users, requestCount),
      );
      await add('`ledger2`, unsigned', counts.unsigned, packageRoot, async (site) => {
        const shape = { name: 'ledger2', rowCount: userCount } as const;
        const { send, check } = await openBenchTable(site, shape);
        return { rate: (count) => rateOf(count, 0, send), check };
      });
      if (process.env.BENCH_RELEASED) {
        const root = resolve(process.env.BENCH_RELEASED);
        const tools = await importFrom(root, 'test/support/tables/transactions.ts');
        const built = await tools.buildTableProgram(signedSource);
        await add('the release, signed', counts.signed, root, (site) =>
          openSigned(site, built, users, requestCount),
        );
      }
      const contenders = tables.map(({ name, rate, count, site }) => ({
        name,
        measure: () => rate(count).finally(site.synchronized),
      }));
      const rates = await alternate('1 000 users: signed transfers', '/s', runs, contenders);
      for (const { check } of tables) await check();
      return [...rates, ...fuel];
    }),
};
