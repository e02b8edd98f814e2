// Goal: the verifier shows Python code as what ran only if it has confirmed that. Otherwise it marks the
// code as a claim, and says what is missing.
// Method: receipts that nobody ran, and a stand-in for the engine. python.whole.test.ts has the real one.
import { describe, expect, test } from 'vitest';
import { PythonError } from '../../../node/engines/python/error.ts';
import { loaderSource } from '../../../node/engines/python/loader.ts';
import type { PythonTools } from '../../../node/engines/python/receipt/no-tools.ts';
import { readScriptRecipe } from '../../../node/engines/python/receipt/receipt.ts';
import { packRecipe, type RecipeInputs } from '../../../node/engines/python/recipe.ts';
import { sourceVariable } from '../../../node/engines/python/release.ts';
import { memoryFile } from '../../../node/program/input.ts';
import { readLinkedModules } from '../../../node/program/linked-modules.ts';
import type { UnauditedJob } from '../../../node/verifier/jobs/job-description.ts';
import { moduleSource } from '../../../node/verifier/jobs/program.ts';
import { describePythonJob } from '../../../node/verifier/python/python.ts';
import { pythonFacts } from '../../../node/verifier/python/python-facts.ts';
import { type ConfirmedProgram, pythonJob } from '../../../node/verifier/python/recipe.ts';
import type { VerifyRequest } from '../../../node/verifier/request.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { largeRewriterVersion, paidJobVersion } from '../../../protocol/params.ts';
import { fails, holds } from '../../../protocol/receipt/verdict.ts';
import { scriptSubmission } from '../../support/choices/python.ts';
import {
  type NamedFiles,
  reportOf,
  type Submission,
  sideFilesOf,
  signedReceipt,
} from '../../support/choices/submission.ts';

const { signal } = new AbortController();
const source = 'import helper\n';
const helper = { 'helper.py': 'pass' };
const copyOf = (bytes: Uint8Array) => moduleSource({ name: 'mine', bytes });
const failing = (code: PythonError['detail']['code']) => () =>
  Promise.reject(new PythonError({ code, message: code }));

const parts: RecipeInputs = {
  entry: 'main.py',
  files: sideFilesOf({ 'main.py': source }),
  manifest: { abi: 1, name: 'main', version: '1', cut: { kind: 'lines' } },
  form: { kind: 'lines' },
};

describe('a recipe', () => {
  async function confirm(submission: Submission, python?: Partial<PythonTools>, copies = {}) {
    const { recipe, ...job } = submission;
    const proof = await signedReceipt(job);
    const host = { linkedModules: readLinkedModules, signal, python };
    return pythonJob(proof, recipe, { copies, host } as VerifyRequest);
  }

  test.each([
    ['PYTHON_MISSING', 'ok', 'PYTHON_MISSING'],
    ['PYTHON_BUILD_FAILED', 'ok', 'PYTHON_BUILD_FAILED'],
    ['PYTHON_SOURCE', 'AUDIT_OTHER_SOURCE', undefined],
  ] as const)('with added code, if compiling gives %s: %s', async (error, outcome, unchecked) => {
    const submission = await scriptSubmission({ added: { ...helper, 'rates.txt': '1' } });
    const { program } = (await confirm(submission, { compileAdded: failing(error) }))!;
    expect([program.code ?? program.status, program.value?.unchecked]).toEqual([
      outcome,
      unchecked,
    ]);
  });

  test('needs the engine only for added code, or to run the script again', async () => {
    const again = { reexecute: {} };
    const plain = await scriptSubmission({});
    const { program } = (await confirm(plain))!;
    expect([program.status, program.value?.unchecked]).toEqual(['ok', undefined]);
    for (const submission of [plain, await scriptSubmission({ added: helper })])
      expect((await confirm(submission, undefined, again))!.program.code).toBe(
        'AUDIT_PYTHON_NEEDED',
      );
  });

  test('that no engine confirms leaves the job unknown, unless the reader has its program', async () => {
    const program = packRecipe(parts, utf8('\0asm\x01\0\0\0\0\x02\x01e'));
    const large = {
      programBytes: 20_000_000,
      version: paidJobVersion,
      rewriter: largeRewriterVersion,
    };
    const job = { ...large, program: blobCid(program) };
    const submission = { program, parameters: '', items: 1, job, recipe: packRecipe(parts) };
    const copies = { program: copyOf(program) };
    for (const [python, code] of [
      [undefined, 'AUDIT_PYTHON_NEEDED'],
      [{ buildProgram: async () => utf8('another') }, 'AUDIT_OTHER_ENGINE'],
    ] as const) {
      expect((await confirm(submission, python))!.program.code).toBe(code);
      expect(await confirm(submission, python, copies)).toBeNull();
    }
    const confirmed = await confirm(submission, { buildProgram: async () => program }, copies);
    expect(confirmed!.program.value?.bytes).toEqual(program);
  });
});

describe('the report', () => {
  type Reader = { readonly source?: string; readonly files?: NamedFiles };
  const ran: ConfirmedProgram = { bytes: utf8('program'), engine: 2 };
  const unchecked = { ...ran, unchecked: 'no engine' };

  function facts(
    recipe: Parameters<typeof pythonFacts>[0]['recipe'],
    parameters: string,
    program: ConfirmedProgram | null,
    reader: Reader,
  ) {
    const outcome = program === null ? fails('AUDIT_PROGRAM', '') : holds('', program);
    const files = sideFilesOf(reader.files).map(({ name, bytes }) => memoryFile(name, bytes));
    return pythonFacts(
      { recipe, parameters: utf8(parameters), program: outcome },
      reader.source === undefined ? undefined : copyOf(utf8(reader.source)),
      { files, inputs: [], signal },
    );
  }

  async function scriptFacts(
    options: Parameters<typeof scriptSubmission>[0],
    program: ConfirmedProgram | null,
    reader: Reader = {},
  ) {
    const { recipe, parameters } = await scriptSubmission(options);
    const claimed = readScriptRecipe(recipe!)!;
    return facts({ ...claimed, bytecode: claimed.added }, parameters, program, reader);
  }

  test('marks everything in an unconfirmed recipe as a claim', async () => {
    const { question, rows } = await scriptFacts({ added: helper }, null);
    expect(question).toBeNull();
    expect(rows).toMatchObject(
      ['Python', 'python a.py', '1 line', 'helper.py'].map((text) => ({
        text: `claimed: ${text}`,
        doubtful: true,
      })),
    );
  });

  async function described(submission: Submission) {
    const { recipe, ...job } = submission;
    const proof = await signedReceipt(job);
    const request = { copies: {}, host: { linkedModules: readLinkedModules, signal } };
    return (await describePythonJob({ proof, recipe } as UnauditedJob, request as VerifyRequest))!;
  }

  test('shows nothing of a confirmed recipe if the job is not proved', async () => {
    const submission = await scriptSubmission({});
    const job = await described(submission);
    expect(job.program.standsFor).toEqual(submission.job!.program);
    expect(job.rows({ question: null } as never)).toEqual([]);
  });

  test('has no cautions about a recipe of another program', async () => {
    const { recipe } = await scriptSubmission({ added: { 'csv.py': '' } });
    const job = await described({ ...(await scriptSubmission({})), recipe: recipe! });
    expect(job.program.standsFor).toBeUndefined();
    expect(await job.cautions!({} as never, {} as never)).toEqual([]);
  });

  test('shows no source if the parameters have two', async () => {
    const { question, rows } = await scriptFacts({ env: [`${sourceVariable}=pass`] }, ran);
    expect(question).toMatchObject({ name: null, source: null });
    expect(rows).toMatchObject([
      { role: 'engine' },
      { description: 'an unknown script' },
      { name: 'command', doubtful: true, details: [expect.stringContaining('--combine')] },
    ]);
  });

  test('shows a long script as the source, and the other added files as files', async () => {
    const added = { 'a.py': source, ...helper };
    const { question } = await scriptFacts({ source: loaderSource('a.py'), added }, ran);
    expect(question).toMatchObject({ source, added: [{ name: 'helper.py' }] });
  });

  test('shows the loader and all added files if the long script has no bytecode', async () => {
    const loader = loaderSource('a.py');
    const { recipe, parameters } = await scriptSubmission({
      source: loader,
      added: { 'a.py': source },
    });
    const { question } = await facts(readScriptRecipe(recipe!), parameters, ran, {});
    expect(question).toMatchObject({ source: loader, added: [{ name: 'a.py' }] });
  });

  test('warns that input files could be imported only if the job has files', async () => {
    const submission = await scriptSubmission({ engine: 1, reader: { input: {} } });
    const warnings = async (items: string[] | number) =>
      (await reportOf({ ...submission, items })).warnings.join();
    expect(await warnings(['a'])).toContain('imported as code');
    expect(await warnings(1)).not.toContain('imported as code');
  });

  test.each<[string, ConfirmedProgram, Reader, RegExp[], string]>([
    ['no copies', ran, {}, [], 'not-compared'],
    ['the source', ran, { source }, [/also has helper.py/], 'not-compared'],
    ['all files', ran, { source, files: helper }, [], 'same'],
    ['the source, but no engine', unchecked, { source }, [/ran as bytecode/], 'not-compared'],
    [
      'all files, but no engine',
      unchecked,
      { source, files: helper },
      [/ran as bytecode/],
      'needed',
    ],
  ])('of an added file, for a reader with %s', async (_, program, reader, expected, status) => {
    const { rows, warnings } = await scriptFacts({ added: helper }, program, reader);
    expect(warnings).toEqual(expected.map((text) => expect.stringMatching(text)));
    expect(rows.at(-1)).toMatchObject({ role: 'file', status });
  });

  test.each<[Partial<RecipeInputs>, boolean]>([
    [{}, false],
    [{ form: { kind: 'rows-2' } }, false],
    [{ form: { kind: 'text' } }, true],
    [{ manifest: { ...parts.manifest, cut: { kind: 'fixed', bytes: 8 } } }, true],
  ])(
    'of a program with %j warns that the source does not confirm it: %s',
    async (chosen, warns) => {
      const { rows, warnings } = await facts({ ...parts, ...chosen }, '{"a":1}', ran, { source });
      expect(warnings).toEqual(warns ? [expect.stringContaining('chose the input format')] : []);
      expect(rows.slice(1)).toMatchObject([
        { status: 'same' },
        { name: 'parameters', text: '{"a":1}' },
        { name: 'source', text: '1 line', lines: ['import helper'], doubtful: false },
      ]);
    },
  );
});
