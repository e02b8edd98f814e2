// Goal: a compromised child can neither crash its parent with questions or results, nor make it keep much.
// An honest child's question survives a full stack.
// Method: send the parent what such a child could send, each next to what an honest child sends.
import { spawn } from 'node:child_process';
import { PassThrough } from 'node:stream';
import { describe, expect, test } from 'vitest';
import { immediate } from '../../../../node/base/async.ts';
import type { HostRows } from '../../../../node/base/interfaces.ts';
import { type Answerer, serveQuestions } from '../../../../node/sandbox/executor/channel.ts';
import { answers } from '../../../../node/sandbox/executor/outcome.ts';
import { changeAnswerer, rowAnswerer } from '../../../../node/sandbox/executor/row-channel.ts';
import type { TaskResult } from '../../../../node/sandbox/executor/task.ts';
import type { SequenceTask } from '../../../../protocol/table/transact/sequence.ts';

const task: SequenceTask = {
  context: '"a":1',
  separator: '/',
  lines: ['["k",1,0]', '["k",2,0]'],
  fuel: 10n,
  limit: 100n,
  spare: { fuel: 50n, bytes: 50 },
};
const longest = `"${'a'.repeat(16_382)}"`;
const rows: HostRows = {
  rows: (keys) => keys.map(() => [longest, 0]),
  range: () => ({ lines: null, depth: 0 }),
  rangeInSlices: async () => ({ lines: null, depth: 0 }),
  write: () => undefined,
  load: async () => true,
};
const range = ['p/', 'p/', 1];
const many = <T>(count: number, one: T): T[] => new Array<T>(count).fill(one);

/** Sends each text in turn. Returns the number of answers, or that the parent has refused one. */
async function served(answerer: Answerer | null, texts: readonly string[], isRead = true) {
  const questions = new PassThrough();
  const replies = new PassThrough();
  let end: number | 'refused' = 0;
  if (isRead) replies.on('data', () => (end = end === 'refused' ? end : end + 1));
  serveQuestions(
    questions,
    replies,
    () => answerer,
    () => (end = 'refused'),
  );
  for (const text of texts) {
    questions.write(text);
    await immediate();
  }
  return end;
}

const lineOf = (question: unknown): string => `${JSON.stringify(question)}\n`;
const asked = (...questions: unknown[]) => served(rowAnswerer(task, rows), questions.map(lineOf));

describe('the parent', () => {
  test.each<[string, unknown, unknown]>([
    ['two keys', ['rows', ['\0'.repeat(200)]], ['rows', ['a', 'b']]],
    ['an invalid key', ['rows', ['a']], ['rows', ['']]],
    ['keys that are not a list', ['rows', ['a']], ['rows', 'a']],
    [
      'a row that it has read by itself',
      ['writes', null, [['a', '1']]],
      ['writes', null, [['a', '1', ['2', 0]]]],
    ],
    ['another kind of question', ['range', range, []], ['ranges', range, []]],
    ['null in place of a list', ['load', true], null],
    ['a range over partitions', ['range', range, []], ['range', ['p', 'p', 1], []]],
    ['a write to an invalid key', ['range', range, [['a', '1']]], ['range', range, [['', '1']]]],
    ['a value that is not a string', ['writes', null, [['a', '1']]], ['writes', null, [['a', 1]]]],
    ['a value of two lines', ['writes', null, [['a', '1']]], ['writes', null, [['a', '1\n']]]],
    ['half a character', ['writes', null, [['a', '"é"']]], ['writes', null, [['a', '"\ud800"']]]],
    ['a long value', ['writes', null, [['a', longest]]], ['writes', null, [['a', `${longest} `]]]],
    [
      'too many writes',
      ['writes', null, many(16, ['\0'.repeat(200), `"${'\\"'.repeat(8_191)}"`])],
      ['writes', null, many(17, ['a', '1'])],
    ],
  ])('refuses a question with %s', async (_, honest, lie) => {
    expect([await asked(honest), await asked(lie)]).toEqual([1, 'refused']);
  });

  const stored = { changeCount: 3, changesFrom: () => many(2, ['a', '1']) } as never;
  const askedWithFiles = (questions: readonly unknown[]) =>
    served(changeAnswerer(stored, rows), questions.map(lineOf));
  const writing = (before: unknown, count = 1) => ['writes', null, many(count, ['a', '1', before])];

  test.each<[string, unknown[], unknown[]]>([
    ['for a row', [['changes', 0]], [['rows', ['a']]]],
    ['for a range', [['changes', 2]], [['range', range, []]]],
    ['for changes beyond the last', [['changes', 2]], [['changes', 3]]],
    ['for changes twice', [0, 2].map((at) => ['changes', at]), [0, 1].map((at) => ['changes', at])],
    ['to write nothing', [writing(['2', 0])], [writing(['2', 0], 0)]],
    [
      'to write with an item that nothing counts',
      [writing(['2', 0])],
      [['writes', null, [['a', '1', ['2', 0], longest]]]],
    ],
    ['to write without what it has read', [writing(['2', 0])], [writing(undefined)]],
    ['to write over a value of two lines', [writing(['2', 0])], [writing(['2\n', 0])]],
    ['to write at a depth that is not a number', [writing(['2', 0])], [writing(['2', '0'])]],
    [
      'to write more than an order can',
      many(63, writing([longest, 0], 16)),
      many(64, writing([longest, 0], 16)),
    ],
  ])('refuses a child with the files that asks %s', async (_, honest, lie) => {
    expect([await askedWithFiles(honest), await askedWithFiles(lie)]).toEqual([
      honest.length,
      'refused',
    ]);
  });

  test('does not parse a question of more than 2 MiB, or wait for its end', async () => {
    const sent = (text: string) => served(rowAnswerer(task, rows), [text]);
    const question = lineOf(['load', true]);
    expect(await sent(question.padStart(2 ** 21))).toBe(1);
    expect(await sent(question.padStart(2 ** 21 + 1))).toBe('refused');
    expect([await sent(' '.repeat(2 ** 21)), await sent(' '.repeat(2 ** 21 + 1))]).toEqual([
      0,
      'refused',
    ]);
  });

  test.each<[string, unknown, number]>([
    ['rows', ['rows', ['a']], 64],
    ['ranges', ['range', range, []], 1],
    ['writes', ['writes', null, many(16, ['a', longest])], 4],
  ])('stops a child whose %s exceed all that an order allows', async (_, question, perMiB) => {
    expect(await asked(...many(40 * perMiB, question))).toBe(40 * perMiB);
    expect(await asked(...many(50 * perMiB, question))).toBe('refused');
  });

  test('joins the pieces of a question, and refuses one that it does not expect', async () => {
    const echo = { lengthMax: 100, answer: (question: unknown) => question };
    const waiting = { ...echo, answer: () => new Promise(() => {}) };
    expect(await served(echo, ['[1', ']\n', '2\n'])).toBe(2);
    expect(await served(echo, ['1\n2\n'])).toBe('refused');
    expect(await served(null, ['1\n'])).toBe('refused');
    expect([await served(waiting, ['1\n']), await served(waiting, ['1\n', '2\n'])]).toEqual([
      0,
      'refused',
    ]);
  });

  test('refuses a child that does not read its answers', async () => {
    const large = { lengthMax: 100, answer: () => new Uint8Array(12 * 2 ** 20) };
    expect(await served(large, many(3, '1\n'), false)).toBe(0);
    expect(await served(large, many(6, '1\n'), false)).toBe('refused');
  });
});

describe('a result', () => {
  const note = { source: '', log: ['a'], fuel: 1n };
  const honest = {
    end: 'done',
    outcomes: ['["done",1]', '["done","é"]'],
    changes: [['a', '1']],
    used: { fuel: 100n, bytes: 68 },
    spare: task.spare,
  };
  const isAccepted = (changes: object, notes: unknown = [note], explains = true) =>
    answers({ kind: 'transact', programPath: '', task, rows, explains }, {
      kind: 'transacted',
      result: { ...honest, ...changes },
      notes,
    } as TaskResult);
  const filling = (bytes: number) => ({ outcomes: ['a', 'a'.repeat(bytes - 3)] });

  test('of an honest child is accepted', () => {
    for (const changes of [{}, { end: 'exceeded' }, { end: 'no-entry' }, filling(2 ** 22)])
      expect(isAccepted(changes)).toBe(true);
    expect(isAccepted({}, [], false)).toBe(true);
  });

  test.each<[string, object]>([
    ['another end', { end: 'over' }],
    ['more spare fuel', { spare: { fuel: 51n, bytes: 0 } }],
    ['more spare bytes', { end: 'exceeded', spare: { fuel: 0n, bytes: 51 } }],
    ['spare fuel that is not a bigint', { spare: { fuel: 1, bytes: 0 } }],
    ['spare bytes that are not a number', { spare: { fuel: 1n, bytes: 1n } }],
    ['too much fuel', { used: { fuel: 101n, bytes: 68 } }],
    ['negative fuel', { used: { fuel: -1n, bytes: 68 } }],
    ['fuel that is not a bigint', { used: { fuel: 1, bytes: 68 } }],
    ['too many bytes', { used: { fuel: 1n, bytes: 2 ** 24 + 1 } }],
    ['negative bytes', { used: { fuel: 1n, bytes: -1 }, changes: [] }],
    ['a fraction of a byte', { used: { fuel: 1n, bytes: 68.5 } }],
    ['writes that it has not counted', { used: { fuel: 1n, bytes: 67 } }],
    ['a missing outcome', { outcomes: ['["done",1]'] }],
    ['outcomes that are not a list', { outcomes: 'ab' }],
    ['an outcome that is not a string', { outcomes: ['a', 1] }],
    ['an outcome of two lines', { outcomes: ['a', 'a\nb'] }],
    ['a character across two outcomes', { outcomes: ['\ud83d', '\ude00'] }],
    ['outcomes that are too long', filling(2 ** 22 + 1)],
    ['writes that are not a list', { changes: new Map([['a', '1']]) }],
    ['a write to an invalid key', { changes: [['', '1']] }],
  ])('with %s is refused', (_, changes) => {
    expect(isAccepted(changes)).toBe(false);
  });

  test.each<[string, unknown]>([
    ['more notes than messages', many(3, note)],
    ['a missing note', new Array(1)],
    ['a log that is not a list', [{ ...note, log: 'a' }]],
    ['a log of billions of holes', [{ ...note, log: new Array(2 ** 32 - 1) }]],
    ['a line that is not a string', [{ ...note, log: [1] }]],
    ['a source that is not a string', [{ ...note, source: 1 }]],
    ['a note without fuel', [{ ...note, fuel: 1 }]],
  ])('with %s is refused', (_, notes) => {
    expect(isAccepted({}, notes)).toBe(false);
  });

  test('has the writes of each message only if they were asked for, and within its bytes', () => {
    const isReported = (writes: unknown) =>
      answers(
        {
          kind: 'transact',
          programPath: '',
          task: { ...task, reportsWrites: true },
          rows,
          explains: false,
        },
        { kind: 'transacted', result: { ...honest, writes }, notes: [] } as TaskResult,
      );
    const write = ['a', '1'];
    expect(isReported([[write], []])).toBe(true);
    expect(isAccepted({ writes: [[write], []] })).toBe(false);
    const lies = [undefined, 'ab', [[write]], new Array(2), [[write], [write]], [[['a', 1]], []]];
    expect(lies.map(isReported)).toEqual(lies.map(() => false));
  });

  test('with notes that nobody has asked for is refused', () => {
    expect(isAccepted({}, [note], false)).toBe(false);
  });
});

test('a question fails before it is sent if the stack is almost full', async () => {
  const channel = new URL('../../../../node/sandbox/executor/channel.ts', import.meta.url);
  // It fills the stack, and then asks at each level on the way back, until that succeeds. Compiling a
  // function takes much stack, so the code that runs before the first write is compiled in advance.
  const script = `
    import { askParent } from '${channel}';
    Buffer.from(JSON.stringify(0));
    const deeper = () => { try { return deeper(); } catch { return askParent(1); } };
    process.exitCode = deeper() + askParent(10);`;
  const child = spawn(process.execPath, ['--no-warnings', '--input-type=module', '-e', script]);
  const heard: unknown[] = [];
  const answer = (question: unknown) => {
    heard.push(question);
    return question;
  };
  serveQuestions(
    child.stdout,
    child.stdin,
    () => ({ lengthMax: 100, answer }),
    () => child.kill(),
  );
  const code = await new Promise((resolve) => child.once('exit', resolve));
  expect([code, heard]).toEqual([11, [1, 10]]);
});
