// Goal: no file that users pass on reveals other rows without a warning. Statements are small, resume, and
// name the validators that did not sign. A contract cannot be misled by an old row or by a key's spelling.
// Method: run the commands against four nodes in this process, and search their files for marked cells.
import { hash } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { commandsFor } from '../../../node/cli/commands.ts';
import { statementName } from '../../../node/cli/table/statements.ts';
import {
  attest,
  type Client,
  createClient,
  openTables,
  type TableAccount,
  verify,
} from '../../../node/client/index.ts';
import { attestPlugin } from '../../../node/validator/attest/attester.ts';
import { attestationCodec } from '../../../protocol/attest/formats.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { tableKeys } from '../../../protocol/ledger/tables/store.ts';
import { devTrust } from '../../../protocol/verify.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { writeOtherTrust } from '../../support/cli/other-trust.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';
import { until } from '../../support/until.ts';

const directory = temporaryFolder('statements');
const others = Array.from({ length: 1_200 }, (_, at) => ({
  key: `secret-key-${at}`,
  value: { cents: 7_000_000 + at, note: `secret-cell-${at}` },
}));
let network: TestNetwork;
let node: Client;
let tables: TableAccount;

const read = (...path: string[]) => new Uint8Array(readFileSync(join(directory, ...path)));
async function command(line: string, exitCode = 0) {
  const words = line.match(/"[^"]*"|\S+/g)!.map((word) => word.replaceAll('"', ''));
  const environment = { ANWANSI_DATA_DIR: directory, ANWANSI_API: network.url };
  const ended = await runWords(await commandsFor(words), words, { directory, environment });
  expect(ended.exitCode, `${line}\n${ended.err}`).toBe(exitCode);
  return ended;
}

beforeAll(async () => {
  network = await startTestNetwork({
    inMemory: true,
    attest: (genesis, seed) => attestPlugin({ genesis, seed, warn: () => {} }),
  });
  node = createClient({ url: network.url });
  tables = await openTables({ node });
  const rows = [...others, { key: 'ama', value: { cents: 50 } }];
  await tables.create('bank', { tableFormat: 1, program: await buildExample('bank'), rows });
  await command('table mirror bank bank.db --once');
  writeFileSync(join(directory, 'pay.jsonl'), '{"key":"ama","message":{"to":"Jonas","cents":8}}\n');
  await command('table apply bank pay.jsonl --receipt order.receipt');
  await command('table mirror bank bank.db --once');
});
afterAll(async () => {
  await network?.stop();
  await removeTemporaryFolder(directory);
});

/** Marked cells, and the unsalted hashes of a cell, a value or a line, also as a leaf. */
const marks = others.flatMap(({ key, value }) => {
  const line = JSON.stringify([key, value]);
  const texts = [
    key,
    value.note,
    JSON.stringify(value),
    line,
    `${line}\n`,
    `\0${line}`,
    `anwansi/1/table-key\0\0\0\0${String.fromCharCode(key.length)}${key}`,
  ];
  return texts.map((text) => hash('sha256', text));
});
function leaks(bytes: Uint8Array): boolean {
  const forms = [
    Buffer.from(bytes),
    ...(bytes[0] === 123
      ? [Buffer.from(JSON.parse(Buffer.from(bytes).toString()).payload, 'base64')]
      : []),
  ];
  const known = new Set(marks);
  return forms.some((form) => {
    const windows = Array.from({ length: form.length }, (_, at) => [
      form.toString('hex', at, at + 32),
      form.toString('latin1', at, at + 64),
    ]);
    return form.includes('secret-') || windows.flat().some((one) => known.has(one));
  });
}

test('a file that users pass on has no other rows, unless an option accepts them', async () => {
  const steps: [line: string, files: Record<string, boolean>][] = [
    ['table get bank ama --statement a.statement', { 'a.statement': false }],
    ['table get bank nobody --at 1 --statement b.statement', { 'b.statement': false }],
    [
      'table get bank ama --at 1 --mirror bank.db --trust dev --statement c.statement',
      { 'c.statement': false },
    ],
    ['table statements bank all', { 'all/ama.statement': false }],
    ['table get bank ama --proof a.proof', { 'a.proof': true }],
    ['table get bank nobody --at 1 --proof b.proof', { 'b.proof': true }],
    ['table get bank ama --mirror bank.db --trust dev --proof c.proof', { 'c.proof': true }],
    [
      'attest a.proof --fields cents --abi string,uint64',
      { 'a.attestation': true, 'a.dsse.json': false },
    ],
    [
      'table audit bank --since 1 --save bank.history',
      { 'bank.history': false, 'order.receipt': false },
    ],
    [
      'sql "select sum(cents) from bank" --table bank --receipt sum.receipt',
      { 'sum.receipt': false, 'sum.receipt.table': false },
    ],
  ];
  for (const [line, files] of steps) {
    const showsRows = Object.values(files).includes(true);
    if (showsRows) {
      expect((await command(line, 2)).err).toMatch(/TABLE_OTHER_ROWS .* \d{3} other rows/);
      for (const file of Object.keys(files)) expect(() => read(file)).toThrow('ENOENT');
    }
    await command(showsRows ? `${line} --allow-other-rows` : line);
    for (const [file, hasRows] of Object.entries(files))
      expect(leaks(read(file)), file).toBe(hasRows);
  }
  expect(leaks(unhex(`00${marks[3]}`)!), 'the search finds a hash').toBe(true);
  expect((await command('verify sum.receipt --table sum.receipt.table --trust dev')).out).toContain(
    'version 2 of the table',
  );
});

test("attest checks a proof with the user's trust file", async () => {
  await writeOtherTrust(directory, network.url);
  for (const line of [
    'a.proof --fields cents --abi string,uint64 --allow-other-rows',
    'a.attestation --row key=ama',
  ]) {
    await command(`attest ${line} --trust dev`);
    expect((await command(`attest ${line} --trust other.json`, 5)).err).toContain(
      'AUDIT_OTHER_NETWORK',
    );
  }
});

test('statements are small, and say what they show', async () => {
  for (const [file, shown] of [
    ['a.statement', { version: 2, key: 'ama', value: '{"cents":42}', isEdit: false }],
    ['b.statement', { version: 1, key: 'nobody', value: null, isEdit: true }],
    ['c.statement', { version: 1, key: 'ama', value: '{"cents":50}' }],
    [`all/${statementName('Jonas')}`, { version: 2, key: 'Jonas', value: '{"cents":8}' }],
  ] as const) {
    expect(read(file).length).toBeLessThan(3_500);
    expect((await command(`verify ${file} --trust dev --json`)).document.data).toMatchObject({
      verdict: 'verified',
      proved: shown,
    });
  }
  expect((await command('verify a.statement --trust dev --program bank')).out).toMatch(
    /may have changed since.*neither shared nor sealed.*the same as/s,
  );
});

test('statements resume at their version, and never replace those of another', async () => {
  await tables.apply('bank', { messages: [{ key: 'ama', message: { to: 'Jonas', cents: 1 } }] });
  const kept = read('all', 'secret-key-5.statement');
  rmSync(join(directory, 'all/ama.statement'));
  truncateSync(join(directory, 'all/secret-key-0.statement'), 100);
  expect((await command('table statements bank all --json')).document.data).toEqual({
    version: 2,
    rows: 1_202,
    written: 2,
    kept: 1_200,
  });
  expect([
    readdirSync(join(directory, 'all')).length,
    read('all', 'secret-key-5.statement'),
  ]).toEqual([1_202, kept]);
  expect((await verify(read('all/ama.statement'), { trust: devTrust })).proved).toMatchObject({
    value: '{"cents":42}',
  });
  expect((await command('table statements bank all --at 3', 2)).err).toContain(
    'another table or version',
  );
  expect(
    (await command('table statements bank first --mirror bank.db --trust dev --at 1')).out,
  ).toContain('1,201 statements of version 1');
});

test('a row from before a seal cannot pass for a row of the sealed table', async () => {
  const rows = ['ada', 'ghost'].map((key) => ({ key, value: { cents: 1 } }));
  await tables.create('sealed', { program: await buildExample('bank'), rows });
  const { proof } = await tables.get('sealed', 'ghost');
  const oldHead = await node.stateProof(tableKeys.head(tables.address('sealed')));
  const terms = { node, fields: 'cents', abi: 'string,uint64' };
  const earlier = await attest(proof, terms);
  await tables.apply('sealed', { isEdit: true, messages: [{ key: 'ghost', message: null }] });
  await tables.configure('sealed', { seal: true });
  const { height } = (await node.status()).final;
  await until('all have the seal', () =>
    network.nodes.every((one) => one.state().final.header.height >= height),
  );
  await expect(attest(earlier.bytes, terms)).rejects.toMatchObject({ code: 'ATTEST_TERMS' });
  const stale = Object.assign(createClient({ url: network.url }), {
    stateProof: async () => oldHead,
  });
  await expect(attest(proof, { ...terms, node: stale })).rejects.toMatchObject({
    code: 'ATTEST_TERMS',
    message: expect.stringContaining('0 of the 4'),
  });

  const controls = [];
  for (const [key, at] of [
    ['ghost', 1],
    ['ada', undefined],
  ] as const)
    controls.push(
      Object(
        (
          await verify((await tables.statement('sealed', key, { at })).statement, {
            trust: devTrust,
          })
        ).proved,
      ).control,
    );
  expect(controls).toEqual([null, { ownerCount: 1, threshold: null, since: 2 }]);
});

test('two spellings of a key have other ids, and an attestation of 0.4 still opens', async () => {
  const keys = ['a11ce', 'A11CE'].map((end) => `0x${end.padStart(40, '0')}`);
  await tables.create('wallets', { rows: keys.map((key) => ({ key, value: 1 })) });
  const signed = [];
  for (const key of keys)
    signed.push(
      await attest((await tables.get('wallets', key)).proof, { node, abi: 'address,uint64' }),
    );
  const [lower, upper] = signed.map(({ bytes }) => attestationCodec.decode(bytes));
  expect(hex(upper!.statement.question)).not.toBe(hex(lower!.statement.question));
  const withQuestion = (file: typeof lower, { statement: { question } } = file!) =>
    verify(attestationCodec.encode({ ...file!, statement: { ...file!.statement, question } }), {
      trust: devTrust,
    });
  expect((await withQuestion(upper)).warnings.join()).not.toContain('other spellings');
  expect(await withQuestion(upper, lower)).toMatchObject({
    verdict: 'verified',
    warnings: [expect.stringContaining('other spellings')],
  });
  expect((await withQuestion(lower, upper)).code).toBe('ATTEST_WRONG');
});

test('old versions are signed after two validators have started from a snapshot, while the state has their records', async () => {
  const edit = (value: number) =>
    tables.apply('old', { isEdit: true, messages: [{ key: 'ama', message: value }] });
  await tables.create('old', { tableFormat: 1, rows: [{ key: 'ama', value: 1 }] });
  await command('table mirror old old.db --once');
  await edit(2);
  await edit(3);
  await command('table mirror old old.db --once');
  const start = (await node.status()).final.height + 1;
  await until('all have a later block', () =>
    network.nodes.every((one) => one.state().final.header.height >= start),
  );
  let isLatest = false;
  /** For the latest version, a block comes between the refused attempt and the new proof, which is then later. */
  const noBlock = async (): Promise<null> => {
    const heightOf = () => network.nodes[0]!.state().final.header.height;
    const before = heightOf();
    if (isLatest) await until('there is a later block', () => heightOf() > before);
    isLatest = false;
    return null;
  };
  for (const one of network.nodes.slice(2)) {
    const { block } = one;
    const spies = [
      vi.spyOn(one.history, 'start').mockReturnValue(start),
      vi.spyOn(one, 'block').mockImplementation(async (at) => (at < start ? noBlock() : block(at))),
    ];
    onTestFinished(() => {
      for (const spy of spies) spy.mockRestore();
    });
  }
  const mirror = '--mirror old.db --trust dev';
  for (const version of [1, 2, 3]) {
    isLatest = version === 3;
    await command(`table get old ama ${mirror} --at ${version} --statement old.statement`);
    await command(`table statements old old-${version} ${mirror} --at ${version}`);
    for (const file of ['old.statement', `old-${version}/ama.statement`])
      expect((await verify(read(file), { trust: devTrust })).proved).toMatchObject({
        version,
        value: `${version}`,
      });
  }

  // Without the table, the node can no longer prove its versions.
  await command('table delete old');
  const { err } = await command(`table get old ama ${mirror} --at 2 --statement gone.statement`, 6);
  expect(err).toMatch(
    /STATEMENT_NO_QUORUM.*2 of the 4.*from a snapshot.*Save\s+statements\s+early/s,
  );
});

test('a statement needs a quorum, and its error names the others', async () => {
  await network.nodes[3]!.stop();
  await tables.statement('bank', 'ama');
  for (const wrong of [1, { version: 1 }])
    await expect(tables.statement('bank', 'ama', wrong as never)).rejects.toThrow('at: VERSION');
  await network.nodes[2]!.stop();
  const names = [2, 3].map((seat) =>
    hex(network.nodes[0]!.rules.seats[seat]!.publicKey).slice(0, 12),
  );
  await expect(tables.statement('bank', 'ama')).rejects.toMatchObject({
    code: 'STATEMENT_NO_QUORUM',
    message: expect.stringMatching(new RegExp(`^2 of the 4 .*${names.join('.*')}`, 's')),
  });
});
