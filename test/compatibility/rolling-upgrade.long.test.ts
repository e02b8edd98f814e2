// Goal: a loaded network of release 0.8.0 (commit c1689eb6) upgrades node by node, without a lost or repeated
// payment. The library, commands, mirror and Python client of each release work with the nodes of the other.
// Under rules 7, it then switches to rules 8 with open jobs and a bulk batch, converts a table, and runs a scan.
// Under rules 6, it goes on with two upgraded validators, and switches by itself with the third.
// Method: the sources of that release are taken from git. Four validator processes run, and back ends pay throughout.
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
import { founders } from '../support/nodes/consortium.ts';
import { pythonDriver, pythonPackageEnvironment, pythonPath } from '../support/python-client.ts';
import { commandLine } from '../support/released/command-line.ts';
import { hasCommit, installCommit } from '../support/released/commit-sources.ts';
import { words } from '../support/released/recording.ts';
import {
  accountNames,
  newShopPayments,
  openingCents,
  type Payer,
  payerOf,
  type ShopPayment,
} from '../support/released/shop-payments.ts';
import { countPrimes, payInterest, switchRules } from '../support/released/switch-load.ts';
import { newLedgerNetwork, query, table, timed } from '../support/tables/ledger-network.ts';
import { until } from '../support/until.ts';

const commit = 'c1689eb6';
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

const callOnce = ({ input, key }: ShopPayment): string =>
  `table call ${table} pay ${JSON.stringify(input)} --id ${key.id} --created-ms ${key.createdMs}`;
const mirror = `table mirror ${table} pay.db --since 0`;
const primes = 'run primes --params {"from":0,"to":1000}';

/** Repeats a write that is safe to repeat if a busy computer has let its transaction expire. */
const despiteLoad = <T>(write: () => Promise<T>): Promise<T> =>
  retry(write, {
    delayMs: (_, failures) => (failures < 5 ? 1_000 : null),
  });

/** Four validators of 0.8, and a table that 0.8 has built from its template. */
async function startReleasedShop(rules: number) {
  const checkout = newPlace();
  onTestFinished(checkout.remove, 60_000);
  installCommit(commit, checkout.directory);
  const network = newLedgerNetwork(0);
  onTestFinished(network.remove, 60_000);
  const library: typeof current = load(join(checkout.directory, 'node/client/index.ts'));
  const old = releaseAt(checkout.directory, network, library);
  await old.offline('program new shop --template table');
  old.link();
  await old.offline('program build shop');
  await network.foundWithRules(rules, '--epoch 20s');
  await Promise.all(founders.map((name) => network.start(name, { script: old.script })));
  await network.advances(...founders);
  const urls = founders.map((name) => network.client(name).url);
  await old.run(`table create ${table} --program shop`, urls[0]!);
  const shop = await old.open(urls);
  const createdMs = Date.now();
  await despiteLoad(() => shop.setSettings({ percent: 1 }));
  const open = (name: string) =>
    shop.open({ name, branch: 'north', cents: openingCents }, { id: name, createdMs });
  await Promise.all(accountNames.map((name) => despiteLoad(() => open(name))));
  return { network, urls, old, upgraded: releaseAt(packageRoot, network, current) };
}

/** Each client of a release reads and writes through one node. `verifier` checks its files. */
async function expectClientsWork(
  release: Release,
  verifier: Release,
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
    expect.soft(await verifier.verify(file), file).toEqual([0, 0]);
}

/** A back end that is restarted with the current release, and then repeats its open payment with the same id. */
function upgradedAt(upgrade: AbortSignal, before: Payer, after: Payer): Payer {
  const restarted = once(upgrade, 'abort').then(() => 'restarted');
  return async (payment) => {
    const outcome = upgrade.aborted
      ? 'restarted'
      : await Promise.race([before(payment), restarted]);
    return outcome === 'restarted' ? after(payment) : outcome;
  };
}

async function installRelease(network: Network, name: string): Promise<void> {
  await timed(`${name} is upgraded`, async () => {
    expect((await network.status(name)).software).toContain('0.8.0');
    await network.start(name);
    expect((await network.status(name)).software).toContain(manifest.version);
    await network.awaitProposal(name);
  });
}

// A shallow clone lacks the release.
const withRelease = test.skipIf(!hasCommit(commit) || pythonPath === undefined);

withRelease('a network of 0.8 upgrades and switches its rules under load', async () => {
  const { network, urls, old, upgraded } = await timed('0.8 runs', () => startReleasedShop(7));
  const { path } = network;
  const [first, second, , last] = urls as [string, string, string, string];
  const payments = newShopPayments();
  const { program, version: since } = await old.run(`table status ${table}`, first);
  await old.run(`table audit ${table} --since ${since - 1} --save before.audit`, first);
  const oldMirror = old.start(mirror, second);
  const upgradedShop = await upgraded.open(urls.toReversed());
  const library = payerOf(upgradedShop);
  const python = upgraded.pythonPayer(urls.toReversed());
  const clients = new AbortController();
  const stream = payments.keepPaying({
    'library of 0.8': upgradedAt(clients.signal, payerOf(await old.open(urls)), library),
    'Python of 0.8': upgradedAt(clients.signal, old.pythonPayer(urls), python),
    'current library': library,
    'current Python': python,
  });
  const install = (name: string) => installRelease(network, name).then(stream.anyProgress);

  await stream.anyProgress();
  for (const name of ['a', 'b']) await install(name);
  // Each release uses a node of the other, and the other verifies its files.
  await timed('the clients of both releases work', async () => {
    await expectClientsWork(old, upgraded, first, payments.next, network);
    await expectClientsWork(upgraded, old, last, payments.next, network);
    await stream.progress();
  });
  for (const name of ['c', 'd']) await install(name);

  // The current release continues the mirror and the back ends.
  await network.awaitMirror(oldMirror, path('pay.db'));
  oldMirror.child.kill();
  await oldMirror.ended;
  const newMirror = upgraded.start(mirror, second);
  clients.abort();

  await network.init('outdated');
  await network.start('outdated', { script: old.script });
  const expectInterest = await payInterest(network);
  const expectJobs = await countPrimes(network);
  const { height, transition } = await timed('the rules change', () =>
    switchRules(network, 'savings'),
  );
  await expectJobs(height);
  expect(transition).toMatchObject({ each: '{"kind":"interest"}', failure: null });
  expect(transition.endedHeight).toBeGreaterThanOrEqual(height);
  await despiteLoad(() => upgraded.run('table convert savings', first));
  await expectInterest();
  // A node that lacks the new rules says so, and catches up after its upgrade.
  const stopped = await network.firms.outdated!.process!.ended;
  expect(stopped.exitCode).toBe(2);
  expect(stopped.err).toMatch(/NETWORK_RULES_UNKNOWN.*this network now has rules 8/);
  await network.start('outdated');
  await until('it catches up', async () => (await network.height('outdated')) > height);
  await network.stop('outdated');
  // The verifiers of 0.8 do not refute what they cannot read.
  await upgraded.run(`table get ${table} accounts:ama --proof late.proof`, first);
  expect([await old.verify('late.proof'), await upgraded.verify('late.proof')]).toEqual([
    [5, 5],
    [0, 0],
  ]);

  // The current release adds a scan to the project of 0.8, which sees one version among the payments.
  upgraded.link();
  const source = path('shop/source/program.ts');
  const template = readFileSync(join(packageRoot, 'programs/templates/table/source/program.ts'));
  const [report] = /^ {2}report: .*?^ {2}\}\),\n/ms.exec(`${template}`)!;
  writeFileSync(source, readFileSync(source, 'utf8').replace('  importAccounts:', `${report}$&`));
  await despiteLoad(() => upgraded.run(`table deploy ${table} --program shop`, first));
  const { program: rebuilt } = await upgraded.run(`table status ${table}`, first);
  expect(rebuilt).not.toBe(program);
  const funding = `account send --to ${upgradedShop.$address} --tokens 1000000`;
  await upgraded.offline(`${funding} --api ${first} --key-file jobs.key`);
  expect(await upgraded.run(`table call ${table} report {"branch":"north"}`, first)).toMatchObject({
    reply: { cents: accountNames.length * openingCents },
  });
  await stream.progress();

  await stream.finish();
  await network.awaitMirror(newMirror, path('pay.db'));
  await payments.expectEachOnce(upgradedShop, path('pay.db'));
  const versions = await query<{ version: number }>(
    path('pay.db'),
    `select version from ${table}_versions order by version`,
  );
  expect(versions.map(({ version }) => version)).toEqual([...versions.keys()]);
  // The audit continues the evidence of 0.8.
  const audit = `table audit ${table} --program ${program} --program ${rebuilt} --save before.audit`;
  expect(await upgraded.run(audit, first)).toMatchObject({ verdict: 'verified' });
  await network.expectAgreement();
});

withRelease('a loaded network of rules 6 switches as soon as a quorum is upgraded', async () => {
  const { network, urls, old, upgraded } = await timed('0.8 runs', () => startReleasedShop(6));
  const payments = newShopPayments();
  const upgradedShop = await upgraded.open(urls);
  const clients = new AbortController();
  const stream = payments.keepPaying({
    library: upgradedAt(clients.signal, payerOf(await old.open(urls)), payerOf(upgradedShop)),
    Python: upgradedAt(clients.signal, old.pythonPayer(urls), upgraded.pythonPayer(urls)),
  });
  const rules = async () => (await network.status('a')).rules;
  for (const name of ['a', 'b']) await installRelease(network, name).then(stream.progress);
  expect(await rules()).toBe(6);

  await installRelease(network, 'c');
  await until('the rules change', async () => (await rules()) === 8, 300_000);
  clients.abort();
  expect((await network.firms.d!.process!.ended).err).toContain('NETWORK_RULES_UNKNOWN');
  await stream.progress();
  await network.start('d');
  await network.awaitProposal('d');
  await stream.finish();
  await network.awaitMirror(upgraded.start(mirror, urls[0]!), network.path('pay.db'));
  await payments.expectEachOnce(upgradedShop, network.path('pay.db'));
  await network.expectAgreement();
});
