// Goal: messages to an endpoint are answered once and in order, despite crashes and competing
// listeners. No false answer has a proof, concurrent additions are all counted, and the console shows a
// machine.
// Method: use the client library over HTTP against a network of four in this process, with real
// programs and Chromium.
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { nativeKeys } from '../../../node/base/crypto.ts';
import {
  type Client,
  createClient,
  type MachineAccount,
  openAccount,
} from '../../../node/client/index.ts';
import { verify } from '../../../node/client/verify.ts';
import { draftUpdate, endpointOf } from '../../../node/program/machine.ts';
import { threadExecutor } from '../../../node/sandbox/executor/thread.ts';
import { hex } from '../../../protocol/bytes.ts';
import { emptyUpdate, jsonValue, plainMessage } from '../../../protocol/machine/value.ts';
import { blobCid, formatCid } from '../../../protocol/merkle/blob.ts';
import {
  type AnswerProof,
  answerProofCodec,
} from '../../../protocol/receipt/state/answer-proof.ts';
import { devAccountSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { chromiumPath, startChromium } from '../../fixtures/browser/chromium.ts';
import { rendering } from '../../fixtures/programs/hostile.ts';
import { buildMachine } from '../../support/machines/programs.ts';
import { type Document, deviations } from '../../support/nodes/api.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';

const slow = { timeout: 240_000 };
let network: TestNetwork;
let node: Client;
let owner: MachineAccount;
const accountOf = (index: number, signal?: AbortSignal) =>
  openAccount({ node, keys: nativeKeys(devAccountSeed(index)), signal });

beforeAll(async () => {
  network = await startTestNetwork();
  node = createClient({ url: network.url });
  owner = await accountOf(0);
  await owner.create('counter', await buildMachine('programs/templates/machine/source'));
});
afterAll(async () => {
  await network?.stop();
});

test('concurrent additions from four accounts are all counted, one after another', async () => {
  await owner.send('counter.admin', 'publish', { methods: ['add'] });
  const counter = hex(await owner.locate('counter'));
  const adders = await Promise.all([1, 2, 3, 4].map((index) => accountOf(index)));
  const counts = Array.from({ length: 24 }, (_, at) => at + 1);
  const seen = await Promise.all(counts.map((at) => adders[at % 4]!.send(counter, 'add', 1)));
  expect(new Set(seen)).toEqual(new Set(counts));
});

test('messages that share a transaction fail independently and are each counted once', async () => {
  const before = (await owner.send('counter', 'tell')) as number;
  const add = (options = {}) => owner.send('counter', 'add', 1, options);
  const sent = [add(), add({ tokens: 2n ** 63n }), add(), owner.send('counter', 'other'), add()];
  const answers = await Promise.all(sent.map((one) => one.catch(({ code }) => code)));
  expect([answers[1], answers[3]]).toEqual(['UPDATE_TOKENS', 'STEP_REFUSED']);
  const many = await Promise.all(Array.from({ length: 300 }, () => add()));
  expect(new Set(many)).toEqual(new Set(many.map((_, at) => before + 4 + at)));
});

test('an answer proof must use a single state, the right program and a valid capability', async () => {
  const old = answerProofCodec.decode((await owner.ask('counter', 'tell')).proof);
  const count = await owner.send('counter', 'add', 1);
  const { proof } = await owner.ask('counter', 'tell');
  const parts = {
    trust: devTrust,
    executor: threadExecutor(),
    signal: new AbortController().signal,
  };
  expect(await verify(proof, parts)).toMatchObject({
    verdict: 'verified',
    proved: { answer: count, changes: false },
  });
  expect(await verify(proof, { ...parts, trust: null })).toMatchObject({
    verdict: 'cannot-tell',
  });
  expect(await verify(proof.subarray(0, -1), parts)).toMatchObject({ verdict: 'refuted' });
  const sound = answerProofCodec.decode(proof);
  const { proofs, message, program } = sound;
  const forged: readonly (readonly [string, Partial<AnswerProof>])[] = [
    ['does not include', { proofs: proofs.toSpliced(1, 1) }],
    ['does not include', { proofs: proofs.toSpliced(2, 1) }],
    ['different states', { proofs: proofs.with(2, old.proofs[2]!) }],
    ['different states', { proofs: old.proofs.with(-1, proofs.at(-1)!) }],
    ['different states', { proofs: old.proofs.with(2, proofs[2]!) }],
    ['another machine', { message: { ...message, to: { ...message.to, to: owner.address } } }],
    ['not reach', { message: { ...message, to: { ...message.to, expiresMs: 1 } } }],
    ['single-use reply', { message: { ...message, value: jsonValue(0, [message.reply!]) } }],
    ['the program', { program: program.subarray(1) }],
  ];
  for (const [because, change] of forged)
    expect(await verify(answerProofCodec.encode({ ...sound, ...change }), parts)).toMatchObject({
      verdict: 'refuted',
      reason: expect.stringContaining(because),
    });
});

test('an endpoint needs its capability, is served in order and skips messages it cannot take', async () => {
  const account = await accountOf(5);
  const { address } = account;
  const to = endpointOf(address, 'in');
  const message = (value: number) => ({
    ...plainMessage(to, 'a', jsonValue(value)),
    budget: 100n,
  });
  await expect(owner.update({ ...emptyUpdate, sends: [message(0)] })).rejects.toMatchObject({
    code: 'CAPABILITY_NOT_HELD',
  });
  await owner.give('clock', address);
  const note = { ...message(0), value: jsonValue(0, [{ ...to, use: 'linear' }]) };
  await account.update({ ...emptyUpdate, sends: [note, ...[1, 2, 3].map(message)] });
  const heard: unknown[] = [];
  await account.listen('in', ({ value }) => heard.push(value), {
    count: 3,
    trouble: () => heard.push('left'),
  });
  expect(heard).toEqual(['left', 1, 2, 3]);
  expect((await node.inbox(address)).data.map(({ text }) => text)).toEqual(['"clock"', '0']);
});

test('an adapter error reaches the sender without revealing its text', async () => {
  const account = await accountOf(6);
  await account.endpoint('in');
  const listening = account.listen(
    'in',
    ({ method, value }) => {
      if (method === 'long') return 'x'.repeat(value as number);
      throw new Error('a secret');
    },
    { count: 4 },
  );
  await expect(account.send('in', 'a')).rejects.toMatchObject({
    code: 'ADAPTER_FAILED',
    message: expect.not.stringContaining('secret'),
  });
  await expect(account.send('in', 'long', 20_000)).rejects.toThrow('16384 bytes');
  await expect(account.send('in', 'long', 8_000)).rejects.toThrow('send 54 tokens');
  expect(await account.send('in', 'long', 8_000, { tokens: 54n })).toHaveLength(8_000);
  await listening;
});

test('a machine gets one answer even if its adapter crashes and then runs twice', async () => {
  const account = await accountOf(7);
  await account.create('archivist', await buildMachine('programs/machines/archivist/source'));
  await account.endpoint('disk');
  await account.send(
    'archivist',
    'save',
    { disk: { $capability: 'disk' } },
    { capabilities: ['disk'], tokens: 20n },
  );
  const asked = await account.ask(
    'archivist',
    'save',
    { disk: { $capability: 'disk' } },
    { capabilities: ['disk'] },
  );
  expect(asked, 'another message to the asker is not the answer').toMatchObject({
    answer: null,
    changes: true,
  });
  const ids: number[] = [];
  const crash = new AbortController();
  const dying = (await accountOf(7, crash.signal)).listen('disk', ({ id }) =>
    crash.abort(ids.push(id)),
  );
  await expect(dying).rejects.toBeDefined();
  // The second listener is still handling the message when the third answers it.
  await account.listen(
    'disk',
    async ({ id }) => {
      ids.push(id);
      await account.listen('disk', (again) => ids.push(again.id), { count: 1 });
    },
    { count: 1 },
  );
  expect(ids).toEqual([ids[0], ids[0], ids[0]]);
  await account.send('archivist', 'tell');
  expect(await account.send('archivist', 'tell')).toBe(1);
});

test('an inbox request waits until a message arrives', async () => {
  const { address } = await accountOf(8);
  expect((await node.inbox(address, { waitMs: 10 })).data).toEqual([]);
  const waiting = node.inbox(address, { waitMs: 20_000 });
  await owner.give('counter', address, { methods: ['add'] });
  expect((await waiting).data).toMatchObject([{ text: '"counter"' }]);
});

test('the routes match their OpenAPI document, even during a turn', async () => {
  const address = await owner.locate('counter');
  // A program that no node has keeps the turn running.
  const lost = formatCid(blobCid(randomBytes(8)));
  await owner.send('create', 'create', { program: lost }, { keep: ['lost', 'lost.admin'] });
  const draft = draftUpdate(owner.entry);
  const to = await draft.take('lost');
  await owner.update(draft.sending([{ ...plainMessage(to, 'hello', jsonValue(0)), budget: 99n }]));
  expect((await node.waiting(to.to)).data).toMatchObject([
    { from: hex(owner.address), methods: ['hello'], budget: '99' },
  ]);
  const document = (await (await fetch(`${network.url}/openapi.json`)).json()) as Document;
  const ofMachine = ['', '/inbox', '/turns', '/holders', '/changes'].map(
    (end) => `/v1/machines/${hex(to.to)}${end}`,
  );
  const ofAccount = ['entries', 'inbox'].map((end) => `/v1/accounts/${hex(owner.address)}/${end}`);
  for (const path of ['/v1/machines', ...ofMachine, ...ofAccount]) {
    const response = await fetch(network.url + path);
    expect([response.status, await deviations(document, 'GET', path, response)]).toEqual([200, []]);
  }
  const heights = (await node.turns(address)).data.map(({ height }) => height);
  expect(heights.length).toBe((await node.machine(address)).revision);
  expect(heights).toEqual(heights.toSorted((a, b) => b - a));
  await expect(node.turns(owner.address)).rejects.toMatchObject({ code: 'API_MACHINE_UNKNOWN' });
});

test('the explorer shows state, inbox, turns and holders, live and as text', async (context) => {
  if (chromiumPath === null) return context.skip('Chromium is missing: apt-get install chromium');
  const browser = await startChromium(chromiumPath);
  context.onTestFinished(() => browser.close());
  const page = await browser.context.newPage();
  // Mock a batch, because a real one may not wait long enough to be seen.
  const batch = { from: hex(owner.address), methods: ['<b>add'], budget: '1', running: true };
  await page.route('**/inbox?*', (route) => route.fulfill({ json: { data: [batch], next: null } }));
  await page.goto(network.url);
  const address = hex(await owner.locate('counter'));
  await page.getByLabel('Search').fill(address.slice(0, 8).toUpperCase());
  await page.keyboard.press('Enter');
  await owner.send('counter.admin', 'edit', { key: '<b>key', text: '"<b>text"' });
  const shown = {
    entries: '<b>key\t\n"<b>text"',
    batches: '<b>add',
    turns: 'settled',
    holders: 'only add, through',
  };
  for (const [name, text] of Object.entries(shown))
    await expect.poll(() => page.getByLabel(`List of ${name}`).innerText(), slow).toContain(text);
  expect(await page.locator('main b').count()).toBe(0);
  await page.setViewportSize({ width: 360, height: 640 });
  expect(await page.evaluate('document.documentElement.scrollWidth - innerWidth')).toBe(0);
});

test('retrying a creation whose answer was lost returns the same machine', async () => {
  const program = await buildMachine('programs/templates/machine/source');
  const keys = nativeKeys(devAccountSeed(8));
  const lost = new Error('the connection is lost');
  const inbox: Client['inbox'] = (key, options) =>
    options?.waitMs === undefined ? node.inbox(key, options) : Promise.reject(lost);
  const count = async () => (await node.machines({ limit: 100 })).data.length;
  const before = await count();
  const deaf = await openAccount({ node: { ...node, inbox }, keys });
  await expect(deaf.create('missed', program)).rejects.toBe(lost);
  const account = await accountOf(8);
  const address = await account.create('missed', program);
  expect([await count(), hex(await account.locate('missed.admin'))]).toEqual([before + 1, address]);
  await expect(account.create('missed', program)).rejects.toMatchObject({ code: 'MACHINE_NAME' });
});

test('reports a compute result that is too large', async () => {
  const account = await accountOf(7);
  const run = async (bytes: Uint8Array) => {
    const program = formatCid(await node.putBlob(bytes));
    return account.send('compute', 'run', { program, items: 1 }).catch(({ message }) => message);
  };
  expect(await run(rendering(16_384))).toHaveLength(16_384);
  expect(await run(rendering(16_385))).toMatch(/failed: the result is too large \(more than 16384/);
});
