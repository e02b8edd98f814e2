/** Assembles harmless programs of many megabytes, padded with functions that `anw_map` calls. */
import { utf8 } from '../../../protocol/bytes.ts';
import { moduleMagic } from '../../../protocol/wasm/sections.ts';
import { Writer } from '../../../protocol/wasm/writer.ts';
import { op, unsigned } from '../../fixtures/programs/assemble.ts';

/** A function without parameters or results, with `locals` locals of type i32. */
export type AddedBody = { readonly locals: number; readonly code: Uint8Array };

export function repeated(code: readonly number[], count: number): Uint8Array {
  return Buffer.alloc(code.length * count, Uint8Array.from(code));
}

/** A program whose `anw_map` calls `count` copies of a function and then returns its item. */
export function programWith({ locals, code }: AddedBody, count = 1): Uint8Array {
  const out = new Writer();
  out.copy(moduleMagic);
  const section = (id: number, entries: readonly ArrayLike<number>[], isSized = false): void => {
    const content = new Writer();
    content.unsigned(entries.length);
    for (const entry of entries) {
      const bytes = entry instanceof Uint8Array ? entry : Uint8Array.from(entry);
      if (isSized) content.sized(bytes);
      else content.copy(bytes);
    }
    out.byte(id);
    out.sized(content.written);
  };
  const names = ['anw_abi_v1', 'anw_alloc', 'anw_map', 'anw_combine'];
  const named = (name: string, ...what: number[]) => [name.length, ...utf8(name), ...what];
  const copies = Array.from({ length: count }, (_, at) => names.length + at);
  const body = Buffer.concat([
    Uint8Array.of(1, ...unsigned(locals), 0x7f),
    code,
    Uint8Array.of(0x0b),
  ]);
  const ofFour = [0x60, 4, 0x7f, 0x7f, 0x7f, 0x7f, 1, 0x7e];
  section(1, [[0x60, 0, 0], [0x60, 1, 0x7f, 1, 0x7f], ofFour]);
  section(3, [[0], [1], [2], [2], ...copies.map(() => [0])]);
  section(5, [[1, 1, 16]]);
  section(7, [...names.map((name, at) => named(name, 0, at)), named('memory', 2, 0)]);
  const calls = copies.flatMap((index) => [0x10, ...unsigned(index)]);
  const own = [[], op.i32(1_024), [...calls, ...op.pack(2, 3)], op.pack(0, 1)];
  section(10, [...own.map((one) => [0, ...one, 0x0b]), ...copies.map(() => body)], true);
  return out.written;
}
