// Goal: `node rekey` says when a founder's old key still owns the seat, and its advice works.
// Method: replace a founder's keys on a development network whose epoch does not end during the test.
import { afterAll, expect, test } from 'vitest';
import { allCommands } from '../../../../node/cli/commands.ts';
import { createClient } from '../../../../node/client/http/http.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { Terminal } from '../../../support/manual/terminal.ts';

const terminal = new Terminal();
afterAll(terminal.close);

async function run(line: string) {
  const ended = await runWords(await allCommands(), line.split(' '), terminal.place);
  expect(ended.exitCode, ended.err).toBe(0);
  return { ...ended, out: ended.out.trim() };
}

test('warns a founder, and not the owner to whom the seat was entrusted', async () => {
  const url = await terminal.startDev('--nodes 4 --epoch 1d --data-dir net');
  const pendingOwners = async () =>
    (await createClient({ url }).epoch()).seats
      .filter(({ joins }) => joins)
      .map(({ owner }) => owner);
  const oldKey = '--key-file net/node-3/keys/seat.key';
  const founder = (await run(`account key ${oldKey}`)).out;
  const owner = (await run('account new --key-file owner.key')).out;
  for (const key of [founder, owner])
    await run(`account send --to ${key} --tokens 9999 --api ${url}`);
  await run('node init --data-dir new');
  const rekey = `node rekey --data-dir new --api ${url}`;

  const { err } = await run(`${rekey} ${oldKey}`);
  expect(err).toContain('still owns the seat');
  expect(await pendingOwners()).toEqual([founder]);

  const [advice = ''] = /node entrust --seat \w+ --to /.exec(err) ?? [];
  await run(`${advice}${owner} ${oldKey} --api ${url}`);
  expect(await pendingOwners()).toEqual([]);
  expect((await run(`${rekey} --key-file owner.key`)).err).not.toContain('still owns');
  expect(await pendingOwners()).toEqual([owner]);
});
