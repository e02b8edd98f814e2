// Goal: a program that encodes its items gives every seat the same outcome, however the seed affects
// fuel and failures. A check refutes a program whose decoding is wrong. A fleet passes the noise to its
// workers.
// Method: compare matmul-masked with matmul on seeded inputs, and run assembled programs that fail for
// some seeds.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import type { Executor } from '../../../../node/base/interfaces.ts';
import { chooseLimits } from '../../../../node/client/preflight/fuel-limits.ts';
import { checkLaws, quickBounds } from '../../../../node/client/preflight/laws/check.ts';
import { readLawReport, refutesProgram } from '../../../../node/client/preflight/laws/report.ts';
import { reportLines } from '../../../../node/client/preflight/laws/text.ts';
import { admittedProgram } from '../../../../node/program/admitted.ts';
import { expectedFuel, measureJob } from '../../../../node/program/measure.ts';
import { callProgram } from '../../../../node/sandbox/executor/instance.ts';
import { mapEncoded, mapItem, openProgram } from '../../../../node/sandbox/executor/program.ts';
import { threadExecutor } from '../../../../node/sandbox/executor/thread.ts';
import { taskCodec } from '../../../../node/validator/fleet/messages.ts';
import { packTask, withSubtasks } from '../../../../node/validator/fleet/task.ts';
import { reexecute } from '../../../../node/verifier/jobs/reexecute.ts';
import { programPath } from '../../../../programs/build.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import { stream } from '../../../../protocol/crypto/stream.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { i32, i64, op, program } from '../../../fixtures/programs/assemble.ts';

const folder = mkdtempSync(join(tmpdir(), 'anwansi-noise-'));
afterAll(() => rmSync(folder, { recursive: true }));
const { signal } = new AbortController();
const executor = threadExecutor();
const { files } = executor;
const seedOf = (number: number) => sha256(utf8(`seed ${number}`));
const limit = 1_000_000n;

const same = op.pack(2, 3);
const ifOddSeed = (then: readonly number[]) => [
  0x20,
  4,
  0x2d,
  0,
  0,
  0x41,
  1,
  0x71,
  0x04,
  0x40,
  ...then,
  0x0b,
];
function coded(
  encode: readonly number[],
  decode: readonly number[],
  map: readonly number[] = same,
) {
  const type = { params: [i32, i32, i32, i32, i32], results: [i64] };
  return program({ anw_map: map }, [
    { name: 'anw_encode', ...type, body: encode },
    { name: 'anw_decode', ...type, body: decode },
  ]);
}
/** A program whose value is the first byte of its seed. */
const lawless = coded(same, [0x41, 1, 0x21, 3, ...op.pack(4, 3)]);

async function subject(bytes: Uint8Array, texts: readonly string[]) {
  const paths = await Promise.all(texts.map((text) => files.write(utf8(text))));
  const sandboxed = {
    ...{ program: admittedProgram(bytes), programPath: await files.write(bytes) },
    ...{ parameters: new Uint8Array(), executor, files, signal },
  };
  const source = (index: number) => ({ kind: 'file', path: paths[index]! }) as const;
  return {
    sandboxed,
    items: { count: texts.length, source, bytes: async (at: number) => utf8(texts[at]!) },
  };
}

/** Returns the distinct claims that eight seats make about two equal items. */
async function claims(bytes: Uint8Array) {
  const { sandboxed, items } = await subject(bytes, ['one', 'one']);
  const run = {
    ...sandboxed,
    items: [0, 1].map(items.source),
    plan: [0, 1, -1],
    fuel: { item: limit, combine: limit },
  };
  const found = new Map<string, unknown>();
  for (let seat = 0; seat < 8; seat++) {
    const outcome = await executor.runSubtask({ ...run, noise: seedOf(seat) }, signal);
    if (outcome.kind === 'local') throw new Error(outcome.reason);
    const { states, hashes, mapFuel } = outcome;
    const claim = {
      states: [...states],
      hashes: [hex(hashes.subarray(0, 32)), hex(hashes.subarray(32))],
      mapFuel,
    };
    found.set(`${claim.states} ${claim.hashes} ${mapFuel}`, claim);
  }
  return [...found.values()] as { hashes: string[] }[];
}

test('matmul-masked matches matmul, although its raw values differ by seed', () => {
  const [plain, masked] = (['matmul', 'matmul-masked'] as const).map((name) =>
    openProgram(readFileSync(programPath(name))),
  );
  const chance = stream(seedOf(0));
  const cells = [
    '0',
    '-1',
    '7',
    '2305843009213693950',
    '-2305843009213693950',
    '123456789012',
    'x',
  ];
  const fuel = 2n ** 30n;
  for (let run = 0; run < 20; run++) {
    const [rows, columns] = [1 + chance.below(4), 1 + chance.below(4)];
    const line = () =>
      Array.from({ length: rows + columns }, () => cells[chance.below(run % 2 ? 7 : 3)]).join('\t');
    const item = utf8(
      `${'1\t'.repeat(rows + columns - 1)}1\n${Array.from({ length: chance.below(150) }, line).join('\n')}`,
    );
    const parameters = utf8(JSON.stringify({ rows, columns }));
    const { value } = mapItem(plain!, parameters, item, fuel) as { value: Uint8Array };
    expect(mapItem(masked!, parameters, item, fuel)).toMatchObject({ ok: true, value });
    const raw = [run, run + 100].map((seat) => {
      const seed = seedOf(seat);
      expect(mapEncoded(masked!, { parameters, item, seed }, fuel)).toMatchObject({
        ok: true,
        value,
      });
      const call = {
        name: 'anw_encode',
        arguments: [parameters, item],
        seed,
        fuel,
        valueBytesMax: 2 ** 24,
      };
      const encoded = callProgram(masked!, call) as { value: Uint8Array };
      expect(mapEncoded(masked!, { parameters, item: encoded.value, seed }, fuel).ok).toBe(false);
      return hex(
        (mapItem(masked!, parameters, encoded.value, fuel) as { value: Uint8Array }).value,
      );
    });
    expect(new Set([...raw, hex(value)]).size).toBe(3);
  }
});

test.each([
  ['nothing fails', coded(same, same)],
  ['encode traps', coded([...ifOddSeed(op.unreachable), ...same], same)],
  ['encode never ends', coded([...ifOddSeed(op.loopForever), ...same], same)],
  ['decode never ends', coded(same, [...ifOddSeed(op.loopForever), ...same])],
  ['decode points outside', coded(same, [...ifOddSeed([...op.i64(-1n), ...op.return]), ...same])],
])(
  'all seats make the same claim, with fuel at the limit, if for some seeds %s',
  async (_, bytes) => {
    const one = hex(sha256(utf8('one')));
    expect(await claims(bytes)).toEqual([
      { states: [1, 1], hashes: [one, one], mapFuel: 2n * limit },
    ]);
  },
);

test('an item fails the way its unencoded map does, even if its encoding fails differently', async () => {
  const bytes = coded([...ifOddSeed(op.loopForever), ...same], same, op.unreachable);
  expect(await claims(bytes)).toMatchObject([{ states: [2, 0], mapFuel: limit }]);
});

test('each seat and each item gets its own seed', async () => {
  const found = await claims(lawless);
  expect(found).toHaveLength(8);
  expect(found.filter(({ hashes }) => hashes[0] !== hashes[1]).length).toBeGreaterThan(6);
});

test("an item's limit is twice its encoded fuel, and the estimate uses that limit", async () => {
  const bytes = coded(same, same);
  const { sandboxed, items } = await subject(bytes, ['one']);
  const question = { parameters: sandboxed.parameters, item: utf8('one'), seed: seedOf(0) };
  const { fuel } = mapEncoded(openProgram(bytes), question, limit) as { fuel: bigint };
  const measured = await measureJob(sandboxed, {
    count: 1,
    source: items.source,
    bytes: 3,
    largest: 0,
  });
  expect(chooseLimits({}, measured).item).toBe(2n * fuel);
  expect(expectedFuel(measured, { count: 5, bytes: 15 })).toBe(10n * fuel);
});

test('the third law refutes a wrong decoding, but not a correct or a failing one', async () => {
  const checked = async (bytes: Uint8Array) => {
    const { sandboxed, items } = await subject(bytes, ['one']);
    const bounds = { ...quickBounds, made: 4, folds: 0, doubled: 0 };
    const check = await checkLaws(sandboxed, items, { runs: 32, seed: 'a', bounds });
    return {
      report: readLawReport(check.blob!.bytes)!,
      text: reportLines(check, () => null, '').join('\n'),
    };
  };
  const nothing = op.i64(0n);
  const right = await checked(coded(same, same, nothing));
  expect([right.report.verdict, right.report.tried.encoding]).toEqual(['none-found', 8]);
  const failing = await checked(coded(op.unreachable, same, nothing));
  expect([failing.report.verdict, failing.text]).toEqual([
    'none-found',
    expect.stringContaining('8 encodings that failed'),
  ]);
  const wrong = await checked(lawless);
  expect(wrong.text).toMatch(
    /^FAIL {2}encoding: [\s\S]*decode\(map\(encode\(x\)\)\)\n[\s\S]*LAW_ENCODING/m,
  );
  expect(refutesProgram(wrong.report)).toBe(true);
  // This map rejects every item except the empty one, and encode turns every item into the empty one.
  const hiding = await checked(coded(nothing, same, [0x20, 3, 0x04, 0x40, 0, 0x0b, ...nothing]));
  expect([hiding.report.example?.law, refutesProgram(hiding.report)]).toEqual(['encoding', true]);
  expect((await checked(program({ anw_map: nothing }))).report.tried).not.toHaveProperty(
    'encoding',
  );
});

test('re-execution does not refute an out-of-fuel claim just because its own noise fits', async () => {
  const again = async (bytes: Uint8Array, failure: string) => {
    const path = await files.write(bytes);
    const here: Executor = {
      ...executor,
      admit: (_, ...rest) => executor.admit!(path, ...rest),
      runSubtask: (run) => executor.runSubtask({ ...run, programPath: path }, signal),
    };
    const task = { subtask: 0, first: 0, end: 1, expected: { ok: false, class: failure, item: 0 } };
    const job = {
      rewriter: 2,
      parameters: utf8(''),
      input: { kind: 'list' },
      fuelItem: limit,
      fuelCombine: limit,
    };
    const audit = { reexecution: { value: [task] }, receipt: { program: bytes, job: { job } } };
    const sources = [await files.write(utf8('one'))];
    return (await reexecute(audit as never, sources, { executor: here, files, signal }))[0];
  };
  expect(await again(coded(same, same), 'out-of-fuel')).toBeNull();
  expect(await again(coded(same, same), 'trap')).toMatchObject({
    result: { ok: true },
    mapFuel: limit,
  });
  expect(await again(program(), 'out-of-fuel')).toMatchObject({ result: { ok: true } });
});

test('a fleet worker receives the noise of each subtask', async () => {
  const run = {
    ...{ programPath: '', parameters: utf8(''), fuel: { item: limit, combine: limit } },
    ...{ items: [{ kind: 'generated', index: 0 } as const], plan: [0] },
  };
  const { body } = await packTask(blobCid(lawless), [{ ...run, noise: seedOf(1) }, run]);
  const got = await withSubtasks(
    taskCodec.decode(body),
    folder,
    async () => '',
    async (runs) => runs,
  );
  expect(got.map(({ noise }) => noise && hex(noise))).toEqual([hex(seedOf(1)), undefined]);
});
