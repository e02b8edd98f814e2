// Goal: `-` and pipes work as inputs, an output never overwrites another file named on the command line,
// and operating system errors are reported as user errors with a code and a reason.
// Method: run a test command on files, links and pipes in a folder. Use the real process to test
// operating system pipes and signals.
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
import { codeEntry } from '../../../../node/base/codes.ts';
import { systemRefusal } from '../../../../node/base/system-error.ts';
import { defineCommand } from '../../../../node/cli/frame/command.ts';
import { readTrust } from '../../../../node/cli/verify/read-proof.ts';
import {
  anwansi,
  newPlace,
  packageRoot,
  startAnwansi,
} from '../../../support/cli/anwansi-process.ts';
import { runWords, type World } from '../../../support/cli/command-line.ts';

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

/** The file paths that the last run of `copy` received. */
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

describe('an input file', () => {
  test('is read from standard input if it is "-", and is still shown as "-"', async () => {
    const piped = await run(['-'], { stdin: input('a ', 'b') });
    expect(piped).toMatchObject({ exitCode: 0, out: 'a b\n', err: 'read -\n' });
    expect(given.map((path) => existsSync(dirname(path)))).toEqual([false]);
    const { document } = await run(['--more', 'a', '-', '--json'], { stdin: input('"') });
    expect(document.data).toMatchObject({ texts: ['bytes of a', '"'], files: [at('a'), '-'] });
    const trust = await run(['--trust', '-', '--json'], { stdin: input('{}') });
    expect(trust.document.data.trust).toBe('-');
    expect((await run(['--trust', 'dev', '--json'])).document.data.trust).toBe('dev');
  });

  test('can be standard input only once per command', async () => {
    const twice = await run(['-', '--more', '-']);
    expect(twice.exitCode).toBe(2);
    expect(twice.err).toContain('file and --more both name standard input');
  });

  test('may be a named pipe that is written to later', async () => {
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

describe('an output file', () => {
  test.each([
    ['twice the same', ['--out', 'b', '--keep', './b']],
    ['two names of one file', ['--out', 'a', '--keep', 'other-name-of-a']],
    ['a link to the source', ['a', '--out', 'link-to-a']],
    ['a link to what is not there yet', ['--out', 'later', '--keep', 'link-to-later']],
    ['one folder by two names', ['--out', 'folder/x', '--keep', 'link-to-folder/x']],
  ])('is rejected if the command line also names it as another file: %s', async (_, words) => {
    const { exitCode, err, out } = await run(words);
    expect({ exitCode, out }).toEqual({ exitCode: 2, out: '' });
    expect(err).toContain('error OUTPUT_SHARED');
  });

  test('is accepted if it is distinct, and may be "-" only where the option allows that', async () => {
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

test('an output file that does not fit on disk is not left partly written', () => {
  const writer = JSON.stringify(join(packageRoot, 'node', 'cli', 'frame', 'write-files.ts'));
  const code = `
    const { writeTarget } = await import(${writer});
    for (const [file, bytes] of [['new', 8_192], ['new', 9], ['new', 10], ['large', 8_192]])
      await writeTarget(file, new Uint8Array(bytes)).catch(({ message }) => console.log(message));`;
  // The shell's file size limit of one block simulates a full disk.
  const words = ['-c', 'ulimit -f 1; exec "$@"', 'sh', process.execPath, '--input-type=module'];
  const { NODE_COMPILE_CACHE: _, ...env } = process.env;
  const said = execFileSync('sh', [...words, '-e', code], { cwd: directory, env }).toString();
  expect(said.match(/(new|large) cannot be written: it would exceed/g)).toHaveLength(2);
  expect(readFileSync(at('new'))).toHaveLength(10);
  expect(existsSync(at('large'))).toBe(false);
});

describe('operating system errors', () => {
  test('are reported as user errors, with a reason and a documented code', async () => {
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
    // Network errors and internal errors are not treated as file errors.
    expect(systemRefusal(error('EACCES', { syscall: 'connect', address: '::1' }))).toBe(null);
    expect(systemRefusal(error('EACCES', {}))).toBe(null);
    expect(systemRefusal(new TypeError('a is undefined'))).toBe(null);
  });

  test('a trust file that is a folder or an endless stream is rejected', async () => {
    const trusting = (file: string) =>
      readTrust(file, { resolvePath: (path) => resolve(directory, path) });
    await expect(trusting('folder')).rejects.toMatchObject({ path: at('folder') });
    await expect(trusting('/dev/zero')).rejects.toThrow('at most 4194304 characters');
  });

  test('a missing temporary folder is reported as TEMPORARY_FOLDER', async () => {
    vi.stubEnv('TMPDIR', at('nowhere'));
    const { exitCode, err } = await run(['-']).finally(() => vi.unstubAllEnvs());
    expect([exitCode, err]).toEqual([2, expect.stringContaining('error TEMPORARY_FOLDER')]);
    expect(err).toContain(`${at('nowhere')}: there is no such`);
  });

  test('a deleted working directory is reported as DIRECTORY_GONE for a relative path', async () => {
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
  test('exits on one signal while waiting for a pipe, and removes its temporary files', async () => {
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

  test('reports a result that does not fit on disk', async () => {
    const wrapper = ['sh', '-c', 'exec "$@" > /dev/full', 'sh'];
    const { exitCode, err } = await anwansi(['explain', 'USAGE'], { place, wrapper });
    expect(exitCode).toBe(2);
    expect(err).toContain('error OUTPUT_UNWRITABLE');
    expect(err).toContain('no space');
  });
});
