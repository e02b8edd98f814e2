// Goal: a loaded network of release 0.7.0 (commit 63ef2038) upgrades node by node, switches to rules 7, and
// moves its table to runtime 3, without a lost or repeated payment. The library, commands, mirror and Python
// client of 0.7 work until the switch, and then ask for an upgrade. So does a validator that stays on 0.7.
// Method: the sources of that release are taken from git. Six validator processes run, because five can
// switch without the sixth. Back ends pay throughout, and upgrade their client when it says so.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { retry } from '../../node/base/async.ts';
import * as current from '../../node/client/index.ts';
import manifest from '../../package.json' with { type: 'json' };
import definition from '../../programs/templates/table/source/program.ts';
import { newPlace, packageRoot } from '../support/cli/anwansi-process.ts';
import { pythonDriver, pythonPackageEnvironment, pythonPath } from '../support/python-client.ts';
import { commandLine } from '../support/released/command-line.ts';
import { hasCommit, installCommit } from '../support/released/commit-sources.ts';
import { holdSubmission } from '../support/released/held-submission.ts';
import { words } from '../support/released/recording.ts';
import type { Answer } from '../support/released/released.ts';
import {
  accountNames,
  type Failure,
  needsUpgrade,
  newShopPayments,
  openingCents,
  type Payer,
  payerOf,
  type ShopPayment,
} from '../support/released/shop-payments.ts';
import { newLedgerNetwork, query, table, timed } from '../support/tables/ledger-network.ts';
import { until } from '../support/until.ts';

const commit = '63ef2038';
const early = ['a', 'b', 'c', 'd', 'e'];
const late = 'f';
const members = [...early, late];
const load = createRequire(import.meta.url);

type Network = ReturnType<typeof newLedgerNetwork>;
type Release = ReturnType<typeof releaseAt>;

/** The clients of the release in a checkout, for the network's paying account. */
function releaseAt(root: string, network: Network, library: typeof current) {
  const { path, place, accountAt } = network;
  const commands = commandLine(root, place.directory);
  const online = (line: string) =>
    words(`${line} --api {api} --key-file jobs.key --trust trust.json`);
  const driver = pythonDriver(root);
  onTestFinished(driver.stop);
  const python = <Value>(urls: readonly string[], method: string, given: object) => {
    const client = { url: urls, trust: path('trust.json'), key_file: path('jobs.key') };
    return driver.call<Value>(method, { client, table, handle: urls.join(), arguments: given });
  };
  const env = { ...pythonPackageEnvironment, PYTHONPATH: join(root, 'python') };
  return {
    script: join(root, 'node/anwansi.mjs'),
    offline: (line: string) => commands.run(words(line)),
    run: (line: string, url: string) => commands.run(online(line), url),
    ask: (line: string, url: string) => commands.ask(online(line), url),
    start: (line: string, url: string) => {
      const started = commands.start(online(line).map((one) => one.replace('{api}', url)));
      onTestFinished(() => void started.child.kill('SIGKILL'));
      return started;
    },
    open: async (urls: readonly string[]) => {
      const nodes = urls.map((url) => ({ url }));
      const node = library.createClient(nodes.length > 1 ? { nodes } : nodes[0]!);
      const shop = await library.openTable(definition, { ...accountAt('a'), node, table });
      onTestFinished(() => void shop.$close());
      return shop;
    },
    python,
    pythonPayer:
      (urls: readonly string[]): Payer =>
      ({ input, key }) =>
        python(urls, 'call', {
          name: 'pay',
          input,
          id: key.id,
          created_ms: key.createdMs,
          timeout: 3_600,
        }),
    /** The exit codes of the command's and of Python's verifier. */
    verify: async (file: string) => {
      const given = ['verify', path(file), '--trust', path('trust.json')];
      const child = spawn(pythonPath!, ['-m', 'anwansi', ...given], { env, stdio: 'ignore' });
      const [{ exitCode }, [status]] = await Promise.all([
        commands.ask(given),
        once(child, 'close'),
      ]);
      return [exitCode, status];
    },
    /** Makes the project `shop` depend on this release. */
    link: (): void => {
      const modules = path('shop/node_modules');
      rmSync(modules, { recursive: true, force: true });
      mkdirSync(modules);
      symlinkSync(root, join(modules, 'anwansi'));
      symlinkSync(join(root, 'node_modules/valibot'), join(modules, 'valibot'));
    },
  };
}

const call = ({ input }: ShopPayment): string => `table call ${table} pay ${JSON.stringify(input)}`;
const callOnce = (payment: ShopPayment): string =>
  `${call(payment)} --id ${payment.key.id} --created-ms ${payment.key.createdMs}`;
const mirror = `table mirror ${table} pay.db --since 0`;
const primes = 'run primes --params {"from":0,"to":1000}';

const failureOf = ({ exitCode, documents }: Answer) => ({
  exitCode,
  ...documents.at(-1)!.errors?.[0],
});
const rejectionOf = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => 'it has succeeded',
    ({ code, message, mayBeApplied }: Failure) => ({ code, message, mayBeApplied }),
  );
const outdated = { code: 'STATE_PROOF_VERSION', message: expect.stringContaining('a newer one') };
const outdatedPython = {
  code: 'API_CLIENT_OUTDATED',
  message: expect.stringContaining('upgrade the package'),
};

/** Repeats a write that is safe to repeat if a busy computer has let its transaction expire. */
const despiteLoad = <T>(write: () => Promise<T>): Promise<T> =>
  retry(write, {
    delayMs: (error, failures) => (failures < 5 && !needsUpgrade(error as Failure) ? 1_000 : null),
  });

/** Six validators of 0.7, and a table that 0.7 has built from its template. */
async function startReleasedShop() {
  const checkout = newPlace();
  onTestFinished(checkout.remove, 60_000);
  installCommit(commit, checkout.directory);
  const network = newLedgerNetwork(0, members);
  onTestFinished(network.remove, 60_000);
  const library: typeof current = load(join(checkout.directory, 'node/client/index.ts'));
  const old = releaseAt(checkout.directory, network, library);
  await old.offline('program new shop --template table');
  old.link();
  await old.offline('program build shop');
  await network.found('--rules 6 --epoch 20s');
  await Promise.all(members.map((name) => network.start(name, { script: old.script })));
  await network.advances(...members);
  const urls = members.map((name) => network.client(name).url);
  await old.run(`table create ${table} --program shop`, urls[0]!);
  const shop = await old.open(urls);
  const createdMs = Date.now();
  await despiteLoad(() => shop.setSettings({ percent: 1 }));
  const open = (name: string) =>
    shop.open({ name, branch: 'north', cents: openingCents }, { id: name, createdMs });
  await Promise.all(accountNames.map((name) => despiteLoad(() => open(name))));
  return { network, urls, old, upgraded: releaseAt(packageRoot, network, current) };
}

/** Each client of a release reads, writes and verifies through one node. */
async function expectClientsWork(
  release: Release,
  url: string,
  next: () => ShopPayment,
  { path }: Network,
): Promise<void> {
  // Payments keep the sum.
  const deposits = { value: { cents: accountNames.length * openingCents } };
  const library = async (): Promise<void> => {
    const shop = await release.open([url]);
    const { input, key } = next();
    const pay = () => despiteLoad(() => shop.pay.attempt(input, key));
    writeFileSync(path('paid.proof'), await (await pay()).prove());
    expect.soft(await pay()).toMatchObject({ ok: true, repeated: true });
    expect.soft(await shop.deposits({ branch: 'north' })).toMatchObject(deposits);
  };
  const python = async (): Promise<void> => {
    const payment = next();
    await despiteLoad(() => release.pythonPayer([url])(payment));
    const row = await release.python([url], 'row', { collection: 'accounts', id: 'ama' });
    expect.soft(row).toMatchObject({ value: { branch: 'north' } });
  };
  const run = (line: string) => despiteLoad(() => release.run(line, url));
  const [answer, job] = await Promise.all([
    run(`table call ${table} deposits {"branch":"north"}`),
    run(`${primes} --receipt job.receipt`),
    run(callOnce(next())),
    run(`table get ${table} accounts:ama --proof row.proof`),
    run(`table get ${table} accounts:ama --statement row.statement`),
    library(),
    python(),
  ]);
  expect.soft([answer, job]).toMatchObject([deposits, { result: { text: '168' } }]);
  for (const file of ['paid.proof', 'row.proof', 'row.statement'])
    expect.soft(await release.verify(file), file).toEqual([0, 0]);
}

// A shallow clone lacks the release.
const withRelease = test.skipIf(!hasCommit(commit) || pythonPath === undefined);

withRelease('a network of 0.7 moves to rules 7 and runtime 3 under load', async () => {
  const { network, urls, old, upgraded } = await timed('0.7 runs', startReleasedShop);
  const { path, status } = network;
  const [api, second] = urls as [string, string];
  const payments = newShopPayments();
  const { program: first, version: since } = await old.run(`table status ${table}`, api);
  const oldMirror = old.start(mirror, second);
  const upgradedShop = await upgraded.open(urls);
  const stream = payments.keepPaying(
    {
      'library of 0.7': payerOf(await old.open([second])),
      'library of 0.7 with a list': payerOf(await old.open(urls.toReversed())),
      'Python of 0.7': old.pythonPayer([api]),
      'Python of 0.7 with a list': old.pythonPayer(urls.toReversed()),
      'current library': payerOf(upgradedShop),
      'current Python': upgraded.pythonPayer(urls.toReversed()),
    },
    payerOf(upgradedShop),
  );
  await stream.anyProgress();

  // The nodes upgrade, and the clients of 0.7 keep working.
  const install = (name: string) =>
    timed(`${name} is upgraded`, async () => {
      await network.start(name);
      expect((await status(name)).software).toContain(manifest.version);
      await network.awaitProposal(name);
      await stream.anyProgress();
    });
  for (const name of early) await install(name);
  await timed('clients of 0.7 work', () =>
    Promise.all([stream.progress(), expectClientsWork(old, api, payments.next, network)]),
  );
  await old.run(`table audit ${table} --since ${since} --save before.audit`, api);
  await network.awaitMirror(oldMirror, path('pay.db'));
  const idleShop = await old.open([api]);
  expect(stream.backEnds.flatMap(({ failures }) => failures.filter(needsUpgrade))).toEqual([]);

  // These writes of 0.7 are delivered before the switch, and get their answers after it.
  for (const name of early.slice(1)) await network.cli(name, 'node rules --ready 7');
  const switched = Promise.withResolvers<void>();
  const begin = async (submit: (url: string, payment: ShopPayment) => Promise<unknown>) => {
    const { url, held } = await holdSubmission(api, switched.promise);
    const payment = payments.next();
    const ended = submit(url, payment);
    await Promise.race([held, ended]);
    return { payment, ended };
  };
  const [plain, ...withIds] = await Promise.all([
    begin((url, payment) => old.ask(call(payment), url).then(failureOf)),
    begin((url, payment) => old.ask(callOnce(payment), url).then(failureOf)),
    begin(async (url, payment) => rejectionOf(payerOf(await old.open([url]))(payment))),
    begin((url, payment) => rejectionOf(old.pythonPayer([url])(payment))),
  ]);
  await network.cli(early[0]!, 'node rules --ready 7');
  const hasSwitched = async () =>
    (await network.client('a').blocks({ limit: 1 })).data[0]!.header.version === 7;
  await timed('the rules change', () => until('the rules change', hasSwitched, 600_000));
  switched.resolve();

  // The validator that stayed on 0.7 stops, and catches up after its upgrade.
  const { child, ended } = network.firms[late]!.process!;
  await until('the validator of 0.7 stops', () => child.exitCode !== null);
  const stopped = await ended;
  expect.soft(stopped.exitCode).toBe(2);
  expect.soft(stopped.err).toMatch(/NETWORK_RULES_UNKNOWN.*this network now has rules 7/);
  await install(late);
  await stream.progress();

  // Every client of 0.7 asks for an upgrade, and none denies a write that was applied.
  const inFlight = await Promise.all([plain, ...withIds].map(({ ended }) => ended));
  expect
    .soft(inFlight)
    .toMatchObject(
      [outdated, outdated, outdated, outdatedPython].map((one) => ({ ...one, mayBeApplied: true })),
    );
  payments.allowOnce(plain.payment);
  const repeatAll = () =>
    Promise.all(
      withIds.map(({ payment }) =>
        despiteLoad(() => upgradedShop.pay.attempt(payment.input, payment.key)),
      ),
    );
  expect.soft(await repeatAll()).toContainEqual(expect.objectContaining({ repeated: true }));
  for (const { name, failures } of stream.backEnds)
    expect.soft(failures.filter(needsUpgrade).length, name).toBe(name.includes('0.7') ? 1 : 0);
  const mirrorEnd = await oldMirror.ended;
  expect.soft(mirrorEnd.exitCode).toBe(5);
  expect.soft(mirrorEnd.out).toMatch(/STATE_PROOF_VERSION.*a newer one/s);
  expect.soft(failureOf(await old.ask(call(payments.forbidden()), api))).toMatchObject({
    ...outdated,
    mayBeApplied: false,
  });
  const { input } = payments.forbidden();
  expect
    .soft(await rejectionOf(old.python([api], 'call', { name: 'pay', input })))
    .toMatchObject(outdatedPython);
  // A client that was open before the switch may or may not notice it before it sends.
  const afterIdle = payments.forbidden();
  const idleEnd = await rejectionOf(idleShop.pay(afterIdle.input));
  expect.soft(idleEnd).toMatchObject(outdated);
  if ((idleEnd as Failure).mayBeApplied) payments.allowOnce(afterIdle);
  for (const read of [
    () => old.open([api]),
    () => old.open(urls),
    () => idleShop.deposits({ branch: 'north' }),
    () => idleShop.$rows.accounts.get('ama'),
    () => idleShop.$events.paid.follow()[Symbol.asyncIterator]().next(),
  ])
    expect.soft(await rejectionOf(read())).toMatchObject(outdated);
  for (const nodes of [[api], urls])
    expect
      .soft(await rejectionOf(old.python(nodes, 'get', { key: 'accounts:ama' })))
      .toMatchObject(outdatedPython);
  for (const line of [`table get ${table} accounts:ama`, `table audit ${table} --since ${since}`])
    expect.soft(failureOf(await old.ask(line, api))).toMatchObject(outdated);
  expect.soft(failureOf(await old.ask(`${primes} --name paid`, api))).toMatchObject({
    ...outdated,
    code: 'RECEIPT_VERSION',
  });
  expect
    .soft((await upgraded.offline(`job result paid --api ${api} --trust trust.json`)).result.text)
    .toBe('168');
  for (const line of [`table status ${table}`, `table log ${table}`]) await old.run(line, api);
  for (const release of [old, upgraded])
    expect.soft(await release.verify('paid.proof')).toEqual([0, 0]);

  // The current release continues the mirror, and installs the same definition on runtime 3.
  const [stored] = await query<{ version: number }>(
    path('pay.db'),
    'select version from anwansi_mirrors',
  );
  const newMirror = upgraded.start(mirror, second);
  const recipe = JSON.parse(readFileSync(path('shop/program.json'), 'utf8'));
  expect(recipe.runtime).toBe(2);
  writeFileSync(path('shop/program.json'), JSON.stringify({ ...recipe, runtime: 3 }));
  upgraded.link();
  await timed('runtime 3 is deployed', () =>
    despiteLoad(() => upgraded.run(`table deploy ${table} --program shop`, api)),
  );
  const { program: last } = await upgraded.run(`table status ${table}`, api);
  expect(last).not.toBe(first);
  // The ids of runtime 2 still count.
  expect.soft(await repeatAll()).toMatchObject(withIds.map(() => ({ repeated: true })));
  await Promise.all([
    stream.progress(),
    expectClientsWork(upgraded, urls.at(-1)!, payments.next, network),
  ]);
  for (const file of ['paid.proof', 'row.proof', 'row.statement', 'job.receipt'])
    expect.soft(await old.verify(file), file).toEqual([5, 5]);

  await stream.finish();
  await network.awaitMirror(newMirror, path('pay.db'));
  await payments.expectEachOnce(upgradedShop, path('pay.db'));
  const versions = await query<{ version: number }>(
    path('pay.db'),
    `select version from ${table}_versions order by version`,
  );
  expect(versions.map(({ version }) => version)).toEqual([...versions.keys()]);
  expect(stored!.version).toBeGreaterThan(since);
  // The audit continues the evidence of 0.7, and must notice the change of program.
  const audit = `table audit ${table} --program ${first}`;
  expect.soft((await upgraded.ask(`${audit} --since ${since}`, api)).exitCode).toBe(4);
  expect(await upgraded.run(`${audit} --program ${last} --save before.audit`, api)).toMatchObject({
    verdict: 'verified',
  });
  await network.expectAgreement();
});
