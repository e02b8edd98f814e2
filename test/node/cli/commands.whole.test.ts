// Goal: `quote` and `explain` are accurate, the catalog has every code used in the sources, and the real
// process handles signals and closed pipes.
// Method: the table specified by S6 to S11, a search through the sources, and child processes.
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, describe, expect, test } from 'vitest';
import { codeCatalogue } from '../../../node/base/codes.ts';
import { explain } from '../../../node/cli/help/explain.ts';
import { quote } from '../../../node/cli/job/quote.ts';
import { assuranceSentence } from '../../../protocol/receipt/job/assurance.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { hiddenWorld } from '../../support/ledger/world.ts';
import { projectFiles } from '../../support/project-files.ts';
import { scene } from '../../support/receipt/scene.ts';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const run = (words: string[]) => runWords([quote, explain], words);

describe('quote', () => {
  test('prints the specified numbers, and never a bound of 0', async () => {
    const { document, out } = await run(['quote', '--json']);
    const rows = document.data.quotes as Record<string, unknown>[];
    // Columns: seats, adversarial seats, executions, lanes. The adversary is 1/5 and the loss is 1e-9.
    expect(
      rows.map((row) => [row.seats, row.adversarial_seats, row.executions_per_subtask, row.lanes]),
    ).toEqual([
      [4, 1, 2, 2],
      [7, 2, 3, 2],
      [13, 3, 4, 3],
      [16, 4, 5, 3],
      [31, 7, 8, 3],
      [64, 13, 12, 5],
      [128, 26, 14, 9],
      [256, 52, 15, 17],
      [1024, 205, 17, 60],
      [4096, 820, 18, 227],
    ]);
    expect(rows[1]).toMatchObject({ bound: null, condition: 'more than 2 of 7 collude' });
    expect(rows[5]).toMatchObject({ bound: expect.stringMatching(/e-1[0-9]$/), condition: null });
    expect(out).not.toMatch(/"0"/);
    expect((await run(['quote'])).out).toContain('only if more than 2 of 7 collude');
  });

  test.each([
    [16, 1],
    [31, 2],
    [64, 9],
  ])('for %i seats at 1e-%i gives the bound that `run` and `verify` print', async (seats, loss) => {
    const job = { lossExponent: loss, adversary: '1/5' } as const;
    const { assurance } = scene({ seats, job, network: hiddenWorld }).audit();
    const words = ['quote', '--seats', `${seats}`, '--loss', `1e-${loss}`, '--json'];
    const [{ bound, bound_at_faulty: atFaulty }] = (await run(words)).document.data.quotes;
    const printed = assuranceSentence(assurance!);
    expect(printed).toContain(`wrong with at most ${bound}; `);
    expect(printed).toContain(`; with at most ${atFaulty} if `);
  });

  test('gives the adversary quorum one lane and no error probability', async () => {
    const words = ['quote', '--seats', '100', '--loss', '0.1', '--adversary', 'quorum'];
    expect((await run(words)).out).toMatch(
      /quorum +66 +67 +1 +only if more than 66 of 100 collude\n/,
    );
    const [quoted] = JSON.parse((await run([...words, '--json'])).out).data.quotes;
    expect(quoted).toMatchObject({ bound: null, bound_at_faulty: null });
  });

  test('accepts --loss and --adversary, and rejects unsupported values', async () => {
    const options = ['quote', '--seats', '4096', '--adversary', 'max', '--json'];
    expect((await run(options)).document.data.quotes).toMatchObject([
      { adversarial_seats: 1365, executions_per_subtask: 26, lanes: 157 },
    ]);
    expect((await run(['quote', '--loss', '0.001', '--json'])).document.data.loss).toBe('1e-3');
    for (const words of [
      ['--loss', '2e-9'],
      ['--loss', '0'],
      ['--loss', '1e-16'],
      ['--adversary', '0.3'],
      ['--adversary', '0.2', '--seats', '6'],
    ])
      expect((await run(['quote', ...words])).exitCode, words.join(' ')).toBe(2);
    const many = await run(['quote', '--adversary', '0.2']);
    expect(many.exitCode).toBe(0);
  });
});

describe('explain', () => {
  test('describes a code, and suggests the right one for a typo', async () => {
    const { out } = await run(['explain', 'store_locked']);
    for (const part of ['STORE_LOCKED', 'what ', 'why ', 'remedy ', 'exit '])
      expect(out).toContain(part);
    const unknown = await run(['explain', 'STORE_LOKED']);
    expect(unknown.exitCode).toBe(3);
    expect(unknown.err).toContain('Did you mean STORE_LOCKED');
    expect((await run(['explain', 'QQQQQQQQQQQQ'])).err).toContain('list of all codes');
    expect((await run(['explain', '--json'])).document.data.codes).toHaveLength(
      codeCatalogue.length,
    );
  });

  test('lists every code once, described in full sentences', () => {
    const codes = codeCatalogue.map(({ code }) => code);
    expect(codes).toEqual([...new Set(codes)].sort());
    for (const { code, meaning, cause, remedy } of codeCatalogue) {
      expect(code).toMatch(/^[A-Z][A-Z0-9]*(_[A-Z0-9]+)*$/);
      for (const sentence of [meaning, cause, remedy])
        expect(sentence, code).toMatch(/^[A-Z`’].*[.]$/s);
    }
  });

  test('knows every code that appears in the sources', () => {
    const known = new Set(codeCatalogue.map(({ code }) => code));
    const missing = projectFiles('{protocol,node,contracts-sim}/**/*.{ts,mts,js,mjs}')
      .flatMap((path) => codesIn(readFileSync(join(root, path), 'utf8')))
      .filter((code) => !known.has(code));
    expect([...new Set(missing)].sort(), 'codes without an entry in code-table.ts').toEqual([]);
  });

  test('the source scan finds codes wherever they are used, and nothing else', () => {
    expect(codesIn("f({ code: 'USAGE', x })")).toEqual(['USAGE']);
    expect(codesIn("return reject('BAD');\nreturn ignore('LATE');")).toEqual(['BAD', 'LATE']);
    expect(codesIn("? refuse('J3', 'JOB_OLD') : 'LANE_LATE'")).toEqual(['JOB_OLD', 'LANE_LATE']);
    expect(codesIn("/** like 'NOT_THIS' */ // 'NOR_THIS'\nmark('J3'); 'utf8'; \"ENOENT\"")).toEqual(
      [],
    );
    expect(codesIn("case 'LEVEL_LOCKED': 'ERR_MODULE_NOT_FOUND'")).toEqual([]);
  });
});

/** Third-party codes and names of environment variables. */
const foreign =
  /^(LEVEL|ERR|ANWANSI|CARGO|RUSTUP)_|^(DYNAMIC_SERVER_USAGE|FIND_NODE|PEER_RESPONSE|PGCONNECT_TIMEOUT|(HTTPS?|NO)_PROXY|\w*BYTE_ARRAY|(DICTIONARY|INDEX)_PAGE)$/;

/** Finds upper-case literals that are used as a code or contain an underscore. */
function codesIn(text: string): string[] {
  const code = text.replace(/\/\*[\s\S]*?\*\/|(?<=^|\s)\/\/.*/g, '');
  const found = code.matchAll(
    /(?:\bcode: |\breject\(|\bignore\()'([A-Z][A-Z0-9]*)'|'([A-Z][A-Z0-9]*(?:_[A-Z0-9]+)+)'/g,
  );
  return [...found].map(([, one, two]) => (one ?? two)!).filter((name) => !foreign.test(name));
}

describe('the real process', () => {
  const scratch = mkdtempSync(join(tmpdir(), 'anwansi-cli-'));
  afterAll(() => rmSync(scratch, { recursive: true, force: true }));
  const script = join(root, 'node', 'anwansi.mjs');
  const execute = promisify(execFile);

  test('prints its output, sets its exit code, and handles a closed pipe', async () => {
    const { stdout } = await execute(process.execPath, [script, 'quote', '--seats', '7']);
    expect(stdout).toContain('only if more than 2 of 7 collude');
    await expect(execute(process.execPath, [script, 'explain', 'NO_SUCH'])).rejects.toMatchObject({
      code: 3,
      stdout: '',
    });
    const child = spawn(process.execPath, [script, 'explain']);
    child.stdout.destroy();
    let err = '';
    child.stderr.on('data', (text) => (err += text));
    await once(child, 'close');
    expect(err).toBe('');
  });

  /** Starts a process whose only command waits forever, and runs `cleanUp` on exit. */
  async function waiting(cleanUp: string): Promise<ChildProcess> {
    const path = join(scratch, `hold-${cleanUp.length}.ts`);
    const frame = JSON.stringify(join(root, 'node', 'cli', 'frame'));
    writeFileSync(
      path,
      `const { runCommandLine, processSurroundings } = await import(${frame} + '/frame.ts');
       const { defineCommand } = await import(${frame} + '/command.ts');
       const hold = defineCommand({ name: 'hold', summary: 'Hold.', examples: [],
         run: async ({ output, onExit }) => {
           onExit(async () => { ${cleanUp} });
           output.note('ready');
           setInterval(() => {}, 1_000);
           await new Promise(() => {});
         } });
       const program = { version: '0', summary: 'A test.', commands: [hold] };
       process.exit(await runCommandLine(['hold'], program, processSurroundings('/')));`,
    );
    const child = spawn(process.execPath, [path]);
    await once(child.stderr, 'data');
    return child;
  }

  test('cleans up on a signal and exits with its code; a second signal skips the cleanup', async () => {
    for (const [signal, code] of [
      ['SIGINT', 130],
      ['SIGTERM', 143],
      ['SIGHUP', 129],
    ] as const) {
      const child = await waiting("process.stdout.write('cleaned');");
      let out = '';
      child.stdout!.on('data', (text) => (out += text));
      child.kill(signal);
      expect((await once(child, 'close'))[0]).toBe(code);
      expect(out).toBe('cleaned');
    }
    const stubborn = await waiting("process.stderr.write('begun'); await new Promise(() => {});");
    stubborn.kill('SIGINT');
    await once(stubborn.stderr!, 'data');
    // A signal right after the first counts as npm's duplicate of it, so keep sending signals.
    const asking = setInterval(() => stubborn.kill('SIGINT'), 50);
    expect((await once(stubborn, 'close'))[0]).toBe(130);
    clearInterval(asking);
  });
});
