// Goal: with a real ssh-agent and no key file, an owner creates a table, writes to it and approves a
// change. An agent that cannot sign gives a clear error.
// Method: start an agent, follow the manual in a terminal, delete the key's file, and run commands on a
// network. Servers of the test play broken agents.
// Needs: ssh
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { agentKeys, agentSocket } from '../../node/cli/account/ssh-agent.ts';
import { allCommands } from '../../node/cli/commands.ts';
import { hex } from '../../protocol/bytes.ts';
import { runWords } from '../support/cli/command-line.ts';
import { codeBlock } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';
import { startTestNetwork, type TestNetwork } from '../support/nodes/test-network.ts';
import { until } from '../support/until.ts';

const terminal = new Terminal();
afterAll(terminal.close);
const { directory, temporary } = terminal.place;
const socket = join(temporary, 'agent');
terminal.env.SSH_AUTH_SOCK = socket;
const lacksAgent = !process.env.CI && spawnSync('ssh', ['-V']).error !== undefined;

async function run(line: string, exitCode = 0, variables: Record<string, string> = {}) {
  const environment = { ...(terminal.env as Record<string, string>), ...variables };
  const ended = await runWords(await allCommands(), line.split(' '), { directory, environment });
  expect(ended.exitCode, `${line}\n${ended.err}`).toBe(exitCode);
  return ended;
}

/** The error of `account key` for a key that cannot be used. */
async function refusal(name: string, variables?: Record<string, string>): Promise<string> {
  const { err } = await run(`account key --key-file ssh-agent:${name}`, 7, variables);
  expect(err).toContain('ACCOUNT_SIGNER_FAILED');
  return err;
}

const addKey = (name: string, type: string, flags = '') =>
  terminal.run(`ssh-keygen -t ${type} -N '' -C ${name} -f ${name} && ssh-add ${flags} ${name}`);

// It needs Debian's package openssh-client. In CI it fails without it.
describe.skipIf(lacksAgent)('with a real agent', () => {
  const asOwner = '--key-file ssh-agent:owner';
  let network: TestNetwork;
  let owner = '';
  beforeAll(async () => {
    // The agent denies every use of a key that needs confirmation.
    terminal.start(`env SSH_ASKPASS=false SSH_ASKPASS_REQUIRE=force ssh-agent -D -a '${socket}'`);
    await until('the agent listens', () => existsSync(socket));
    network = await startTestNetwork();
    terminal.env.ANWANSI_API = network.url;
  });
  afterAll(() => network?.stop());

  test('an empty agent is reported', async () => {
    expect(await refusal('')).toContain('has no keys');
  });

  test('an owner creates a table, writes to it and approves a change', async () => {
    terminal.adapt = (text) => text.replace('ssh-keygen -t', "ssh-keygen -N '' -t");
    await terminal.paste(codeBlock('docs/operating/keys-and-backup.md', 'sh', 'ssh-add'));
    terminal.adapt = (text) => text;
    await terminal.run('rm owner.ssh');
    owner = terminal.find('account key').out.trim();
    await run(`account send --to ${owner} --tokens 1000000000`);

    terminal.save('rows.csv', 'id,cents\na,100\nb,0\n');
    terminal.save('pay.jsonl', '{"key":"a","message":{"to":"b","cents":30}}');
    await run(
      `table create bank --from rows.csv --key id --owners ${owner} dev1 --threshold 2 ${asOwner}`,
    );
    await run('table apply bank pay.jsonl', 0, { ANWANSI_KEY_FILE: 'ssh-agent:' });
    expect((await run(`table get bank b ${asOwner}`)).out).toContain('"cents":30');

    const change = `table configure ${owner}/bank --writers anybody`;
    expect((await run(`${change} --account dev1`)).out).toContain('approval 1 of 2');
    expect((await run(`${change} ${asOwner}`)).out).toMatch(/writers +anybody/);
  });

  test('the owner pays for a job', async () => {
    const { out } = await run(`run primes --params {"from":0,"to":100} ${asOwner}`);
    expect(out.trim()).toBe('25');
  });

  test('what needs a seed says so', async () => {
    expect((await run(`machine seal disk {} --as x ${asOwner}`, 2)).err).toContain('has no seed');
    expect((await run(`account new ${asOwner}`, 2)).err).toContain('ssh-keygen');
  });

  test('a key is named by its comment, its fingerprint or its public key', async () => {
    await addKey('nist', 'ecdsa');
    expect((await run('account key --key-file ssh-agent:')).out.trim()).toBe(owner);
    expect(await refusal('nist')).toContain('has the type ecdsa-sha2-nistp256');
    await addKey('second', 'ed25519');
    expect(await refusal('')).toContain('2 keys');
    const [, fingerprint] = (await terminal.run('ssh-keygen -lf owner.ssh.pub')).out.split(' ');
    expect(await refusal('nobody')).toContain(`--key-file ssh-agent:${fingerprint}`);
    for (const name of [fingerprint, owner])
      expect((await run(`account key --key-file ssh-agent:${name}`)).out.trim()).toBe(owner);
  });

  test('a public key can have any of its usual forms', async () => {
    const line = readFileSync(terminal.at('owner.ssh.pub'), 'utf8');
    const [type, base64] = line.split(' ') as [string, string];
    const forms = [
      line,
      base64,
      `${type} ${base64}\r\n`,
      // This is the comment of another key.
      `${type} ${base64} second`,
      `restrict ${line}`,
      owner.toUpperCase(),
      `0x${owner}`,
    ];
    for (const form of forms)
      expect(hex((await agentKeys(form, socket)).publicKey), form).toBe(owner);
    for (const other of [type, `${type} ${base64.slice(0, -1)} owner`, ' '])
      await expect(agentKeys(other, socket), other).rejects.toThrow('has no key');
    const nist = readFileSync(terminal.at('nist.pub'), 'utf8');
    await expect(agentKeys(nist, socket)).rejects.toThrow('has the type ecdsa');
  });

  test('a refusal says that nothing was written', async () => {
    await addKey('guarded', 'ed25519', '-c');
    const { err } = await run('account send --to dev1 --tokens 1 --key-file ssh-agent:guarded', 7);
    expect(err).toMatch(/ACCOUNT_SIGNER_FAILED.*ssh-agent refused/s);
    expect(err).toContain('The write was not applied');
  });

  test('a locked agent is reported', async () => {
    terminal.save('password', '#!/bin/sh\necho secret\n');
    await terminal.run(
      'chmod +x password && SSH_ASKPASS=./password SSH_ASKPASS_REQUIRE=force ssh-add -x',
    );
    expect(await refusal('owner')).toContain('is locked');
  });
});

test('a missing agent is reported', async () => {
  expect(await refusal('', { SSH_AUTH_SOCK: '' })).toContain('SSH_AUTH_SOCK is not set');
  expect(await refusal('', { SSH_AUTH_SOCK: join(temporary, 'none') })).toContain('ENOENT');
});

test('only Windows has a default agent', () => {
  expect(agentSocket({}, 'win32')).toBe('\\\\.\\pipe\\openssh-ssh-agent');
  expect(agentSocket({ SSH_AUTH_SOCK: 'mine' }, 'win32')).toBe('mine');
  expect(agentSocket({}, 'darwin')).toBeUndefined();
});

test.each([
  ['00', 'closed the connection'],
  ['0000000105', 'refused'],
  ['ffffffff', 'too long'],
  ['000000050cffffffff', 'malformed'],
])('the reply %s is rejected: %s', async (reply, reason) => {
  const path = join(temporary, reply);
  const server = createServer((peer) => peer.once('data', () => peer.end(reply, 'hex')));
  onTestFinished(() => void server.close());
  await once(server.listen(path), 'listening');
  await expect(agentKeys('', path)).rejects.toThrow(reason);
});
