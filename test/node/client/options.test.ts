// Goal: no function of the library ignores an option in silence, and none sends after a refused one.
// Method: call the functions with a node that fails every request but those that open an account.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { tableApply } from '../../../node/cli/table/apply.ts';
import * as library from '../../../node/client/index.ts';
import { checkOptions } from '../../../node/client/options.ts';
import { devGenesis } from '../../../protocol/receipt/trust/dev-keys.ts';
import { runWords } from '../../support/cli/command-line.ts';

const reached = new Error('the node was asked');
const genesis = devGenesis({ seats: 4, nonce: new Uint8Array(32), timeMs: 0, version: 7 });
const failing = library.createClient({
  url: 'http://127.0.0.1',
  fetch: () => Promise.reject(reached),
  retries: 0,
});
const node = {
  ...failing,
  genesis: async () => genesis,
  status: async () => ({ rules: genesis.version }) as never,
};
const line = { key: 'a', message: { id: 1, dryRun: true, private: 'id' } };
const warnings: string[] = [];

beforeEach(() => {
  warnings.length = 0;
  vi.spyOn(console, 'warn').mockImplementation((text) => warnings.push(text));
});
afterEach(() => vi.restoreAllMocks());

type Call = (options: never) => unknown;
const open = () => library.openTables({ node, trust: 'dev' });
const account = () => library.openAccount({ node });
const calls = {
  apply: async (more: object) => (await open()).apply('t', { messages: [line], ...more }),
  dryRun: async (more: object) => (await open()).dryRun('t', { messages: [line], ...more }),
  line: async (more: object) => (await open()).apply('t', { messages: [{ ...line, ...more }] }),
  writer: async (more: object) => (await open()).writer('t', more).send(line),
  send: async (more: object) => (await open()).writer('t').send(line, more),
  sentLine: async (more: object) => (await open()).writer('t').send({ ...line, ...more }),
  create: async (more: object) => (await open()).create('?', more),
  row: async (more: object) =>
    (await open()).create('t', { adversary: 'max', rows: [{ key: 'a', value: 1, ...more }] }),
  configure: async (more: object) => (await open()).configure('t', more),
  get: async (more: object) => (await open()).get('t', 'a', more),
  rows: async (more: object) => (await open()).rows('t', more),
  log: async (more: object) => (await open()).log('t', more),
  audit: async (more: object) => (await open()).audit('t', more),
  watch: async (more: object) => (await open()).watch('t', more),
  openTables: (more: object) => library.openTables({ node, ...more }),
  openAccount: (more: object) => library.openAccount({ node, ...more }),
  message: async (more: object) => (await account()).send('m', 'pay', null, more),
  deletion: async (more: object) => Reflect.apply((await account()).delete, null, ['m', more]),
  transact: (more: object) => library.transact({ node: failing, actions: [], ...more }),
  runJob: (more: object) => library.runJob({ program: new Uint8Array(), ...more }, { node }).next(),
  createClient: async (more: object) => library.createClient({ url: failing.url, ...more }),
} satisfies Record<string, Call>;
const errorOf = (call: keyof typeof calls, options: object) =>
  Promise.resolve(calls[call](options)).then(
    () => null,
    (error) => error,
  );

test.each([
  ['apply', { dryRun: true }, 'tables.dryRun'],
  ['apply', { dry_run: true }, 'tables.dryRun'],
  ['apply', { expect: 0 }, 'write `expected`'],
  ['apply', { version: 3 }, '`expected`'],
  ['apply', { idempotencyKey: 'a' }, 'write `id`'],
  ['apply', { keys: {} }, 'open the account'],
  ['apply', { tryProgram: new Uint8Array() }, 'tables.dryRun'],
  ['apply', { private: 'price' }, '`hideField`'],
  ['writer', { groupKey: 'a' }, '`hideField`'],
  ['create', { private: ['price'] }, '`hideField`'],
  ['send', { entry: 'step' }, 'tables.writer'],
  ['dryRun', { edit: true }, 'write `isEdit`'],
  ['line', { id: 'a' }, 'beside `messages`'],
  ['sentLine', { id: 'a' }, 'beside `messages`'],
  ['line', { private: 'price' }, '`hideField`'],
  ['line', { groupKey: 'a' }, '`hideField`'],
  ['sentLine', { private: true }, '`hideField`'],
  ['send', { private: 'price' }, '`hideField`'],
  ['row', { privateFields: ['price'] }, '`hideField`'],
  ['send', { id: 'a' }, 'beside `messages`'],
  ['send', { timeout: 5 }, 'write `timeoutMs`'],
  ['writer', { budget: 1n }, 'tables.apply'],
  ['create', { loss: 1e-12 }, 'write `lossExponent`'],
  ['configure', { dryRun: true }, 'tables.dryRun'],
  ['get', { version: 1 }, 'write `at`'],
  ['openTables', { keyFile: 'a.key' }, 'write `keys`'],
  ['openAccount', { dryRun: true }, 'only tables'],
  ['message', { amount: 5n }, 'write `tokens`'],
  ['deletion', { dryRun: true }, 'only tables'],
  ['transact', { idempotencyKey: 'a' }, 'tables.apply'],
  ['runJob', { dryRun: true }, 'only tables'],
] as const)('%s refuses %o', async (call, options, advice) => {
  const error = await errorOf(call, options);
  expect(error).toMatchObject({ code: 'USAGE', message: expect.stringContaining(advice) });
  expect(error.mayBeApplied).not.toBe(true);
});

test.each(Object.keys(calls) as (keyof typeof calls)[])(
  '%s warns once of any other name, and goes on',
  async (call) => {
    expect((await errorOf(call, {}))?.code).not.toBe('USAGE');
    expect(warnings).toEqual([]);
    for (const _ of [1, 2])
      expect((await errorOf(call, { [`${call}Note`]: 1 }))?.code).not.toBe('USAGE');
    expect(warnings).toEqual([expect.stringContaining(`no option "${call}Note"`)]);
  },
);

test('each flag of `table apply` that could change a payment is an option or is refused', async () => {
  const { out } = await runWords([tableApply], ['table', 'apply', '--help-all']);
  const own = out.slice(out.indexOf('Options:'), out.indexOf('Global Options:'));
  const flags = [...own.matchAll(/^ {2}--([a-z-]+)/gm)].map(([, flag]) => flag!);
  for (const flag of flags) await errorOf('apply', { [flag]: 1 });
  const ignored = warnings.map((text) => /no option "(.*?)"/.exec(text)![1]);
  expect(flags.length).toBeGreaterThan(ignored.length);
  // These name the command's own files, say how to read them, or need `private`.
  expect(ignored.join(' ')).toBe(
    'token-file data-dir trust key text type header-line decimal date-format null delimiter quote escape comment sheet accept variant opening receipt refusals',
  );
});

test('a safeguard that is turned off, and an index from `map`, are not refused', () => {
  for (const given of [{ dryRun: false }, { id: undefined }, 3])
    checkOptions('a test', given, {}, ['dryRun', 'id']);
  expect(warnings).toEqual([expect.stringContaining('dryRun')]);
});

test('a dry run takes every option of a write', async () => {
  const options = { id: 'a', firstSentMs: 1, budget: 1n, tickets: new Map(), onProgress: () => {} };
  expect((await errorOf('dryRun', options)).code).toBe('CLIENT_UNREACHABLE');
  expect(warnings).toEqual([]);
});
