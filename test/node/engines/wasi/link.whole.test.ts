// Goal: a linked command exits, fails and grows its memory as on a real system. Its combiners give the
// same result in any order, its bytes never change, and a verifier shows only what is proved.
// Method: hand-assembled commands run in this process; seeded outputs compared with simple models; a
// pinned hash.
import { hash } from 'node:crypto';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { commandProgram } from '../../../../node/engines/wasi/command.ts';
import { linkedAgain } from '../../../../node/engines/wasi/link.ts';
import { programOrigin } from '../../../../node/engines/wasi/origin.ts';
import { commandRows } from '../../../../node/engines/wasi/rows.ts';
import { readShims } from '../../../../node/program/linked-modules.ts';
import { listedFiles } from '../../../../node/program/output.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { rounds } from '../../../support/effort.ts';
import { f64, i32, i64 } from '../../../support/execution/modules.ts';
import {
  callsGuest,
  catGuest,
  defaultSetting,
  guestOf,
  linked,
  number,
  out,
  resultOn,
  slotsOf,
  standardImports,
  type WasiCall,
  writes,
} from '../../../support/execution/wasi-guests.ts';

const start = (...body: number[]) => ({ name: '_start', body });
const times = (count: number, code: readonly number[]) => Array(count).fill(code).flat();

/**
 * A module with a start function, an exit nested in 600 blocks, an indirect call, and callers with 0 to
 * 2 results.
 */
const windingGuest = guestOf(
  standardImports,
  [
    { results: [i32], body: [...writes('b'), ...number(1), 0x10, 2, ...writes('!'), ...number(0)] },
    { results: [i64, f64], body: [...number(0), 0x11, 3, 0, 0x00] },
    { results: [f64], body: [...times(600, [2, 0x40]), 0x10, 4, 0x0f, ...times(600, [0x0b]), 0] },
    start(0x10, 5, 0x1a, ...writes('!')),
    { body: writes('a') },
  ],
  { 4: [1, 0x70, 0, 1], 8: [7], 9: [1, 0, 0x41, 0, 0x0b, 1, 3] },
);

describe('running a command', () => {
  test('nothing runs after an allowed exit status, and any other status fails', async () => {
    expect(`${resultOn(await linked(windingGuest, { okStatuses: [1] }), [''])}`).toBe('ab');
    const strict = await linked(windingGuest);
    expect(() => resultOn(strict, [''])).toThrow(/exit status 1$/);
    const never = await linked(catGuest, { okStatuses: [3] });
    expect(() => resultOn(never, ['fine'])).toThrow(/exit status 0$/);
  });

  test('a failure reports the start and the end of standard error', async () => {
    const cat = await linked(catGuest);
    expect(() => resultOn(cat, ['!no\nway'])).toThrow('exit status 3; standard error: !no way');
    expect(() => resultOn(cat, [`!first${'x'.repeat(9000)}last`])).toThrow(
      /!firstx+ \.\.\. x+last$/,
    );
  });

  test('files and output survive memory growth, and new pages are zeroed', async () => {
    const grow = (pages: number) => [...number(pages), 0x40, 0, 0x1a];
    const anySet = [
      ...number(131_072),
      0x21,
      0,
      0x03,
      0x40,
      0x20,
      0,
      0x28,
      2,
      0,
      0x04,
      0x40,
      0,
      0x0b,
    ];
    const next = [0x20, 0, ...number(4), 0x6a, 0x22, 0, ...number(302 << 16), 0x49, 0x0d, 0, 0x0b];
    const body = [...writes('a'), ...times(30, grow(10)), ...anySet, ...next, ...writes('b')];
    const guest = guestOf(standardImports, [{ name: '_start', locals: [i32], body }]);
    expect(`${resultOn(await linked(guest), ['x'.repeat(3e6)])}`).toBe('ab');
  });

  test('the memory grows up to --memory', async () => {
    const refused = [...number(-1), 0x46, 0x04, 0x40, 0x00, 0x0b];
    const told = [0x3f, 0, ...number(1502), 0x46, 0x04, 0x40, ...writes('y'), 0x0b];
    const guest = guestOf(standardImports, [start(...number(1500), 0x40, 0, ...refused, ...told)]);
    expect(`${resultOn(await linked(guest, { memoryMiB: 128 }), [''])}`).toBe('y');
    const small = await linked(guest);
    expect(() => resultOn(small, [''])).toThrow('the memory was full');
  });
});

describe('combiners', async () => {
  const [concat, sum, json] = await Promise.all([
    linked(catGuest),
    linked(catGuest, { combine: 'sum' }),
    linked(catGuest, { combine: 'json' }),
  ]);
  const runs = { seed: 25, numRuns: rounds(15, 5) };
  const picks = fc.infiniteStream(fc.nat()).map((all) => ({
    pick: (count: number) => all.next().value % count,
  }));

  test('concat keeps the input order for both small and large outputs', () => {
    const item = fc.tuple(fc.string(), fc.constantFrom(0, 1, 9000));
    fc.assert(
      fc.property(fc.array(item, { minLength: 3 }), picks, (parts, job) => {
        const items = parts.map(([text, count]) => `.${text}`.repeat(count));
        expect(`${resultOn(concat, items, job)}`).toBe(items.join(''));
      }),
      runs,
    );
  });

  test('a result has at most 16 MiB', () => {
    const half = new Uint8Array(8 * 2 ** 20 - 16);
    expect(resultOn(concat, [half, half]).length).toBe(2 * half.length);
    expect(() => resultOn(concat, [half, half, 'x'])).toThrow('more than the 16 MiB');
  });

  test('sum is exact', () => {
    const terms = fc.array(fc.tuple(fc.bigInt(), fc.nat(3)), { minLength: 1 });
    fc.assert(
      fc.property(terms, picks, (all, job) => {
        const items = [...all.map(([digits, places]) => `${digits}e-${places}`), '0.000'];
        const exact = all.reduce((so, [one, places]) => so + one * 10n ** BigInt(3 - places), 0n);
        expect(BigInt(`${resultOn(sum, items, job)}`.replace('.', ''))).toBe(exact);
      }),
      runs,
    );
  });

  test.each([
    [
      sum,
      ['  1 2 total\nmean: 0.10\n', '9\t-2 total\r\nmean: .2 7', ''],
      '10 0 total\nmean: 0.30 7\n',
    ],
    [sum, ['-1', '0.25'], '-0.75\n'],
    [
      json,
      ['{"b":{"n":1,"l":[1, {"x": 2}]},"a":"s"}', '{"b":{"l":[3],"n":1e1},"a":"s","c":null}'],
      '{"a":"s","b":{"l":[1,{"x":2},3],"n":11},"c":null}\n',
    ],
    [
      json,
      ['{"a":null,"e":{}}\n{"a":{"k":true},"l":[]}', '{"\\"":0.5}'],
      '{"\\"":0.5,"a":{"k":true},"e":{},"l":[]}\n',
    ],
    [json, ['[1] [2]', '[]', '["a b"]'], '[1,2,"a b"]\n'],
    [json, [' '], 'null\n'],
  ])('outputs %# are merged', (program, items, expected) => {
    for (const pick of [() => 0, (count: number) => count - 1])
      expect(`${resultOn(program, items, { pick })}`).toBe(expected);
  });

  test.each([
    [sum, ['3 apples', '4 pears'], '`apples` and `pears` are neither equal nor numbers'],
    [json, ['{"a":{"b":1}}', '{"a":{"b":[]}}'], 'at $."a"."b", `1` and `[` are neither'],
    [json, ['{"a":1,}'], 'not JSON at byte 7'],
    [json, ['[1,]'], 'not JSON'],
    [json, ['"open'], 'not JSON'],
    [json, ['01'], 'not JSON'],
    [json, ['1e999'], 'too many digits'],
    [json, ['['.repeat(5000)], 'nests more than 100 deep'],
  ])('outputs %# are refused', (program, items, reason) => {
    expect(() => resultOn(program, items)).toThrow(reason);
  });

  const filesOf = (listing: Uint8Array) =>
    listedFiles(listing)!.map(({ path, bytes }) => `${path}=${Buffer.from(bytes).subarray(0, 4)}`);
  const makes = (path: string, fd: number): WasiCall[] => [
    ['path_open', 3, 0, path, 1, 64n, 0n, 0, out],
    ['fd_write', fd, { write: 'hi' }, out],
  ];
  const writer = callsGuest([...makes('log', 4), ...makes('tmp/own', 5), ['fd_close', 1]]);

  test('files contains the output for each input file, even an empty one', async () => {
    const each = await linked(catGuest, { combine: 'files', cut: 'each', extension: 'txt' });
    const paths = ['b.c/.x', 'a é.md', 'b.c/d.tar.gz'];
    expect(filesOf(resultOn(each, ['1\n', '', '\0'], { paths }))).toEqual([
      ...['a é.txt=', 'b.c/.x.txt=1\n', 'b.c/d.tar.txt=\0'],
    ]);
  });

  test('files joins what parts write to one path, but rejects that for whole files', async () => {
    const side = [{ name: 'unchanged', bytes: utf8('x') }];
    const parts = await linked(writer, { combine: 'files' }, side);
    expect(filesOf(resultOn(parts, ['a', 'b']))).toEqual(['log=hihi']);
    const each = await linked(writer, { combine: 'files', cut: 'each' });
    expect(filesOf(resultOn(each, ['a'], { paths: ['a'] }))).toEqual(['log=hi']);
    expect(() => resultOn(each, ['a', 'b'], { paths: ['a', 'b'] })).toThrow(
      '`log` is written twice',
    );
  });
});

test.each([
  ['it is not WebAssembly', utf8('#!/bin/sh')],
  ['it is a component', Uint8Array.of(0, 0x61, 0x73, 0x6d, 13, 0, 1, 0)],
  ['exports no function _start', guestOf([], [{ body: [] }])],
  ['imports env.f, which is not part of WASI', guestOf([{ name: 'f', from: 'env' }], [start()])],
  ['imports fd_write with a type', guestOf([{ name: 'fd_write' }], [start()])],
  ['raise --memory', guestOf([], [start()], { 5: [1, 0, 0x81, 8] })],
  ['cannot be run as a command', guestOf([], [start(0x6a)])],
  ['cannot be run as a command', catGuest.subarray(0, 120)],
])('a module is refused: %s', async (reason, module) => {
  await expect(linked(module)).rejects.toThrow(reason);
});

test('a damaged module is either linked or rejected with a code', async () => {
  const changes = fc.tuple(fc.integer({ min: 8, max: windingGuest.length - 1 }), fc.nat(255));
  for (const [at, byte] of fc.sample(changes, { seed: 25, numRuns: 25 }))
    await commandProgram(windingGuest.with(at % 400, byte), defaultSetting, []).catch((error) =>
      expect(`${error.code} ${error.message}`).toMatch(/^COMMAND_/),
    );
});

describe('what a verifier can check', async () => {
  const files = ['one', ''].map((text, at) => ({ name: `f/${at}`, bytes: utf8(text) }));
  const { bytes: ran } = await commandProgram(windingGuest, defaultSetting, files);
  const again = async (module: Uint8Array, program = ran) =>
    hash('sha256', linkedAgain(module, program, await readShims()));
  const replaced = (from: string, to: string) =>
    Buffer.from(Buffer.from(ran).toString('latin1').replace(from, to), 'latin1');

  test('version 1 of the linker always produces the same bytes', () => {
    expect(hash('sha256', ran)).toBe(
      'eeb5511885b6f6ff2ca820f6356c9cf7e677bfa4d3c81c2ee358994874f0a958',
    );
  });

  test('version 2 of the linker always produces the same bytes, and its claims are checked', async () => {
    const setting = { ...defaultSetting, linker: 2, header: true };
    const { bytes } = await commandProgram(windingGuest, setting, files);
    expect(hash('sha256', bytes)).toBe(
      '6ce84f60d0a244de23d863c82797f6df904e33e11cca6d177869ce30f03aac7b',
    );
    expect(await again(windingGuest, bytes)).toBe(hash('sha256', bytes));
    const lie = Buffer.from(bytes);
    lie.write('"header":false,"decompress":true', lie.indexOf('"header":true'));
    expect(await again(windingGuest, lie)).not.toBe(hash('sha256', lie));
  });

  test('version 3 of the linker starts the clock at the time that it claims', async () => {
    const guest = callsGuest([['clock_time_get', 0, 0n, out]]);
    const setting = { ...defaultSetting, linker: 3, time: 1_700_000_000 };
    const [slot] = slotsOf(resultOn(await linked(guest, setting), ['']));
    expect(slot!.readBigUInt64LE(out.at)).toBe(1_700_000_000_000_001_000n);
    const { bytes } = await commandProgram(guest, setting, []);
    expect(await again(guest, bytes)).toBe(hash('sha256', bytes));
    const lie = Buffer.from(bytes);
    lie.write('"time":18', lie.indexOf('"time":17'));
    expect(await again(guest, lie)).not.toBe(hash('sha256', lie));
    lie.write('"linker":2', lie.indexOf('"linker":3'));
    expect(programOrigin(lie)).toBeNull();
  });

  test('relinking reproduces the program only from the original module and a true claim', async () => {
    expect(await again(windingGuest)).toBe(hash('sha256', ran));
    expect(await again(catGuest)).not.toBe(hash('sha256', ran));
    for (const lie of [replaced('"okStatuses":[0]', '"okStatuses":[1]'), replaced('one', 'two')])
      expect(await again(windingGuest, lie)).not.toBe(hash('sha256', lie));
    await expect(again(ran)).rejects.toThrow('give the original module');
    await expect(again(windingGuest, replaced('"linker":1', '"linker":4'))).rejects.toThrow(
      'update',
    );
  });

  test('a file cannot replace a device', async () => {
    const linked = async (name: string) =>
      commandProgram(windingGuest, programOrigin(ran)!, [{ name, bytes: utf8('x') }]);
    for (const name of ['dev/stdin', 'tmp', './dev/stdin', '/dev/stdin', 'a/../dev/stdin'])
      await expect(linked(name), name).rejects.toThrow('is reserved');
    await expect(linked('device/stdin')).resolves.toBeDefined();
  });

  test('the command line is shown as claimed, and only if the shim parses it the same way', () => {
    const shown = (parameters: string, program: string | null = null, bytes = ran) =>
      commandRows(bytes, utf8(parameters), { program })?.[0]?.text;
    const call = '{"args":["guest","a b\\n"],"env":["A=1"]}';
    expect(shown(call)).toBe("claimed: guest 'a b\\u{a}'");
    expect(shown(call, 'guest.wasm')).toBe("guest 'a b\\u{a}'");
    expect(commandRows(ran, utf8(call), { program: null })![0]!.details[0]).toBe('environment A=1');
    expect(shown('{"args":["guest","a\ufe0f"],"env":[]}')).toContain('a\\u{fe0f}');
    for (const odd of [
      '{"x":["evil"],"args":["guest"],"env":[]}',
      '{"args":["guest"],"env":[] }',
      '{"args":["-v","x"],"env":["guest"]}',
      '{"args":["guest"],"env":["grep"]}',
    ])
      expect(shown(odd, 'guest.wasm'), odd).toMatch(/^not shown/);
    expect(shown(call, null, replaced('"concat"', '"poetry"'))).toBeUndefined();
    expect(shown(call, null, utf8('no module'))).toBeUndefined();
  });
});
