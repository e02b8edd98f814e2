// Goal: an upgrade of libp2p cannot change or remove unnoticed what our patches depend on.
// Method: pin a hash of each function's source, and remove members from the library's classes. This needs
// a fresh process, because the first connection patches the class of byte lists.
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import {
  librarySamples,
  memberAt,
} from '../../../../node/validator/network/patches/library-check.ts';
import {
  patch,
  patchedMembers,
  usedMembers,
} from '../../../../node/validator/network/patches/patches.ts';
import { projectFiles } from '../../../support/project-files.ts';
import { ours } from './hosts.ts';

const samples = await librarySamples();
const textOf = (path: string): string =>
  readFileSync(new URL(`../../../../${path}`, import.meta.url), 'utf8');

test('no function that a patch depends on has changed', () => {
  const hashes = [...patchedMembers, ...usedMembers].flatMap((path) => {
    const member = memberAt(samples, path);
    if (typeof member !== 'function') return [];
    expect(`${member}`, `${path} has a source`).not.toContain('[native code]');
    return `${hash('sha256', `${member}`).slice(0, 16)} ${path}`;
  });
  // Read the change and adapt its patch. Then run this file with `--update`.
  return expect(`${hashes.join('\n')}\n`).toMatchFileSnapshot('library-functions.txt');
});

test('all layers share the class of byte lists, which is patched only once', () => {
  const lists = ['connection.muxer.decoder.buffer', 'secured.decoder.buffer', 'stream.readBuffer'];
  for (const list of lists)
    expect(memberAt(samples, `${list}.consume`), list).toBe(
      memberAt(samples, 'connection.maConn.readBuffer.consume'),
    );
});

/** Deletes a method from the class that defines it, until the end of the test. */
function removeMethod(path: string): void {
  const at = path.lastIndexOf('.');
  const name = path.slice(at + 1);
  let owner = memberAt(samples, path.slice(0, at)) as object;
  while (!Object.hasOwn(owner, name)) owner = Object.getPrototypeOf(owner);
  const descriptor = Object.getOwnPropertyDescriptor(owner, name)!;
  onTestFinished(() => void Object.defineProperty(owner, name, descriptor));
  Reflect.deleteProperty(owner, name);
}

test.each([
  'gossip.pipePeerReadStream',
  'connection.muxer.decoder.readFrame',
  'connection.muxer.sendPing',
  'kademlia.network._writeReadMessage',
])('a node refuses to start without %s', async (path) => {
  await ours('the twin');
  removeMethod(path);
  await expect(ours('node')).rejects.toMatchObject({
    code: 'NETWORK_LIBRARY_CHANGED',
    message: expect.stringContaining(`lacks ${path},`),
  });
});

test('a node refuses to start if the check itself needs the missing member', async () => {
  removeMethod('connection.muxer._newStream');
  await expect(ours('node')).rejects.toMatchObject({ code: 'NETWORK_LIBRARY_CHANGED' });
});

test('a missing function is never patched in', () => {
  expect(() => patch({} as { send: () => void }, 'send', (send) => send)).toThrow('send');
});

test('the overview explains each patched function', () => {
  const [overview] = textOf('node/validator/network/patches/patches.ts').split('*/');
  for (const path of patchedMembers) expect(overview).toContain(`\`${path.split('.').at(-1)}\``);
});

test('no file of the network replaces a function by assignment, or patches outside of patches/', () => {
  const assignment = /^ *[\w.]+\.\w+ = (async )?(\([^()]*\) =>|function\b)/m;
  expect('  stream.onData = (data) => {', 'the twin').toMatch(assignment);
  const faulty = projectFiles('node/validator/network/**/*.ts').filter(
    (path) =>
      assignment.test(textOf(path)) ||
      (!path.includes('/patches/') && textOf(path).includes("/patches.ts'")),
  );
  expect(faulty).toEqual([]);
});
