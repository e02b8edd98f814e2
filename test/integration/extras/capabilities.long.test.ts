// Goal: docs/extras/capabilities.md works as written, and a machine is notified when a peer leaves and
// returns.
// Method: use the command line and the client against four real processes, and kill one of them.
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { nativeKeys } from '../../../node/base/crypto.ts';
import { addressCommands } from '../../../node/cli/account/address.ts';
import { machineCommands } from '../../../node/cli/machine/machine.ts';
import { machineSeal } from '../../../node/cli/machine/seal.ts';
import { programBuild, programTest } from '../../../node/cli/program/program.ts';
import {
  type Delivery,
  findAddress,
  openAccount,
  publishAddress,
} from '../../../node/client/index.ts';
import { parseInvitation } from '../../../node/client/machines/invitation.ts';
import { peerWatch } from '../../../node/client/machines/peer-watch.ts';
import { endpointOf } from '../../../node/program/machine.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { emptyUpdate, jsonValue } from '../../../protocol/machine/value.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { newPlace, packageRoot } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { commandsOf, wordsOf } from '../../support/manual/page.ts';
import { type Fleet, startFleet } from '../../support/nodes/process-network.ts';

const slow = { timeout: 400_000 };
const place = newPlace();
let fleet: Fleet;
beforeAll(async () => {
  fleet = await startFleet(4, { rules: defaultRules });
});
afterAll(async () => {
  await fleet?.remove();
  place.remove();
});
const commands = [...addressCommands, ...machineCommands, machineSeal, programBuild, programTest];
const run = (words: string[], input = '') =>
  runWords(commands, words, {
    directory: place.directory,
    stdin: () => ReadableStream.from([utf8(input)]),
  });
const accountOf = (index: number, signal?: AbortSignal) =>
  openAccount({ node: fleet.client(0), keys: devAccount(index), signal });

test('each command on the page prints what its comment says', async () => {
  const lines = commandsOf('docs/extras/capabilities.md');
  expect(lines.length).toBeGreaterThan(20);
  cpSync(join(packageRoot, 'programs/machines/lookout'), join(place.directory, 'lookout'), {
    recursive: true,
  });
  const beside = [];
  let saved = '';
  for (const { text: line, comment: told } of lines) {
    const [text = '', redirect = ''] = line.split(/( [<>] \S+| &)$/);
    const words = wordsOf(text, place.directory);
    // Look up records at a different node from the one that published them.
    const { url } = fleet.client(words[1] === 'find' ? 1 : 0);
    const running = run(words[0] === 'program' ? words : [...words, '--api', url], saved);
    if (redirect === ' &') {
      beside.push(running);
      continue;
    }
    const { exitCode, out, err } = await running;
    const fails = told.startsWith('error');
    expect(exitCode !== 0, `${text}\n${err}`).toBe(fails);
    expect(fails ? err : out, text).toContain(told);
    if (redirect.startsWith(' >')) saved = out;
  }
  expect(await Promise.all(beside)).toMatchObject([{ exitCode: 0 }]);
  expect(readFileSync(join(place.directory, 'notes/salaries.txt'), 'utf8')).toBe('42');
  const held = await fleet.client(1).entries(devAccount(1).publicKey);
  expect(JSON.stringify(held)).toContain('sealed ');
  expect(JSON.stringify(held)).not.toContain('salaries');
  expect((await run(['program', 'test', './lookout'])).exitCode).toBe(0);
});

test('an invitation delivers its capability, linear or not, unless it was revoked', async () => {
  const [giver, stranger, guest] = await Promise.all([accountOf(4), accountOf(5), accountOf(6)]);
  const note = { ...endpointOf(giver.address, 'note'), use: 'linear' as const };
  await giver.update({
    ...emptyUpdate,
    writes: [{ key: 'note', value: jsonValue(null, [note]) }],
  });
  const text = await giver.invite('note');
  expect(text).toMatch(/\.linear$/);
  expect(await giver.entry('note')).toBeNull();
  await expect(guest.send(text, 'hello')).rejects.toThrow('accept it first');
  await guest.redeem(text, 'note');
  expect((await guest.entry('note'))!.value.capabilities).toEqual([note]);

  // A capability that a stranger sends to the invitation's account is not mistaken for the original.
  await stranger.give(hex(giver.address), nativeKeys(parseInvitation(text).seed).publicKey);
  await expect(guest.redeem(text, 'again')).rejects.toThrow('was already used');

  const copy = await giver.invite('clock');
  await giver.revoke('clock', nativeKeys(parseInvitation(copy).seed).publicKey);
  await expect(guest.redeem(copy, 'copy')).rejects.toMatchObject({ code: 'CAPABILITY_REVOKED' });
});

test('a restarted adapter with no state unseals its own contexts and skips the others', async () => {
  const [owner, holder] = await Promise.all([accountOf(7), accountOf(8)]);
  await Promise.all(['web', 'mail'].map(owner.endpoint));
  await Promise.all(['web', 'mail'].map((name) => owner.seal(name, { route: name }, `${name}-1`)));
  await expect(owner.seal('web-1', {}, 'twice')).rejects.toThrow('not one of your endpoints');
  await owner.give('web-1', holder.address);
  await holder.accept((await fleet.client(0).inbox(holder.address)).data[0]!.key, ['web']);
  await owner.update({ ...emptyUpdate, writes: [{ key: 'web-1', value: null }] });
  const mail = owner.send('mail-1', 'hello');
  await expect
    .poll(async () => (await fleet.client(0).inbox(owner.address)).data.length, slow)
    .toBe(1);
  const web = holder.send('web', 'hello');
  const restarted = await accountOf(7);
  for (const name of ['web', 'mail'])
    await restarted.listen(name, ({ context }: Delivery) => [name, context], { count: 1 });
  expect(await web).toEqual(['web', { route: 'web' }]);
  expect(await mail).toEqual(['mail', { route: 'mail' }]);
});

test('a machine is notified when a peer leaves and returns, and the peer finds records again', async () => {
  const ending = new AbortController();
  const [account, adapting] = await Promise.all([accountOf(0), accountOf(0, ending.signal)]);
  const { adapter, hasChanged } = peerWatch(fleet.client(0));
  const listening = adapting.listen('peers', adapter, { hasChanged }).catch(() => undefined);
  const told = async () => (await account.ask('lookout', 'tell')).answer;
  const polling = { timeout: 120_000, interval: 1_000 };
  try {
    await expect.poll(told, polling).toEqual({ connected: 3, losses: 0 });
    await expect(account.send('peers', 'watch', [7])).rejects.toThrow('expected watch');
    await fleet.kill(3);
    const options = { keys: devAccount(9), places: ['wss://example.org/'] };
    const { address } = await publishAddress(fleet.client(1), options);
    await expect.poll(told, polling).toEqual({ connected: 2, losses: 1 });
    await fleet.start(3);
    await expect.poll(told, polling).toEqual({ connected: 3, losses: 1 });
    expect(await findAddress(fleet.client(3), address)).toMatchObject({ places: options.places });
  } finally {
    ending.abort();
    await listening;
  }
});
