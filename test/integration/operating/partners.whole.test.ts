// Goal: partners who start their network late get receipts with the right date and with their names.
// Method: four validators with their own keys and an old genesis, used through the commands. Seat
// changes and lying nodes use a simulated ledger behind a scripted server.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { nativeKeys } from '../../../node/base/crypto.ts';
import { operatorPaths } from '../../../node/base/paths.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { accountCommands } from '../../../node/cli/account/account.ts';
import { run } from '../../../node/cli/job/run.ts';
import { sql } from '../../../node/cli/job/sql.ts';
import { genesisNew } from '../../../node/cli/network/genesis.ts';
import { nodeNames } from '../../../node/cli/node/names.ts';
import { nodeDoctor, nodeInit, nodeStatus } from '../../../node/cli/node/node.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { settleConfig } from '../../../node/validator/operator/config.ts';
import { openLog } from '../../../node/validator/operator/log.ts';
import { servers } from '../../../node/validator/operator/servers.ts';
import { startValidator, type Validator } from '../../../node/validator/operator/start.ts';
import { jobParts } from '../../../node/verifier/jobs/job-fields.ts';
import { validatorsOf } from '../../../node/verifier/validators.ts';
import { signName } from '../../../protocol/account/validator-name.ts';
import { hex } from '../../../protocol/bytes.ts';
import { devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { auditReceipt, formatTrust, parseTrust } from '../../../protocol/verify.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { codeBlock, wordsOf } from '../../support/manual/page.ts';
import { renewalScene } from '../../support/receipt/renewal-scene.ts';
import { until } from '../../support/until.ts';

const directory = temporaryFolder('partners');
afterAll(() => removeTemporaryFolder(directory));

const commands = [
  nodeInit,
  nodeStatus,
  nodeDoctor,
  nodeNames,
  genesisNew,
  run,
  sql,
  verify,
  ...accountCommands,
];
const trustIn = (file: string) => parseTrust(readFileSync(join(directory, file), 'utf8'));

async function cli(line: string, exitCode: number | 'any' = 0) {
  const ended = await runWords(commands, line.split(' '), { directory });
  if (exitCode !== 'any') expect(ended.exitCode, `${line}\n${ended.err}`).toBe(exitCode);
  return ended;
}

async function start(seat: number, name: string, peers: readonly string[]): Promise<Validator> {
  const paths = await operatorPaths(join(directory, `n${seat}`));
  writeFileSync(paths.config, `[network]\nvalidator_name = "${name}"\n`);
  const flags = {
    'network.listen': ['127.0.0.1:0'],
    'network.peers': peers,
    'api.port': 0,
    'metrics.port': 0,
  };
  const { config } = await settleConfig({
    flags,
    environment: {},
    file: paths.config,
    fileGiven: true,
  });
  const genesisFile = join(directory, 'genesis.cbor');
  const log = openLog('silent', process.stderr);
  const validator = await startValidator({
    paths,
    config,
    genesisFile,
    role: 'validator',
    log,
    servers,
  });
  onTestFinished(validator.stop);
  return validator;
}

test('a network that starts late dates its first receipt correctly, and names who computed it', async () => {
  const names = ['Acme Bank', 'City Archive', 'Harbor Trust', 'Zürich Labs'];
  for (const seat of names.keys()) await cli(`node init --data-dir n${seat}`);
  const files = names.map((_, seat) => `n${seat}/validator.json`);
  const startedMs = Date.now();
  const begin = new Date(startedMs - 20 * 60_000).toISOString().replace(/\.\d+/, '');
  await cli(
    `genesis new --open --validator ${files.join(' ')} --account ${files[0]}=1000000 --begin ${begin}`,
  );
  await expect(start(0, 'Acme\\u202e', [])).rejects.toMatchObject({ code: 'CONFIG_VALUE' });
  const nodes = [await start(0, names[0]!, [])];
  const api = `--api ${nodes[0]!.servers[0]!.address}`;
  expect((await cli(`node status ${api}`)).out).toMatch(/time +chain time is 2\d min behind/);
  // The first block will catch up, so only a node without a quorum shows the gap.
  const doctor = await cli(`node doctor ${api}`, 'any');
  expect(doctor.out).toMatch(/WARN +clock: chain time is .* catching up/);
  for (const seat of [1, 2, 3])
    nodes.push(
      await start(
        seat,
        names[seat]!,
        nodes.flatMap(({ network }) => network.addresses()),
      ),
    );
  await until('a block is final', () => nodes[0]!.node.state().final.header.height > 0);

  const paid = `${api} --key-file n0/keys/seat.key`;
  await Promise.all([
    cli(`account send --to ${hex(trustIn('trust.json').seats[1]!.publicKey)} --tokens 1 ${paid}`),
    cli(`run primes --params {"from":0,"to":1000} --unchecked --receipt a.receipt ${paid}`),
  ]);
  const audit = auditReceipt(readFileSync(join(directory, 'a.receipt')), trustIn('trust.json'));
  expect(audit.question!.timeMs).toBeGreaterThan(startedMs - 10_000);

  await until('all names have arrived', () => nodes[0]!.network.validatorNames.list().length === 4);
  const status = await cli(`node status ${api}`);
  expect(status.out).toContain('seat 1: "City Archive" (key ');
  expect(status.out).not.toContain('catching up');
  expect((await cli(`node names --trust trust.json ${api}`)).out).toMatch(/^new +"Acme Bank"/);
  const unnamed = await cli('verify a.receipt --trust trust.json -v');
  expect(unnamed.out).not.toMatch(new RegExp(['^validators ', ...names].join('|'), 'm'));
  expect(unnamed.err).toContain('input noise: none');
  await cli(`node names --trust trust.json --accept new ${api}`);
  const { out } = await cli('verify a.receipt --trust trust.json');
  const agreed = audit
    .lanes!.flatMap(({ seats }) => seats)
    .filter(({ verdict }) => verdict === 'agreed');
  expect(out).toMatch(
    /^validators +Computed (in parts )?by ".*" and ".*", \d of the 4 validators$/m,
  );
  expect(names.filter((name) => /^validators .*/m.exec(out)![0].includes(name))).toEqual(
    names.filter((_, at) => agreed.some(({ seat }) => seat === at)),
  );
  await followRecipe(paid);
});

/** Runs the manual's CI recipe, first with each change that must make it fail. */
async function followRecipe(paid: string): Promise<void> {
  const write = (name: string, text: string) => writeFileSync(join(directory, name), text);
  write('sales.csv', 'city,total\nAccra,12\nTema,30\n');
  write('report.sql', "\ufeff-- monthly\r\nselect sum(total) from 'sales.csv';\r\n");
  write('other.sql', "select max(total) from 'sales.csv'");
  await cli(`sql --file report.sql --receipt report.receipt ${paid}`);
  const recipe = codeBlock('docs/guides/receipts.md', 'sh', '$SUBMITTER').replace(
    'seattle-weather.csv',
    'sales.csv',
  );
  const verifyWith = (line: string, submitter = 'Acme Bank') => {
    const words = wordsOf(`SUBMITTER='${submitter}'\n${line}`, directory);
    return runWords(commands, words, { directory });
  };
  const refused = (code: string) => ({ exitCode: 5, out: expect.stringContaining(code) });
  expect(await verifyWith(recipe, 'City Archive')).toMatchObject(refused('OTHER_SUBMITTER'));
  expect(await verifyWith(recipe.replace('report.sql', 'other.sql'))).toMatchObject(
    refused('OTHER_QUERY'),
  );
  expect(await verifyWith(recipe.replace('--input sales.csv', ''))).toMatchObject(
    refused('NOT_COMPARED'),
  );
  expect(await verifyWith(recipe, '')).toMatchObject({ exitCode: 2 });
  expect(await verifyWith(recipe.replace('7d', 'week'))).toMatchObject({ exitCode: 2 });
  expect(existsSync(join(directory, 'result.json'))).toBe(false);
  const { exitCode, out } = await verifyWith(recipe);
  expect(exitCode, out).toBe(0);
  expect(readFileSync(join(directory, 'result.json'), 'utf8')).toContain('42');
}

test('a newcomer gets a known name neither from a renewal nor from a lying node', async () => {
  // The keys 1 and 2 of the genesis are replaced by 8 and 9.
  const { first, honest, forged } = renewalScene();
  const declare = (index: number, name: string) => {
    const { statement, signature } = signName(nativeKeys(devSeatSeed(index)), first.network, {
      name,
      url: '',
      timeMs: 1,
    });
    return { ...statement, seat: 0, key: hex(statement.key), signature: hex(signature) };
  };
  const impostor = declare(8, 'Acrne Bank');
  let data = [impostor, declare(9, 'City Archive'), declare(20, 'Has No Seat')];
  let proof = honest.lateProof;
  const server = createServer(({ url }, response) => {
    const isNames = url === '/v1/names';
    response.setHeader('content-type', isNames ? 'application/json' : 'application/cbor');
    response.end(isNames ? JSON.stringify({ data }) : proof);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => server.close().closeAllConnections());
  const review = `node names --trust old.json --api http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const accepted = () => trustIn('old.json').names!.map(({ name }) => name);
  const acme = { key: hex(first.seats[1]!.publicKey), name: 'Acme Bank', url: '' };
  writeFileSync(join(directory, 'old.json'), formatTrust({ ...first, names: [acme] }));
  writeFileSync(join(directory, 'late.proof'), honest.lateProof);

  const renewal = await cli('verify late.proof --trust old.json --renew');
  expect(renewal.out).toMatch(
    /Signed by \d of the 4 validators, which your trust file does not name/,
  );
  expect(trustIn('old.json')).toMatchObject({ renewed: { epoch: 6 }, names: [acme] });
  expect((await cli(`${review} --accept new`)).out).toMatch(
    /suspect +"Acrne Bank"\n.*joined later\n +it resembles "Acme Bank"/,
  );
  await cli(`${review} --accept ${impostor.key.slice(0, 12)}`, 2);
  expect(accepted()).toEqual(['Acme Bank', 'City Archive']);
  expect((await cli(`${review} --accept ${impostor.key}`)).err).toContain('although it resembles');

  proof = forged.anotherCame;
  expect((await cli(`${review} --accept new`, 5)).err).toContain('cannot prove');
  proof = honest.lateProof;
  data = [{ ...declare(0, 'Signed'), name: 'Altered' }];
  expect((await cli(`${review} --accept new`, 6)).err).toContain('is invalid');
  expect(accepted()).toEqual(['Acme Bank', 'City Archive', 'Acrne Bank']);

  // Today's validators signed this receipt, but those of the genesis computed its job.
  const [job] = jobParts(auditReceipt(honest.lateReceipt, first));
  expect(validatorsOf(job!, trustIn('old.json')).map(({ name }) => name)).toEqual([
    null,
    'Acme Bank',
    null,
    null,
  ]);
  for (const names of [[acme, acme], [{ ...acme, name: '' }], [{ ...acme, key: 'ab' }]])
    expect(() => parseTrust(formatTrust({ ...first, names }))).toThrow(/names/);
});
