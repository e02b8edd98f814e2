// Goal: the log reports each event once, promptly and in one sentence, and opened resources are closed.
// Method: real log lines are collected in a list, driven by a fake clock, network and node.

import { expect, test, vi } from 'vitest';
import { nativeSuite } from '../../../../node/base/crypto.ts';
import { defineCommand } from '../../../../node/cli/frame/command.ts';
import { type Interruption, runCommandLine } from '../../../../node/cli/frame/frame.ts';
import { NetworkError } from '../../../../node/validator/network/error.ts';
import {
  failureLines,
  missingLines,
  networkLines,
  noticeLines,
  openLog,
  report,
  seldom,
} from '../../../../node/validator/operator/log.ts';
import { nothingOpened } from '../../../../node/validator/operator/start.ts';
import type {
  AnwansiNode,
  NodeEvent,
  UnknownVote,
} from '../../../../node/validator/runtime/node-interface.ts';
import { createTurnCounter } from '../../../../node/validator/runtime/stats/lane-turns.ts';
import { StorageError } from '../../../../node/validator/storage/error.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { genesisChain, ledgerRules } from '../../../../protocol/ledger/chain.ts';
import { contractsOf } from '../../../../protocol/ledger/contract-calls.ts';
import { devGenesis } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../../protocol/versions.ts';
import { runWords } from '../../../support/cli/command-line.ts';

function recording(level = 'debug', isTTY = false) {
  const lines: string[] = [];
  const log = openLog(level, { write: (text) => lines.push(text), isTTY });
  const read = () => lines.map((line) => JSON.parse(line));
  return { log, lines, read };
}

test('lines are JSON with a time, a level and a message, and secrets are redacted', () => {
  const { log, read, lines } = recording('info');
  log.debug('too low');
  log.info({ module: 'net', seed: 'abab', deep: { token: 'cdcd' } }, 'hello');
  log.warn({ reason: new NetworkError({ code: 'NETWORK_STOPPED' }) }, 'it ended');
  log.error({ reason: new TypeError('x is no y') }, 'a bug');
  const [hello, ended, bug] = read();
  expect(lines).toHaveLength(3);
  expect(hello).toMatchObject({ level: 'info', module: 'net', msg: 'hello' });
  expect(hello.ts).toMatch(/^\d{4}-\d\d-\d\dT.*Z$/);
  expect(lines.join('')).not.toMatch(/abab|cdcd/);
  expect(ended.reason).toMatch(/^NETWORK_STOPPED: the network is stopped/);
  expect(bug.reason).toBe('TypeError: x is no y');
});

test('on a terminal lines are short', () => {
  const { log, lines } = recording('info', true);
  log.info({ module: 'chain', height: 7, peers: ['a'] }, 'final');
  expect(lines[0]).toMatch(/^\d\d:\d\d:\d\d info {2}chain: final height=7 peers=\["a"\]\n$/);
});

test('a repeated event is logged once per interval, with the number of suppressed repeats', () => {
  let at = 0;
  const often = seldom(() => at);
  expect(often('a')).toEqual({});
  for (let i = 0; i < 5; i++) expect(often('a')).toBeNull();
  expect(often('b')).toEqual({});
  at += 30_000;
  expect(often('a')).toEqual({ heldBack: 5 });
  expect(often('a')).toBeNull();
  at += 30_000;
  expect(often('a')).toEqual({ heldBack: 1 });
  // A flood of distinct events evicts the oldest ones, so memory stays bounded.
  for (let i = 0; i < 2_000; i++) often(`flood ${i}`);
  expect(often('a')).toEqual({});
  expect(often('flood 1999')).toBeNull();
});

test('every ban for a budget gets a line, and other closed connections share one', () => {
  const { log, read } = recording();
  const tell = networkLines(log);
  for (const isBanned of [true, false])
    for (const peer of ['p', 'q'])
      tell({ kind: 'over-budget', peer, address: '192.0.2.1', limit: 'bytes', isBanned });
  expect(read()).toMatchObject([
    { level: 'warn', msg: 'peer temporarily banned', peer: 'p', limit: 'bytes' },
    { msg: 'peer temporarily banned', peer: 'q', address: '192.0.2.1' },
    { msg: 'connection closed to stay within limits', peer: 'p' },
  ]);
});

test('network events are logged by severity, and repeats are suppressed', () => {
  const { log, read } = recording();
  const tell = networkLines(log);
  tell({ kind: 'connected', peer: 'p' });
  for (let i = 0; i < 3; i++)
    tell({ kind: 'stranger', peer: 'q', reason: 'it belongs to another network' });
  for (const verdict of ['ignore', 'reject'] as const)
    tell({ kind: 'judged', topic: 'votes', peer: 'p', verdict, code: verdict });
  tell({ kind: 'unreachable', address: 'a', reason: 'r' });
  tell({ kind: 'error', error: new NetworkError({ code: 'NETWORK_STOPPED' }) });
  expect(read().map(({ level, msg }) => `${level} ${msg}`)).toEqual([
    'info connected',
    'warn peer refused',
    'debug message ignored',
    'warn message rejected',
    'warn network error',
  ]);
  expect(read()[1].reason).toBe('it belongs to another network');
  const notice = noticeLines(log);
  notice({ kind: 'equivocation', seat: 3, view: 9 });
  notice({ kind: 'equivocation', seat: 3, view: 9 });
  notice({ kind: 'block-refused', height: 2, code: 'LEDGER_X' });
  notice({ kind: 'transaction-refused', code: 'TABLE_NOT_STORING' });
  notice({ kind: 'transaction-refused', code: 'POOL_FULL' });
  for (const byte of [1, 2])
    notice({ kind: 'result-differs', job: hex(Uint8Array.of(byte)), lane: 0 });
  expect(read().slice(5)).toMatchObject([
    { level: 'warn', msg: 'a seat voted twice in one view', seat: 3, view: 9 },
    { level: 'warn', msg: 'block refused', height: 2, code: 'LEDGER_X' },
    { level: 'debug', code: 'TABLE_NOT_STORING' },
    { level: 'warn', code: 'POOL_FULL' },
    { level: 'warn', msg: 'our result differs from the accepted one', job: '01' },
  ]);
});

test('an unreachable peer is logged once per reason, and again after it was connected', () => {
  let at = 0;
  const { log, read } = recording();
  const missing = missingLines(log, () => at);
  const look = (reason: string | null) => {
    missing(reason === null ? [] : [{ address: '/ip4/192.0.2.1/tcp/1', reason }]);
    at += 1_000;
  };
  for (const reason of ['refused', 'refused', 'no route', 'no route']) look(reason);
  look(null); // Briefly connected, as a peer of another network is after each dial.
  look('no route');
  expect(read().map(({ reason }) => reason)).toEqual(['refused', 'no route']);
  for (let i = 0; i < 8; i++) look(null);
  look('no route');
  expect(read().map(({ reason }) => reason)).toEqual(['refused', 'no route', 'no route']);
});

const genesis = devGenesis({
  seats: 4,
  nonce: hash('dev', 'report'),
  timeMs: 1_000,
  version: defaultRules,
});
const rules = ledgerRules(genesis, nativeSuite, contractsOf(genesis));
const chain = genesisChain(rules);

/** A fake node with only the members that the report uses. */
function watched(heard: Set<number>, clocks: Map<number, number> = new Map()) {
  let unknownVote: UnknownVote | null = null;
  let tell: (event: NodeEvent) => void = () => undefined;
  const node = {
    rules,
    failure: () => null,
    seatsHeardSince: () => heard,
    clocksAhead: () => clocks,
    damage: () => ({ repaired: 0, unrepaired: 0, blobs: 0, pages: 0, folders: [] }),
    unknownVote: () => unknownVote,
    turns: () => createTurnCounter(rules, null).view(rules.seats),
    state: () => ({ final: chain }) as ReturnType<AnwansiNode['state']>,
    watch: (listener: typeof tell) => {
      tell = listener;
      return () => {
        tell = () => undefined;
      };
    },
  } as Partial<AnwansiNode> as AnwansiNode;
  const finals = (height: number) =>
    tell({
      kind: 'final',
      chain: { ...chain, header: { ...chain.header, height } },
      ended: [],
    });
  const hearTwin = (view: number): void => {
    unknownVote = { view, atMs: Date.now() };
  };
  return { node, finals, hearTwin, tell: (event: NodeEvent) => tell(event) };
}

test('finalized blocks are logged once per interval; a stall is logged with its cause and end', () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance', 'Date'] });
  try {
    const { log, read } = recording('info');
    const heard = new Set([0, 1, 2]);
    const clocks = new Map<number, number>();
    const { node, finals, tell, hearTwin } = watched(heard, clocks);
    const stop = report({
      log,
      node,
      peers: () => ['p', 'q'],
      unreachable: () => [],
      ended: () => undefined,
    });
    for (let height = 1; height <= 12; height++) {
      finals(height);
      vi.advanceTimersByTime(500);
    }
    const heights = read().map((line) => line.height);
    expect(heights).toEqual([1, 4, 7, 10]);
    expect(read()[0]).toMatchObject({ msg: 'final', peers: 2, seatsHeard: 3 });

    heard.delete(2);
    vi.advanceTimersByTime(25_000);
    expect(read().slice(4)).toMatchObject([
      { level: 'warn', heard: 2, needed: 3, absent: [2, 3], msg: /^no quorum/ },
    ]);
    vi.advanceTimersByTime(30_000);
    expect(read()).toHaveLength(5);
    heard.add(3);
    vi.advanceTimersByTime(40_000);
    expect(read().at(-1)).toMatchObject({ msg: /though a quorum is online$/ });
    // A known cause is logged first on its own, and then as part of the stall warning.
    clocks.set(1, -300_000);
    vi.advanceTimersByTime(4_000);
    clocks.clear();
    vi.advanceTimersByTime(4_000);
    expect(read().at(-1), 'not for a moment').toMatchObject({ module: 'chain' });
    clocks.set(1, -300_000);
    vi.advanceTimersByTime(60_000);
    const cause = /seat 1 is 5 min behind$/;
    expect(read().slice(-2)).toMatchObject([
      { level: 'warn', module: 'clock', apart: [{ seat: 1 }], msg: cause },
      { level: 'warn', module: 'chain', msg: /though a quorum is online: clocks differ/ },
    ]);
    clocks.clear();
    vi.advanceTimersByTime(1_000);
    expect(read().at(-1)).toMatchObject({ module: 'clock', msg: 'the clocks agree again' });
    finals(13);
    expect(
      read()
        .slice(-2)
        .map(({ msg }) => msg),
    ).toEqual(['blocks are final again', 'final']);
    tell({ kind: 'law', program: 'bafprogram' });
    const said = { module: 'laws', program: 'bafprogram', level: 'warn' };
    expect(read().at(-1)).toMatchObject(said);
    for (const view of [7, 8]) {
      hearTwin(view);
      finals(view + 10);
      vi.advanceTimersByTime(5_000);
    }
    const twins = read().filter((line) => line.module === 'key');
    expect(twins, 'told once').toMatchObject([
      { level: 'warn', code: 'KEY_SIGNS_ELSEWHERE', view: 7 },
    ]);
    const count = read().length;
    stop();
    finals(14);
    vi.advanceTimersByTime(120_000);
    expect(read()).toHaveLength(count);
  } finally {
    vi.useRealTimers();
  }
});

test('a repeated recoverable error is throttled, and a fatal one is logged once with its code', () => {
  const { log, read } = recording('info');
  const { node, tell } = watched(new Set());
  const ends: unknown[] = [];
  const stop = report({
    log,
    node,
    peers: () => [],
    unreachable: () => [],
    ended: (reason) => ends.push(reason),
  });
  for (let i = 0; i < 3; i++) tell({ kind: 'failed', reason: new Error('a lane'), fatal: false });
  expect(read()).toMatchObject([{ level: 'error', code: 'UNEXPECTED', reason: 'Error: a lane' }]);
  expect(ends).toEqual([]);
  const reason = new StorageError({ code: 'STORE_FAILED', directory: 'store', action: 'write' });
  for (let i = 0; i < 3; i++) tell({ kind: 'failed', reason, fatal: true });
  stop();
  expect(ends).toEqual([reason]);
  expect(read().slice(1)).toMatchObject([
    {
      level: 'fatal',
      module: 'node',
      code: 'STORE_FAILED',
      msg: 'the node stopped after a fatal error',
    },
  ]);
});

test('a node failure that happened before logging began is still reported', () => {
  const { log, read } = recording('info');
  const ends: unknown[] = [];
  const reason = 'the disk';
  const node = { ...watched(new Set()).node, failure: () => ({ reason }) };
  failureLines({ log, node, ended: (one) => ends.push(one) }, { seat: 3 });
  expect(ends).toEqual([reason]);
  expect(read()).toMatchObject([{ level: 'fatal', seat: 3, code: 'UNEXPECTED', reason }]);
});

test('resources are closed once and in reverse order, even if some fail or hang', async () => {
  const closed: string[] = [];
  const opened = nothingOpened();
  opened.add('a', () => void closed.push('a'));
  opened.add('b', () => {
    throw new Error('b fails');
  });
  opened.add('c', () => new Promise(() => undefined));
  opened.add('d', async () => void closed.push('d'));
  const [first, second] = await Promise.all([opened.closeAll(20), opened.closeAll(20)]);
  expect(closed).toEqual(['d', 'a']);
  expect(second).toBe(first);
  expect(first).toMatchObject([{ code: 'NODE_STOP_TIMEOUT' }, { message: 'b fails' }]);
});

test('a long-running command exits with its own code when stopped, or 143 if it hangs', async () => {
  const ends: string[] = [];
  const serve = (name: string, stopMsMax: number, endMs: number) =>
    defineCommand({
      name,
      summary: 'Run.',
      examples: [],
      options: {
        peer: { kind: 'texts', placeholder: 'ADDR', describe: 'Some.' },
        file: { kind: 'sources', placeholder: 'FILE', describe: 'Some.' },
      },
      stopMsMax,
      isServer: true,
      run: async ({ output, signal, onExit }, { peer, file }) => {
        onExit(() => void ends.push('cleaned'));
        output.event({ ready: true, peer, file }, `ready ${peer.join(' ')} ${file.join(' ')}`);
        await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }));
        await new Promise((resolve) => setTimeout(resolve, endMs).unref());
        ends.push('ended');
        return undefined;
      },
    });
  const commands = [serve('serve', 5_000, 1), serve('hang', 5, 60_000)];
  /** Interrupts with EPIPE and SIGTERM as soon as the command reports that it is ready. */
  const interruption = () => {
    const { promise, resolve } = Promise.withResolvers<string>();
    const interrupt = (give: (what: Interruption) => void) =>
      void promise.then(() => (['EPIPE', 'SIGTERM'] as const).forEach(give));
    return { interrupt, heard: resolve };
  };
  const words = ['--peer', 'a', 'b', '--file', 'x', '--peer', 'c', '--file', '/y'];
  const served = await runWords(commands, ['serve', ...words], interruption());
  expect(served).toMatchObject({ exitCode: 0, out: 'ready a b c /home/me/x /y\n', err: '' });
  expect(ends).toEqual(['ended', 'cleaned']);
  const hung = await runWords(commands, ['hang'], interruption());
  expect(hung).toMatchObject({ exitCode: 143, out: 'ready  \n' });
  expect(ends).toEqual(['ended', 'cleaned', 'cleaned']);
});

test('with --json, each event and the final document take one line', async () => {
  const tell = defineCommand({
    name: 'tell',
    summary: 'Tell.',
    examples: [],
    run: async ({ output }) => {
      for (const height of [1, 2]) output.event({ height, tokens: 2n ** 60n }, `at ${height}`);
      return undefined;
    },
  });
  const lines = async (words: string[]) => {
    let out = '';
    await runCommandLine(
      words,
      { version: '1', summary: 'A test.', commands: [tell] },
      {
        stdout: { write: (text) => (out += text) },
        stderr: { write: () => undefined },
        environment: {},
        directory: '/home/me',
        onInterruption: () => () => undefined,
      },
    );
    return out.trimEnd().split('\n');
  };
  const [first, second, closing, ...more] = (await lines(['tell', '--json'])).map((line) =>
    JSON.parse(line),
  );
  expect([first, second]).toEqual([
    { height: 1, tokens: String(2n ** 60n) },
    { height: 2, tokens: String(2n ** 60n) },
  ]);
  expect(closing).toMatchObject({ schema_version: 1, success: true });
  expect(more).toEqual([]);
  expect(await lines(['tell'])).toEqual(['at 1', 'at 2']);
});
