// Goal: every command in docs/operating/first-network.md works as described, and a new node joins that network using
// only the printed command.
// Method: simulate two computers, each with its own folder, using network namespaces if permitted and
// loopback addresses otherwise. Run every shell block of the page unchanged. Commands that only read
// and write files run in this process, and the others through the real command line.

import { randomBytes } from 'node:crypto';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { genesisNew } from '../../node/cli/network/genesis.ts';
import { nodeInit } from '../../node/cli/node/node.ts';
import { verify } from '../../node/cli/verify/verify.ts';
import type { EpochView } from '../../node/client/http/http.ts';
import {
  anwansi,
  type Ended,
  newPlace,
  packageRoot,
  type Started,
  startAnwansi,
} from '../support/cli/anwansi-process.ts';
import { runWords } from '../support/cli/command-line.ts';
import { layCable } from '../support/network/namespaces.ts';

const page = readFileSync(join(packageRoot, 'docs/operating/first-network.md'), 'utf8');
const seatsPage = readFileSync(join(packageRoot, 'docs/operating/joining-and-leaving.md'), 'utf8');

type Step = { readonly machine: string; readonly running: boolean; readonly line: string };
const steps: readonly Step[] = [
  ...page.matchAll(/^```sh (\w)( running)?\n([\s\S]*?)^```$/gm),
].flatMap(([, machine, running, block]) =>
  block!
    .trim()
    .split('\n')
    .map((line) => ({ machine: machine!, running: running !== undefined, line })),
);

const place = newPlace();
const cable = layCable(['a', 'b', 'c', 'd']);
const nodes: Started[] = [];

function options(machine: string) {
  const directory = join(place.directory, machine);
  mkdirSync(directory, { recursive: true });
  const environment = { ANWANSI_DATA_DIR: '', XDG_DATA_HOME: join(directory, 'home') };
  return { place, directory, environment, wrapper: cable.wrapper(machine) };
}

/** Splits a line into arguments, substituting the addresses of the test's computers. */
function wordsOf({ line, machine }: Pick<Step, 'line' | 'machine'>): string[] {
  const words = [...line.matchAll(/'([^']*)'|(\S+)/g)].map(([, quoted, plain]) => quoted ?? plain!);
  expect(words.shift()).toBe('anwansi');
  const here = words.map((word) =>
    word.replace('192.0.2.1', cable.address('a')).replace('192.0.2.2', cable.address('b')),
  );
  // Without namespaces both computers share one loopback, so their APIs need separate ports.
  return cable.real || machine === 'a' ? here : [...here, ...apart(here)];
}

function apart(words: readonly string[]): readonly string[] {
  if (words[0] === 'node' && words[1] === 'start' && !words.includes('--api-port'))
    return ['--api-port', '26942', '--metrics-port', '26943'];
  if (words.includes('--api-port')) return [];
  return words[0] === 'state' || words[0] === 'data' ? ['--api', 'http://127.0.0.1:26942'] : [];
}

/** Copies a file between computers, as the page tells the reader to. */
function carry(from: string, to: string): void {
  copyFileSync(join(place.directory, from), join(place.directory, to));
}

type Shown = Pick<Ended, 'exitCode' | 'err'> & { readonly out: string };

/** Matches the commands that use only files, not the network. */
const offline = /^(node init|genesis new|verify) /;

/** Runs a command on a computer, or in this process if the command does not use the network. */
async function runOn(machine: string, words: readonly string[]): Promise<Shown> {
  const { directory, environment } = options(machine);
  if (offline.test(words.join(' ')))
    return runWords([nodeInit, genesisNew, verify], [...words], { directory, environment });
  const ended = await anwansi(words, options(machine));
  return { ...ended, out: Buffer.from(ended.out).toString() };
}

async function runStep(step: Step): Promise<Shown | null> {
  const words = wordsOf(step);
  if (words[0] === 'genesis') {
    for (const name of ['b0', 'b1']) carry(`b/${name}/validator.json`, `a/${name}.json`);
    words.push('--epoch', '8s', '--least-bond', '1000'); // As on the joining page, but faster.
  }
  if (!step.running) return runOn(step.machine, words);
  const started = startAnwansi(words, options(step.machine));
  nodes.push(started);
  await started.says('listening');
  return null;
}

const outcomes = new Map<Step, Shown>();

beforeAll(async () => {
  for (const step of steps) {
    const ended = await runStep(step);
    if (ended === null) continue;
    outcomes.set(step, ended);
    if (step.line.includes('genesis new'))
      for (const file of ['genesis.cbor', 'trust.json']) carry(`a/${file}`, `b/${file}`);
    if (ended.exitCode !== 0) break;
  }
});
afterAll(async () => {
  for (const { child } of nodes) child.kill('SIGTERM');
  await Promise.all(nodes.map(({ ended }) => ended));
  cable.remove();
  place.remove();
});

describe('the walk-through', () => {
  test('has all its commands on the page', () => {
    expect(steps.length).toBeGreaterThanOrEqual(18);
    expect(steps.filter(({ running }) => running)).toHaveLength(4);
  });

  test.each(steps.filter(({ running }) => !running))('$machine: $line', (step) => {
    const ended = outcomes.get(step);
    expect(ended, 'a step before it failed').toBeDefined();
    const shown = `${ended!.err}\n${ended!.out}`;
    expect(ended!.exitCode, shown).toBe(0);
    if (step.line.includes('verify')) expect(shown).toMatch(/^VERIFIED /m);
  });
});

test('a blob uploaded on one computer can be downloaded on another', async () => {
  const step = steps.find(({ line }) => line.includes('data put'))!;
  const cid = /\b(b[a-z2-7]{58})\b/.exec(outcomes.get(step)!.out)?.[1];
  const words = ['data', 'get', cid!, '--out', 'got.json'];
  const ended = await anwansi(words, options('a'));
  expect(ended.exitCode, ended.err).toBe(0);
  const [got, put] = ['a/got.json', 'b/trust.json'].map((file) =>
    readFileSync(join(place.directory, file)),
  );
  expect(got).toEqual(put);
});

test('a new node joins using only the printed command', async () => {
  const { child } = nodes[0]!;
  expect(child.exitCode).toBeNull();
  const ready = nodes[0]!.out();
  const line = /join: (anwansi node start .*)$/m.exec(ready)?.[1];
  expect(line, ready).toBeDefined();
  const machine = options('c');
  carry('a/genesis.cbor', 'c/genesis.cbor');
  const made = await runOn('c', ['node', 'init', '--data-dir', 'joined']);
  expect(made.exitCode, made.err).toBe(0);
  const free = ['--listen', `${cable.address('c')}:0`, '--api-port', '0', '--metrics-port', '0'];
  const joined = startAnwansi(
    [...wordsOf({ line: line!, machine: 'a' }), '--data-dir', 'joined', ...free],
    machine,
  );
  nodes.push(joined);
  await joined.says('"msg":"final"');
  // The node hears from all four seats, although the command named only one peer.
  await joined.says('"seatsHeard":4');
  joined.child.kill('SIGTERM');
  await joined.ended;
});

test('an observer becomes a validator, is replaced after a loss, and leaves', async ({ skip }) => {
  if (!cable.real)
    skip('network namespaces need root and iproute2; seats.whole.test.ts does without');
  const unused = new Set(
    [...seatsPage.matchAll(/^```sh seats\n([\s\S]*?)\n```$/gm)].flatMap(([, block]) =>
      block!.split('\n'),
    ),
  );
  const lines = [...unused];
  const ofPage = (command: string): string => {
    const line = lines.find((one) => one.startsWith(`anwansi node ${command}`))!;
    unused.delete(line);
    return line;
  };
  const on = async (machine: string, line: string) => {
    const { exitCode, out, err } = await runOn(machine, [...wordsOf({ line, machine }), '--json']);
    expect(exitCode, `${line}: ${err}${out}`).toBe(0);
    return JSON.parse(out).data;
  };
  const ownerKey = `${randomBytes(32).toString('hex')}\n`;
  const setUp = async (machine: string): Promise<Started> => {
    writeFileSync(join(options(machine).directory, 'owner.key'), ownerKey, { mode: 0o600 });
    carry('a/genesis.cbor', `${machine}/genesis.cbor`);
    const made = await anwansi(wordsOf({ line: ofPage('init'), machine }), options(machine));
    expect(made.exitCode, made.err).toBe(0);
    await runStep({ machine, line: ofPage('start'), running: true });
    await nodes.at(-1)!.says('no seat yet');
    return nodes.at(-1)!;
  };
  const lost = await setUp('c');
  const { key: owner } = await on('c', 'anwansi account show --key-file owner.key');
  await on('a', `anwansi account send --to ${owner} --tokens 1100 --key-file a0/keys/seat.key`);
  await on('c', ofPage('offer').replace('2f…', owner));
  await on('c', ofPage('join'));
  const spare = await setUp('d');
  await lost.says('this node votes with its seat');
  await on('d', ofPage('rekey'));
  lost.child.kill('SIGKILL');
  await spare.says('this node votes with its seat');
  await on('d', ofPage('leave'));
  await on('a', `${ofPage('entrust').replace('2f…', owner)} --data-dir a0`);
  await spare.says('the seat has ended');
  const epoch: EpochView = (await on('d', ofPage('status'))).epoch;
  expect(epoch.seats.map((seat) => seat.owner === owner)).toEqual([true, false, false, false]);
  expect([...unused]).toEqual([]);
  // Verify the first receipt with the trust file that a node has since renewed.
  const { renewed } = JSON.parse(readFileSync(join(place.directory, 'a/a0/trust.json'), 'utf8'));
  expect(renewed.changes.length).toBeGreaterThanOrEqual(2);
  await on('a', 'anwansi verify primes.receipt --trust a0/trust.json');
});
