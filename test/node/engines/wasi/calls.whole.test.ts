// Goal: the shim answers each WASI preview 1 call as the specification requires and a real system does.
// Method: hand-assembled commands that output the result of each call; tables of expected errors; seeded
// sequences of file calls, compared with Node's own WASI on a real folder.
import { closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { WASI } from 'node:wasi';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { engine } from '../../../../node/sandbox/executor/engine.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { rounds } from '../../../support/effort.ts';
import {
  callsGuest,
  far,
  type GuestJob,
  linked,
  out,
  resultOn,
  slotsOf,
  type WasiCall,
} from '../../../support/execution/wasi-guests.ts';

const errno = {
  ...{ ok: 0, badf: 8, exist: 20, fbig: 22, inval: 28, isdir: 31, nametoolong: 37, noent: 44 },
  ...{ nosys: 52, notdir: 54, notempty: 55, notsock: 57, notsup: 58, spipe: 70, notcapable: 76 },
};
const [create, directory, exclusive, truncate] = [1, 2, 4, 8];
const [read, write, both] = [2n, 64n, 66n];
const open = (path: string, how = 0, rights = read, flags = 0): WasiCall => [
  ...(['path_open', 3, 0, path, how, rights, 0n, flags, out] as const),
];

async function answers(calls: readonly WasiCall[], job: GuestJob = {}, item = 'input') {
  const files = [{ name: 'side/words', bytes: utf8('one two') }];
  return slotsOf(resultOn(await linked(callsGuest(calls), {}, files), [item], job));
}

const size = (slot: Buffer) => slot.readUInt32LE(out.at);
const got = (slot: Buffer) => slot.toString('latin1', far.at, far.at + size(slot));

type Expected = keyof typeof errno | ((slot: Buffer) => boolean);
const gives = (text: string) => (slot: Buffer) => got(slot) === text;
const word = (at: number, value: bigint) => (slot: Buffer) =>
  slot.readBigUInt64LE(out.at + at) === value;

const cases: Readonly<Record<string, readonly (readonly [WasiCall, Expected])[]>> = {
  'standard files': [
    [['fd_read', 0, { read: 3 }, out], gives('inp')],
    [['fd_pread', 0, { read: 9 }, 1n, out], gives('nput')],
    [['fd_write', 0, { write: 'x' }, out], 'badf'],
    [['fd_read', 1, { read: 1 }, out], 'badf'],
    [['fd_seek', 1, 0n, 1, out], 'spipe'],
    [['fd_pwrite', 1, { write: 'x' }, 0n, out], 'spipe'],
    [['fd_close', 1024], 'badf'],
    [open('dev/stdin'), 'ok'],
    [['fd_read', 4, { read: 9 }, out], gives('input')],
    [open('dev/null', create | truncate, both), 'ok'],
    [['fd_write', 5, { write: 'xy' }, out], word(0, 2n)],
    [['fd_pread', 5, { read: 9 }, 0n, out], 'spipe'],
    [['path_unlink_file', 3, 'dev/null'], 'notcapable'],
    [['path_remove_directory', 3, 'tmp'], 'notcapable'],
    [['path_rename', 3, 'tmp', 3, 'other'], 'notcapable'],
    [open('tmp/a', create, write), 'ok'],
  ],
  'the folder that is open at first': [
    [['fd_prestat_get', 3, out], word(0, 1n << 32n)],
    [['fd_prestat_dir_name', 3, out, 1], word(0, 47n)],
    [['fd_prestat_dir_name', 3, out, 0], 'nametoolong'],
    [['fd_prestat_get', 4, out], 'badf'],
    [['fd_read', 3, { read: 1 }, out], 'isdir'],
    [['fd_write', 3, { write: 'x' }, out], 'badf'],
    [['fd_tell', 3, out], 'badf'],
    [['fd_allocate', 3, 0n, 1n], 'badf'],
    [['fd_filestat_set_size', 3, 0n], 'inval'],
    [open('.', directory, both), 'isdir'],
    [open('.', directory), 'ok'],
    [['fd_renumber', 4, 3], 'ok'],
    [['fd_prestat_get', 3, out], 'badf'],
    [['fd_renumber', 3, 4], 'badf'],
  ],
  paths: [
    [open('side/.//../side///./words'), 'ok'],
    [open('/side/words'), 'notcapable'],
    [open('side/../../side'), 'notcapable'],
    [open('side/words\0'), 'inval'],
    [open('side/words/'), 'notdir'],
    [open('side/words', directory), 'notdir'],
    [open('side/words', create | exclusive), 'exist'],
    [open('none/a', create), 'noent'],
    [open('n'.repeat(256), create), 'nametoolong'],
    [['path_open', 4, 0, 'a', 0, 0n, 0n, 0, out], 'notdir'],
    [['path_unlink_file', 3, 'side'], 'isdir'],
    [['path_remove_directory', 3, 'side/'], 'notempty'],
    [['path_rename', 3, 'side', 3, 'side/in'], 'inval'],
    [['path_rename', 3, 'side/', 3, 'moved/'], 'ok'],
    [['path_unlink_file', 3, 'moved/words'], 'ok'],
    [['fd_read', 4, { read: 9 }, out], gives('one two')],
  ],
  'sizes, places, flags and times': [
    [open('side/words', 0, both, 1), 'ok'],
    [['fd_write', 4, { write: '!' }, out], 'ok'],
    [['fd_tell', 4, out], word(0, 8n)],
    [['fd_fdstat_get', 4, out], word(0, 0x1_0004n)],
    [['fd_fdstat_set_flags', 4, 0], 'ok'],
    [['fd_seek', 4, -9n, 1, out], 'inval'],
    [['fd_seek', 4, -5n, 2, out], word(0, 3n)],
    [['fd_write', 4, { write: '-' }, out], 'ok'],
    [['fd_filestat_set_size', 4, 5n], 'ok'],
    [['fd_allocate', 4, 2n, 4n], 'ok'],
    [['fd_pwrite', 4, { write: 'z' }, 7n, out], 'ok'],
    [['fd_pread', 4, { read: 20 }, 0n, out], gives('one-t\0\0z')],
    [['fd_pwrite', 4, { write: 'z' }, 1n << 40n, out], 'fbig'],
    [['fd_filestat_set_times', 4, 5n, 6n, 5], 'ok'],
    [['fd_filestat_get', 4, out], word(40, 5n)],
    [['path_filestat_set_times', 3, 0, 'side/words', 0n, 9n, 12], 'inval'],
    [['path_filestat_get', 3, 0, 'side/words', out], word(48, 6n)],
    [['fd_advise', 4, 0n, 1n, 0], 'ok'],
    [['fd_sync', 4], 'ok'],
    [['fd_datasync', 9], 'badf'],
  ],
  rights: [
    [open('a', create, write), 'ok'],
    [['fd_read', 4, { read: 1 }, out], 'badf'],
    [['fd_fdstat_set_rights', 4, both, 0n], 'notcapable'],
    [['fd_fdstat_set_rights', 4, 0n, 0n], 'ok'],
    [['fd_write', 4, { write: 'x' }, out], 'badf'],
    [['fd_fdstat_set_rights', 3, 0n, 0n], 'ok'],
    [open('a', truncate), 'notcapable'],
  ],
  'listing a folder': [
    [
      ['fd_readdir', 3, far, 180, 0n, out],
      (slot) => /^.{24}\..{24}\.\..{24}side$/s.test(got(slot)),
    ],
    [['fd_readdir', 3, far, 30, 0n, out], word(0, 30n)],
    [['fd_readdir', 3, far, 180, 2n, out], word(0, 28n)],
    [['fd_readdir', 0, far, 180, 0n, out], 'notdir'],
  ],
  'the clock': [
    [['clock_time_get', 0, 0n, out], word(0, 1_000_001_000n)],
    [['clock_time_get', 1, 0n, out], word(0, 1_000_002_000n)],
    [['clock_time_get', 9, 0n, out], 'inval'],
    [['clock_res_get', 1, out], word(0, 1000n)],
    [['poll_oneoff', far, far, 0, out], 'inval'],
    [['sched_yield'], 'ok'],
  ],
  'what is missing': [
    [['path_symlink', 'a', 3, 'b'], 'notsup'],
    [['path_link', 3, 0, 'side/words', 3, 'b'], 'notsup'],
    [['path_readlink', 3, 'side/words', far, 9, out], 'inval'],
    [['sock_shutdown', 1, 0], 'notsock'],
    [['sock_accept', 3, 0, out], 'nosys'],
  ],
};

test.each(Object.entries(cases))('calls return the expected results: %s', async (_name, steps) => {
  const slots = await answers(steps.map(([call]) => call));
  const wrong = steps.filter(([, expected], at) =>
    typeof expected === 'string'
      ? slots[at]![0] !== errno[expected]
      : slots[at]![0] !== 0 || !expected(slots[at]!),
  );
  expect(wrong.map(([call]) => call.map(String).join(' '))).toEqual([]);
});

test('a sleep advances the clock to the earliest timeout', async () => {
  const sleep = (tag: string, ns: string) => `${tag.padEnd(24, '\0')}${ns.padEnd(24, '\0')}`;
  // A string is passed together with its length, which here serves as the address of the events.
  const [polled, time] = await answers([
    ['poll_oneoff', sleep('a', '\x09') + sleep('b', '\x05'), 2, out],
    ['clock_time_get', 1, 0n, out],
  ]);
  expect([size(polled!), time!.readBigUInt64LE(out.at)]).toEqual([1, 1_000_001_005n]);
});

test('arguments and environment variables are passed unchanged', async () => {
  const args = ['guest', '', 'a "b"\\ ]\n\u0001é😀', '{}'];
  const slots = await answers(
    ['args', 'environ'].flatMap((name): WasiCall[] => [
      [`${name}_sizes_get`, far, out],
      [`${name}_get`, out, far],
    ]),
    { args, env: ['A=[1]'] },
  );
  const texts = (at: number) => slots[at + 1]!.toString('utf8', far.at, far.at + size(slots[at]!));
  expect([texts(0), texts(2)]).toEqual([`${args.join('\0')}\0`, 'A=[1]\0']);
});

test('a whole input file is available at its path, which replaces {} and {.}', async () => {
  const job = { args: ['guest', '{}', 'o/{.}.png'], paths: ['-d/a.b.jpg'] };
  const [sizes, args, , content] = await answers(
    [
      ['args_sizes_get', far, out],
      ['args_get', out, far],
      open('./-d/a.b.jpg'),
      ['fd_read', 4, { read: 9 }, out],
    ],
    job,
  );
  const given = args!.toString('utf8', far.at, far.at + size(sizes!));
  expect([given, got(content!)]).toEqual(['guest\0./-d/a.b.jpg\0o/-d/a.b.png\0', 'input']);
});

test('random bytes depend only on the item and the arguments', async () => {
  const drawn = async (job: GuestJob, item: string) =>
    (await answers([['random_get', out, 20]], job, item))[0]!.toString('hex');
  const all = [drawn({}, 'a'), drawn({}, 'a'), drawn({}, 'b'), drawn({ args: ['x'] }, 'a')];
  const [first, again, ...others] = await Promise.all(all);
  expect(again).toBe(first);
  expect(others).not.toContain(first);
});

const path = fc.constantFrom('a', 'b', 'd', 'd/a', 'd/e', 'd/e/a');
const fd = fc.constantFrom(4, 5);
const place = fc.bigInt({ min: 0n, max: 12n });
const content = fc.constantFrom('x', 'hello').map((text) => ({ write: text }));
const room = { read: 40 };
const opens = (name: string, how: number) => open(name, how, 0x60_0066n);
const anyCall = fc.oneof(
  fc.tuple(fc.constantFrom('path_create_directory', 'path_remove_directory'), fc.constant(3), path),
  path.map((name) => ['path_unlink_file', 3, name]),
  fc.tuple(path, path).map(([from, to]) => ['path_rename', 3, from, 3, to]),
  path.map((name) => ['path_filestat_get', 3, 0, name, far]),
  fc.tuple(path, fc.constantFrom(0, 1, 5, 9)).map(([name, how]) => opens(name, how)),
  fc.tuple(fd, content).map((given) => ['fd_write', ...given, out]),
  fc.tuple(fd, content, place).map((given) => ['fd_pwrite', ...given, out]),
  fd.map((one) => ['fd_read', one, room, out]),
  fc.tuple(fd, place, fc.constantFrom(0, 1, 2)).map((given) => ['fd_seek', ...given, out]),
  fc.tuple(fc.constant('fd_filestat_set_size'), fd, place),
) as fc.Arbitrary<unknown> as fc.Arbitrary<WasiCall>;

function onDisk(module: Uint8Array): Uint8Array {
  const folder = mkdtempSync(join(tmpdir(), 'anwansi-wasi-'));
  const [root, output] = [join(folder, 'root'), join(folder, 'output')];
  mkdirSync(root);
  const stdout = openSync(output, 'w');
  try {
    const wasi = new WASI({ version: 'preview1', preopens: { '/': root }, stdout });
    wasi.start(new engine.Instance(new engine.Module(module), wasi.getImportObject() as never));
    return readFileSync(output);
  } finally {
    closeSync(stdout);
    rmSync(folder, { recursive: true });
  }
}

// Other operating systems return different errors.
test.runIf(process.platform === 'linux')('file calls behave as they do on Linux', async () => {
  const calls = fc.array(anyCall, { minLength: 80, maxLength: 80 });
  for (const some of fc.sample(calls, { seed: 25, numRuns: rounds(12, 4) })) {
    const all = [opens('a', create), opens('b', create), ...some];
    const told = (slots: readonly Buffer[]) =>
      slots.map((slot, at) => {
        const [name, ...given] = all[at]!;
        const isFile = slot[far.at + 16] === 4;
        const stat = isFile ? `a file of ${slot.readUInt32LE(far.at + 32)}` : 'a folder';
        const answer = name === 'path_filestat_get' ? stat : `${size(slot)} ${got(slot)}`;
        return `${name} ${given.join(' ')}: ${slot[0] || answer}`;
      });
    const guest = callsGuest(all);
    expect(told(slotsOf(resultOn(await linked(guest), [''])))).toEqual(
      told(slotsOf(onDisk(guest))),
    );
  }
});
