// Goal: `exec` gives what a command gives on the whole input, or refuses the job.
// Method: compare with one run over the uncut input, in this process and on an embedded network.
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { hasWasiC } from '../../../bench/jobs/real-commands.ts';
import { type ExecOptions, exec } from '../../../node/client/engines/exec/library.ts';
import { startNetwork } from '../../../node/embedded/embedded.ts';
import { anwansi, newPlace, packageRoot } from '../../support/cli/anwansi-process.ts';
import { catGuest, linked, resultOn } from '../../support/execution/wasi-guests.ts';

// These tests need a C compiler for WASI.
describe.runIf(hasWasiC())('exec', () => {
  const place = newPlace();
  const at = (name: string): string => join(place.directory, name);
  let tool: Uint8Array;
  let network: Awaited<ReturnType<typeof startNetwork>>;
  beforeAll(async () => {
    const source = join(packageRoot, 'test/fixtures/programs/row-tools.c');
    execFileSync('/usr/bin/clang', [
      '--target=wasm32-wasi',
      '--sysroot=/usr',
      '-O2',
      source,
      '-o',
      at('tool.wasm'),
    ]);
    tool = readFileSync(at('tool.wasm'));
    network = await startNetwork({ seats: 4 });
  });
  afterAll(async () => {
    await network?.stop();
    place.remove();
  });
  const run = (mode: string, options: Partial<ExecOptions> = {}) =>
    exec(at('tool.wasm'), {
      node: network.node,
      args: [mode],
      ...options,
    });
  const command = (line: string) =>
    anwansi(line.split(' '), { place, environment: { ANWANSI_DATA_DIR: at('data') } });
  const header = 'id,"long\nname"\n';
  const rows = Array.from({ length: 12_000 }, (_, id) => `${id},"${'line\n'.repeat(20)}"\n`).join(
    '',
  );

  test.each(['filter', 'rename', 'lazy', 'unterminated', 'file', 'rows'])(
    '--header gives the result of the whole input: %s',
    async (mode) => {
      const combine = mode === 'file' ? 'files' : 'concat';
      const whole = await linked(tool, { combine });
      const cut = await linked(tool, { combine, linker: 2, header: true });
      // A data row may be equal to the header row.
      const row = fc.constantFrom(
        '1,a\n',
        '-1,b\n',
        'id,"x\ny"\n',
        ...(mode === 'lazy' ? [] : [header]),
      );
      const part = fc.array(row, { maxLength: 3 }).map((some) => some.join(''));
      fc.assert(
        fc.property(fc.array(part, { minLength: 1, maxLength: 4 }), fc.nat(), (parts, order) => {
          const job = { args: ['tool', mode], pick: (count: number) => order % count };
          const items = ['', ...parts].map((text) => header + text);
          expect(`${resultOn(cut, items, job)}`).toBe(
            `${resultOn(whole, [header + parts.join('')], job)}`,
          );
        }),
        { seed: 1 },
      );
    },
  );

  test.each([
    ['head', 'concat', true],
    ['uniq', 'concat', true],
    ['count', 'concat', true],
    ['count', 'sum', false],
    ['lazy', 'concat', false],
    ['strict', 'concat', false],
  ] as const)('%s with %s depends on the cut: %s', async (mode, combine, depends) => {
    const input = Buffer.from(header + rows);
    const options = { input, combine, header: true };
    const { warnings, text } = await run(mode, options);
    const whole = resultOn(await linked(tool), [input], { args: ['tool', mode] });
    expect([warnings, text() === `${whole}`]).toEqual([[], true]);
    const code = await run(mode, { ...options, cut: 'lines' }).then(
      () => null,
      (error) => error.code,
    );
    expect(code).toBe(depends ? 'PROGRAM_CUT_DEPENDENT' : null);
  });

  test('refuses to cut a file that has no lines', async () => {
    const input = Buffer.from(`\ufeff${header}${rows}`, 'utf16le');
    await expect(run('filter', { input, cut: 'lines' })).rejects.toMatchObject({
      code: 'PROGRAM_CUT_DEPENDENT',
      message: expect.stringContaining('UTF-16'),
    });
  });

  test('a growing data set continues with --header and --decompress, and verifies', async () => {
    mkdirSync(at('days'));
    writeFileSync(at('days/1.csv'), header + rows.trimEnd());
    const line = 'exec tool.wasm --data days --since r --header --decompress --nodes 4 -- filter';
    expect((await command('data add days days')).exitCode).toBe(0);
    expect((await command(line)).exitCode).toBe(0);
    writeFileSync(at('days/2.csv.gz'), gzipSync(`${header}1,new\n`));
    expect((await command('data update days')).exitCode).toBe(0);
    const { out, err } = await command(line);
    expect(`${Buffer.from(out)}` === `${header}${rows}1,new\n`, err).toBe(true);
    expect(err).toContain('Ran 2 of 4 items');
    const verify = 'verify r --trust dev --program tool.wasm --input days';
    expect((await command(verify)).exitCode).toBe(0);
    expect((await command(`${verify}/1.csv`)).exitCode).not.toBe(0);
  });

  test('a receipts file of linker version 1 continues', async () => {
    // Release 6aac2c4 wrote the fixture with the command below, when the data set had only the file a.
    copyFileSync(
      join(packageRoot, 'test/fixtures/release-0.2-second/exec-each.receipts'),
      at('old'),
    );
    writeFileSync(at('cat.wasm'), catGuest);
    mkdirSync(at('src'));
    writeFileSync(at('src/a'), 'one\n');
    writeFileSync(at('src/b'), 'two\n');
    await command('data add src src');
    const line = 'exec cat.wasm --data src --cut each --out copies --since old --nodes 4';
    expect((await command(`${line} --decompress`)).err).toContain('SINCE_OTHER_JOB');
    const { exitCode, err } = await command(line);
    expect([exitCode, err]).toEqual([0, expect.stringContaining('Ran 1 of 2 items')]);
  });

  test('a command that writes nothing replaces no file, unless an extension is given', async () => {
    const notes: string[] = [];
    const options: Partial<ExecOptions> = {
      each: { name: 'good.txt', data: Buffer.from('tidy') },
      out: place.directory,
      onProgress: (update) => void (update.kind === 'note' && notes.push(update.text)),
    };
    writeFileSync(at('good.txt'), 'tidy');
    expect((await run('nothing', options)).files).toEqual([]);
    expect(readFileSync(at('good.txt'), 'utf8')).toBe('tidy');
    expect(notes.join()).toMatch(/wrote nothing.*good\.txt/);
    expect((await run('nothing', { ...options, extension: 'log' })).files).toEqual(['good.log']);
  });

  test('a command runs without input', async () => {
    const { text, receipt } = await run('hello');
    expect(text()).toBe('hello\n');
    writeFileSync(at('hello'), receipt);
    const { exitCode, out } = await command('verify hello --trust dev --program tool.wasm');
    expect([exitCode, `${Buffer.from(out)}`]).toEqual([
      0,
      expect.stringContaining('without input'),
    ]);
    await expect(run('hello', { input: [] })).rejects.toMatchObject({ code: 'USAGE' });
  });
});
