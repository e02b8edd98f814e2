/**
 * Runs a definition in this process, in place of a sandbox. It uses the runtime's scripts, so
 * values, refusals, promises and signed requests behave as in a built program. It counts no fuel.
 */
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import { build } from 'esbuild';
import { assert } from '../../../protocol/assert.ts';
import { unlessThrown } from '../../../protocol/errors.ts';
import { textOfBytes } from '../../../protocol/table/row.ts';
import type { ImportReader } from '../../../protocol/table/transact/message.ts';
import { runSequence, type SequenceCall } from '../../../protocol/table/transact/sequence.ts';
import type { Executor, MessageNote } from '../../base/interfaces.ts';
import { extension } from '../../definition/extension.ts';
import { fullOutlineOf } from '../../definition/outline.ts';
import {
  type PlainProgram,
  type ProvidedFunctions,
  programOfDefinition,
} from '../../definition/program.ts';
import type { RuntimeFunctions } from '../../definition/runtime.ts';
import type { TableDefinition } from '../../definition/types.ts';
import { currentDefinitionRuntime } from '../../program/kind.ts';
import { threadExecutor } from '../../sandbox/executor/thread.ts';
import { cryptoModule, providedModules } from '../javascript/provided-modules.ts';
import { runtimeScript } from '../javascript/runtime-script.ts';
import type { MemoryProgram } from './memory-access.ts';
import { compiledCrypto } from './source-crypto.ts';
import { withProgramLimits } from './source-limits.ts';
import { nativeOf, type RowReader } from './source-native.ts';

type RuntimeKit = {
  readonly connect: (program: PlainProgram) => void;
  readonly transact: (input: string) => string;
  readonly render: (input: string) => string;
  readonly where: () => string;
  readonly promiseError: () => Error | null;
};

/** The first frame of a stack that is in the author's files. */
function placeIn(stack = ''): string {
  const isOwn = (line: string): boolean =>
    /^\s+at .*:\d+/.test(line) &&
    !/node_modules|node[\\/](definition|authoring)|node:|eval at/.test(line);
  return stack.split('\n').find(isOwn)?.trim() ?? '';
}

const explain = ({ name, message, stack }: Error): string =>
  `${name}: ${message}${stack ? `, ${placeIn(stack)}` : ''}`;

async function loadRuntime() {
  const { outputFiles } = await build({
    stdin: { contents: "export { runSigned } from 'anwansi:requests';" },
    bundle: true,
    write: false,
    globalName: 'requests',
    plugins: [providedModules],
  });
  const requests = new Function('globalThis', `${outputFiles[0]!.text} return requests;`)({
    [Symbol.for(cryptoModule)]: compiledCrypto,
  });
  // The runtime changes its console and its global object, so it gets its own.
  const script = await runtimeScript({ steps: true, transacts: true });
  const globals: Record<symbol, RuntimeFunctions> = {};
  const extend = new Function('console', 'globalThis', `return ${script}`)({}, globals);
  // A definition is connected once, but each call has a fresh runtime.
  const current = (): RuntimeFunctions => globals[Symbol.for('anwansi:definition')]!;
  const provided: ProvidedFunctions = {
    runSigned: requests.runSigned,
    hashJson: (text) => bytesToHex(sha256(utf8ToBytes(text))),
    storedText: (value) => current().storedText(value),
    parseStored: JSON.parse,
    readRow: (key, pattern) => current().readRow(key, pattern),
    rowText: (key) => current().rowText(key),
    lineOf: (key, pattern, row) => current().lineOf(key, pattern, row),
    jsonWithin: (value, bytes) => current().jsonWithin(value, bytes),
    isId: (id) => current().isId(id),
    setLine: (key, line) => current().setLine(key, line),
    matches: (value, pattern) => current().matches(value, pattern),
    copy: (value, pattern) => current().copy(value, pattern),
    compare: (a, b) => current().compare(a, b),
    isSealed: () => current().isSealed(),
    openSchedule: () => current().openSchedule(),
    isSweeping: (hash) => current().isSweeping(hash),
    spareKeys: (wanted) => current().spareKeys(wanted),
    count: (key) => current().count(key),
    add: (...addition) => current().add(...addition),
    append: (...event) => current().append(...event),
    trimStreams: () => current().trimStreams(),
    removeExpired: (range) => current().removeExpired(range),
  };
  const declineToEncode = (): undefined => undefined;
  const run = <T>(program: PlainProgram, read: RowReader, call: (kit: RuntimeKit) => T): T => {
    let lacked: Error | null = null;
    const hidden = (): string => (lacked === null ? '' : explain(lacked));
    const prelude = { connect: () => undefined, hidden, where: () => '', explain };
    const isSynchronous = new Uint8Array(1);
    const extendKit = extend(declineToEncode, read, nativeOf(read));
    const kit: RuntimeKit = extendKit(prelude, isSynchronous.buffer);
    kit.connect(program);
    const onPromise = (): void => {
      isSynchronous[0] = 0;
      kit.promiseError();
    };
    return withProgramLimits({ onPromise, onLack: (error) => (lacked ??= error) }, () => call(kit));
  };
  return { provided, run };
}

/** Stands for the trap of a built program. */
class ForbiddenRead extends Error {}

const noReads: RowReader = () => {
  throw new Error('a step reads no rows');
};

let runtime: ReturnType<typeof loadRuntime> | undefined;

async function sourceExecutor(definition: TableDefinition): Promise<Executor> {
  const { provided, run } = await (runtime ??= loadRuntime());
  const program = programOfDefinition(definition, provided, extension);
  const runMessage = (input: Uint8Array, read: ImportReader) => {
    let hasTrapped = false;
    const readRow: RowReader = (request) => {
      const answer = read(utf8ToBytes(request));
      if (answer !== null) return textOfBytes(answer);
      hasTrapped = true;
      throw new ForbiddenRead('the read is not allowed');
    };
    return run(program, readRow, (kit) => {
      const output = unlessThrown(ForbiddenRead, () => kit.transact(textOfBytes(input)));
      const value = utf8ToBytes(output ?? '');
      return { value, hasTrapped, source: kit.where() };
    });
  };
  return {
    ...threadExecutor(),
    render: async (_path, _parameters, input) => {
      try {
        const output = run(program, noReads, (kit) => kit.render(textOfBytes(input)));
        return { kind: 'ok', value: utf8ToBytes(output), wallMs: 0, fuel: 0n };
      } catch (error) {
        // The runtime throws if a step has caught the error of something that programs lack.
        return { kind: 'failed', class: 'trap', reason: `${error}`, fuel: 0n };
      }
    },
    transact: async ({ task, rows }) => {
      const notes: MessageNote[] = [];
      const call: SequenceCall = (at) => (input, _fuel, read) => {
        const { value, hasTrapped, source } = runMessage(input, read);
        notes[at] = { source, log: [], fuel: 0n };
        return hasTrapped ? { kind: 'failed', class: 'trap' } : { kind: 'ok', value, fuel: 0n };
      };
      const end = runSequence(task, { rows: rows.rows, range: rows.range }, call).next();
      assert(end.done === true, 'a table in memory has all of its rows');
      return { kind: 'transacted', result: end.value, notes };
    },
  };
}

export async function sourceProgram(definition: TableDefinition): Promise<MemoryProgram> {
  const { signal } = new AbortController();
  const executor = await sourceExecutor(definition);
  const sandbox = { executor, programPath: '', signal, outline: fullOutlineOf(definition) };
  return { sandbox, runtime: currentDefinitionRuntime };
}
