/** Four validator processes of a checkout, with the table and the transfers of the benchmarks `quiet` and `faults`. */
import { nativeKeys } from '../../node/base/crypto.ts';
import { createSigner } from '../../node/client/index.ts';
import { signRequest } from '../../node/client/requests/request.ts';
import { assert } from '../../protocol/assert.ts';
import { devAccountSeed } from '../../protocol/receipt/trust/dev-keys.ts';
import { until } from '../../test/support/until.ts';
import { startValidators } from '../support/checkout.ts';
import { importFrom } from '../support/import-from.ts';
import { childrenCpu } from '../support/measure.ts';
import { validatorsOf } from './table-sites.ts';
import { openAccounts, openingCents, partiesOf } from './writer-tables.ts';

const rowCount = Number(process.env.BENCH_ROWS ?? 100_000);
const userCount = 100;
/** After this many writes, a validator has almost certainly been a voter, which clears a doubt. */
const recoveryWriteCount = 24;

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

type ValidatorFault = 'lying' | 'stalled' | 'killed';

export type QuietSite = {
  /** Each makes one transfer: through a writer, as a signed request through a writer, or in its own order. */
  readonly send: () => Promise<unknown>;
  readonly sendSigned: () => Promise<unknown>;
  /** Like `send`, through the writers of all validators but the last. */
  readonly sendPacked: (turn: number) => Promise<unknown>;
  readonly apply: (turn: number) => Promise<unknown>;
  /** The processor time of the validators and their sandboxes so far. */
  readonly cpuMs: () => number;
  /** Waits until the validators that are running have finalized the table's latest version. */
  readonly stored: () => Promise<void>;
  /**
   * Makes the last validator faulty. The returned function ends the fault, unless the validator was killed.
   * It throws if a liar was never outvoted.
   */
  readonly beginFault: (fault: ValidatorFault) => Promise<() => Promise<void>>;
  /** Kills the last validator for good, and waits until the first reports that. */
  readonly killOne: () => Promise<void>;
  /** @throws unless every balance and the number of ids are right */
  readonly check: () => Promise<void>;
};

/** The program as each checkout builds it. */
const programs = new Map<string, Uint8Array>();
const liarModule = new URL('../support/lying-validator.ts', import.meta.url);

export async function openQuietSite(
  root: string,
  cleanup: (() => unknown)[],
  { mayLie = false }: { readonly mayLie?: boolean } = {},
): Promise<QuietSite> {
  const { buildTableProgram } = await importFrom(root, 'test/support/tables/transactions.ts');
  const program: Uint8Array = programs.get(root) ?? (await buildTableProgram(source));
  programs.set(root, program);
  const { urls, pid, stop } = await startValidators(root, 4, mayLie ? liarModule : undefined);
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
  const packed = accounts.slice(0, -1).map((account) => account.writer(address));
  const createdMs = (await plain.send({ key: 'created', message: {} })).reply as number;
  const users = await Promise.all(Array.from({ length: userCount }, () => createSigner('ed25519')));
  let serial = 0;
  const next = () => {
    const [from, to] = partiesOf(++serial, rowCount);
    balances[from]! -= 1;
    balances[to]! += 1;
    return { key: `t${serial}`, message: { from: `a${from}`, to: `a${to}`, cents: 1 } };
  };
  const last = validatorsOf({ pid }).at(-1)!;
  let runningCount = urls.length;
  const stored = (): Promise<void> =>
    until('the running validators have the latest version', async () => {
      const versions = await Promise.all(
        urls.slice(0, runningCount).map(async (url) => {
          const table = await (await fetch(`${url}/v1/tables/${address}`)).json();
          return Object(table).version;
        }),
      );
      return new Set(versions).size === 1;
    });
  const dissents = async (): Promise<number> =>
    Object(await (await fetch(`${urls[0]}/v1/dissent`)).json()).all.dissents;
  /** Stops a process until the returned function or the cleanup runs. */
  const stall = (stalled: number): (() => void) => {
    let isStalled = process.kill(stalled, 'SIGSTOP') as boolean;
    const resume = (): void => {
      if (isStalled) process.kill(stalled, 'SIGCONT');
      isStalled = false;
    };
    cleanup.push(resume);
    return resume;
  };
  const beginFault: QuietSite['beginFault'] = async (fault) => {
    if (fault === 'lying') {
      assert(mayLie, 'the validators were started with the switch for lying');
      const before = await dissents();
      process.kill(last, 'SIGUSR2');
      return async () => {
        process.kill(last, 'SIGUSR2');
        if ((await dissents()) === before) throw new Error('the liar was never outvoted');
        await recover();
      };
    }
    runningCount--;
    // The parent would restart a validator that has died.
    const resume = stall(fault === 'stalled' ? last : pid);
    if (fault === 'killed') process.kill(last, 'SIGKILL');
    return async () => {
      if (fault === 'killed') return;
      resume();
      runningCount++;
      await recover();
    };
  };
  /** Lets the validator catch up and vote, so that the next fault surprises the others again. */
  const recover = async (): Promise<void> => {
    await stored();
    await until('every holder has the latest version', async () =>
      (await owner.holdings(address)).every(({ due, held }) => held === due),
    );
    for (let count = 0; count < recoveryWriteCount; count++) await plain.send(next());
  };
  return {
    stored,
    beginFault,
    send: () => plain.send(next()),
    sendPacked: (turn) => packed[turn % packed.length]!.send(next()),
    sendSigned: async () => {
      const { key, message: body } = next();
      const request = { key, body, deadlineMs: Date.now() + 300_000 };
      const user = users[serial % userCount]!;
      return signed.send(await signRequest(user, { table: address, createdMs }, request));
    },
    apply: (turn) => accounts[turn % accounts.length]!.apply(address, { messages: [next()] }),
    cpuMs: () => childrenCpu(pid).allMs,
    killOne: async () => {
      await beginFault('killed');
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
