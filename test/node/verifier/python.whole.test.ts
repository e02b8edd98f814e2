// Goal: the receipt of a Python job verifies without a side file and shows the code that ran. No forgery
// passes for the released engine or for another source.
// Method: run honest and forged programs on one network, and verify with and without the engine.

import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { zipSync } from 'fflate';
import { afterAll, describe, expect, test } from 'vitest';
import { loadProgram } from '../../../node/authoring/load-program.ts';
import { enableMemo } from '../../../node/base/cache/cache.ts';
import { pythonOn } from '../../../node/cli/job/python.ts';
import { verify as verifyCommand } from '../../../node/cli/verify/verify.ts';
import { scriptWork } from '../../../node/client/engines/engines.ts';
import { invocationOf } from '../../../node/client/engines/exec/library.ts';
import { python, run, type VerifyReport, verify } from '../../../node/client/index.ts';
import { runVerified } from '../../../node/client/jobs/library.ts';
import { localNode } from '../../../node/embedded/local-node.ts';
import { withTime } from '../../../node/engines/python/clock.ts';
import { commandEngine } from '../../../node/engines/python/engine.ts';
import { programFromRecipe } from '../../../node/engines/python/program.ts';
import { encodeEnvelope, readEnvelope } from '../../../node/engines/python/receipt/envelope.ts';
import { summarizePrefix } from '../../../node/engines/python/receipt/prefix.ts';
import {
  recipeOf,
  type ScriptRecipe,
  scriptRecipeCodec,
} from '../../../node/engines/python/receipt/receipt.ts';
import { packRecipe, recipeSources } from '../../../node/engines/python/recipe.ts';
import {
  currentEngine,
  pythonRelease,
  sourceVariable,
} from '../../../node/engines/python/release.ts';
import {
  compileAdded,
  engineModules,
  linkedEngine,
  scriptProgram,
} from '../../../node/engines/python/script.ts';
import {
  linkScript,
  linkStandIn,
  type ScriptContents,
  scriptVariants,
  settingSizes,
  tailOf,
  variantOf,
  withEngine,
} from '../../../node/engines/python/script-layout.ts';
import { commandParameters } from '../../../node/engines/wasi/origin.ts';
import { memoryFile } from '../../../node/program/input.ts';
import { readLinkedModules } from '../../../node/program/linked-modules.ts';
import { openProgram } from '../../../node/sandbox/executor/program.ts';
import { threadExecutor } from '../../../node/sandbox/executor/thread.ts';
import { executorHost } from '../../../node/verifier/host.ts';
import { moduleSource } from '../../../node/verifier/jobs/program.ts';
import type { ReaderCopies } from '../../../node/verifier/request.ts';
import { verifyFile } from '../../../node/verifier/verify.ts';
import { verifierText } from '../../../packaging/bundle.ts';
import { hex, sameBytes, utf8 } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { blobCid, formatCid } from '../../../protocol/merkle/blob.ts';
import { largeRewriterVersion, paidJobVersion } from '../../../protocol/params.ts';
import { auditReceipt } from '../../../protocol/receipt/job/audit.ts';
import { frontVersion } from '../../../protocol/receipt/magic.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { budgets } from '../../support/budgets.ts';
import { twoFiles } from '../../support/choices/exec.ts';
import { signedReceipt } from '../../support/choices/submission.ts';
import { anwansi, newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { resultOn } from '../../support/execution/wasi-guests.ts';
import { startMs } from '../../support/ledger/world.ts';
import { startTestNetwork } from '../../support/nodes/test-network.ts';
import { lacksChromium, pageReports } from '../../support/pages/audit-page.ts';

// Like the real commands, reuse the rewritten engine instead of rewriting it in every sandbox.
await enableMemo();

const place = newPlace();
const { directory } = place;
const network = await startTestNetwork({
  nonce: new Uint8Array(32),
  unchecked: true,
  sharesItems: true,
});
afterAll(async () => {
  await network.stop();
  place.remove();
});
const on = { node: localNode(network).node, executor: threadExecutor() };
const modules = await readLinkedModules();
const released = 'an official Anwansi build';

const at = (name: string): string => join(directory, name);
const read = (name: string): Uint8Array => new Uint8Array(readFileSync(at(name)));
const file = (name: string, text: string) => ({ name, bytes: utf8(text) });
const shown = ({ facts }: VerifyReport): string => JSON.stringify(facts);
const withTools = (bytes: Uint8Array, more = {}) => verify(bytes, { trust: 'dev', ...more });

function put(name: string, content: string | Uint8Array): string {
  writeFileSync(at(name), content);
  return at(name);
}

function withoutTools(bytes: Uint8Array, copies: ReaderCopies = {}): Promise<VerifyReport> {
  const host = executorHost(async () => on.executor, new AbortController().signal);
  return verifyFile(bytes, { name: 'the file', trust: devTrust, copies, host });
}

async function command(line: string) {
  const commands = [
    verifyCommand,
    pythonOn({ start: async () => network, find: async () => null }),
  ];
  return runWords(commands, line.split(' '), { directory });
}

async function linked(parts: ScriptContents): Promise<Uint8Array> {
  return withEngine(await linkStandIn(parts, modules), await linkedEngine(variantOf(parts), {}));
}

/** For cautions that do not depend on the result. It saves running the job. */
async function unrunReceipt(program: Uint8Array, parameters: string): Promise<Uint8Array> {
  const recipe = (await recipeOf(program, readLinkedModules))!;
  const job = {
    programBytes: program.length,
    version: paidJobVersion,
    rewriter: largeRewriterVersion,
  };
  return signedReceipt({ program, parameters, input: twoFiles, recipe, job });
}

const source =
  'import sys, twice\n# <b>\u202e\x1b[2K\nif True:\n\tprint(twice.of(len(sys.stdin.readlines()) - 1))\n';
const wheel = zipSync({ 'twice/__init__.py': utf8('def of(n): return 2 * n\n') });
put('late.py', source);
put('twice.whl', wheel);
put('rows.csv', 'name\na\nb\n');
put('notes.txt', 'x');
const submitted = await command(
  'python late.py --nodes 4 --input rows.csv --header --combine sum --memory 99M --with twice.whl --file notes.txt --receipt late.receipt',
);
expect(submitted.exitCode, submitted.err).toBe(0);
const receipt = read('late.receipt');
const { proof, recipe: recipeBytes } = readEnvelope(receipt)!.value!;
const recipe = scriptRecipeCodec.decode(recipeBytes);

describe('the pins', () => {
  test.each(Object.entries(scriptVariants))('cover the variant %s', async (_, example) => {
    const engine = await linkedEngine(variantOf(example), {});
    for (const size of [settingSizes[0]!, settingSizes[4]!, settingSizes.at(-1)!]) {
      const files = [{ name: 'data', bytes: new Uint8Array(size - 200).fill(1) }];
      const setting = { ...example.setting, memoryMiB: 64, okStatuses: [0, 3], extension: 'txt' };
      const parts = { ...example, setting, files };
      const program = withEngine(await linkStandIn(parts, modules), engine);
      const isPinned = (await recipeOf(program, readLinkedModules)) !== null;
      expect(isPinned, 'run `node programs/runtime/python/pins.ts`').toBe(true);
      if (size !== settingSizes[4]) continue;
      const direct = await linkScript(
        await commandEngine(),
        parts,
        await engineModules(currentEngine),
      );
      expect(sameBytes(direct.bytes, program)).toBe(true);
    }
  });
});

describe('a script', () => {
  test('verifies, compares and runs again without a side file', async () => {
    expect(existsSync(at('late.receipt.wasm'))).toBe(false);
    expect(submitted.err).not.toMatch(/--program|discarded/);
    expect(submitted.err).toMatch(/receipt will disclose.*notes.txt.*--each/s);
    expect(receipt.length).toBeLessThan(budgets.bytes.pythonReceipt);
    const { exitCode, out } = await command(
      'verify late.receipt --trust dev --input rows.csv --program late.py --file twice.whl --file notes.txt --reexecute 1 --source saved.py',
    );
    expect(exitCode, out).toBe(0);
    for (const text of [
      released,
      hex(sha256(wheel)),
      '| # <b>\\u{202e}\\u{1b}[2K',
      'run again',
      '| 4',
    ])
      expect(out).toContain(text);
    expect(out).not.toMatch(/claimed|not compared|bytecode/);
    expect(read('saved.py')).toEqual(utf8(source));
  });

  test('has its source and its real content id in JSON', async () => {
    const program = await linked(recipe);
    for (const report of [await withTools(receipt), await withTools(proof, { supplied: program })])
      expect(JSON.parse(JSON.stringify(report))).toMatchObject({
        question: { program: { id: formatCid(blobCid(program)) } },
        python: { source, added: [{ sha256: hex(sha256(wheel)) }], isBytecodeChecked: true },
      });
  });

  test.each([
    [{ program: utf8(`\ufeff${source.replaceAll('\n', '\r\n')}`) }, null],
    [{ program: utf8(source.replace('- 1', '- 2')) }, 'AUDIT_OTHER_PROGRAM'],
    [{ file: { name: 'twice.whl', data: zipSync({}) } }, 'AUDIT_OTHER_FILE'],
    [{ input: utf8('name\na\nc\n') }, 'AUDIT_OTHER_INPUT'],
  ])('is compared with copy %#', async (copies, code) => {
    expect((await withTools(receipt, copies)).code).toBe(code);
  });

  test('verifies in anwansi-verify, which warns about the bytecode', () => {
    const words = 'late.receipt --trust dev --program late.py --input rows.csv'.split(' ');
    const { status, stdout } = spawnSync(
      process.execPath,
      [put('verifier.mjs', verifierText()), ...words],
      { cwd: directory, encoding: 'utf8' },
    );
    expect(stdout).toMatch(
      /official Anwansi build.*the same as late.py.*claimed: twice.whl.*\| 4.*bytecode/s,
    );
    expect(status).toBe(0);
  });

  // Needs Chromium.
  test.skipIf(lacksChromium)('verifies on the audit page', async () => {
    const [same, other] = await pageReports(
      ['late.receipt', 'late.py', 'rows.csv', 'notes.txt'].map(at),
      [at('late.receipt'), put('other.py', 'pass')],
    );
    for (const text of [
      'VERIFIED',
      released,
      '# <b>\\u{202e}',
      hex(sha256(wheel)),
      'same as late.py',
      'same as notes.txt',
    ])
      expect(same).toContain(text);
    expect(other).toMatch(/CANNOT TELL.*NOT the same as other.py/s);
  });

  test('proves its output files without the engine and without a warning', async () => {
    const each = { name: 'a.txt', data: utf8('a') };
    const job = await python(utf8('print(input() * 2)'), { ...on, each, out: at('out') });
    expect(job.supplied).toBeUndefined();
    expect(await withoutTools(job.receipt)).toMatchObject({ result: job.result, warnings: [] });
  });

  test('extracts a large wheel, and warns about the output that is discarded', async () => {
    const code = utf8('import os\nsize = os.path.getsize(__path__[0] + "/data")');
    put('large.whl', zipSync({ 'large/__init__.py': code, 'large/data': new Uint8Array(17e6) }));
    put(
      'large.py',
      'import large, sys\nopen("/tmp/b", "w")\nprint(large.size)\nprint("bad row", file=sys.stderr)',
    );
    const { out, err } = await command(
      'python large.py --nodes 4 --with large.whl --receipt large.receipt',
    );
    expect(out, err).toBe('17000000\n');
    expect(err).toMatch(/standard error.*`bad row`.*errors.log.*--combine files/s);
    expect(await withTools(read('large.receipt'))).toMatchObject({ code: null, warnings: [] });
    expect(
      [receipt, read('large.receipt')].map((one) => frontVersion(one, 'anwansi-python-receipt')),
    ).toEqual([1, 2]);
  });

  test('refuses a script whose files would be discarded', async () => {
    await expect(python(utf8('open("a.txt", "w")'), on)).rejects.toThrow('discarded: `a.txt`');
  });

  test('runs a script that needs all lines on one item, or refuses it', async () => {
    const top = utf8('import sys\nprint(max(map(int, sys.stdin)))');
    const options = {
      ...on,
      input: utf8(`${' '.repeat(99)}7\n`.repeat(12_000)),
      combine: 'sum',
    } as const;
    expect((await python(top, options)).text()).toBe('7\n');
    await expect(python(top, { ...options, cut: 'lines' })).rejects.toMatchObject({
      code: 'PROGRAM_CUT_DEPENDENT',
    });
  });

  test('shows a source that is too long for the parameters', async () => {
    const long = `${'# A comment.\n'.repeat(3_000)}print(1)\n`;
    const job = await python(utf8(long), on);
    expect(await withTools(job.receipt, { program: utf8(long) })).toMatchObject({
      code: null,
      python: { source: long, added: [] },
    });
    const program = moduleSource(file('long.py', long));
    expect((await withoutTools(job.receipt, { program })).code).toBe('AUDIT_PYTHON_NEEDED');
  });

  test.each(['lines', 'whole'] as const)(
    'is not verified if its means were added up, with the cut %s',
    async (cut) => {
      const input = Object.values(twoFiles).map(utf8);
      const mean = 'import statistics, sys\nprint(statistics.mean(map(int, sys.stdin)))';
      const setting = {
        ...scriptVariants.plain.setting,
        name: 'python',
        combine: 'sum',
        cut,
      } as const;
      const job = { name: 'a.py', source: mean, args: [], env: [], setting, files: [], added: [] };
      const { program, parameters } = await scriptProgram({ ...job, time: startMs / 1_000 });
      const report = await withTools(await unrunReceipt(program.bytes, parameters), { input });
      expect(report).toMatchObject({
        code: 'AUDIT_CONTRADICTED',
        reason: expect.stringContaining('expect the whole input'),
      });
    },
  );

  test.each([1, 2] as const)('continues a file of receipts of engine %i', async (engine) => {
    const dataDir = at(`data-${engine}`);
    await anwansi(['data', 'add', 'rows', 'rows.csv'], {
      place,
      environment: { ANWANSI_DATA_DIR: dataDir },
    });
    const options = { ...on, dataDir, data: 'rows', since: at(`${engine}.receipts`) };
    const request = { ...invocationOf(options), script: utf8('print(input())'), with: [] };
    const first = await runVerified(options, ['data'], ({ host, ...context }) =>
      scriptWork(request, {
        ...context,
        host: {
          ...host,
          linkScript: (job) =>
            host.linkScript({ ...job, engine, time: engine === 1 ? undefined : 86_400 }),
        },
      }),
    );
    expect(first.jobs).toHaveLength(1);
    expect((await python(utf8('print(input())'), options)).jobs).toHaveLength(0);
    await expect(python(request.script, { ...options, time: '2024-01-01' })).rejects.toThrow(
      'keeps the time of its first run',
    );
    expect(await withoutTools(read(`${engine}.receipts`))).toMatchObject({
      python: { engine, time: engine === 1 ? '1970-01-01T00:00:01Z' : '1970-01-02T00:00:00Z' },
      kind: 'bundle',
      result: utf8('name\n'),
    });
  });
});

test('engine 1 imports input as code, and engine 2 does not', async () => {
  const { plain } = scriptVariants;
  const open = async (engine: 1 | 2, cut: 'each' | 'lines') => {
    const parts = { ...plain, setting: { ...plain.setting, cut }, added: [file('helper.py', '')] };
    const program = openProgram(
      withEngine(await linkStandIn(parts, modules), await linkedEngine('plain', {}, engine)),
    );
    const call = {
      args: ['python', 'a.py'],
      env: [`${sourceVariable}=import helper, email.errors`],
    };
    return (path: string) =>
      String(resultOn(program, ['print("input")'], { ...call, paths: [path] }));
  };
  const first = await open(1, 'each');
  const second = await open(2, 'each');
  for (const path of ['.python/helper/__init__.py', 'lib/python314.zip/email/errors.py']) {
    expect(first(path)).toBe('input\n');
    expect(() => second(path)).toThrow('reserved');
    for (const start of ['./', '/', '../', 'a/../', ' ']) expect(second(start + path)).toBe('');
  }
  for (const path of ['helper.py', '.python-version', 'lib//python314.zip/email/errors.py'])
    expect(second(path)).toBe('');
  const withoutPaths = await open(2, 'lines');
  expect(() => withoutPaths('config.json')).toThrow('has a path');
});

describe('a changed receipt', () => {
  const changed = (change: Partial<ScriptRecipe>): Uint8Array =>
    encodeEnvelope({ proof, recipe: scriptRecipeCodec.encode({ ...recipe, ...change }) });

  test.each<[string, Uint8Array]>([
    ['source', receipt.with(Buffer.from(receipt).indexOf('- 1))'), 0x2b)],
    ['added file', changed({ added: [file('twice/__init__.py', 'def of(n): return n\n')] })],
    ['linked file', changed({ files: [file('notes.txt', 'y')] })],
    ['combiner', changed({ setting: { ...recipe.setting, combine: 'concat' } })],
    ['variant', changed({ setting: { ...recipe.setting, cut: 'none' } })],
    ['list of bytecode', changed({ bytecode: [] })],
    ['module among the linked files', changed({ files: [file('.python/twice.pyc', '')] })],
    ['length', receipt.subarray(0, -1)],
  ])('is refuted: %s', async (_, bytes) => {
    expect(await withoutTools(bytes)).toMatchObject({ verdict: 'refuted', facts: [] });
  });

  test('never verifies, whichever byte of the recipe differs', async () => {
    for (let index = receipt.length - recipeBytes.length; index < receipt.length; index += 23) {
      const report = await withoutTools(receipt.with(index, receipt[index]! ^ 1));
      expect(report.verdict, `byte ${index}`).not.toBe('verified');
      expect(shown(report)).not.toContain(released);
    }
  });

  test('takes no stand-in for another program', async () => {
    const { bytes: supplied } = await linkStandIn(recipe, modules);
    expect(
      auditReceipt(proof, devTrust, { supplied, standsFor: blobCid(supplied) }).work,
    ).toBeNull();
  });
});

describe('a dishonest submitter', () => {
  const parts = scriptVariants['no-input'];

  async function submit(bytes: Uint8Array, ...sources: readonly string[]) {
    const setting = { ...parts.setting, name: 'python' };
    const { program } = await scriptProgram({
      ...parts,
      setting,
      name: '',
      source: '',
      args: [],
      env: [],
    });
    const env = sources.map((text) => `${sourceVariable}=${text}`);
    const parameters = commandParameters({
      args: ['python', 'a.py'],
      env: withTime(env, Math.floor(Date.now() / 1_000)),
    });
    return runVerified(on, [], async () => ({
      program: { ...program, bytes },
      parameters,
      input: null,
      isLawful: true,
    }));
  }

  test('cannot pass another engine for the released one', async () => {
    const honest = await linked(parts);
    const forged = honest.with(Buffer.from(honest).indexOf('division by zero'), 0x44);
    const job = await submit(forged, 'print(1)');
    const plain = await withTools(job.receipt, { supplied: job.supplied });
    expect(shown(plain)).toMatch(/an unknown program.*claimed: python/);
    expect(plain).not.toHaveProperty('python');
    const tail = tailOf(await linkStandIn(parts, modules));
    for (const [program, code] of [
      [honest, 'AUDIT_PROGRAM'],
      [forged, 'AUDIT_OTHER_ENGINE'],
    ] as const) {
      const summary = summarizePrefix(program.subarray(0, -tail.length));
      const claim = scriptRecipeCodec.encode({ ...parts, summary });
      const report = await withTools(encodeEnvelope({ proof: job.receipt, recipe: claim }));
      expect(report.code).toBe(code);
      expect(shown(report)).not.toContain(released);
    }
  });

  test('cannot pass bytecode for that of another source', async () => {
    const added = [file('rate.py', 'print(1)')];
    const bytecode = await compileAdded([file('rate.py', 'print(2)')], {});
    const job = await submit(await linked({ ...parts, added, bytecode }), 'import rate');
    expect(job.text()).toBe('2\n');
    expect((await withTools(job.receipt)).code).toBe('AUDIT_OTHER_SOURCE');
    expect(await withoutTools(job.receipt)).toMatchObject({
      python: { isBytecodeChecked: false },
      warnings: [expect.stringContaining('bytecode')],
    });
    const copies = { file: [memoryFile('rate.py', added[0]!.bytes)] };
    expect((await withoutTools(job.receipt, copies)).code).toBe('AUDIT_PYTHON_NEEDED');
  });

  test('cannot show one of two sources', async () => {
    const job = await submit(await linked(parts), 'print(1)', 'print(2)');
    expect(shown(await withTools(job.receipt))).not.toContain('print(');
    for (const text of ['print(1)', 'print(2)'])
      expect((await withTools(job.receipt, { program: utf8(text) })).code).toBe(
        'AUDIT_OTHER_PROGRAM',
      );
  });

  test('cannot hide code in a comment', async () => {
    const job = await submit(await linked(parts), '# coding: utf-7 +AAo-print(1)\rprint(2)');
    expect(job.text()).toBe('2\n');
    expect(shown(await withTools(job.receipt))).toContain('print(1)","print(2)"');
  });
});

test('a map/combine program is built again from its receipt', async () => {
  const text =
    'import unit\ndef map(rows): return len(list(rows)) * unit.ONE\ndef combine(a, b): return a + b\n';
  put('unit.py', 'ONE = 1\n');
  const job = await run(put('count.py', text), { ...on, input: at('rows.csv'), unchecked: true });
  put('count.receipt', job.receipt);
  const { exitCode, out } = await command(
    'verify count.receipt --trust dev --program count.py --input rows.csv --reexecute 1',
  );
  expect(exitCode, out).toBe(0);
  for (const part of [released, '| import unit', hex(sha256(read('unit.py')))])
    expect(out).toContain(part);
  expect(out).not.toContain('not compared');
  expect((await withTools(job.receipt, { program: utf8('pass') })).code).toBe(
    'AUDIT_OTHER_PROGRAM',
  );

  const bare = await withoutTools(job.receipt);
  expect(bare.code).toBe('AUDIT_PYTHON_NEEDED');
  expect(bare.reason).toContain(`pyodide@${pythonRelease.pyodide}`);
  expect(shown(bare)).toMatch(/claimed: 3 lines.*import unit/);
  const program = moduleSource(await loadProgram('count.py', at));
  expect((await withoutTools(job.receipt, { program })).verdict).toBe('verified');

  const envelope = readEnvelope(job.receipt)!.value!;
  const files = [file('count.py', text), file('unit.py', 'ONE = 2\n')];
  const other = packRecipe({ ...recipeSources(envelope.recipe)!, files });
  const forged = await withTools(encodeEnvelope({ ...envelope, recipe: other }));
  expect(forged.code).toBe('AUDIT_OTHER_ENGINE');
  for (const report of [bare, forged]) expect(shown(report)).not.toContain(released);
});

test('a map/combine program gets cautions for its cut and for shadowing the standard library', async () => {
  const entry = file('a.py', 'def map(text): return 1\ndef combine(a, b): return a + b\n');
  const program = await programFromRecipe(
    packRecipe({
      entry: entry.name,
      files: [entry, file('csv.py', '')],
      manifest: { abi: 1, name: 'a', version: '', cut: { kind: 'whole' } },
      form: { kind: 'lines' },
    }),
  );
  const { warnings } = await withTools(await unrunReceipt(program, ''), { program: entry.bytes });
  expect(warnings.join()).toMatch(/also has csv.py.*input format or the cut.*module named csv/);
});
