/**
 * Turns an unmodified command, a module for WASI preview 1, into a program.
 *
 * A program has no imports, so the *shim* (`programs/runtime/wasi/`) is linked into the command, the *guest*.
 * The shim implements the WASI calls on in-memory files, and the functions of the ABI: `anw_map` runs
 * the guest on one item, and `anw_combine` is the *combiner* that the user chose.
 *
 * - `guest.ts` validates the guest and rewrites its functions, and `relocate-shim.ts` rewrites those of the shim.
 * - This file lays out the memory and writes the module. The guest keeps all its indexes: stubs replace
 *   its imports, and the shim's functions come last.
 * - `origin.ts` records what was linked, so that a reader can link the same module again and compare.
 * - `rows.ts` formats that record for the reader of a receipt.
 *
 * The linked bytes tie receipts to modules, so the output of this folder, the shim and `../../program/linker/` must
 * never change. Different bytes need a new `LinkerVersion`. Version 2 adds header rows, decompression
 * and commands without input, and creates no file for an input for which the command writes nothing.
 * Version 3 has the shim of version 2, and starts its clock at a given time.
 */

import { assert } from '../../../protocol/assert.ts';
import { sameBytes, utf8 } from '../../../protocol/bytes.ts';
import { packForm } from '../../../protocol/input/form.ts';
import { ProgramError } from '../../../protocol/wasm/error.ts';
import { shownName } from '../../../protocol/wasm/imports.ts';
import { packProgram } from '../../../protocol/wasm/manifest.ts';
import type { Reader } from '../../../protocol/wasm/reader.ts';
import { Writer } from '../../../protocol/wasm/writer.ts';
import type { Shims } from '../../program/linked-modules.ts';
import {
  call,
  constant,
  type Instructions,
  op,
  stub,
  typeCodes,
  unsigned,
} from '../../program/linker/instructions.ts';
import { pageBytes } from '../../program/linker/link.ts';
import { importNames, type OpenedModule, openModule } from '../../program/linker/module.ts';
import {
  type ExportEntry,
  encodeData,
  encodeExport,
  encodeGlobal,
  encodeList,
  encodeMemory,
  encodeModule,
  encodeType,
  externalKinds,
  memoryExport,
  sectionIds,
  sectionReader,
  sized,
  word,
} from '../../program/linker/sections.ts';
import { packOutput } from '../../program/output.ts';
import { defaultTime } from './clock.ts';
import { CommandError, notWasi, tooLarge } from './error.ts';
import { type Guest, guestBodies, openGuest } from './guest.ts';
import {
  type CommandOrigin,
  type CommandSetting,
  combiners,
  isLinkerVersion,
  packOrigin,
  programOrigin,
  type SideFile,
} from './origin.ts';
import { isAddress, shimBodies, shimData } from './relocate-shim.ts';

const shimStackBytes = 65_536;
/** `BASE` of the shim. */
const shimBase = 2 ** 30;
/**
 * Initially free pages for the guest and the arena. They are few enough that a host can reset a small
 * command's instance for the next item, which is many times cheaper than creating a new one.
 */
const sparePages = { guest: 8, arena: 4 };
/** The place of the variable `elapsed` in the data of shim 2. */
const elapsedOffset = 3_384;
/** The errno of a call that the shim does not implement. */
const notImplemented = 52;

export type CommandContents = {
  readonly module: Uint8Array;
  readonly shims: Shims;
  readonly setting: CommandSetting;
  readonly files: readonly SideFile[];
};

/**
 * The result may still exceed a program limit, or be invalid if the module is. Admission checks that.
 * @throws CommandError, ProgramError
 */
export function linkCommand({ module, shims, setting, files }: CommandContents): Uint8Array {
  const guest = openGuest(module);
  const hiding = files.find((file) => hidesDevice(file.name));
  if (hiding !== undefined) throw notWasi(`the file name ${hiding.name} is reserved`);
  const { name, cut, combine, memoryMiB, linker = 1, header, decompress } = setting;
  assert(isLinkerVersion(linker), 'the version of the linker is known');
  if (guest.pages > memoryMiB * 16)
    throw tooLarge(
      `it needs ${Math.ceil(guest.pages / 16)} MiB of memory to start: raise --memory`,
    );
  const linked = assemble(
    guest,
    openModule(shims[linker === 1 ? 1 : 2]),
    settingBytes(guest, setting, files),
    setting,
  );
  const rule = { kind: cut === 'lines' ? cut : 'whole' } as const;
  const named = packProgram(linked, { abi: 1, name, version: '', cut: rule });
  const formed = packForm(named, {
    kind: cut === 'each' ? 'files' : 'numbered',
    header,
    decompress,
  });
  const program =
    combine === 'sum' || combine === 'json'
      ? formed
      : packOutput(formed, combine === 'files' ? 'files' : 'joined');
  return packOrigin(program, module, setting, files);
}

/**
 * Links a reader's copy of a module with the settings that the program that ran claims, so that the two
 * can be compared. Returns the module unchanged if there is no claim or linking fails.
 * @throws CommandError if the comparison could not confirm or refute the claim
 */
export function linkedAgain(module: Uint8Array, ran: Uint8Array, shims: Shims): Uint8Array {
  const origin = programOrigin(ran);
  if (origin === null) return module;
  if (!isLinkerVersion(origin.linker))
    throw notWasi(`the job has version ${origin.linker} of the linker: update Anwansi to compare`);
  if (sameBytes(module, ran)) throw notWasi('it is already linked: give the original module');
  try {
    return linkCommand({ module, shims, setting: origin, files: linkedFiles(ran, origin) });
  } catch (error) {
    if (error instanceof CommandError || error instanceof ProgramError) return module;
    throw error;
  }
}

/** Whether a file name is reserved or unsafe. A file at /dev/stdin would shadow the input. */
export function hidesDevice(name: string): boolean {
  return /^(dev|tmp)(\/|$)/.test(name) || name.split('/').some((part) => /^\.{0,2}$/.test(part));
}

/** Extracts the files that a program's origin lists. They are at the end of its data section. */
export function linkedFiles(program: Uint8Array, { files }: CommandOrigin): SideFile[] {
  let at = openModule(program).sections.get(sectionIds.data)?.end ?? 0;
  const backwards = files.toReversed().map(({ name, bytes }) => {
    const content = program.subarray(at - bytes, at);
    at -= bytes + 4;
    return { name, bytes: content };
  });
  return backwards.reverse();
}

/** The `Setting` of programs/runtime/wasi/source/shim.h. */
function settingBytes(guest: Guest, setting: CommandSetting, files: readonly SideFile[]) {
  const out = new Writer();
  const { combine, cut, okStatuses, extension, memoryMiB } = setting;
  const sizes = [0, guest.pages, memoryMiB * 16];
  for (const value of [...sizes, combiners.indexOf(combine), +(cut === 'each'), files.length])
    out.copy(word(value));
  const statuses = new Uint8Array(32);
  for (const status of okStatuses) statuses[status >> 3]! |= 1 << (status & 7);
  out.copy(statuses);
  const names = [extension, ...files.map(({ name }) => name)].map(utf8);
  for (const part of [...names, ...files.map(({ bytes }) => bytes)]) {
    out.copy(word(part.length));
    out.copy(part);
  }
  new DataView(out.bytes.buffer).setUint32(0, out.length, true);
  return out.written;
}

/** The function bodies that replace the guest's imports. */
function importStubs(guest: Guest, shim: OpenedModule, shift: Instructions): Uint8Array[] {
  return guest.imports.map(({ name }, index) => {
    const { parameters, results, key } = guest.types[guest.functions[index]!]!;
    const own = /^(anw_|guest_|explain_|__)/.test(name) ? undefined : shim.exported.get(name);
    if (own === undefined && results.length === 1 && results[0] === typeCodes.i32)
      return stub(constant(notImplemented));
    if (own === undefined || shim.types[shim.functions[own]!]!.key !== key)
      throw notWasi(`it imports ${shownName(name)} with a type that WASI preview 1 does not have`);
    const passed = [...parameters].flatMap((_, at) => [
      op.localGet,
      at,
      ...(isAddress(name, at) ? [...shift, op.subtract] : []),
    ]);
    return stub([...passed, ...call(guest.functions.length + own)]);
  });
}

function assemble(
  guest: Guest,
  shim: OpenedModule,
  setting: Uint8Array,
  { cut, header, time }: CommandSetting,
): Uint8Array {
  const data = new Uint8Array(shimData(shim));
  if (time !== undefined)
    new DataView(data.buffer).setBigInt64(
      elapsedOffset,
      BigInt(time - defaultTime) * 10n ** 9n,
      true,
    );
  const dataAt = (guest.pages + sparePages.guest) * pageBytes;
  const settingOffset = (data.length + shimStackBytes + 15) & ~15;
  const pages = Math.ceil((dataAt + settingOffset + setting.length) / pageBytes) + sparePages.arena;

  const base = guest.functions.length;
  const own = (name: string): number => base + shim.exported.get(name)!;
  const stackPointer = guest.globals;
  const left = guest.globals + 1;
  const shift = guest.globals + 2;
  const getShift = [op.globalGet, ...unsigned(shift)];
  const leaveIfLeft = [op.globalGet, ...unsigned(left), op.brIf, 0];
  const started = guest.start === null ? [] : [...call(guest.start), ...leaveIfLeft];
  const links: Readonly<Record<string, Instructions>> = {
    setting: constant(shimBase + settingOffset),
    has_header: constant(header ? 1 : 0),
    shift: getShift,
    set_shift: [op.localGet, 0, op.globalSet, ...unsigned(shift)],
    // Returning from `_start` means exit status 0.
    guest_start: [...started, ...call(guest.entry), ...leaveIfLeft].concat(
      constant(0),
      call(own('proc_exit')),
    ),
    guest_leave: [...constant(1), op.globalSet, ...unsigned(left)],
  };
  const bodies = [
    ...importStubs(guest, shim, getShift),
    ...guestBodies(guest, { left, size: own('guest_size'), grow: own('guest_grow') }),
    ...importNames(shim, 'function').map((name) => stub(links[name]!)),
    ...shimBodies(shim, { base, stackPointer, data: constant(shimBase), shift: getShift }),
  ];

  const types = [...guest.functions, ...shim.functions.map((type) => guest.types.length + type)];
  const globals = [shimBase + settingOffset, 0, dataAt - shimBase];
  const abi = [...shim.exported.keys()]
    .filter((name) => /^(anw_|explain_trap$)/.test(name))
    .filter((name) => cut === 'none' || !/^anw_(count|item)$/.test(name))
    .map((name): ExportEntry => [name, externalKinds.function, own(name)]);
  const segments = [
    { at: dataAt, bytes: data.subarray(0, data.findLastIndex((byte) => byte !== 0) + 1) },
    { at: dataAt + settingOffset, bytes: setting },
  ];
  const old = (id: number): Reader => sectionReader(guest, id);
  return encodeModule({
    type: encodeList(shim.types.map(encodeType), old(sectionIds.type)),
    function: encodeList(types.map(unsigned)),
    table: encodeList([], old(sectionIds.table)),
    memory: encodeMemory(pages),
    global: encodeList(globals.map(encodeGlobal), old(sectionIds.global)),
    export: encodeList([memoryExport, ...abi].map(encodeExport)),
    element: encodeList([], old(sectionIds.element)),
    dataCount: guest.sections.has(sectionIds.dataCount)
      ? Uint8Array.from(unsigned(old(sectionIds.dataCount).u32() + segments.length))
      : undefined,
    code: encodeList(bodies.map(sized)),
    data: encodeList(segments.map(encodeData), old(sectionIds.data)),
  });
}
