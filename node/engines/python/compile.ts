/** Compiles Python sources to bytecode once, so that the items of a job do not each compile them. */
import { readFile } from 'node:fs/promises';
import { zipSync } from 'fflate';
import { concatBytes, utf8 } from '../../../protocol/bytes.ts';
import { fuelCallMax } from '../../../protocol/params.ts';
import { packProgram } from '../../../protocol/wasm/manifest.ts';
import { remembered } from '../../base/cache/memo.ts';
import { plainText } from '../../base/text.ts';
import { threadExecutor } from '../../sandbox/executor/thread.ts';
import type { SideFile } from '../wasi/origin.ts';
import { type PythonBuildOptions, programEngine } from './engine.ts';
import { PythonError } from './error.ts';
import { pythonRelease } from './release.ts';
import { requireText, sourceText } from './source.ts';

type CompileSourcesOptions = PythonBuildOptions & {
  /** The names of files that must compile. */
  readonly required?: readonly string[];
  /** Whether to compress each .pyc file with zlib. */
  readonly compress?: boolean;
};

/** Is appended to the compiler. The engine's own zlib gives the same bytes on every computer. */
const compression = `
import zlib
def bytecode(path, source, plain=bytecode):
    code = plain(path, source)
    return code if code[0] == 0 else zlib.compress(code)
`;
/** One call has enough fuel and memory to compile and compress this many characters. */
const batchLength = 2 ** 21;

/**
 * Returns the content of a .pyc file for each .py file, by the name of the source. A file that does not
 * compile has no entry: packages contain such files, and only importing one is an error.
 * @param folder - Where the files will be when they are imported, for tracebacks.
 * @throws PythonError
 */
export async function compileSources(
  files: readonly SideFile[],
  folder: string,
  options: CompileSourcesOptions = {},
): Promise<Map<string, Uint8Array>> {
  const required = new Set(options.required);
  const sources = files
    .filter(({ name }) => name.endsWith('.py'))
    .map(({ name, bytes }) => ({
      name,
      text: required.has(name) ? requireText(name, bytes) : sourceText(bytes),
    }))
    .filter(({ text }) => text !== null)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const compiled = new Map<string, Uint8Array>();
  if (sources.length === 0) return compiled;
  const prefix = folder.replace(/[^/]$/, '$&/');
  const batches: string[][][] = [[]];
  let length = 0;
  for (const { name, text } of sources) {
    if (options.compress && length > batches.length * batchLength) batches.push([]);
    batches.at(-1)!.push([prefix + name, text!]);
    length += text!.length;
  }
  const requests = batches.map((batch) => utf8(JSON.stringify(batch)));
  const compiler = concatBytes(
    await readFile(new URL('../../../programs/runtime/python/compile.py', import.meta.url)),
    utf8(options.compress ? compression : ''),
  );
  const output = await remembered(
    'python-bytecode',
    [pythonRelease.command, compiler, ...requests],
    () => runCompiler(compiler, requests, options),
  );
  const view = new DataView(output.buffer, output.byteOffset, output.length);
  let end = 0;
  for (const { name } of sources) {
    const start = end + 4;
    end = start + view.getUint32(end, true);
    if (output[start] !== 0) compiled.set(name, output.subarray(start, end));
    else if (required.has(name)) {
      const reason = new TextDecoder().decode(output.subarray(start + 1, end));
      const message = plainText(`${name} does not compile: ${reason}`, 500);
      throw new PythonError({ code: 'PYTHON_SOURCE', message });
    }
  }
  return compiled;
}

/** The compiler is a program with a fuel limit, because the sources may come from any receipt. */
async function runCompiler(
  compiler: Uint8Array,
  requests: readonly Uint8Array[],
  options: PythonBuildOptions,
): Promise<Uint8Array> {
  const { signal = new AbortController().signal } = options;
  // A zip archive stores local time, so this date gives the same bytes in every time zone.
  const mtime = new Date(2000, 0, 1, 12);
  const archive = zipSync({ '_anwansi_program.py': compiler }, { level: 0, mtime });
  const manifest = { abi: 1, name: 'compile', version: '', cut: { kind: 'whole' } } as const;
  const { files, render } = threadExecutor();
  const path = await files.write(packProgram(await programEngine(archive, options), manifest));
  const outputs: Uint8Array[] = [];
  for (const request of requests) {
    const outcome = await render(path, new Uint8Array(), request, fuelCallMax, signal);
    signal.throwIfAborted();
    if (outcome.kind !== 'ok') {
      const message = `the modules could not be compiled: ${outcome.reason}`;
      throw new PythonError({ code: 'PYTHON_MODULE', message });
    }
    outputs.push(outcome.value);
  }
  return concatBytes(...outputs);
}
