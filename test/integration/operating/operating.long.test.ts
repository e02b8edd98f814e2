// Goal: every command in docs/operating/first-network.md and joining-and-leaving.md works as described.
// Method: give each computer a network namespace and a home folder, and run the shell blocks of the pages
// through the real command line.
// Needs: namespaces

import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import type { EpochView } from '../../../node/client/http/http.ts';
import {
  anwansi,
  newPlace,
  type Started,
  startAnwansi,
} from '../../support/cli/anwansi-process.ts';
import { blocksOf, commandsOf, parseCommands, wordsOf } from '../../support/manual/page.ts';
import { layCable } from '../../support/network/namespaces.ts';

/** The label of a block names its computers, and says whether its command keeps running. */
const steps = blocksOf('docs/operating/first-network.md').flatMap(({ language, label, text }) => {
  const [machines = '', running] = language === 'sh' ? label.split(' ') : [];
  return [...machines].flatMap((machine) =>
    parseCommands(text).map(({ text: line }) => ({ machine, running, line })),
  );
});

const place = newPlace();
const cable = layCable([...'abcdef']);
const nodes = new Map<string, Started>();
const path = (...parts: string[]) => join(place.directory, ...parts);

function options(machine: string) {
  const directory = path(machine);
  const homes = ['DATA', 'CONFIG', 'STATE'].map((name) => [
    `XDG_${name}_HOME`,
    path(machine, name),
  ]);
  const environment = { ANWANSI_DATA_DIR: '', ...Object.fromEntries(homes) };
  return { place, directory, environment, wrapper: cable.wrapper(machine) };
}

async function on(machine: string, line: string) {
  const { exitCode, out, err } = await anwansi(
    [...wordsOf(line, path()), '--json'],
    options(machine),
  );
  expect(exitCode, `${line}: ${err}${Buffer.from(out)}`).toBe(0);
  return JSON.parse(Buffer.from(out).toString()).data;
}

async function stop(machine: string): Promise<void> {
  nodes.get(machine)?.child.kill('SIGTERM');
  await nodes.get(machine)?.ended;
}

async function start(machine: string, line: string): Promise<Started> {
  await stop(machine);
  const started = startAnwansi(wordsOf(line, path()), options(machine));
  nodes.set(machine, started);
  await expect.poll(started.out, { timeout: 120_000 }).toContain('ready network');
  return started;
}

afterAll(async () => {
  await Promise.all([...nodes.keys()].map(stop));
  cable.remove();
  place.remove();
});

// Network namespaces need root and iproute2.
describe.skipIf(!cable.real)('the manual', () => {
  /** The output of each command, by its computer and its first two words. */
  const shown: Record<string, Record<string, string>> = {};

  test('sets up a first network', async () => {
    for (const machine of 'abcdef') mkdirSync(path(machine));
    writeFileSync(path('b/payroll.csv'), 'dept,pay\nsales,10\nsales,20\n');
    for (const { machine, running, line } of steps) {
      const command = wordsOf(line, path()).slice(0, 2).join(' ');
      const owned = line.replace('OWNER', () => shown[`${machine} account new`]!.key!);
      if (running) await start(machine, line);
      else if (command !== 'genesis new') shown[`${machine} ${command}`] = await on(machine, owned);
      else {
        for (const one of 'abcd')
          copyFileSync(shown[`${one} node init`]!.validator!, path(`a/${one}.json`));
        const filled = line.replace(
          /KEY_(\w)/g,
          (_, one) => shown[`${one.toLowerCase()} account new`]!.key!,
        );
        await on(machine, `${filled} --epoch 8s`);
        for (const one of 'bcdef')
          for (const file of ['genesis.cbor', 'trust.json'])
            copyFileSync(path('a', file), path(one, file));
      }
    }
    expect([...nodes.keys()]).toEqual([...'abcd']);
    const { seats }: EpochView = (await on('a', 'anwansi node status')).epoch;
    expect(seats.map(({ owner }) => owner)).toEqual(
      [...'abcd'].map((one) => shown[`${one} account new`]!.key),
    );
    expect(shown['b job forget']).toMatchObject({ confirmed: true });
    expect(shown['b verify pay.receipt']).toMatchObject({ verdict: 'verified' });
  });

  test('shares a file with another computer', async () => {
    await on('a', `anwansi data get ${shown['c data put']!.cid} --out got.json`);
    expect(readFileSync(path('a/got.json'))).toEqual(readFileSync(path('c/trust.json')));
  });

  test('adds a validator, replaces it after a loss, and removes it', async () => {
    const lines = commandsOf('docs/operating/joining-and-leaving.md', 'seats').map(
      ({ text }) => text,
    );
    const unused = new Set(lines);
    const ofPage = (command: string): string => {
      const line = lines.find((one) => one.startsWith(`anwansi node ${command}`))!;
      unused.delete(line);
      return line;
    };
    const { key: owner } = await on('e', 'anwansi account new --key-file owner.key');
    copyFileSync(path('e/owner.key'), path('f/owner.key'));
    await on('a', `anwansi account send --to ${owner} --tokens 1100 --key-file jobs.key`);

    const { publicKey } = await on('e', ofPage('init'));
    // The command that a node prints is enough to hear from all four seats.
    const lost = await start('e', /join: (.*)$/m.exec(nodes.get('a')!.out())![1]!);
    await lost.says('a new validator must be admitted');
    for (const machine of 'abc')
      await on(machine, `anwansi node admit ${publicKey} --key-file owner.key`);
    await lost.says('"seatsHeard":4');
    await on('e', ofPage('offer').replace('2f…', owner));
    await on('e', ofPage('join'));
    await lost.says('this node votes with its seat');

    const { peerId } = await on('f', ofPage('init'));
    writeFileSync(shown['a node init']!.config!, `[network]\nguests = ["${peerId}"]\n`);
    await start('a', 'anwansi node start');
    const spare = await start('f', ofPage('start'));
    await spare.says('"seatsHeard":5');
    await on('f', ofPage('rekey'));
    lost.child.kill('SIGKILL');
    await spare.says('this node votes with its seat');
    await on('f', ofPage('leave'));
    await on('a', `${ofPage('entrust').replace('2f…', owner)} --key-file owner.key`);
    await spare.says('the seat has ended');
    const epoch: EpochView = (await on('a', ofPage('status'))).epoch;
    expect(epoch.seats.map((seat) => seat.owner === owner)).toEqual([true, false, false, false]);
    expect([...unused]).toEqual([]);

    const renewed = join(dirname(shown['b node init']!.validator!), 'trust.json');
    expect(JSON.parse(readFileSync(renewed, 'utf8')).renewed.changes.length).toBeGreaterThanOrEqual(
      2,
    );
    await on('b', `anwansi verify pay.receipt --trust ${renewed}`);
  });
});
