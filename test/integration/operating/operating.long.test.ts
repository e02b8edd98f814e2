// Goal: the network of docs/guides/consortium.md, and every command of joining-and-leaving.md, work across computers.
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
import {
  blocksOf,
  codeBlock,
  commandsOf,
  parseCommands,
  wordsOf,
} from '../../support/manual/page.ts';
import { layCable } from '../../support/network/namespaces.ts';

const blocks = blocksOf('docs/guides/consortium.md');
/** The guide's own test follows the rest, on one computer. */
const setup = blocks.slice(
  0,
  blocks.findIndex(({ text }) => text.startsWith('export ')),
);
/** The label of a block names its computers, and says whether its command keeps running. */
const steps = setup.flatMap(({ language, label, text }) => {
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
  /** The output of each command, by its computer and its first two words, or the key file that it creates. */
  const shown: Record<string, Record<string, string>> = {};

  test('sets up a first network', async () => {
    for (const machine of 'abcdef') mkdirSync(path(machine));
    const keyOf = (machine: string, kind: string): string =>
      shown[`${machine.toLowerCase()} ${kind === 'KEY' ? 'jobs' : 'owner'}.key`]!.key!;
    for (const { machine, running, line } of steps) {
      const filled = line
        .replace('OWN_OWNER', `OWNER_${machine}`)
        .replace(/(KEY|OWNER)_(\w)/g, (_, kind, one) => keyOf(one, kind));
      const words = wordsOf(filled, path());
      const command = line.includes('account new') ? words.at(-1) : words.slice(0, 2).join(' ');
      if (running) await start(machine, line);
      else if (command !== 'genesis new')
        shown[`${machine} ${command}`] = await on(machine, filled);
      else {
        for (const one of 'abcd')
          copyFileSync(shown[`${one} node init`]!.validator!, path(`a/${one}.json`));
        await on(machine, `${filled} --epoch 8s`);
        for (const one of 'bcdef')
          for (const file of ['genesis.cbor', 'trust.json'])
            copyFileSync(path('a', file), path(one, file));
      }
    }
    expect([...nodes.keys()]).toEqual([...'abcd']);
    const { seats }: EpochView = (await on('a', 'anwansi node status')).epoch;
    expect(seats.map(({ owner }) => owner)).toEqual([...'abcd'].map((one) => keyOf(one, 'OWNER')));
  });

  test('runs a query, deletes its data, and proves an entry of the state', async () => {
    writeFileSync(path('b/payroll.csv'), 'dept,pay\nsales,10\nsales,20\n');
    const query = `"select dept, avg(pay) from 'payroll.csv' group by 1"`;
    await on('b', `anwansi sql ${query} --key-file jobs.key --receipt pay.receipt`);
    await on('b', 'anwansi node duties');
    const forget = codeBlock('docs/operating/deleting-data.md', 'sh', 'job forget');
    expect(await on('b', forget)).toMatchObject({ confirmed: true });
    await on('b', 'anwansi state get open --proof open.proof');
    for (const file of ['pay.receipt', 'open.proof'])
      expect(await on('b', `anwansi verify ${file} --trust trust.json`)).toMatchObject({
        verdict: 'verified',
      });
  });

  test('shares a file with another computer', async () => {
    const { cid } = await on('c', 'anwansi data put trust.json');
    await on('a', `anwansi data get ${cid} --out got.json`);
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
