/** Describes a Python job in a report, and compares its source and files with the reader's copies. */
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { moduleMagic } from '../../../protocol/wasm/sections.ts';
import { oneLine, shellWord } from '../../base/text.ts';
import { timedCall } from '../../engines/python/clock.ts';
import { loaderSource } from '../../engines/python/loader.ts';
import type { ScriptRecipe } from '../../engines/python/receipt/receipt.ts';
import type { RecipeInputs } from '../../engines/python/recipe.ts';
import { type EngineVersion, pythonRelease, sourceVariable } from '../../engines/python/release.ts';
import { commandName } from '../../engines/python/script-layout.ts';
import { sourceText } from '../../engines/python/source.ts';
import { timeText } from '../../engines/wasi/clock.ts';
import { commandCall, type SideFile } from '../../engines/wasi/origin.ts';
import { settingWords } from '../../engines/wasi/rows.ts';
import { type CopyComparison, type Dependency, type Fact, notCompared } from '../evidence.ts';
import { fileRows, type LinkedCopies } from '../jobs/linked-files.ts';
import { compareProgramCopy } from '../jobs/program.ts';
import type { FileContent, ProgramSource } from '../request.ts';
import { fewNames } from '../text.ts';
import type { ConfirmedProgram, PythonJob } from './recipe.ts';

export type HashedSource = {
  readonly name: string;
  readonly bytes: number;
  readonly sha256: string;
};

/** What a job ran with the released Python engine. */
export type PythonQuestion = {
  readonly kind: 'script' | 'program';
  readonly version: string;
  readonly engine: EngineVersion;
  /** When the clock of a script started, in ISO 8601. */
  readonly time?: string;
  /** The file name and the unescaped text of the script or entry file; null unless there is exactly one. */
  readonly name: string | null;
  readonly source: string | null;
  readonly added: readonly HashedSource[];
  /** False if the added files ran as bytecode that could not be compared with them. */
  readonly isBytecodeChecked: boolean;
};

export type PythonFacts = {
  /** Null unless the recipe is confirmed. */
  readonly question: PythonQuestion | null;
  readonly rows: readonly (Fact | Dependency)[];
  readonly warnings: readonly string[];
};

type PythonCode = {
  readonly name: string | null;
  readonly source: string | null;
  /** Whether the source ran as bytecode. */
  readonly isCompiled: boolean;
  readonly added: readonly SideFile[];
  readonly files: readonly SideFile[];
  readonly call: Fact;
  readonly time?: string;
};

const shownLineCountMax = 5_000;
const engineName = `Python ${pythonRelease.python} (Pyodide ${pythonRelease.pyodide})`;

const shown = (words: readonly string[]): string => oneLine(words.map(shellWord).join(' '));

export async function pythonFacts(
  { recipe, parameters, program: { value: program } }: PythonJob,
  given: ProgramSource | undefined,
  copies: LinkedCopies,
): Promise<PythonFacts> {
  if (recipe === null) return { question: null, rows: [], warnings: [] };
  const kind = 'summary' in recipe ? 'script' : 'program';
  const code =
    'summary' in recipe
      ? scriptCode(recipe, parameters, program?.engine ?? 1)
      : programCode(recipe, parameters);
  const added = code.added.map(hashed);
  if (program === null) return { question: null, rows: claimedRows(code, added), warnings: [] };
  const { name, source, isCompiled, time } = code;
  const { unchecked, engine } = program;
  const copy = given && (await readCopy(given, kind, program));
  const isWhole = kind === 'program' && copy !== undefined && isModule(copy);
  const comparison = isWhole
    ? compareProgramCopy(program.bytes, copy)
    : compareSource(source, copy);
  const own: Dependency = {
    role: 'program',
    description: name === null ? 'an unknown script' : shown([name]),
    give: 'program',
    ...comparison,
  };
  const claims = [
    ...added.map((file) => claimOf(file, 'added')),
    ...code.files.map((file) => claimOf(hashed(file), 'linked')),
  ];
  const files = (await fileRows(claims, copies)).map(
    (row): Dependency =>
      isWhole && comparison.status === 'same' && row.status === 'not-compared'
        ? { ...row, status: 'same', copy: `the file in ${copy.name}` }
        : row,
  );
  const isBytecodeChecked = unchecked === undefined;
  const isSourceOnly = comparison.status === 'same' && !isWhole;
  const unseen = added.filter((_, at) => files[at]!.status !== 'same').map((file) => file.name);
  return {
    question: {
      kind,
      version: pythonRelease.python,
      engine,
      ...(time && { time }),
      name,
      source,
      added,
      isBytecodeChecked,
    },
    rows: [
      {
        role: 'engine',
        description: `${engineName}, an official Anwansi build`,
        status: 'released',
      },
      isCompiled ? asBytecode(own, program) : own,
      code.call,
      ...(time ? [{ name: 'clock', text: `started at ${time} for each item` }] : []),
      ...sourceRows(source, isCompiled && !isBytecodeChecked),
      ...files.map((row, at) => (at < added.length ? asBytecode(row, program) : row)),
    ],
    warnings: [
      !isBytecodeChecked &&
        'The added files ran as bytecode from the submitter, which could do something other than ' +
          `their source says. That was not checked, because ${oneLine(unchecked)}.`,
      isSourceOnly &&
        isBytecodeChecked &&
        unseen.length > 0 &&
        `The source matches your copy, but the job also has ${fewNames(unseen)}, which you did not compare. Added files can run even if the source never imports them.`,
      isSourceOnly &&
        'form' in recipe &&
        !readsByDefault(recipe) &&
        'The submitter chose the input format or the cut, which your copy of the source does not confirm. Compare the whole program.',
    ].filter((warning) => warning !== false),
  };
}

/** Whether a program reads its input like one that has no program.json. */
function readsByDefault({ form, manifest }: RecipeInputs): boolean {
  const isPlainRows = form.kind === 'rows-2' && Object.keys(form.columns ?? {}).length === 0;
  return manifest.cut.kind === 'lines' && (form.kind === 'lines' || isPlainRows);
}

/** A matching source does not show what ran, unless its bytecode was checked. */
function asBytecode(row: Dependency, { unchecked }: ConfirmedProgram): Dependency {
  if (unchecked === undefined || 'code' in row) return row;
  const { role, description, details = [] } = row;
  const claim = { role, description: `claimed: ${description}`, details };
  if (row.status !== 'same') return { ...claim, ...notCompared };
  const reason = `${row.copy} matches, but the bytecode that ran was not checked, because ${unchecked}`;
  return { ...claim, status: 'needed', code: 'AUDIT_PYTHON_NEEDED', reason };
}

function hashed({ name, bytes }: SideFile): HashedSource {
  return { name, bytes: bytes.length, sha256: hex(sha256(bytes)) };
}

function claimOf({ name, bytes, sha256: digest }: HashedSource, how: 'added' | 'linked') {
  return { name, digest, detail: `${how}: ${bytes} bytes, SHA-256 ${digest}` };
}

function claimedRows(
  { source, call }: PythonCode,
  added: readonly HashedSource[],
): readonly Fact[] {
  const claimed = (row: Fact): Fact => ({ ...row, text: `claimed: ${row.text}`, doubtful: true });
  return [
    claimed({ name: 'engine', text: 'Python' }),
    claimed(call),
    ...sourceRows(source, true),
    ...added.map((file) =>
      claimed({ name: 'file', text: shown([file.name]), details: [claimOf(file, 'added').detail] }),
    ),
  ];
}

function sourceRows(source: string | null, isClaimed: boolean): readonly Fact[] {
  if (source === null) return [];
  const lines = source.replace(/\n$/, '').split('\n');
  const count = `${lines.length} ${lines.length === 1 ? 'line' : 'lines'}`;
  const isCut = lines.length > shownLineCountMax;
  const rest = `, of which only ${shownLineCountMax} are shown; \`anwansi verify --source\` saves all`;
  return [
    {
      name: 'source',
      text: `${isClaimed ? 'claimed: ' : ''}${count}${isCut ? rest : ''}`,
      lines: lines
        .slice(0, shownLineCountMax)
        .map((line) => line.split('\t').map(oneLine).join('\t')),
      doubtful: isClaimed || isCut,
    },
  ];
}

function scriptCode(
  { setting, added, files, bytecode }: ScriptRecipe,
  parameters: Uint8Array,
  engine: EngineVersion,
): PythonCode {
  const passed = commandCall(parameters, { name: commandName }) ?? { args: [], env: [] };
  const { args, env, time } = timedCall(passed, engine);
  const start = `${sourceVariable}=`;
  const [variable, second] = env.filter((one) => one.startsWith(start));
  const name = args[1];
  if (variable === undefined || second !== undefined || name === undefined) {
    const text = 'not shown: the parameters do not have exactly one script';
    const details = [settingWords(setting)];
    const call = { name: 'command', text, details, doubtful: true };
    return { name: null, source: null, isCompiled: false, added, files, call };
  }
  const others = env.filter((one) => one !== variable);
  const details = [
    ...(others.length > 0 ? [`environment ${shown(others)}`] : []),
    settingWords(setting),
  ];
  // Python ends a line at a lone carriage return too, so one must not hide code in a comment.
  const text = variable.slice(start.length).replace(/\r\n?/g, '\n');
  const long = added.find((file) => file.name.endsWith('.py') && loaderSource(file.name) === text);
  // Without bytecode, Python would decode the file itself, and might not get the text that is shown.
  const loaded = bytecode.some((file) => file.name === long?.name) ? sourceText(long!.bytes) : null;
  if (loaded !== null)
    details.push(`the script is long, so it is also the added module ${shown([long!.name])}`);
  return {
    name,
    time: timeText(time),
    source: loaded ?? text,
    isCompiled: loaded !== null,
    added: added.filter((file) => loaded === null || file !== long),
    files,
    call: { name: 'command', text: shown(args), details },
  };
}

function programCode(
  { entry, files, manifest, form }: RecipeInputs,
  parameters: Uint8Array,
): PythonCode {
  const source = sourceText(files.find(({ name }) => name === entry)!.bytes);
  return {
    name: entry,
    source,
    isCompiled: true,
    added: files.filter(({ name }) => source === null || name !== entry),
    files: [],
    call: {
      name: 'parameters',
      text: oneLine(new TextDecoder().decode(parameters)) || 'none',
      details: [
        oneLine(`input format ${JSON.stringify(form)}, cut ${JSON.stringify(manifest.cut)}`),
      ],
    },
  };
}

const isModule = ({ bytes }: FileContent): boolean =>
  sameBytes(bytes.subarray(0, moduleMagic.length), moduleMagic);

/** The copy of a `map`/`combine` program is built, if the front end can do that. */
async function readCopy(
  given: ProgramSource,
  kind: PythonQuestion['kind'],
  { bytes, currentBuild = bytes }: ConfirmedProgram,
): Promise<FileContent> {
  const file = kind === 'script' ? await given.read() : null;
  // The reader's sources are built with the current engine, but an earlier one may have run them.
  const asRun = (module: Uint8Array): Uint8Array =>
    sameBytes(module, currentBuild) ? bytes : module;
  return file === null ? given.build(bytes, asRun) : { name: given.name, bytes: file };
}

function compareSource(source: string | null, copy: FileContent | undefined): CopyComparison {
  if (copy === undefined) return notCompared;
  if (source !== null && sourceText(copy.bytes) === source)
    return { status: 'same', copy: copy.name };
  const reason = isModule(copy)
    ? `the job ran a Python script, so give its .py file instead of ${copy.name}`
    : `the source that the job ran differs from ${copy.name}`;
  return { status: 'different', copy: copy.name, code: 'AUDIT_OTHER_PROGRAM', reason };
}
