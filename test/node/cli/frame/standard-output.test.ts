// Goal: a command that streams stops at the first write that fails, and only a server keeps running.
// Method: a real process, whose output is a full device, a closed pipe or a file of limited size.
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { newPlace, packageRoot } from '../../../support/cli/anwansi-process.ts';

const place = newPlace();
afterAll(place.remove);
const frame = JSON.stringify(join(packageRoot, 'node/cli/frame'));
writeFileSync(
  join(place.directory, 'stream.mjs'),
  `const { runProcess } = await import(${frame} + '/frame.ts');
   const { defineCommand } = await import(${frame} + '/command.ts');
   const [count, spec] = JSON.parse(process.env.STREAM);
   const stream = defineCommand({ name: 'stream', summary: 'Stream.', examples: [], ...spec,
     run: async ({ output, signal }) => {
       let sent = 0;
       for (; sent < count && !signal.aborted; sent++) output.event(null, 'x'.repeat(299));
       output.note('sent ' + sent);
     } });
   await runProcess({ version: '0', summary: 'A test.', commands: [stream] }, '/');`,
);

/** Runs a shell script in which `stream` prints `count` lines of 300 bytes. */
function run(script: string, count: number, spec: object = {}): string {
  const stream = `stream() { "$NODE" --no-warnings stream.mjs stream; echo "exit $?" >&2; }`;
  const env = { ...process.env, NODE: process.execPath, STREAM: JSON.stringify([count, spec]) };
  const options = { cwd: place.directory, env, encoding: 'utf8' } as const;
  return spawnSync('sh', ['-c', `${stream}; ${script}`], options).stderr;
}

test('a line that fits only in part stops the command, which says so once', () => {
  // The limit is in blocks of 512 bytes.
  const err = run('ulimit -f 1; stream >> feed', 5);
  expect(err).toMatch(/^sent 2\nerror OUTPUT_UNWRITABLE .* maximum file size\n.*\nexit 2\n$/);
  expect(readFileSync(join(place.directory, 'feed'))).toHaveLength(512);
});

test('all lines are written if they fit', () => {
  expect(run('stream > whole', 5)).toBe('sent 5\nexit 0\n');
  expect(readFileSync(join(place.directory, 'whole'))).toHaveLength(1_500);
});

test('a command that runs until it is stopped fails if its output is full or closed', () => {
  const spec = { stopMsMax: 60_000 };
  expect(run('stream > /dev/full', 5, spec)).toMatch(/^sent 1\n.*no space.*exit 2\n$/s);
  const closed = 'mkfifo pipe; exec 3<> pipe 4> pipe 3<&-; stream >&4';
  expect(run(closed, 5, spec)).toMatch(/^sent 1\n.*exit 141\n$/s);
});

test('a server keeps running, and reports the loss when it ends', () => {
  const err = run('stream > /dev/full', 5, { stopMsMax: 60_000, isServer: true });
  expect(err).toMatch(/^sent 5\nerror OUTPUT_UNWRITABLE .*exit 2\n$/s);
});
