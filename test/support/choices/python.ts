/** The choices of a submitter of a Python script. Those that need the engine are in `python.whole.test.ts`. */
import { readFileSync } from 'node:fs';
import { zipSync } from 'fflate';
import { withTime } from '../../../node/engines/python/clock.ts';
import { contentIdOf } from '../../../node/engines/python/receipt/prefix.ts';
import { scriptRecipeCodec } from '../../../node/engines/python/receipt/receipt.ts';
import {
  currentEngine,
  type EngineVersion,
  sourceVariable,
} from '../../../node/engines/python/release.ts';
import {
  linkStandIn,
  scriptVariants,
  tailOf,
  variantOf,
} from '../../../node/engines/python/script-layout.ts';
import { commandParameters } from '../../../node/engines/wasi/origin.ts';
import { readLinkedModules } from '../../../node/program/linked-modules.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { largeRewriterVersion, paidJobVersion } from '../../../protocol/params.ts';
import { startMs } from '../ledger/world.ts';
import type { Choice } from './choice.ts';
import { type CommandOptions, commandCases, twoFiles } from './exec.ts';
import { choicesOf, type NamedFiles, type Submission, sideFilesOf } from './submission.ts';

type ScriptOptions = CommandOptions & {
  readonly source?: string;
  readonly added?: NamedFiles;
  readonly engine?: EngineVersion;
};

const script = 'import helper\n';
const helper = { 'helper.py': '' };
const wheelWith = (name: string): NamedFiles => ({
  ...helper,
  'tools.whl': zipSync({ [name]: utf8('pass') }),
});

export async function scriptSubmission(options: ScriptOptions): Promise<Submission> {
  const { source = script, engine = currentEngine, args = [], env = [] } = options;
  const time = options.time ?? (engine === 1 ? undefined : startMs / 1_000);
  const parts = {
    ...scriptVariants.plain,
    setting: { ...scriptVariants.plain.setting, ...options.setting },
    files: sideFilesOf(options.file),
    added: sideFilesOf(options.added),
  };
  // The output of `summarizePrefix` for the smallest setting size, which saves building the engine.
  const path = `../../fixtures/python-receipts/${variantOf(parts)}-${engine}.summary`;
  const summary = new Uint8Array(readFileSync(new URL(path, import.meta.url)));
  const standIn = await linkStandIn(parts, await readLinkedModules());
  return {
    input: twoFiles,
    parameters: commandParameters({
      args: ['python', 'a.py', ...args],
      env: withTime([...env, `${sourceVariable}=${source}`], time),
    }),
    ...options,
    program: standIn.bytes,
    recipe: scriptRecipeCodec.encode({ ...parts, summary }),
    job: {
      program: contentIdOf(summary, tailOf(standIn)),
      programBytes: 20_000_000,
      version: paidJobVersion,
      rewriter: largeRewriterVersion,
    },
  };
}

export const choices: Choice[] = choicesOf<ScriptOptions>(scriptSubmission, [
  ...commandCases,
  {
    name: 'a time that the first engine ignores',
    fields: [],
    expect: 'caution',
    says: /set ANWANSI_TIME.*clock started at 1970/s,
    chosen: { engine: 1, time: startMs / 1_000 },
  },
  {
    name: 'a time that the shim cannot read',
    fields: [],
    expect: 'caution',
    says: /set ANWANSI_TIME.*clock started at 1970/s,
    chosen: { time: startMs },
  },
  {
    name: 'line endings, which seed the random numbers',
    fields: [],
    expect: 'caution',
    says: /changes its random numbers/,
    chosen: { source: script.replace('\n', '\r\n') },
  },
  {
    name: 'a module as data',
    fields: [],
    expect: 'caution',
    says: /helper.py as data/,
    honest: { added: helper },
    chosen: { added: {}, file: helper },
  },
  {
    name: 'a part of a package as data',
    fields: [],
    expect: 'caution',
    says: /fees.eur as data/,
    honest: { added: { 'fees/__init__.py': '', 'fees/eur': '1' } },
    chosen: { added: { 'fees/__init__.py': '' }, file: { 'fees/eur': '1' } },
  },
  {
    name: 'a module that hides a folder of modules',
    fields: [],
    expect: 'caution',
    says: /same name as fees.py/,
    honest: { added: { 'fees/eur.py': '', 'report.py': '' } },
    chosen: { added: { 'fees.py': '', 'fees/eur.py': '' } },
  },
  {
    name: 'leaving out bytecode',
    fields: [],
    expect: 'refused',
    says: /helper.py was left out/,
    honest: { added: helper },
    chosen: { compiled: helper },
  },
  {
    name: 'data as a module',
    fields: [],
    expect: 'caution',
    says: /rates as a module/,
    honest: { file: { 'rates/eur': '1' } },
    chosen: { file: {}, added: { 'rates/eur': '1' } },
  },
  {
    name: 'a cut that a verifier without the engine cannot check',
    fields: ['--cut'],
    expect: 'caution',
    says: /cannot run the program/,
    honest: { input: { a: '1\n2\n3\n' } },
    chosen: { input: twoFiles },
  },
  {
    name: 'the source',
    fields: [],
    expect: 'refused',
    says: /source that the job ran differs/,
    honest: { reader: { program: utf8(script) } },
    chosen: { source: 'pass' },
  },
  {
    name: 'a second source',
    fields: [],
    expect: 'caution',
    says: /exactly one script/,
    chosen: { env: [`${sourceVariable}=pass`] },
  },
  {
    name: 'an added module',
    fields: ['--with'],
    expect: 'refused',
    says: /helper.py differs/,
    honest: { added: helper, reader: { file: helper } },
    chosen: { added: { 'helper.py': 'pass' } },
  },
  {
    name: 'one more added file',
    fields: ['--with'],
    expect: 'caution',
    says: /also has tools.whl/,
    honest: { added: helper, reader: { file: helper, program: utf8(script) } },
    chosen: { added: wheelWith('tools.py') },
  },
  {
    name: 'a wheel that shadows the standard library',
    fields: ['--with'],
    expect: 'caution',
    says: /module named csv/,
    honest: { added: wheelWith('tools/csv.py') },
    chosen: { added: wheelWith('csv/__init__.py') },
  },
  {
    name: 'a module that the standard library tries to import',
    fields: ['--with'],
    expect: 'caution',
    says: /module named _uuid/,
    honest: { added: { '_own.py': '' } },
    chosen: { added: { '_uuid.py': '' } },
  },
  {
    name: 'a package that shadows an added module',
    fields: ['--with'],
    expect: 'caution',
    says: /same name as helper.py/,
    honest: { added: wheelWith('tools/__init__.py') },
    chosen: { added: wheelWith('helper/__init__.py') },
  },
  {
    name: 'the first engine, if the reader lacks the input',
    fields: [],
    expect: 'caution',
    says: /version 1.*imported as code/,
    honest: { reader: { input: {} } },
    chosen: { engine: 1 },
  },
  {
    name: 'an input among the modules of the first engine',
    fields: ['--each'],
    expect: 'caution',
    says: /imported .python.helper.py/,
    honest: { engine: 1, setting: { cut: 'each' } },
    chosen: { input: { '.python/helper.py': 'pass' } },
  },
  {
    name: 'a file among the library of the first engine',
    fields: ['--file'],
    expect: 'caution',
    says: /imported lib.python314.zip/,
    honest: { engine: 1, file: { 'lib/notes.txt': '' } },
    chosen: { file: { 'lib/python314.zip/email/utils.py': '' } },
  },
  {
    name: 'input files for a script that imports from its folder',
    fields: ['--each'],
    expect: 'caution',
    says: /uses sys.path/,
    honest: { source: 'sys.path.insert(0, ".")', reader: { input: {} } },
    chosen: { setting: { cut: 'each' } },
  },
  {
    name: 'an input that the script misreads',
    fields: ['--input'],
    expect: 'caution',
    says: /semicolons/,
    honest: { source: 'csv.reader(sys.stdin)', input: { a: 'a,b\n1,2\n' } },
    chosen: { input: { a: 'a;b\n1;2\n' } },
  },
]);
