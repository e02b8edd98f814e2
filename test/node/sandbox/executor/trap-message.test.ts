// Goal: a program that traps can leave a message in its memory, and invalid data there does no harm.
// Method: run a program that writes a message in the sandbox. Then pass malformed memories and globals
// to the function that reads the message.
import { expect, test } from 'vitest';
import { engine, type Global } from '../../../../node/sandbox/executor/engine.ts';
import { mapItem, openProgram } from '../../../../node/sandbox/executor/program.ts';
import { failureMessage, trapMessage } from '../../../../node/sandbox/executor/trap-message.ts';
import { custom, header, i32, op, program, section } from '../../../fixtures/programs/assemble.ts';

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const globalKind = 3;
const vector = 0x7b;

/** A program that traps with the item as its message. `place` is the value of the exported global. */
const fails = (place: number): Uint8Array => {
  const body = [...op.i32(16), 0x20, 2, 0x36, 2, 0, ...op.i32(20), 0x20, 3, 0x36, 2, 0];
  const name = custom('trap_message', [globalKind, 1]);
  const made = program({ anw_map: [...body, ...op.unreachable] }, [], {
    raw: [{ id: 6, content: [2, i32, 1, ...op.i32(1_024), 0x0b, i32, 0, ...op.i32(place), 0x0b] }],
  });
  return withExport(made, name);
};

/** Adds an entry to the export section, and drops the first of two global sections. */
function withExport(module: Uint8Array, entry: readonly number[]): Uint8Array {
  const out: number[] = [...header];
  let isFirst = true;
  for (let at = header.length; at < module.length; ) {
    const id = module[at]!;
    let [length, shift, next] = [0, 0, at + 1];
    for (let more = true; more; next++, shift += 7) {
      length |= (module[next]! & 127) << shift;
      more = module[next]! > 127;
    }
    const content = [...module.subarray(next, next + length)];
    at = next + length;
    if (id === 6 && isFirst) isFirst = false;
    else if (id === 7) out.push(...section(7, [content[0]! + 1, ...content.slice(1), ...entry]));
    else out.push(...section(id, content));
  }
  return Uint8Array.from(out);
}

test('a program that traps can report its own message', () => {
  const said = (place: number, item: string) =>
    mapItem(openProgram(fails(place)), bytes(''), bytes(item), 2n ** 30n);
  expect(said(16, 'no number: "x"\n')).toMatchObject({
    ...{ class: 'trap', reason: 'anw_map trapped: no number: "x"' },
  });
  // If the global points to no message, the reason is the engine's message and the function name.
  for (const place of [0, 1_000, 65_532, -4])
    expect(said(place, 'x')).toMatchObject({
      reason: expect.stringMatching(/^anw_map trapped: unreachable in anw_map$/),
    });
});

test('ignores an invalid trap message, and truncates and sanitizes a valid one', () => {
  const memory = new engine.Memory({ initial: 1 } as never);
  const message = (value: unknown): string =>
    trapMessage({ memory, trap_message: value } as unknown as Parameters<typeof trapMessage>[0]);
  const at = (address: number): Global =>
    new engine.Global({ value: 'i32' } as never, address as never);
  const write = (start: number, length: number): void =>
    new Uint32Array(memory.buffer).set([start, length], 2);
  new Uint8Array(memory.buffer).fill(0x61, 100, 10_000);
  write(100, 3);
  expect(message(at(8))).toBe('aaa');
  write(100, 9_000);
  expect(message(at(8))).toHaveLength(1_024);
  for (const [start, length] of [
    [100, 0],
    [65_530, 7],
    [2 ** 32 - 1, 2 ** 32 - 1],
    [0, 2 ** 32 - 1],
  ] as const) {
    write(start, length);
    expect(message(at(8)), `${start} ${length}`).toBe('');
  }
  write(100, 3);
  // Incomplete UTF-8 and escape sequences are sanitized.
  new Uint8Array(memory.buffer).set([0xc3, 0x1b, 0x5b], 100);
  expect(message(at(8))).toBe('\u{fffd} [');
  const vectors = section(6, [1, vector, 0, 0xfd, 0x0c, ...Array(16).fill(0), 0x0b]);
  const exported = section(7, [1, ...custom('it', [globalKind, 0])]);
  const { exports } = new engine.Instance(
    new engine.Module(Uint8Array.from([...header, ...vectors, ...exported])),
    {},
  );
  for (const odd of [undefined, 8, () => 8, memory, exports.it]) expect(message(odd)).toBe('');
  expect(message(new engine.Global({ value: 'i64' } as never, 8n as never))).toBe('');
});

test('explain_trap describes a failure, using a separate fuel budget', () => {
  const memory = new engine.Memory({ initial: 1 } as never);
  new Uint8Array(memory.buffer).set(bytes('in count'), 100);
  const at = (start: number, length: number) => (BigInt(start) << 32n) | BigInt(length);
  const counters = { fuel: { value: -5n }, depth: { value: -1 } };
  const message = (explain_trap: unknown): string =>
    failureMessage({ memory, explain_trap } as never, counters as never);
  let seen = {};
  const explain = () => {
    seen = { fuel: counters.fuel.value, depth: counters.depth.value };
    counters.fuel.value = 0n;
    return at(100, 8);
  };
  expect(message(explain)).toBe('in count');
  expect(seen).toEqual({ fuel: 2n ** 26n, depth: 100_000 });
  // The counters of the failed call are restored.
  expect(counters).toEqual({ fuel: { value: -5n }, depth: { value: -1 } });
  const fails = () => {
    throw new Error('unreachable');
  };
  for (const odd of [fails, () => 8, () => {}, () => at(65_530, 7), () => at(0, 0), 5, undefined])
    expect(message(odd)).toBe('');
  expect(counters).toEqual({ fuel: { value: -5n }, depth: { value: -1 } });
});
