/** Assembles small WASI commands, and runs linked commands in this process. */

import { commandProgram } from '../../../node/engines/wasi/command.ts';
import {
  type CommandSetting,
  commandParameters,
  type SideFile,
} from '../../../node/engines/wasi/origin.ts';
import {
  combine,
  mapItem,
  type OpenedProgram,
  openProgram,
  render,
} from '../../../node/sandbox/executor/program.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { numberedItem } from '../../../protocol/input/numbered.ts';
import { Writer } from '../../../protocol/wasm/writer.ts';
import { unsigned } from '../../fixtures/programs/assemble.ts';
import { type Extra, i32, i64, moduleOf, type Source, text } from './modules.ts';

export function number(value: number | bigint): number[] {
  const out = new Writer();
  out.signed(Math.abs(Number(value)));
  const [code, subtract] = typeof value === 'bigint' ? [0x42, 0x7d] : [0x41, 0x6b];
  return value < 0 ? [code, 0, code, ...out.written, subtract] : [code, ...out.written];
}

export type Imported = Omit<Source, 'body'> & { readonly name: string; readonly from?: string };

/** Assembles a WASI command. Imports get the first indexes. The memory has 2 pages and no maximum. */
export function guestOf(
  imports: readonly Imported[],
  functions: readonly Source[],
  extra: Extra = {},
): Uint8Array {
  const list = (entries: readonly number[][]) => [...unsigned(entries.length), ...entries.flat()];
  const bodies = functions.map(({ locals = [], body }) => {
    const code = [...list(locals.map((type) => [1, type])), ...body, 0x0b];
    return [...unsigned(code.length), ...code];
  });
  const all = [...imports.map(({ name: _, ...type }) => ({ ...type, body: [] })), ...functions];
  return moduleOf(all, {
    2: list(
      imports.map(({ name, from = 'wasi_snapshot_preview1' }, at) => [
        ...[...text(from), ...text(name), 0, ...unsigned(at)],
      ]),
    ),
    3: list(functions.map((_, at) => unsigned(imports.length + at))),
    5: [1, 0, 2],
    10: list(bodies),
    ...extra,
  });
}

const transfer = { params: [i32, i32, i32, i32], results: [i32] };
/** Functions 0 to 2. */
export const standardImports: readonly Imported[] = [
  { name: 'fd_read', ...transfer },
  { name: 'fd_write', ...transfer },
  { name: 'proc_exit', params: [i32] },
];

const store = (at: number, value: readonly number[]) => [...number(at), ...value, 0x36, 2, 0];
const moved = (call: number, fd: number) => [...[fd, 0, 1, 4].flatMap(number), 0x10, call, 0x1a];

/** Writes one byte to standard output. */
export function writes(letter: string): number[] {
  const parts = [8, 1, letter.charCodeAt(0)].flatMap((value, at) => store(4 * at, number(value)));
  return [...parts, ...moved(1, 1)];
}

/**
 * Copies its input to standard output. Input that starts with `!` goes to standard error, with status
 * 3.
 */
export const catGuest: Uint8Array = guestOf(standardImports, [
  {
    name: '_start',
    body: [
      ...[...number(300), 0x40, 0, 0x1a],
      ...[...store(0, number(16)), ...store(4, number(17 << 20)), ...moved(0, 0)],
      ...[...number(16), 0x2d, 0, 0, ...number(33), 0x46, 0x04, 0x40],
      ...[...moved(1, 2), ...number(3), 0x10, 2, 0x0b],
      ...moved(1, 1),
    ],
  },
]);

/**
 * An argument of a call: an i32, an i64, a string (passed with its length), a list of one buffer that
 * contains a string or has room for `read` bytes, or the address for the call's result.
 */
export type CallArgument = number | bigint | string | { write: string } | { read: number } | Out;
type Out = { readonly at: number };
/** Result addresses. `read` puts its bytes at `far`. */
export const [out, far]: readonly [Out, Out] = [{ at: 8 }, { at: 72 }];
export type WasiCall = readonly [name: string, ...given: CallArgument[]];
const slotBytes = 256;

/** A command that makes the calls in order, and outputs the errno and the result of each. */
export function callsGuest(calls: readonly WasiCall[]): Uint8Array {
  const [dataAt, slotsAt] = [1024, 32_768];
  const data = new Writer();
  const kept = (bytes: Uint8Array): number => {
    while (data.length % 8 > 0) data.byte(0);
    data.copy(bytes);
    return dataAt + data.length - bytes.length;
  };
  const part = (at: number, length: number) => [
    ...[kept(new Uint8Array(Uint32Array.of(at, length).buffer)), 1],
  ];
  const imports = [...standardImports];
  const body = calls.flatMap(([name, ...given], step) => {
    const slot = slotsAt + step * slotBytes;
    const values = given.flatMap((one): (number | bigint)[] => {
      if (typeof one === 'string') return [kept(utf8(one)), utf8(one).length];
      if (typeof one !== 'object') return [one];
      if ('at' in one) return [slot + one.at];
      return 'read' in one
        ? part(slot + far.at, one.read)
        : part(kept(utf8(one.write)), one.write.length);
    });
    const params = values.map((value) => (typeof value === 'bigint' ? i64 : i32));
    if (!imports.some((one) => one.name === name)) imports.push({ name, params, results: [i32] });
    const index = imports.findIndex((one) => one.name === name);
    return store(slot, [...values.flatMap(number), 0x10, index]);
  });
  const outputVector = [
    ...store(0, number(slotsAt)),
    ...store(4, number(calls.length * slotBytes)),
  ];
  return guestOf(imports, [{ name: '_start', body: [...body, ...outputVector, ...moved(1, 1)] }], {
    11: [1, 0, ...number(dataAt), 0x0b, ...unsigned(data.length), ...data.written],
  });
}

/** The result of each call of {@link callsGuest}: its errno first, then `out` and `far`. */
export function slotsOf(output: Uint8Array): Buffer[] {
  return Array.from({ length: output.length / slotBytes }, (_, at) =>
    Buffer.from(output.subarray(at * slotBytes, (at + 1) * slotBytes)),
  );
}

export const defaultSetting: CommandSetting = {
  ...{ name: 'guest', combine: 'concat', cut: 'lines' },
  ...{ memoryMiB: 64, okStatuses: [0], extension: '' },
};

export async function linked(
  module: Uint8Array,
  setting: Partial<CommandSetting> = {},
  files: readonly SideFile[] = [],
): Promise<OpenedProgram> {
  return openProgram(
    (await commandProgram(module, { ...defaultSetting, ...setting }, files)).bytes,
  );
}

const fuel = 2n ** 34n;

function made(called: ReturnType<typeof mapItem>): Uint8Array {
  if (!called.ok) throw new Error(called.reason);
  return called.value.slice();
}

export type GuestJob = {
  readonly args?: readonly string[];
  readonly env?: readonly string[];
  readonly paths?: readonly string[];
  /** Picks which of `count` values is combined next. Default: the first. */
  readonly pick?: (count: number) => number;
};

/**
 * The result of a job with these items.
 * @throws the reason of a failing call.
 */
export function resultOn(
  program: OpenedProgram,
  items: readonly (string | Uint8Array)[],
  { args = ['guest'], env = [], paths = [], pick = () => 0 }: GuestJob = {},
): Buffer {
  const parameters = utf8(commandParameters({ args, env }));
  const values = items
    .map((item, at) => numberedItem(at, typeof item === 'string' ? utf8(item) : item, paths[at]))
    .map((item) => made(mapItem(program, parameters, item, fuel)))
    .filter((value) => value.length > 0);
  const taken = (): Uint8Array => values.splice(pick(values.length), 1)[0]!;
  while (values.length > 1) values.unshift(made(combine(program, taken(), taken(), fuel)));
  return Buffer.from(made(render(program, parameters, values[0] ?? new Uint8Array(), fuel)));
}
