// Goal: `-` and pipes are inputs like others, no output replaces another file that a command line
// names, and what the system refuses is told as the person's matter, with a code and a reason.
// Method: a command of our own on files, links and pipes of a folder; the real process where pipes
// and signals are the system's.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import {
  createWriteStream,
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { afterAll, describe, expect, test, vi } from 'vitest';
import { defineCommand } from '../../../node/cli/frame/command.ts';
import { readTrust } from '../../../node/cli/shared/audit-files.ts';
import { codeEntry } from '../../../node/codes.ts';
import { systemRefusal } from '../../../node/system-error.ts';
import { anwansi, newPlace, packageRoot, startAnwansi } from '../../support/anwansi-process.ts';
import { runWords, type World } from '../../support/command-line.ts';

const place = newPlace();
afterAll(place.remove);
const { directory } = place;
const at = (name: string): string => join(directory, name);
writeFileSync(at('a'), 'bytes of a');
symlinkSync('a', at('link-to-a'));
symlinkSync('later', at('link-to-later'));
linkSync(at('a'), at('other-name-of-a'));
mkdirSync(at('folder'));
symlinkSync('folder', at('link-to-folder'));

/** Files that `copy` was given, after it has ended. */
let given: readonly string[] = [];

const copy = defineCommand({
  name: 'copy',
  summary: 'Read files, and say what they hold.',
  examples: [],
  arguments: { file: { kind: 'source', describe: 'A file.', optional: true } },
  options: {
    more: { kind: 'sources', placeholder: 'FILE', describe: 'Files.' },
    trust: { kind: 'text', orSource: true, placeholder: 'FILE|dev', describe: 'A file, or dev.' },
    out: { kind: 'target', orOutput: true, placeholder: 'FILE', describe: 'A file.' },
    keep: { kind: 'target', placeholder: 'FILE', describe: 'A file.' },
  },
  run: async ({ output }, { file, more, trust, out }) => {
    given = [...(file === undefined ? [] : [file]), ...more];
    const texts = given.map((path) => readFileSync(path, 'utf8'));
    output.note(`read ${given.join(' ')}`);
    output.result({ texts, files: given, trust, out: out ?? null }, texts.join('|'));
    return undefined;
  },
});

const run = (words: string[], world: World = {}) =>
  runWords([copy], ['copy', ...words], { directory, ...world });
const input = (...pieces: string[]) =>
  async function* () {
    for (const piece of pieces) yield Buffer.from(piece);
  };

describe('a source', () => {
  test('is standard input where it is a dash, under the name that the person gave it', async () => {
    const piped = await run(['-'], { stdin: input('a ', 'b') });
    expect(piped).toMatchObject({ exitCode: 0, out: 'a b\n', err: 'read -\n' });
    expect(given.map((path) => existsSync(dirname(path)))).toEqual([false]);
    const { document } = await run(['--more', 'a', '-', '--json'], { stdin: input('"') });
    expect(document.data).toMatchObject({ texts: ['bytes of a', '"'], files: [at('a'), '-'] });
    const trust = await run(['--trust', '-', '--json'], { stdin: input('{}') });
    expect(trust.document.data.trust).toBe('-');
    expect((await run(['--trust', 'dev', '--json'])).document.data.trust).toBe('dev');
  });

  test('is standard input once', async () => {
    const twice = await run(['-', '--more', '-']);
    expect(twice.exitCode).toBe(2);
    expect(twice.err).toContain('file and --more both name standard input');
  });

  test('may be a pipe to which somebody writes later', async () => {
    execFileSync('mkfifo', [at('pipe')]);
    const reading = run(['pipe']);
    const writer = createWriteStream(at('pipe'));
    await once(writer, 'open');
    writer.write('late ');
    writer.end('words');
    expect(await reading).toMatchObject({ exitCode: 0, out: 'late words\n' });
    expect((await run(['/dev/null'])).out).toBe('\n');
  });
});

describe('a target', () => {
  test.each([
    ['twice the same', ['--out', 'b', '--keep', './b']],
    ['two names of one file', ['--out', 'a', '--keep', 'other-name-of-a']],
    ['a link to the source', ['a', '--out', 'link-to-a']],
    ['a link to what is not there yet', ['--out', 'later', '--keep', 'link-to-later']],
    ['one folder by two names', ['--out', 'folder/x', '--keep', 'link-to-folder/x']],
  ])('that is another file too is refused: %s', async (_, words) => {
    const { exitCode, err, out } = await run(words);
    expect({ exitCode, out }).toEqual({ exitCode: 2, out: '' });
    expect(err).toContain('error OUTPUT_SHARED');
  });

  test('of its own is taken, a dash where standard output has what it holds', async () => {
    for (const words of [
      ['a', '--out', 'b', '--keep', 'c'],
      ['a', '--out', '/dev/null', '--keep', '/dev/null'],
      ['a', '--out', 'folder/a'],
    ])
      expect(await run(words)).toMatchObject({ exitCode: 0, out: 'bytes of a\n' });
    expect((await run(['--out', '-', '--json'])).document.data.out).toBe(null);
    expect(await run(['--keep', '-'])).toMatchObject({ exitCode: 2, out: '' });
  });
});

test('a target that its disk does not take whole is not left in part', () => {
  const options = JSON.stringify(join(packageRoot, 'node', 'cli', 'frame', 'options.ts'));
  const code = `
    const { writeTarget } = await import(${options});
    for (const [file, bytes] of [['new', 8_192], ['new', 9], ['new', 10], ['large', 8_192]])
      await writeTarget(file, new Uint8Array(bytes)).catch(({ message }) => console.log(message));`;
  // The shell's limit stands for the disk: a file may have one block.
  const words = ['-c', 'ulimit -f 1; exec "$@"', 'sh', process.execPath, '--input-type=module'];
  const { NODE_COMPILE_CACHE: _, ...env } = process.env;
  const said = execFileSync('sh', [...words, '-e', code], { cwd: directory, env }).toString();
  expect(said.match(/(new|large) cannot be written: it would be longer/g)).toHaveLength(2);
  expect(readFileSync(at('new'))).toHaveLength(10);
  expect(existsSync(at('large'))).toBe(false);
});

describe('what the system refuses', () => {
  test('is the person’s matter, with a reason and a code that is explained', async () => {
    expect(await run(['none'])).toMatchObject({ exitCode: 3 });
    const folder = await run(['folder']);
    expect(folder.exitCode).toBe(2);
    expect(folder.err).toContain('error FILE_REFUSED');
    expect(folder.err).not.toContain('bug');
    const error = (code: string, more: object) =>
      Object.assign(new Error(`${code}: said so`), { code, ...more });
    for (const [code, syscall, path, ours] of [
      ['EACCES', 'open', '/x', 'FILE_REFUSED'],
      ['EROFS', 'mkdir', '/x', 'FILE_REFUSED'],
      ['ENOTDIR', 'open', '/x', 'FILE_NOT_FOUND'],
      ['ENOSPC', 'write', undefined, 'DISK_FULL'],
      ['EMFILE', 'open', '/x', 'SYSTEM_LIMIT'],
      ['EAGAIN', 'spawn ps', 'ps', 'SYSTEM_LIMIT'],
    ] as const) {
      const refusal = systemRefusal(new Error('outer', { cause: error(code, { syscall, path }) }));
      expect(refusal?.code, code).toBe(ours);
      expect(codeEntry(ours)?.exitCode).toBeGreaterThan(1);
    }
    // Of the network, and of our own making: not of files.
    expect(systemRefusal(error('EACCES', { syscall: 'connect', address: '::1' }))).toBe(null);
    expect(systemRefusal(error('EACCES', {}))).toBe(null);
    expect(systemRefusal(new TypeError('a is undefined'))).toBe(null);
  });

  test('names a trust file that is a folder, and leaves one without an end', async () => {
    const trusting = (file: string) =>
      readTrust(file, { resolvePath: (path) => resolve(directory, path) });
    await expect(trusting('folder')).rejects.toMatchObject({ path: at('folder') });
    await expect(trusting('/dev/zero')).rejects.toThrow('at most 4194304 characters');
  });

  test('a folder for temporary files that is not there is told as that', async () => {
    vi.stubEnv('TMPDIR', at('nowhere'));
    const { exitCode, err } = await run(['-']).finally(() => vi.unstubAllEnvs());
    expect([exitCode, err]).toEqual([2, expect.stringContaining('error TEMPORARY_FOLDER')]);
    expect(err).toContain(`${at('nowhere')}: there is no such`);
  });

  test('a directory that is gone is needed for relative paths only', async () => {
    const gone = join(place.temporary, 'gone');
    mkdirSync(gone);
    const words = ['-c', 'rmdir "$PWD"; exec "$@"', 'sh'];
    const options = { place, directory: gone, wrapper: ['sh', ...words] };
    const { exitCode, err } = await anwansi(['verify', 'x.receipt', '--trust', 'dev'], options);
    expect({ exitCode, err }).toMatchObject({
      exitCode: 3,
      err: expect.stringContaining('error DIRECTORY_GONE'),
    });
  });
});

describe('the real process', () => {
  test('ends by one signal while it waits for a pipe, and leaves nothing behind', async () => {
    execFileSync('mkfifo', [at('silent')]);
    const { child, ended, says } = startAnwansi(['-v', 'verify', 'silent', '--trust', 'dev'], {
      place,
    });
    await says('to its end');
    expect(readdirSync(place.temporary)).toHaveLength(1);
    child.kill('SIGHUP');
    expect(await ended).toMatchObject({ exitCode: 129, err: expect.stringContaining('closed') });
    expect(readdirSync(place.temporary)).toEqual([]);
    rmSync(at('silent'));
  });

  test('says so where its result does not fit on the disk', async () => {
    const wrapper = ['sh', '-c', 'exec "$@" > /dev/full', 'sh'];
    const { exitCode, err } = await anwansi(['explain', 'USAGE'], { place, wrapper });
    expect(exitCode).toBe(2);
    expect(err).toContain('error OUTPUT_UNWRITABLE');
    expect(err).toContain('no space');
  });
});
