// Goal: `runJob` is all that an application needs to run a job, in Node or in a browser. It reports each
// step, verifies the result locally, and rejects invalid requests before anything is paid.
// Method: in-process requests to one node's API, and a browser bundle of the client.
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { bundledProgram } from '../../../../node/authoring/load-program.ts';
import {
  type Client,
  createClient,
  type JobRequest,
  type RunEvent,
  type RunOptions,
  runJob,
} from '../../../../node/client/index.ts';
import { localNode } from '../../../../node/embedded/local-node.ts';
import { threadExecutor } from '../../../../node/sandbox/executor/thread.ts';
import type { AnwansiNode } from '../../../../node/validator/runtime/node-interface.ts';
import { packForm } from '../../../../protocol/input/form.ts';
import { devTrust } from '../../../../protocol/receipt/trust/trust.ts';
import { defaultManifest, packProgram } from '../../../../protocol/wasm/manifest.ts';
import { bundle } from '../../../fixtures/browser/document.ts';
import { op, program } from '../../../fixtures/programs/assemble.ts';
import { testApi } from '../../../support/nodes/api.ts';
import { createMachines, type Machines } from '../../../support/nodes/in-process.ts';

let machines: Machines;
let nodes: readonly AnwansiNode[];
let node: Client;
/** The method and path of each request made. */
const asked: string[] = [];

beforeAll(async () => {
  machines = await createMachines(4);
  nodes = await machines.start([0, 1, 2, 3]);
  const { app } = testApi({
    ...{ node: nodes[0]!, executor: machines.executor, scratch: machines.root },
  });
  const fetch = async (url: string, init: RequestInit) => {
    asked.push(`${init.method} ${new URL(url).pathname}`);
    return app.request(url, init);
  };
  node = createClient({ url: 'http://localhost', fetch });
});
afterAll(() => machines?.remove());

const bytesOf = (name: string): Uint8Array => readFileSync(bundledProgram(name));

async function eventsOf(request: JobRequest, options: Partial<RunOptions> = {}) {
  const events: RunEvent[] = [];
  for await (const event of runJob(request, { node, ...options })) events.push(event);
  return events;
}

test('reports each step of a job, and verifies its result', async () => {
  async function* input() {
    yield new TextEncoder().encode('to be or ');
    yield new TextEncoder().encode('not to be');
  }
  const settings = { program: bytesOf('wordcount'), input: input(), loss: 1e-6 };
  const events = await eventsOf(settings, { trust: devTrust });
  const kinds = events.map(({ kind }) => kind).filter((kind, at, all) => kind !== all[at - 1]);
  expect(kinds).toEqual(['prepared', 'submitting', 'progress', 'ended']);
  const last = events.at(-1)!;
  expect(last).toMatchObject({
    kind: 'ended',
    state: 'settled',
    verdict: 'verified',
    reason: null,
  });
  if (last.kind !== 'ended') return;
  expect(new TextDecoder().decode(last.result!)).toBe('{"be":2,"not":1,"or":1,"to":2}');
  expect(last.receipt!.length).toBeGreaterThan(1_000);
});

test('takes parameters as a value, rejects invalid JSON, and works with an in-thread executor', async () => {
  const settings = { program: bytesOf('primes'), params: { from: 0, to: 1000 } };
  const executor = threadExecutor();
  const last = (await eventsOf(settings, { executor })).at(-1)!;
  expect(last.kind === 'ended' && new TextDecoder().decode(last.result!)).toBe('168');
  await executor.close();
  await expect(eventsOf({ ...settings, params: '{' })).rejects.toMatchObject({
    code: 'PARAMETERS_NOT_JSON',
  });
});

test('rejects an invalid job, or one that is certain to fail, without submitting it', async () => {
  asked.length = 0;
  const wordcount = bytesOf('wordcount');
  const input = new TextEncoder().encode('a');
  const trap = program({ anw_map: op.unreachable });
  const refused: readonly (readonly [JobRequest, object])[] = [
    [{ program: input }, { code: 'PROGRAM_REJECTED' }],
    [{ program: wordcount }, { code: 'INPUT_MISSING' }],
    [{ program: wordcount, input: new Uint8Array() }, { code: 'INPUT_EMPTY' }],
    [{ program: wordcount, input, loss: 0.5 }, { name: 'RangeError' }],
    [{ program: wordcount, input, adversary: 0.3 as never }, { name: 'RangeError' }],
    [{ program: trap, input }, { code: 'ITEM_FAILED' }],
  ];
  for (const [settings, error] of refused)
    await expect(eventsOf(settings)).rejects.toMatchObject(error);
  expect(asked).not.toContain('POST /v1/jobs');
  expect(asked, 'the last one was tried here').toContain('POST /v1/blobs');
});

test('refuses a result that depends on the cut, unless the input is one item', async () => {
  // The result of this program is its first item.
  const firstItem = packProgram(program({}, [], { memory: [1, 64, 64] }), defaultManifest);
  const lines = (count: number): JobRequest => ({
    program: packForm(firstItem, { kind: 'lines' }),
    input: new TextEncoder().encode(`${'a'.repeat(99)}\n`.repeat(count)),
  });
  asked.length = 0;
  await expect(eventsOf(lines(12_000))).rejects.toMatchObject({ code: 'PROGRAM_CUT_DEPENDENT' });
  expect(asked).not.toContain('POST /v1/jobs');
  expect((await eventsOf(lines(100))).at(-1)).toMatchObject({ verdict: 'verified' });
});

test('returns promptly if the caller stops iterating or aborts', async () => {
  const settings = { program: bytesOf('primes'), params: { from: 0, to: 1000 } };
  for await (const { kind } of runJob(settings, { node })) if (kind === 'submitting') break;
  const signal = AbortSignal.abort(new Error('enough'));
  await expect(eventsOf(settings, { signal })).rejects.toThrow('enough');
});

test('a job on an embedded network fails on a fatal node error, but not on a minor one', async () => {
  let tell: Parameters<AnwansiNode['watch']>[0] = () => undefined;
  const watch: AnwansiNode['watch'] = (listener) => {
    tell = listener;
    return () => undefined;
  };
  const { executor, root: scratch } = machines;
  const network = { nodes: [{ ...nodes[0]!, watch }], executor, scratch };
  const { node: local, failed: signal } = localNode(network);
  tell({ kind: 'failed', reason: 'a peer', fatal: false });
  expect(signal.aborted).toBe(false);
  const job = { program: bytesOf('primes'), params: { from: 0, to: 1000 } };
  const running = eventsOf(job, { node: local, signal });
  tell({ kind: 'failed', reason: 'no space', fatal: true });
  await expect(running).rejects.toMatchObject({ code: 'NODE_FAILED' });
});

test('a browser bundle of `run`, `sql` and `exec` has the host without files', async () => {
  const contents = "export { exec, run, sql } from 'anwansi/client';";
  const stdin = { contents, resolveDir: import.meta.dirname };
  const { text } = (await bundle({ stdin, format: 'esm' })).outputFiles![0]!;
  expect(text).toContain('paths, data sets and output folders need Node');
  expect(text.match(/\b(from|import\(|require\()\s*['"`]node:\w+/g)).toBeNull();
});

test('a browser bundle has no Node imports or globals', async () => {
  const contents = "export { createClient, runJob } from 'anwansi/client';";
  const free = { process: 'freeProcess', Buffer: 'freeBuffer' };
  const stdin = { contents, resolveDir: import.meta.dirname };
  const { outputFiles } = await bundle({ stdin, format: 'esm', define: free });
  // The decompressor, the check of signatures and the XML parser use these only after testing that they exist.
  const text = outputFiles![0]!.text
    .replaceAll('.getBuiltinModule?.("node:zlib")', '')
    .replace('.getBuiltinModule?.("node:crypto")', '')
    .replace('typeof freeBuffer<"u"&&freeBuffer.isBuffer', '');
  expect(text.match(/['"`]node:\w+|\bfree(Process|Buffer)\b/g)).toBeNull();
});
