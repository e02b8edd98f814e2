// Goal: the host accepts exactly the requests and outputs that the specification allows, and a call that is
// repeated after a stack overflow (X93) gives the same result at the same price.
// Method: functions in place of programs, because the JavaScript runtime never sends most of these.
import { execFileSync } from 'node:child_process';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { utf8 } from '../../../protocol/bytes.ts';
import {
  type MessageRows,
  runMessage,
  type TransactCall,
} from '../../../protocol/table/transact/message.ts';
import {
  type RowChannel,
  type RowWrite,
  runSequence,
} from '../../../protocol/table/transact/sequence.ts';
import { invalidOutput } from '../../support/tables/transactions.ts';

const allowance = { fuel: 2n ** 33n, bytes: 2 ** 24 };
const terms = { input: '{}', separator: '/' as string | null, fuel: 1_000n, allowance };
const rows: MessageRows = {
  row: () => ['1', 3],
  range: ({ prefix }) => ({ lines: prefix === 'long/' ? null : ['["p/1",1]'], depth: 5 }),
};
type Text = string | Uint8Array;
const bytesOf = (text: Text): Uint8Array => (typeof text === 'string' ? utf8(text) : text);

function calling(requests: readonly Text[], output: Text = '<1\n'): TransactCall {
  return (_input, _fuel, read) =>
    requests.every((request) => read(bytesOf(request)) !== null)
      ? { kind: 'ok', value: bytesOf(output), fuel: 10n }
      : { kind: 'failed', class: 'trap' };
}

const outcomeOf = (call: TransactCall, changes = {}) =>
  JSON.parse(runMessage({ ...terms, ...changes }, rows, call).outcome!);
const done = ['done', 1];
const tooManyKeys = ['invalid', 'a message reads and writes at most 1024 keys'];
const keys = (count: number) => Array.from({ length: count }, (_, at) => `"k${at}"`);
const writes = (names: readonly string[]) => `${names.map((key) => `=[${key},1]\n`).join('')}<1\n`;

describe('a request', () => {
  const invalid = ['invalid', 'a read asks for neither a key nor an allowed range'];

  test.each<[Text, Text]>([
    ['"a"'.padEnd(4_096), '"a"'.padEnd(4_097)],
    [`"${'é'.repeat(100)}"`, `"${'é'.repeat(100)}a"`],
    ['"a"', '""'],
    ['"\\ud83d\\ude00"', '"\\ud83d"'],
    ['\n"a"', '\ufeff"a"'],
    ['"\x7f"', Uint8Array.of(0x22, 0x80, 0x22)],
    ['"1"', '1'],
    ['["p/","p/",1]', '["p/","p/",1,1]'],
    ['["p/","p/",1e0]', '["p/","p/",0]'],
    ['["p/","p/",2048]', '["p/","p/",2049]'],
    ['["p/","p/",2.0]', '["p/","p/",1.5]'],
    ['["p/","p/",2]', '["p/","p/","2"]'],
    ['["/","/",1]', '["p","p/",1]'],
    ['["p/a","p/ab",1]', '["p/a","p/b",1]'],
    [`["p/","p/${'a'.repeat(198)}",1]`, `["p/","p/${'a'.repeat(199)}",1]`],
    ['["p/\\ud83d\\ude00","p/\\ud83d\\ude00",1]', '["p/\\ud83d","p/\\ud83d\\ude00",1]'],
  ])('is allowed, and its twin is not (%#)', (allowed, twin) => {
    expect([outcomeOf(calling([allowed])), outcomeOf(calling([twin]))]).toEqual([done, invalid]);
  });

  test('for a range needs a separator', () => {
    expect(outcomeOf(calling(['["null","null",1]']), { separator: null })).toEqual(invalid);
  });

  test('can name 1,024 different keys, together with the writes', () => {
    expect(outcomeOf(calling([...keys(1_024), '"k0"'], writes(keys(1_024))))).toEqual(done);
    expect(outcomeOf(calling(keys(1_025), '!"no"\n'))).toEqual(tooManyKeys);
    expect(outcomeOf(calling(['"a"'], writes(keys(1_024))))).toEqual(tooManyKeys);
    expect(outcomeOf(calling([], writes(new Array(1_025).fill('"a"'))))).toEqual(tooManyKeys);
  });
});

describe('an output', () => {
  const nested = (depth: number) => '['.repeat(depth) + ']'.repeat(depth);

  test.each<[Text, Text]>([
    ['<1\n', '<1'],
    ['<1\r\n', '<1\n\n'],
    ['<null\n', ''],
    ['<1\n', '<1\n<1\n'],
    ['<1\n', '<1\n1'],
    ['=["a",1]\n<1\n', '=["a",1]\n'],
    ['=["a",1]\n<1\n', '+["a",1]\n<1\n'],
    ['=["a",1]\n<1\n', '=["a",1,1]\n<1\n'],
    ['=["a",1]\n<1\n', '=["",1]\n<1\n'],
    ['=["a",1]\n=["a",1]\n<1\n', '=["a",1e16]\n=["a",1]\n<1\n'],
    ['!"no"\n', '=["a",1]\n!"no"\n'],
    ['?"no"\n', '?1\n'],
    ['<"a"\n', Uint8Array.of(0x3c, 0x22, 0x80, 0x22, 0x0a)],
    ['<{"a":1e999,"a":1}\n', '<{"a":1,"a":1e999}\n'],
    [`<${nested(32)}\n`, `<${nested(33)}\n`],
    [`<"${'a'.repeat(16_382)}"\n`, `<"${'a'.repeat(16_383)}"\n`],
    [`<${'1'.padEnd(2 ** 17)}\n`, `<${'1'.padEnd(2 ** 17 + 1)}\n`],
    ['<1\n', '\n'.repeat(1_025)],
  ])('is allowed, and its twin is not (%#)', (allowed, twin) => {
    expect(outcomeOf(calling([], allowed))[0]).not.toBe('invalid');
    const { outcome, writes, detail } = runMessage(terms, rows, calling([], twin));
    expect([JSON.parse(outcome!), writes.size]).toEqual([['invalid', invalidOutput], 0]);
    expect(detail).toMatch(/\w/);
  });

  test('has its reason cut to whole characters', () => {
    const reason = `${'a'.repeat(199)}\u{1f600}`;
    expect(outcomeOf(calling([], `!"${reason}"\n`))[1]).toBe(`${'a'.repeat(199)}\ufffd`);
  });
});

describe('a message', () => {
  const costOf = (call: TransactCall) => runMessage(terms, rows, call).cost;

  test('pays for each range once, and for 1 MiB if its rows are longer', () => {
    const plain = costOf(calling([]));
    expect(costOf(calling(['["p/","p/",9]', '["p/", "p/", 9]']))).toEqual({
      fuel: plain.fuel + 8_192n * (1n + 1n + 5n) + 16n * 10n,
      bytes: 64 + 10,
    });
    const { cost, outcome } = runMessage(terms, rows, calling(['["long/","long/",9]']));
    expect(cost).toEqual({
      fuel: BigInt(1_000 + 8_192 * (1 + 9 + 5) + 16 * 2 ** 20 + 512 * (outcome!.length + 1)),
      bytes: 64 + 2 ** 20,
    });
  });

  test('reads no further row once its order has exceeded a limit', () => {
    let count = 0;
    const counting: MessageRows = { ...rows, row: () => ['1', count++] };
    const small = { ...terms, allowance: { ...allowance, bytes: 100 } };
    expect(runMessage(small, counting, calling(keys(9))).outcome).toBe(null);
    expect(runMessage(small, counting, calling([], writes(keys(9)))).outcome).toBe(null);
    expect(count).toBe(2 + 2);
  });

  test('gets no more fuel than its order has left, and an unpaid output is not parsed', () => {
    const parse = vi.spyOn(JSON, 'parse');
    onTestFinished(() => parse.mockRestore());
    const given: bigint[] = [];
    const parsedWith = (fuel: bigint): number => {
      runMessage({ ...terms, allowance: { ...allowance, fuel } }, rows, (...call) => {
        given.push(call[1]);
        return calling([], '<x\n')(...call);
      });
      return parse.mock.calls.length;
    };
    // The call uses 10 units, and its output has 3 bytes. A canonical output would never be parsed.
    expect([57n, 58n, 1_001n].map(parsedWith)).toEqual([0, 1, 2]);
    expect(given).toEqual([57n, 58n, 1_000n]);
  });

  test.each(['"a"', '["p/","p/",1]', '["long/","long/",1]'])(
    'pays once for %s if its call is repeated',
    (request) => {
      const call = calling([request]);
      const repeated: TransactCall = (...given) => [call(...given), call(...given)][1]!;
      expect(runMessage(terms, rows, repeated)).toEqual(runMessage(terms, rows, call));
    },
  );
});

test('a range that a stack overflow has interrupted still sees the earlier writes', () => {
  const sent: RowWrite[] = [];
  let isFull = true;
  const channel: RowChannel = {
    rows: (names) => names.map(rows.row),
    range: (query, changes) => {
      if (isFull) throw new RangeError('the stack is full');
      sent.push(...changes);
      return rows.range(query);
    },
  };
  const ranging = calling(['["p/","p/",1]']);
  const repeated: TransactCall = (...given) => {
    expect(() => ranging(...given)).toThrow(RangeError);
    isFull = false;
    return ranging(...given);
  };
  const lines = ['["k",1,0]', '["k",2,0]'];
  const task = { ...terms, context: '"a":1', lines, limit: allowance.fuel, spare: allowance };
  const calls = [calling([], writes(['"p/1"'])), repeated];
  const result = runSequence(task, channel, (at) => calls[at]!).next().value;
  expect([sent, result]).toMatchObject([[['p/1', '1']], { end: 'done', changes: [] }]);
});

test('a stack overflow at any point of a read does not make its request invalid', () => {
  // A new process, because an engine compiles a regular expression on its first use. It reports a stack
  // overflow during that as a SyntaxError.
  const script = String.raw`
    const { runMessage } = await import(process.argv[1]);
    const terms = { input: '{}', separator: null, fuel: 9n, allowance: { fuel: 99999n, bytes: 999 } };
    const encode = (text) => new TextEncoder().encode(text);
    const answers = (request) => {
      const seen = new Set();
      runMessage(terms, { row: () => ['1', 0] }, (_input, _fuel, read) => {
        const readBelowOverflow = () => {
          try {
            readBelowOverflow();
          } catch {
            seen.add(read(request) === null ? 'invalid' : 'answered');
          }
        };
        readBelowOverflow();
        return { kind: 'failed', class: 'trap' };
      });
      return [...seen];
    };
    console.log(['"a"', '"a\\nb"', '"a'].map(encode).flatMap(answers).join());`;
  const source = new URL('../../../protocol/table/transact/message.ts', import.meta.url).href;
  const printed = execFileSync(process.execPath, ['--input-type=module', '-e', script, source]);
  expect(`${printed}`).toBe('answered,answered,invalid\n');
});
