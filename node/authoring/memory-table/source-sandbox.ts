/**
 * Runs a definition in this process, in place of a sandbox. It uses the scripts of the real runtime, so
 * values, refusals and signed requests behave as in a built program. It counts no fuel.
 */
import { ed25519 } from '@noble/curves/ed25519.js';
import { p256 } from '@noble/curves/nist.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, hexToBytes, utf8ToBytes } from '@noble/hashes/utils.js';
import { build } from 'esbuild';
import { assert } from '../../../protocol/assert.ts';
import { textOfBytes } from '../../../protocol/table/row.ts';
import type { ImportReader } from '../../../protocol/table/transact/message.ts';
import { runSequence, type SequenceCall } from '../../../protocol/table/transact/sequence.ts';
import type { Executor, MessageNote } from '../../base/interfaces.ts';
import {
  type PlainProgram,
  type ProvidedFunctions,
  programOfDefinition,
} from '../../definition/program.ts';
import type { TableDefinition } from '../../definition/types.ts';
import { threadExecutor } from '../../sandbox/executor/thread.ts';
import { cryptoModule, providedModules } from '../javascript/provided-modules.ts';
import { secondRuntimeScript } from '../javascript/runtime-2.ts';

type RuntimeKit = {
  readonly connect: (program: PlainProgram) => void;
  readonly transact: (input: string) => string;
  readonly render: (input: string) => string;
  readonly where: () => string;
};

const crypto = {
  sha256,
  bytesToHex,
  hexToBytes,
  utf8ToBytes,
  verifyEd25519: (signature: Uint8Array, message: Uint8Array, key: Uint8Array) =>
    ed25519.verify(signature, message, key, { zip215: false }),
  verifyP256: (signature: Uint8Array, message: Uint8Array, key: Uint8Array) =>
    p256.verify(signature, message, key, { lowS: false }),
};

/** The first frame of a stack that is in the author's files. */
function placeIn(stack = ''): string {
  const isOwn = (line: string): boolean =>
    /^\s+at .*:\d+/.test(line) && !/node_modules|node[\\/]definition|eval at/.test(line);
  return stack.split('\n').find(isOwn)?.trim() ?? '';
}

/** What the runtime needs from the prelude. */
const prelude = {
  connect: () => undefined,
  hidden: () => '',
  where: () => '',
  explain: ({ name, message, stack }: Error) =>
    `${name}: ${message}${stack ? `, ${placeIn(stack)}` : ''}`,
};

async function loadRuntime() {
  const { outputFiles } = await build({
    stdin: { contents: "export { runSigned } from 'anwansi:requests';" },
    bundle: true,
    write: false,
    globalName: 'requests',
    plugins: [
      {
        name: 'crypto of this process',
        setup: (bundler) =>
          bundler.onResolve({ filter: new RegExp(cryptoModule) }, () => ({ external: true })),
      },
      providedModules(2),
    ],
  });
  const requests = new Function('require', `${outputFiles[0]!.text} return requests;`)(
    () => crypto,
  );
  const provided: ProvidedFunctions = {
    runSigned: requests.runSigned,
    hashJson: (text) => bytesToHex(sha256(utf8ToBytes(text))),
  };
  // The runtime replaces the functions of its console, so it gets one of its own.
  const script = await secondRuntimeScript({ steps: true, transacts: true });
  const extend = new Function('console', `return ${script}`)({});
  const declineToEncode = (): undefined => undefined;
  const start = (program: PlainProgram, read?: (request: string) => string): RuntimeKit => {
    const kit: RuntimeKit = extend(declineToEncode, read)(prelude, new ArrayBuffer(1));
    kit.connect(program);
    return kit;
  };
  return { provided, start };
}

let runtime: ReturnType<typeof loadRuntime> | undefined;

export async function sourceExecutor(definition: TableDefinition): Promise<Executor> {
  const { provided, start } = await (runtime ??= loadRuntime());
  const program = programOfDefinition(definition, provided);
  const runMessage = (input: Uint8Array, read: ImportReader) => {
    let hasTrapped = false;
    const kit = start(program, (request) => {
      const answer = read(utf8ToBytes(request));
      if (answer !== null) return textOfBytes(answer);
      hasTrapped = true;
      throw new Error('the read is not allowed');
    });
    const value = utf8ToBytes(kit.transact(textOfBytes(input)));
    return { value, hasTrapped, source: kit.where() };
  };
  return {
    ...threadExecutor(),
    render: async (_path, _parameters, input) => {
      const value = utf8ToBytes(start(program).render(textOfBytes(input)));
      return { kind: 'ok', value, wallMs: 0, fuel: 0n };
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
