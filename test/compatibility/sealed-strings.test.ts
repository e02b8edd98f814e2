// Goal: strings that reach a result or the state never change, and neither do the sources of released
// programs and engines. Nodes that word a failure differently would compute different state roots.
// Method: provoke each failure and compare its `detail` with a literal. Limits that take too long to
// reach are compared with the source instead. Sources are compared by hash.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { itemFailureClasses } from '../../protocol/algebra/result.ts';
import { utf8 } from '../../protocol/bytes.ts';
import type { StepReply } from '../../protocol/execution/step.ts';
import { runTurn } from '../../protocol/machine/turn.ts';
import {
  type Capability,
  jsonValue,
  type Message,
  plainMessage,
} from '../../protocol/machine/value.ts';
import {
  pageCountMax,
  roundBytesMax,
  tableBytesMax,
} from '../../protocol/table/encoding/rounds.ts';
import { emptyTableList } from '../../protocol/table/legacy/page.ts';
import { runTransition } from '../../protocol/table/table.ts';
import { type MessageRows, runMessage } from '../../protocol/table/transact/message.ts';
import { builtIn, idle, logging, MachineWorld } from '../support/machines/world.ts';
import { projectFiles } from '../support/project-files.ts';
import { TableHost } from '../support/tables/model.ts';

const root = join(import.meta.dirname, '../..');
const zero = new Uint8Array(32);
const answering = (text: string, fuel = 1n): StepReply => ({ kind: 'ok', value: utf8(text), fuel });

describe('tables', () => {
  /** The failure of a batch on an empty table, whose program always gives the same reply. */
  function failureOf(batch: string | Uint8Array, reply = answering('=1\n')): string | null {
    const host = new TableHost();
    host.program = () => reply;
    const result = host.run(
      runTransition({
        table: zero,
        writer: zero,
        timeMs: 0,
        each: null,
        isEdit: false,
        fuel: 1n,
        rounds: 1,
        root: emptyTableList.cid,
        batch: host.batch(typeof batch === 'string' ? utf8(batch) : batch),
      }),
    );
    return 'failure' in result ? `${result.failure.code}: ${result.failure.detail}` : null;
  }

  const line = '["a",1]\n';

  test('a valid batch has no failure', () => {
    expect(failureOf(line)).toBeNull();
  });

  test.each([
    ['TABLE_BATCH: a key is a text of 1 to 200 bytes', '["",1]\n'],
    ['TABLE_BATCH: a value has at most 16384 bytes', `["a","${'x'.repeat(16_384)}"]\n`],
    ['TABLE_BATCH: a number is between -(2^53 - 1) and 2^53 - 1', '["a",1e20]\n'],
    ['TABLE_BATCH: a text has half a character', '["a","\\ud800"]\n'],
    ['TABLE_BATCH: a value is at most 32 deep', `["a",${'['.repeat(33)}${']'.repeat(33)}]\n`],
    ['TABLE_BATCH: a line has at most 131072 characters', `${' '.repeat(2 ** 17)}${line}`],
    ['TABLE_BATCH: it is not JSON', '[\n'],
    ['TABLE_BATCH: it is not a list of 2 values', '[]\n'],
    ['TABLE_BATCH: it is not UTF-8', Uint8Array.of(0xff, 0x0a)],
    ['TABLE_BATCH: its last line has no end', line.trim()],
    ['TABLE_TOO_LARGE: a batch or a round has at most 2097152 lines', '\n'.repeat(2 ** 21 + 1)],
  ])('a batch fails with %s', (failure, batch) => {
    expect(failureOf(batch)).toBe(failure);
  });

  test.each<[string, StepReply]>([
    ['STEP_OUTPUT: it has too many rows', answering('=1\n=1\n')],
    ['STEP_OUTPUT: it has too few rows', answering('')],
    ['STEP_OUTPUT: a line means nothing', answering('#[1,2]\n')],
    ['STEP_TRAPPED: trap', { kind: 'failed', class: 'trap' }],
    ['STEP_OUT_OF_FUEL: out-of-fuel', { kind: 'failed', class: 'out-of-fuel' }],
    [
      'STEP_OUT_OF_FUEL: calls and their answers take more than their messages have',
      answering('=1\n', 2n ** 24n),
    ],
  ])('a step fails with %s', (failure, reply) => {
    expect(failureOf(line, reply)).toBe(failure);
  });

  test('the failures of rounds that are too large to provoke here keep their wording', () => {
    /** The details of a file's `TABLE_TOO_LARGE` failures, with `<name>` for an inserted limit. */
    const detailsIn = (path: string): string[] => {
      const source = readFileSync(join(root, 'protocol/table', path), 'utf8');
      const found = source.matchAll(/(?:tooLarge\(|'TABLE_TOO_LARGE',)\s*['`](.*)['`]/g);
      return [...found].map(([, detail]) => detail!.replace(/\$\{(\w+)\}/g, '<$1>'));
    };
    expect(
      [
        'legacy/gather.ts',
        'messages.ts',
        'trie/patch.ts',
        'trie/gather.ts',
        'part.ts',
        'format.ts',
      ].map(detailsIn),
    ).toEqual([
      [
        'a table has at most <tableBytesMax> bytes in <pageCountMax> pages',
        'a transition joins at most <roundBytesMax> bytes of pages',
        'the messages of the batch are too long',
      ],
      [
        'a round sends and refuses at most <roundBytesMax> bytes',
        'the messages of the batch are too long',
      ],
      ['a round changes too many rows'],
      ['a table has at most <trieBytesMax> bytes', 'the messages of the batch are too long'],
      [
        'a round sends and refuses at most <roundBytesMax> bytes',
        'a round makes too many rows in one place',
      ],
      ['a round makes too many pages'],
    ]);
    expect([tableBytesMax, pageCountMax, roundBytesMax]).toEqual([2 ** 32, 2 ** 18, 2 ** 26]);
  });
});

describe('transactions', () => {
  const rows: MessageRows = { row: () => ['null', 0], range: () => ({ lines: null, depth: 0 }) };
  const allowance = { fuel: 2n ** 33n, bytes: 2 ** 24 };
  const malformed = 'the output is malformed, or has a key or value that a table cannot store';

  test.each<[string, StepReply, string?]>([
    ['["done",1]', answering('<1\n')],
    ['["refused","no"]', answering('!"no"\n')],
    ['["threw","no"]', answering('?"no"\n')],
    ['["out-of-fuel","out-of-fuel"]', { kind: 'failed', class: 'out-of-fuel' }],
    ['["trapped","too-deep"]', { kind: 'failed', class: 'too-deep' }],
    [`["invalid","${malformed}"]`, answering('<1e20\n')],
    ['["invalid","a message reads and writes at most 1024 keys"]', answering('\n'.repeat(1_026))],
    ['["invalid","a read asks for neither a key nor an allowed range"]', answering(''), '""'],
    ['["invalid","the rows of a range have at most 1048576 bytes"]', answering(''), '["/","/",1]'],
  ])('a message ends with %s', (outcome, reply, request = '"a"') => {
    const terms = { input: '{}', separator: '/', fuel: 1n, allowance };
    const run = runMessage(terms, rows, (_input, _fuel, read) =>
      read(utf8(request)) === null ? { kind: 'failed', class: 'trap' } : reply,
    );
    expect(run.outcome).toBe(outcome);
  });
});

describe('the steps of machines', () => {
  /** The failure of a turn with one message, whose program always gives the same output. */
  function failureOf(output: object | string): string | null {
    const messages = [plainMessage(builtIn('null'), 'call', jsonValue(null))];
    const steps = runTurn({
      owner: { address: zero, isAccount: false, tokens: 0n, entry: () => null, price: 1n },
      batches: [{ from: zero, payer: zero, budget: 10_000n, messages, upgrade: null }],
      timeMs: 0,
      rate: 1n,
    });
    const reply = answering(typeof output === 'string' ? output : JSON.stringify(output));
    let next = steps.next();
    while (!next.done) next = steps.next(reply);
    const outcome = next.value[0]!;
    return outcome.kind === 'failed' ? `${outcome.code}: ${outcome.detail}` : null;
  }

  const own = { context: 'own' };
  const value = jsonValue(null);
  const sending = (fields: object): object => ({
    ...idle,
    sends: [{ to: own, method: 'call', value, ...fields }],
  });
  const addressed = (fields: object): object => sending({ to: { ...own, ...fields } });
  const nested = (depth: number): object => (depth === 0 ? own : { of: nested(depth - 1) });

  test('a valid output has no failure', () => {
    expect(failureOf(idle)).toBeNull();
  });

  test.each<[string, object | string]>([
    ['at most 262144 bytes', ' '.repeat(262_145)],
    ['the JSON to be an object', '['],
    ['at most 32 entries to be read', { need: [] }],
    ['need to be a list', { need: 1 }],
    ['each of need to be a text', { need: [1] }],
    ['a key to be within its limits', { need: ['k'.repeat(1_000)] }],
    ['refuse to be a text', { refuse: 1 }],
    ['writes to be a list', {}],
    ['a write to be a list', { writes: [1] }],
    ['a key to be a text', { writes: [[1]] }],
    ['a value to be an object', { writes: [['k', 1]] }],
    ['text to be a text', { writes: [['k', {}]] }],
    ['capabilities to be a list', { writes: [['k', { text: '' }]] }],
    ['sends to be a list', { writes: [] }],
    ['a message to be an object', { ...idle, sends: [1] }],
    ['a capability to be an object', sending({ to: 1 })],
    ['method to be a text', sending({ method: 1 })],
    ['tokens to be a text', sending({ tokens: 1 })],
    ['tokens to be a number of tokens', sending({ tokens: 'x' })],
    ['budget to be a number of tokens', sending({ budget: 'x' })],
    ['handle to be a whole number from 0 to -1', addressed({ handle: 0 })],
    ['tag to be a text', addressed({ tag: 1 })],
    ['methods to be a list', addressed({ methods: 1 })],
    ['expiresMs to be a whole number from 0 to 281474976710656', addressed({ expiresMs: -1 })],
    ['context to be a text', addressed({ context: 1 })],
    ['use to be many or once or linear', addressed({ use: 'x' })],
    ['priority to be a whole number from 0 to 3', addressed({ priority: 4 })],
    ['at most 8 links', sending({ to: nested(20) })],
    ['revokes to be a list', { writes: [], sends: [] }],
    ['the update to be within its limits', { ...idle, revokes: ['t'.repeat(1_000)] }],
  ])('an output fails with "expected %s"', (detail, output) => {
    expect(failureOf(output)).toBe(`STEP_OUTPUT: expected ${detail}`);
  });

  test('the classes of a failed call, which become its detail, keep their names', () => {
    expect(itemFailureClasses).toEqual(['trap', 'bad-value', 'out-of-fuel', 'too-deep']);
  });
});

describe('built-in machines', () => {
  const world = new MachineWorld(4, 1, { version: 4 });
  const { admin } = world.create(logging);
  const program = world.program(logging);
  const create = builtIn('create');
  const compute = builtIn('compute');
  const long = 'k'.repeat(1_000);
  const carrying = (data: unknown): Partial<Message> => ({ value: jsonValue(data, [create]) });

  test.each<[string, Capability, string, unknown, Partial<Message>?]>([
    ['the method to be create', create, 'x', null],
    [
      'the method to be upgrade or suspend or resume or publish or revoke or edit or withdraw or ' +
        'alone or delete',
      admin,
      'x',
      null,
    ],
    ['the method to be run', compute, 'x', null],
    ['the method to be wake', builtIn('clock'), 'x', null],
    ['the method to be draw', builtIn('random'), 'x', null],
    ['no tokens', admin, 'resume', null, { tokens: 1n }],
    ['no tokens', builtIn('null'), 'x', null, { tokens: 1n }],
    ['no capabilities', admin, 'resume', null, carrying(null)],
    ['no capabilities', admin, 'edit', null, carrying({ key: 'k', text: null })],
    ['program to be a text', create, 'create', {}],
    ['program to be a content id', create, 'create', { program: 'x' }],
    [
      'lossExponent to be a whole number from 1 to 15',
      create,
      'create',
      { program, lossExponent: 0 },
    ],
    ['adversary to be max or 1/20 or 1/10 or 1/5', create, 'create', { program, adversary: 'x' }],
    ['methods to be a list', admin, 'publish', {}],
    ['methods to be within its limits', admin, 'publish', { methods: [long] }],
    ['tag to be a text', admin, 'revoke', {}],
    ['tag to be within its limits', admin, 'revoke', { tag: long }],
    ['alone to be true or false', admin, 'alone', {}],
    ['tokens to be a text', admin, 'withdraw', {}],
    ['keys to be a list', admin, 'delete', { keys: 1 }],
    ['a key to be within its limits', admin, 'delete', { keys: [long] }],
    ['at most 16 keys', admin, 'delete', { keys: Array(17).fill('k') }],
    ['key to be a text', admin, 'edit', {}],
    ['key to be within its limits', admin, 'edit', { key: long }],
    ['text to be a text', admin, 'edit', { key: 'k' }],
    ['items to be a whole number from 1 to 1048576', compute, 'run', {}],
    ['fuel to be a whole number from 1 to 4294967296', compute, 'run', { items: 1, fuel: 0 }],
    ['input to be a content id', compute, 'run', { items: 1, input: program }],
    ['parameters to be a text', compute, 'run', { items: 1, program, parameters: 1 }],
    ['timeMs to be a whole number from 0 to 281474976710656', builtIn('clock'), 'wake', {}],
  ])('a call fails with "expected %s"', (detail, to, method, data, changes = {}) => {
    const message = world.message(0, to, method, data, changes);
    expect(world.step(world.sending(0, message))).toEqual([null]);
    expect(JSON.parse(world.answers(message)[0]!.value.text)).toMatchObject({
      code: 'MESSAGE_INVALID',
      detail: `expected ${detail}`,
    });
  });

  test('a call without a reply fails its batch with "expected a reply"', () => {
    const first = world.message(0, builtIn('random'), 'draw', null, { reply: null });
    const second = world.message(0, builtIn('random'), 'draw');
    world.step(world.sending(0, first, second));
    expect(JSON.parse(world.answers(second)[0]!.value.text).detail).toBe('expected a reply');
  });
});

describe('released programs', () => {
  const sha256 = (bytes: Uint8Array | string): string =>
    createHash('sha256').update(bytes).digest('hex').slice(0, 32);

  /** A hash over the names and contents of a folder's files. */
  function hashOfFolder(folder: string): string {
    const paths = projectFiles(`programs/${folder}/*.{c,h,js,ts}`);
    return sha256(
      paths.map((path) => `${basename(path)} ${sha256(readFileSync(join(root, path)))}`).join(),
    );
  }

  // The binaries are pinned elsewhere: the examples in `bundledPrograms`, the SQL engine in
  // `knownEngines`, and the WASI shim and the keeper by the tests of their linkers. A changed source is
  // a new version of its program, with a new pin there and here.
  test.each([
    ['jobs/matmul/source', '0406b404580860eb7235eaf83422e7a6'],
    ['jobs/matmul-masked/source', '3646293fe71fdecf754a2dbbee9a9da1'],
    ['jobs/mean/source', 'de3cd66b3ddbbfe21839abc80cb1cd47'],
    ['jobs/mean-c/source', 'dc628cee2cb876312527b9a86f054de0'],
    ['jobs/montecarlo/source', '8fbb8810690a0e04fc6a461f2a086ab5'],
    ['jobs/nqueens/source', '31c233d46406deb88121dabc3943c446'],
    ['jobs/nqueens-as/source', 'd1c7761afb137ff4cbf11d48a804279e'],
    ['jobs/primes/source', 'a3e98fab3204f92d26f179b2de31a93b'],
    ['jobs/shared-as/source', '212929ac5c9d200da3a55ab2685d4e43'],
    ['jobs/shared-c/source', '8c520b7abf6b2fb8fffe20b4bd7baea4'],
    ['runtime/sql/source', 'c98bbe9f882a883f4eac4161e72a7e45'],
    ['jobs/topwords/source', '1912f007c8344e20e103c718aad46939'],
    ['runtime/wasi/source', 'e08e4c305d3546fa86545f1f7c13db6d'],
    ['jobs/wordcount/source', 'ae1400c643337d18733e4f50d1575500'],
  ])('the sources in programs/%s are unchanged', (folder, expected) => {
    expect(hashOfFolder(folder)).toBe(expected);
  });
});
