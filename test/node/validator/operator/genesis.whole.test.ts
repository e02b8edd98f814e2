// Goal: a genesis contains only keys with a proof of possession, and every bit of its file matters.
// Method: the real commands on real files; each error is triggered by a matching invalid file.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import fc from 'fast-check';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { nativeKeys } from '../../../../node/base/crypto.ts';
import { operatorPaths } from '../../../../node/base/paths.ts';
import { genesisNew } from '../../../../node/cli/network/genesis.ts';
import { nodeInit } from '../../../../node/cli/node/node.ts';
import { nodeStart } from '../../../../node/cli/node/start.ts';
import { OperatorError } from '../../../../node/validator/operator/error.ts';
import {
  adoptGenesis,
  genesisOf,
  readGenesis,
  readValidator,
} from '../../../../node/validator/operator/genesis.ts';
import { readParameters } from '../../../../node/validator/operator/new-genesis.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { genesisCodec, networkId, quickParameters } from '../../../../protocol/ledger/genesis.ts';
import { devAccountSeed } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { checkpointOf, parseTrust } from '../../../../protocol/receipt/trust/trust.ts';
import { runWords } from '../../../support/cli/command-line.ts';

const folder = mkdtempSync(join(tmpdir(), 'anwansi-genesis-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const seats = 5;
const validators = Array.from({ length: seats }, (_, i) => join(folder, `v${i}`, 'validator.json'));
const four = validators.slice(0, 4);
const run = (words: string[]) =>
  runWords([nodeInit, nodeStart, genesisNew], words, { directory: folder });
const made = async (words: string[]) => {
  const ended = await run(['genesis', 'new', '--force', '--open', ...words]);
  expect(ended.err).not.toContain('error ');
  expect(ended.exitCode).toBe(0);
  return genesisCodec.decode(new Uint8Array(readFileSync(join(folder, 'genesis.cbor'))));
};

beforeAll(async () => {
  for (let i = 0; i < seats; i++)
    expect((await run(['node', 'init', '--data-dir', `v${i}`])).exitCode).toBe(0);
});

test('init creates all required files, lists their paths, and keeps them on a second run', async () => {
  const { document } = await run(['node', 'init', '--data-dir', 'fresh', '--json']);
  const { publicKey, peerId, validator, made: files } = document.data;
  const paths = await operatorPaths(join(folder, 'fresh'));
  expect(files).toEqual([paths.seatKey, paths.peerKey, paths.apiToken, paths.config]);
  expect(JSON.parse(readFileSync(validator, 'utf8'))).toMatchObject({
    schema: 'anwansi/validator/1',
    publicKey,
    peerId,
  });
  const again = await run(['node', 'init', '--data-dir', 'fresh', '--json']);
  expect(again.document.data).toMatchObject({ publicKey, peerId, made: [], kept: files });
  const secret = readFileSync(paths.seatKey, 'utf8').trim();
  expect(again.out + again.err + readFileSync(validator, 'utf8')).not.toContain(secret);
});

test('a genesis has its seats in the given order, and its trust file matches', async () => {
  const account = hex(nativeKeys(devAccountSeed(0)).publicKey);
  const named = [four[2]!, four[0]!, four[3]!, four[1]!];
  const genesis = await made(['--validator', ...named, '--account', `${account}=1000`]);
  const expected = await Promise.all(named.map(async (file) => (await readValidator(file)).seat));
  expect(genesis.seats).toEqual(expected);
  expect(genesis.accounts.map(({ key, tokens }) => [hex(key), tokens])).toEqual([[account, 1000n]]);
  expect(genesis).toMatchObject({
    parameters: { ...quickParameters, stepMinMs: 10 },
    contracts: 'fees',
  });
  const trust = parseTrust(readFileSync(join(folder, 'trust.json'), 'utf8'));
  expect(trust).toEqual(checkpointOf(genesis, trust.policy));
  expect(trust.policy.loss).toBe('1e-9');

  const other = await made(['--validator', ...named, '--contracts', 'none']);
  expect(other.contracts).toBe('none');
  expect(networkId(other)).not.toEqual(networkId(genesis));
  const later = await made(['--validator', ...four, '--begin', '2031-05-01T12:00:00Z']);
  expect(later.timeMs).toBe(Date.UTC(2031, 4, 1, 12));
});

test('a genesis is closed unless it is declared open', async () => {
  const create = (...flags: string[]) =>
    run(['genesis', 'new', '--force', '--validator', ...four, ...flags]);
  for (const [flags, closed, admits] of [
    [[], 'genesis', true],
    [['--closed'], 'genesis', true],
    [['--contracts', 'none'], 'genesis', false],
    [['--open'], null, false],
    [['--open', '--admit'], null, true],
  ] as const) {
    expect((await create(...flags)).exitCode).toBe(0);
    const file = await readGenesis(join(folder, 'genesis.cbor'));
    expect([file.closed, file.genesis.admits === true], `${flags}`).toEqual([closed, admits]);
  }
  expect((await create('--open', '--closed')).err).toContain('--open contradicts --closed');
});

test('an existing genesis is not overwritten without --force', async () => {
  const words = ['genesis', 'new', '--validator', ...four, '--out', 'kept.cbor'];
  const bytesOf = (file: string) => readFileSync(join(folder, file));
  const first = await run([...words, '--trust', 'kept.json']);
  expect(first.exitCode, first.err).toBe(0);
  const kept = [bytesOf('kept.cbor'), bytesOf('kept.json')];
  // If either file exists, neither is written.
  for (const [trust, there] of [
    ['kept.json', 'kept.cbor'],
    ['other.json', 'kept.cbor'],
  ] as const) {
    const refused = await run([...words, '--trust', trust, '--json']);
    expect(refused.exitCode).toBe(2);
    expect(refused.document.errors).toMatchObject([
      { code: 'OUTPUT_EXISTS', message: expect.stringContaining(there), retryable: false },
    ]);
    expect(refused.document.errors[0].hint).toContain('--force');
  }
  const fresh = ['genesis', 'new', '--validator', ...four, '--out', 'fresh.cbor'];
  expect((await run([...fresh, '--trust', 'kept.json'])).err).toContain('kept.json already exists');
  expect([bytesOf('kept.cbor'), bytesOf('kept.json')]).toEqual(kept);
  for (const file of ['other.json', 'fresh.cbor']) expect(() => bytesOf(file)).toThrow('ENOENT');
  const forced = await run([...words, '--trust', 'kept.json', '--force']);
  expect(forced.exitCode, forced.err).toBe(0);
  expect(bytesOf('kept.cbor')).not.toEqual(kept[0]);
  // Both options name the same file: first explicitly, then through the default of --trust.
  for (const [names, because] of [
    [['--out', 'fresh.cbor', '--trust', 'fresh.cbor'], '--out and --trust are the same file'],
    [['--out', 'trust.json'], '--out and --trust are the same file'],
  ] as const) {
    const one = await run([...fresh.slice(0, -2), ...names]);
    expect([one.exitCode, one.err]).toEqual([2, expect.stringContaining(because)]);
  }
});

test('a new network has version 8, even if it is free and open to all', async () => {
  const words = ['--validator', ...four];
  // The only submitter cannot afford two seats, which would be enough to halt the network.
  expect(await made([...words, '--account', `${four[0]}=1000`])).toMatchObject({
    version: 8,
    epochMs: 86_400_000,
    leastBond: 501n,
  });
  const free = [...words, '--contracts', 'none'];
  expect(await made(free)).toMatchObject({ version: 8, epochMs: 0, leastFee: 0n });
  expect(await made([...words, '--rules', '7'])).toMatchObject({ version: 7 });
  expect(await made([...free, '--account', `${four[0]}=1`])).toMatchObject({
    version: 8,
    epochMs: 0,
  });
});

test('a network has a minimum fee, and old rules are refused', async () => {
  const account = `${four[0]}=1`;
  const words = ['--validator', ...four];
  const priced = await made([...words, '--account', account, '--least-fee', '10']);
  expect(priced).toMatchObject({ leastFee: 10n });
  expect(await made(words)).toMatchObject({ leastFee: 1n });
  const free = [...words, '--contracts', 'none'];
  expect(await made([...free, '--account', account])).toMatchObject({ leastFee: 0n });
  for (const [refused, because] of [
    [[...free, '--rules', '7'], 'nobody could submit jobs'],
    [[...free, '--account', `${four[0]}=0`, '--rules', '7'], 'nobody could submit jobs'],
    [[...words, '--least-fee', '1.5'], 'expected a whole number of tokens'],
    [[...free, '--least-fee', '10'], '--least-fee is not possible in a free network'],
    [[...free, '--table-bytes', '10'], '--table-bytes is not possible in a free network'],
    [[...free, '--rules', '6'], 'NETWORK_RULES_TOO_OLD'],
    [[...words, '--rules', '1'], 'NETWORK_RULES_TOO_OLD'],
    [[...free, '--rules', '1'], 'NETWORK_RULES_TOO_OLD'],
  ] as const) {
    const { exitCode, err } = await run(['genesis', 'new', '--force', ...refused]);
    expect([exitCode, err]).toEqual([2, expect.stringContaining(because)]);
  }
});

test('--epoch and --least-bond set the epoch length and minimum bond, and are validated', async () => {
  const words = ['--validator', ...four];
  expect(await made([...words, '--epoch', 'none'])).toMatchObject({ epochMs: 0, leastBond: 0n });
  const changing = [...words, '--epoch', '1d', '--least-bond', '1000'];
  expect(await made(changing)).toMatchObject({ epochMs: 86_400_000, leastBond: 1_000n });
  expect(await made([...words, '--epoch', '90s'])).toMatchObject({ epochMs: 90_000 });
  for (const [refused, because] of [
    [[...words, '--epoch', 'none', '--least-bond', '5'], '--least-bond needs'],
    [[...words, '--epoch', '2s'], 'not the length of an epoch'],
    [[...words, '--epoch', '367d'], 'not the length of an epoch'],
    [[...words, '--epoch', '1'], 'not the length of an epoch'],
    [[...changing, '--contracts', 'none'], 'tokens that validators can stake'],
  ] as const) {
    const { exitCode, err } = await run(['genesis', 'new', '--force', ...refused]);
    expect([exitCode, err]).toEqual([2, expect.stringContaining(because)]);
  }
});

test('warns about a genesis in which no account can pay for jobs', async () => {
  const words = ['genesis', 'new', '--force', '--validator', ...four];
  expect((await run(words)).err).toContain('no account has tokens');
  expect((await run([...words, '--account', `${four[0]}=1`])).err).not.toContain('no account');
});

test('a large network gets a longer heartbeat and timeouts, unless a file sets them', async () => {
  const file = join(folder, 'large.toml');
  const heartbeatOf = async (seats: number, text: string): Promise<number> => {
    writeFileSync(file, text);
    return (await readParameters(file, 4, seats)).heartbeatMs;
  };
  expect(await heartbeatOf(32, '')).toBe(2_000);
  expect(await heartbeatOf(33, '')).toBe(2_800);
  expect(await heartbeatOf(33, 'heartbeatMs = 500')).toBe(500);
  expect(await heartbeatOf(33, 'stepMaxMs = 2500')).toBe(2_500);
  const timeoutOf = async (seats: number) => (await readParameters(null, 4, seats)).viewTimeoutMs;
  expect(await Promise.all([64, 1_000, 4_096].map(timeoutOf))).toEqual([1_000, 8_000, 24_000]);
  rmSync(file);
});

test('a parameters file overrides the defaults, and must be valid and consistent', async () => {
  const file = join(folder, 'parameters.toml');
  const words = ['--validator', ...four, '--parameters', file];
  writeFileSync(file, 'heartbeatMs = 3000\nrevealWindowMs = 5000\n');
  expect((await made(words)).parameters).toEqual({
    ...quickParameters,
    stepMinMs: 10,
    heartbeatMs: 3_000,
    revealWindowMs: 5_000,
  });
  for (const [text, code] of [
    ['heartBeat = 3000', 'CONFIG_UNKNOWN_KEY'],
    ['heartbeatMs = 0', 'CONFIG_VALUE'],
    ['heartbeatMs = "3 s"', 'CONFIG_VALUE'],
    ['heartbeatMs = 1.5', 'CONFIG_VALUE'],
    ['heartbeatMs = 9000', 'GENESIS_PARAMETERS'],
    ['stepMinMs = 3000', 'GENESIS_PARAMETERS'],
    ['heartbeatMs = ', 'CONFIG_SYNTAX'],
  ] as const) {
    writeFileSync(file, text);
    const { exitCode, err } = await run(['genesis', 'new', ...words]);
    expect([exitCode, err]).toEqual([2, expect.stringContaining(code)]);
  }
  rmSync(file);
  expect((await run(['genesis', 'new', ...words])).err).toContain('CONFIG_UNREADABLE');
});

/** Writes a modified copy of the first validator's file, and returns its path. */
function changed(name: string, change: (fields: Record<string, string>) => unknown): string {
  const fields = JSON.parse(readFileSync(four[0]!, 'utf8'));
  const file = join(folder, name);
  writeFileSync(file, JSON.stringify(change(fields) ?? fields));
  return file;
}

test('invalid, duplicate or too few validator files are rejected with a specific code', async () => {
  const second = JSON.parse(readFileSync(four[1]!, 'utf8'));
  const rest = four.slice(1);
  const cases: readonly (readonly [readonly string[], number, string])[] = [
    [[], 2, 'USAGE'],
    [four.slice(0, 3), 2, 'GENESIS_SEATS'],
    [[...four, four[1]!], 2, 'VALIDATOR_DUPLICATE'],
    [[join(folder, 'nobody.json'), ...rest], 2, 'VALIDATOR_FILE_MALFORMED'],
    [[folder, ...rest], 2, 'DIRECTORY_UNUSABLE'],
    [[changed('schema.json', (f) => void (f.schema += '0')), ...rest], 2, 'MALFORMED'],
    [[changed('more.json', (f) => void (f.name = 'x')), ...rest], 2, 'MALFORMED'],
    [[changed('list.json', () => []), ...rest], 2, 'MALFORMED'],
    [[changed('short.json', (f) => void (f.publicKey = 'ab')), ...rest], 2, 'MALFORMED'],
    [[changed('peer.json', (f) => void (f.peerId = '../x')), ...rest], 2, 'MALFORMED'],
    [
      [changed('stolen.json', (f) => void (f.vrfPublicKey = second.vrfPublicKey)), ...rest],
      2,
      'VALIDATOR_POSSESSION',
    ],
    [
      [changed('swapped.json', (f) => void (f.publicKey = second.publicKey)), ...rest],
      2,
      'VALIDATOR_POSSESSION',
    ],
    // The identity is a point of small order, which is not allowed as a key.
    [
      [changed('weak.json', (f) => void (f.publicKey = '01'.padEnd(64, '0'))), ...rest],
      2,
      'VALIDATOR_POSSESSION',
    ],
  ];
  rmSync(join(folder, 'genesis.cbor'), { force: true });
  for (const [files, exitCode, code] of cases) {
    const words = files.length === 0 ? [] : ['--validator', ...files];
    const ended = await run(['genesis', 'new', ...words]);
    expect([ended.exitCode, ended.err], files[0] ?? 'none').toEqual([
      exitCode,
      expect.stringContaining(code),
    ]);
  }
  expect(() => readFileSync(join(folder, 'genesis.cbor')), 'nothing was written').toThrow();
});

test.each([
  ['nothing', 'write it KEY=TOKENS'],
  ['zz=1', 'its key'],
  [`${'0'.repeat(64)}=1`, 'its key'],
  ['KEY=-1', 'write it'],
  ['KEY=1.5', 'write it'],
  ['KEY=18446744073709551616', 'more than'],
  ['KEY=1 KEY=2', 'twice'],
  ['KEY=18446744073709551615 OTHER=1', 'more than'],
])('account %s is refused', async (texts, reason) => {
  const keys = [0, 1].map((i) => hex(nativeKeys(devAccountSeed(i)).publicKey));
  const words = texts.replace(/KEY/g, keys[0]!).replace(/OTHER/g, keys[1]!).split(' ');
  const ended = await run(['genesis', 'new', '--validator', ...four, '--account', ...words]);
  expect([ended.exitCode, ended.err]).toEqual([2, expect.stringContaining('GENESIS_ACCOUNT')]);
  expect(ended.err).toContain(reason);
});

test.each(['tomorrow', '2031-13-01T00:00:00Z', '2031-05-01', '1960-01-01T00:00:00Z'])(
  'a start time of %s is rejected',
  async (text) => {
    const { exitCode, err } = await run([
      ...['genesis', 'new', '--begin', text, '--validator'],
      ...four,
    ]);
    expect([exitCode, err]).toEqual([2, expect.stringContaining('is not a valid time')]);
  },
);

test('a genesis with any byte changed is rejected or has a different network id', async () => {
  const genesis = await made(['--validator', ...four]);
  const bytes = new Uint8Array(readFileSync(join(folder, 'genesis.cbor')));
  const file = join(folder, 'damaged.cbor');
  const codes = new Set<string>();
  await fc.assert(
    fc.asyncProperty(fc.nat(bytes.length - 1), fc.integer({ min: 1, max: 255 }), async (at, by) => {
      writeFileSync(
        file,
        bytes.map((byte, i) => (i === at ? byte ^ by : byte)),
      );
      try {
        const read = await readGenesis(file);
        expect(hex(read.network)).not.toBe(hex(networkId(genesis)));
      } catch (error) {
        expect(error).toBeInstanceOf(OperatorError);
        codes.add((error as OperatorError).code);
      }
    }),
    { numRuns: 60, examples: [[bytes.length - 1, 1]] },
  );
  expect(codes).toContain('VALIDATOR_POSSESSION');
  for (const cut of [0, 1, bytes.length - 1]) {
    writeFileSync(file, bytes.slice(0, cut));
    await expect(readGenesis(file)).rejects.toMatchObject({ code: 'GENESIS_MALFORMED' });
  }
  writeFileSync(file, new Uint8Array(2 ** 21));
  await expect(readGenesis(file)).rejects.toMatchObject({ code: 'GENESIS_MALFORMED' });
  writeFileSync(file, genesisCodec.encode({ ...genesis, version: 9 }));
  await expect(readGenesis(file)).rejects.toMatchObject({
    code: 'GENESIS_VERSION',
    message: expect.stringMatching(/protocol version 9; .* version 8$/),
  });
  const twice = { ...genesis, seats: [...genesis.seats.slice(0, 3), genesis.seats[0]!] };
  writeFileSync(file, genesisCodec.encode(twice));
  await expect(readGenesis(file)).rejects.toMatchObject({ code: 'VALIDATOR_DUPLICATE' });
});

test('a data directory is bound to its first network', async () => {
  const paths = await operatorPaths(join(folder, 'bound'));
  mkdirSync(paths.data);
  await expect(genesisOf(paths, null)).rejects.toMatchObject({ code: 'GENESIS_NOT_FOUND' });
  await made(['--validator', ...four]);
  const named = join(folder, 'genesis.cbor');
  const first = await genesisOf(paths, named);
  expect(first.adopted).toBe(false);
  await adoptGenesis(paths, first);
  expect(await genesisOf(paths, named)).toEqual({ ...first, adopted: true });
  expect(await genesisOf(paths, null)).toEqual({ ...first, adopted: true });
  expect(parseTrust(readFileSync(paths.trust, 'utf8')).network).toEqual(first.network);
  await made(['--validator', ...four]);
  await expect(genesisOf(paths, named)).rejects.toMatchObject({
    detail: { code: 'GENESIS_OTHER_NETWORK', found: hex(first.network) },
  });
});

test('an invalid start is rejected before anything runs', async () => {
  const genesis = join(folder, 'genesis.cbor');
  await made(['--validator', ...four]);
  const start = (...words: string[]) => run(['node', 'start', ...words]);
  const cases: readonly (readonly [readonly string[], number, string])[] = [
    [['--validator', '--observer'], 2, 'USAGE'],
    [['--data-dir', 'v0'], 3, 'GENESIS_NOT_FOUND'],
    [['--data-dir', 'v0', '--genesis', 'nothing.cbor'], 3, 'GENESIS_NOT_FOUND'],
    [['--data-dir', 'v0', '--genesis', 'trust.json'], 2, 'GENESIS_MALFORMED'],
    [['--data-dir', 'keyless', '--genesis', genesis], 7, 'KEY_MISSING'],
    [['--data-dir', 'keyless', '--genesis', genesis, '--observer'], 7, 'KEY_MISSING'],
    [['--data-dir', 'v4', '--genesis', genesis, '--validator'], 7, 'KEY_NOT_SEATED'],
    [['--data-dir', 'v0', '--genesis', genesis, '--config', 'no.toml'], 2, 'CONFIG_UNREADABLE'],
    [['--data-dir', 'v0', '--genesis', genesis, '--log-level', 'loud'], 2, 'CONFIG_VALUE'],
    [['--data-dir', 'v0', '--genesis', genesis, '--api-host', '0.0.0.0'], 2, 'CONFIG_VALUE'],
    [['--data-dir', 'v0', '--genesis', genesis, '--api-port', '70000'], 2, 'USAGE'],
    [['--data-dir', 'v0', '--genesis', genesis, '--listen', 'here'], 2, 'NETWORK_ADDRESS'],
    [['--data-dir', 'v0', '--genesis', genesis, '--peer', 'there'], 2, 'NETWORK_ADDRESS'],
  ];
  for (const [words, exitCode, code] of cases) {
    const ended = await start(...words);
    expect([ended.exitCode, ended.err], words.join(' ')).toEqual([
      exitCode,
      expect.stringContaining(`error ${code}`),
    ]);
    expect(ended.out).toBe('');
  }
  const { document } = await start('--data-dir', 'keyless', '--genesis', genesis, '--json');
  expect(document).toMatchObject({ success: false, errors: [{ code: 'KEY_MISSING' }] });
  const bound = (await operatorPaths(join(folder, 'v0'))).genesis;
  expect(() => readFileSync(bound), 'a refused start binds nothing').toThrow();
});

test('warns if the minimum bond lets the tokens buy more seats than may be faulty', async () => {
  const said = async (bond: string) => {
    const words = ['--account', `${four[0]}=100000`, '--least-bond', bond, '--force', '--open'];
    return (await run(['genesis', 'new', '--validator', ...four, ...words])).err;
  };
  expect(await said('50000')).toContain('--least-bond 50001 prevents that');
  expect(await said('50001')).not.toMatch(/--least-bond \d+ prevents/);
});
