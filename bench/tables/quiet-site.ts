/** Four validator processes of a checkout, with the table and the transfers of the benchmark `quiet`. */
import { nativeKeys } from '../../node/base/crypto.ts';
import { createSigner } from '../../node/client/index.ts';
import { signRequest } from '../../node/client/requests/request.ts';
import { devAccountSeed } from '../../protocol/receipt/trust/dev-keys.ts';
import { until } from '../../test/support/until.ts';
import { startValidators } from '../support/checkout.ts';
import { importFrom } from '../support/import-from.ts';
import { childrenCpu } from '../support/measure.ts';
import { validatorsOf } from './table-sites.ts';
import { openAccounts, openingCents, partiesOf } from './writer-tables.ts';

const rowCount = Number(process.env.BENCH_ROWS ?? 100_000);
const userCount = 100;

const source = `import { isSigned, runSigned } from 'anwansi:requests';
function transfer({ from, to, cents }, db, { key, refuse }) {
  if (db.get(key) !== null) return refuse('the id is used');
  const payer = db.get(from);
  const payee = db.get(to);
  if (payer === null || payee === null || from === to) return refuse('expected two accounts');
  if (!Number.isSafeInteger(cents) || cents < 1 || cents > payer.cents) return refuse('wrong amount');
  db.set(from, { cents: payer.cents - cents });
  db.set(to, { cents: payee.cents + cents });
  db.set(key, { from, to, cents });
  return payer.cents - cents;
}
export function transact(message, db, context) {
  if (context.key === 'created') return context.createdMs;
  if (!isSigned(message)) return transfer(message, db, context);
  return runSigned(message, db, context, ({ body }) => transfer(body, db, context));
}`;

export type QuietSite = {
  /** Each makes one transfer: through a writer, as a signed request through a writer, or in its own order. */
  readonly send: () => Promise<unknown>;
  readonly sendSigned: () => Promise<unknown>;
  readonly apply: (turn: number) => Promise<unknown>;
  /** The processor time of the validators and their sandboxes so far. */
  readonly cpuMs: () => number;
  /** Kills the last validator for good, and waits until the first reports that. */
  readonly killOne: () => Promise<void>;
  /** @throws unless every balance and the number of ids are right */
  readonly check: () => Promise<void>;
};

export async function openQuietSite(root: string, cleanup: (() => unknown)[]): Promise<QuietSite> {
  const { buildTableProgram } = await importFrom(root, 'test/support/tables/transactions.ts');
  const program = await buildTableProgram(source);
  const { urls, pid, stop } = await startValidators(root);
  cleanup.push(stop);
  const site = await openAccounts({ root, urls, owner: nativeKeys(devAccountSeed(0)) });
  const { owner, accounts } = site;
  const balances = new Array<number>(rowCount).fill(openingCents);
  const { address } = await owner.create('transfers', {
    program,
    rows: balances.map((cents, at) => ({ key: `a${at}`, value: { cents } })),
    writers: accounts.map(({ account }) => account),
    separator: '/',
  });
  await site.synchronized();
  // A writer learns the size of its messages, so each kind has its own.
  const plain = owner.writer(address);
  const signed = owner.writer(address);
  const createdMs = (await plain.send({ key: 'created', message: {} })).reply as number;
  const users = await Promise.all(Array.from({ length: userCount }, () => createSigner('ed25519')));
  let serial = 0;
  const next = () => {
    const [from, to] = partiesOf(++serial, rowCount);
    balances[from]! -= 1;
    balances[to]! += 1;
    return { key: `t${serial}`, message: { from: `a${from}`, to: `a${to}`, cents: 1 } };
  };
  return {
    send: () => plain.send(next()),
    sendSigned: async () => {
      const { key, message: body } = next();
      const request = { key, body, deadlineMs: Date.now() + 300_000 };
      const user = users[serial % userCount]!;
      return signed.send(await signRequest(user, { table: address, createdMs }, request));
    },
    apply: (turn) => accounts[turn % accounts.length]!.apply(address, { messages: [next()] }),
    cpuMs: () => childrenCpu(pid).allMs,
    killOne: async () => {
      // The parent would restart the validator.
      process.kill(pid, 'SIGSTOP');
      cleanup.push(() => process.kill(pid, 'SIGCONT'));
      process.kill(validatorsOf({ pid }).at(-1)!, 'SIGKILL');
      await until('the validator is reported as down', async () => {
        const status = await (await fetch(`${urls[0]}/v1/status`)).json();
        return Object(status).heard.length < urls.length;
      });
    },
    check: async () => {
      let count = 0;
      for await (const { key, value } of await owner.rows(address)) {
        if (/^[at]\d+$/.test(key)) count++;
        if (/^a\d+$/.test(key) && Object(value).cents !== balances[Number(key.slice(1))])
          throw new Error(`the balance of ${key} is wrong`);
      }
      if (count !== rowCount + serial)
        throw new Error(`${rowCount + serial - count} rows are missing`);
    },
  };
}
