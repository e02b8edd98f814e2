/** Measure what the same programs cost in the languages of programs. */
import { cp, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildProgram } from '../../node/authoring/build.ts';
import { hasClang } from '../../node/authoring/languages/c.ts';
import { type Language, languages } from '../../node/authoring/languages/languages.ts';
import { beginProject } from '../../node/authoring/project.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../node/base/temporary.ts';
import { mapItem, type OpenedProgram, openProgram } from '../../node/sandbox/executor/program.ts';
import { sameBytes, utf8 } from '../../protocol/bytes.ts';
import { hasRust } from '../../test/support/programs/rust.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { exactly, interleave, paired, processor } from '../support/measure.ts';

const folder = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
/** What `program new --lang js` creates, and the same algorithm with AssemblyScript's own library. */
const sources = {
  js: { source: folder('../../programs/templates/js/source'), entry: 'program.js' },
  as: { source: folder('kernels/as'), entry: 'statuses.ts' },
} as const;
const fuel = 2n ** 34n;
const lineCount = 11_000;

async function open(language: keyof typeof sources): Promise<OpenedProgram> {
  const { source, entry } = sources[language];
  const recipe = { name: 'statuses', version: '1', cut: { kind: 'lines' }, language } as const;
  return openProgram(await buildProgram({ ...recipe, sources: [source], entry, isOwn: true }));
}

/** About 1 MB of an access log, from the lines of the template's test. */
async function accessLog(): Promise<Uint8Array> {
  const few = await readFile(folder('../../programs/templates/js/tests/few.input'), 'utf8');
  const lines = few.trim().split('\n');
  return utf8(Array.from({ length: lineCount }, (_, at) => lines[at % lines.length]).join('\n'));
}

/** The words of the specification: small letters, with a space between. */
async function specifiedWords(): Promise<Uint8Array> {
  const pages = folder('../../spec/protocol');
  const texts = (await readdir(pages)).sort().map((page) => readFile(join(pages, page), 'utf8'));
  return utf8(
    (await Promise.all(texts))
      .join('\n')
      .match(/[a-z]+/g)!
      .join(' '),
  );
}

/** The fuel of a word count as authors write it, in each language whose compiler is here. */
async function wordRows(): Promise<readonly Row[]> {
  const names = ['as', 'rust', 'js'] as const satisfies readonly Language[];
  const item = await specifiedWords();
  const directory = temporaryFolder('languages');
  try {
    const counted = async (language: Language) => {
      const { folder: project, recipe } = await beginProject(join(directory, language), language);
      const { entry } = languages[language];
      await cp(folder(`kernels/count/${entry}`), join(project, 'source', entry));
      const program = openProgram(await buildProgram(recipe, { environment: process.env }));
      const called = mapItem(program, utf8(''), item, fuel);
      if (!called.ok) throw new Error(called.reason);
      return called;
    };
    if (!hasClang()) return [];
    const inC = await counted('c');
    const rows: Row[] = [];
    for (const name of names) {
      if (name === 'rust' && !(await hasRust())) continue;
      const called = await counted(name);
      if (!sameBytes(called.value, inC.value)) throw new Error(`${name} counts other words`);
      const what = `${(item.length / 1e6).toFixed(2)} MB of words counted in ${languages[name].title.replace(/[,;].*/, '')}`;
      const [own, other] = [called, inC].map(({ fuel: used }) => Number(used) / 1e6);
      rows.push(paired(`${what}: fuel`, 'million units', [own!], { name: 'C', values: [other!] }));
    }
    return rows;
  } finally {
    await removeTemporaryFolder(directory);
  }
}

async function run(effort: Effort): Promise<readonly Row[]> {
  const [js, as, item] = [await open('js'), await open('as'), await accessLog()];
  const mapped = (program: OpenedProgram) => {
    const called = mapItem(program, utf8(''), item, fuel);
    if (!called.ok) throw new Error(called.reason);
    return called;
  };
  const [inJavaScript, inAssemblyScript] = [mapped(js), mapped(as)];
  if (!sameBytes(inJavaScript.value, inAssemblyScript.value)) throw new Error('the results differ');
  const taken = await interleave(effort.runs(15), { js: () => mapped(js), as: () => mapped(as) });
  const peer = 'AssemblyScript';
  const [own, other] = [inJavaScript, inAssemblyScript].map(({ fuel: used }) => Number(used) / 1e6);
  const what = `${(item.length / 1e6).toFixed(1)} MB of an access log in JavaScript`;
  return [
    paired(`${what}: fuel`, 'million units', [own!], { name: peer, values: [other!] }),
    paired(`${what}: processor time`, 'ms', processor(taken.js), {
      name: peer,
      values: processor(taken.as),
    }),
    {
      what: 'a call that does nothing, in JavaScript: fuel',
      unit: 'million units',
      figure: exactly(Number(fuelOfNothing(js)) / 1e6),
    },
    ...(await wordRows()),
  ];
}

function fuelOfNothing(program: OpenedProgram): bigint {
  const called = mapItem(program, utf8(''), utf8(' '), fuel);
  if (!called.ok) throw new Error(called.reason);
  return called.fuel;
}

export const programLanguages: Benchmark = {
  name: 'languages',
  question: 'What does the same program cost in different languages?',
  run,
};
