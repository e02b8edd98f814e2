/**
 * Lays out the program of a script as a *prefix* with the engine, and a *tail* with the user's choices.
 *
 * The linker puts the setting and the files last, but their size also appears earlier in the module.
 * A padding file rounds that size up, so that only a few prefixes exist and all of them can be pinned.
 * Receipts depend on these bytes, so they must not change once released.
 */
import { concatBytes, joinBytes, utf8 } from '../../protocol/bytes.ts';
import { codec, tryDecode } from '../../protocol/codec/codec.ts';
import { bytesUpTo, list, type Shape, struct, text } from '../../protocol/codec/schema.ts';
import { largeProgramBytesMax } from '../../protocol/params.ts';
import { Reader } from '../../protocol/wasm/reader.ts';
import { moduleMagic, readModule } from '../../protocol/wasm/sections.ts';
import { oneLine } from '../base/text.ts';
import { withKeeper } from '../outputs/link.ts';
import type { LinkedModules } from '../program/linked-modules.ts';
import { programOutput } from '../program/output.ts';
import { tooLarge } from '../wasi/error.ts';
import { linkCommand, linkedFiles } from '../wasi/link.ts';
import { unsigned } from '../wasi/module.ts';
import { type CommandSetting, programOrigin, type SideFile } from '../wasi/origin.ts';
import { PythonError } from './error.ts';
import { unpackModules } from './modules.ts';
import { addedFolder, pythonRelease } from './release.ts';

export const commandName = 'python';

export type LinkedSetting = Required<Omit<CommandSetting, 'name' | 'linker'>>;

/** Everything in the program of a script besides the engine. The source is in the job's parameters. */
export type ScriptParts = {
  readonly setting: LinkedSetting;
  /** Whether the keeper of output files is linked in. */
  readonly isKept: boolean;
  /** The files of `--file`. */
  readonly files: readonly SideFile[];
  /** The files of `--with`, as they were given. */
  readonly added: readonly SideFile[];
  /** The compiled modules, under the names of their sources. */
  readonly bytecode: readonly SideFile[];
};

/** A linked command. Its data section ends with `settingBytes` bytes of setting and files. */
export type LinkedScript = { readonly bytes: Uint8Array; readonly settingBytes: number };

/** Each call pays for the padding, so a step at most doubles. */
export const settingSizes = [1, 64, 128, 256, 512, 1024, 2048, 4096, 8192, 11_264, 14_336].map(
  (kibibytes) => kibibytes * 1024,
);

const paddingName = `${addedFolder}/.padding`;
const addedSection = 'anwansi.added';
const bytecodeEnding = '.cpython-314.pyc';
const sectionIds = { custom: 0, memory: 5, data: 11 } as const;

export const filesShape: Shape<readonly SideFile[]> = list(
  struct({ name: text(4_096), bytes: bytesUpTo(largeProgramBytesMax) }),
  16_384,
);
const addedCodec = codec('added files', largeProgramBytesMax, filesShape, 2 ** 16);

const isReserved = ({ name }: SideFile): boolean => `${name}/`.startsWith(`${addedFolder}/`);

function section(id: number, ...content: readonly Uint8Array[]): readonly Uint8Array[] {
  const length = content.reduce((sum, piece) => sum + piece.length, 0);
  return [Uint8Array.of(id, ...unsigned(length)), ...content];
}

function sectionsOf(module: Uint8Array): { id: number; content: Uint8Array; end: number }[] {
  const reader = new Reader(module, moduleMagic.length);
  const found = [];
  while (!reader.done) {
    const id = reader.byte();
    const { at, end } = reader.part(reader.u32());
    found.push({ id, content: module.subarray(at, end), end });
  }
  return found;
}

/** The files that the script finds. Bytecode without a source is left out. */
async function visibleFiles({ files, added, bytecode }: ScriptParts): Promise<SideFile[]> {
  const reserved = files.find(isReserved);
  if (reserved !== undefined) {
    const message = `${oneLine(reserved.name)} cannot be linked: ${addedFolder} is reserved for added modules`;
    throw new PythonError({ code: 'PYTHON_MODULE', message });
  }
  const compiled = new Map(bytecode.map(({ name, bytes }) => [name, bytes]));
  const modules = (await unpackModules(added)).flatMap((file) => {
    const bytes = file.name.endsWith('.py') ? compiled.get(file.name) : undefined;
    const name = file.name.replace(/([^/]*)\.py$/, `__pycache__/$1${bytecodeEnding}`);
    return bytes === undefined ? [file] : [file, { name, bytes }];
  });
  return [
    ...files,
    ...modules.map(({ name, bytes }) => ({ name: `${addedFolder}/${name}`, bytes })),
  ];
}

/** @throws PythonError, CommandError */
export async function linkScript(
  module: Uint8Array,
  parts: ScriptParts,
  { shims, keeper }: LinkedModules,
): Promise<LinkedScript> {
  const visible = await visibleFiles(parts);
  // The `Setting` of the shim has 56 bytes. Each string or file after it has a length of 4 bytes.
  const used = [...visible, { name: paddingName, bytes: new Uint8Array() }].reduce(
    (sum, { name, bytes }) => sum + 8 + utf8(name).length + bytes.length,
    56 + 4 + utf8(parts.setting.extension).length,
  );
  const settingBytes = settingSizes.find((size) => size >= used);
  if (settingBytes === undefined)
    throw tooLarge(
      `its files and compiled modules have ${used} bytes; the limit for a script is ${settingSizes.at(-1)}`,
    );
  const files = [...visible, { name: paddingName, bytes: new Uint8Array(settingBytes - used) }];
  const setting = { ...parts.setting, name: commandName, linker: 2 };
  const name = Uint8Array.of(addedSection.length, ...utf8(addedSection));
  const bytes = concatBytes(
    linkCommand({ module, shims, setting, files }),
    ...section(sectionIds.custom, name, addedCodec.encode(parts.added)),
  );
  return { bytes: parts.isKept ? withKeeper(bytes, keeper) : bytes, settingBytes };
}

/**
 * Links the *stand-in*: the program with an empty command in place of the engine. It has the same tail,
 * and it combines and renders in the same way, because only `anw_map` calls the command.
 * @throws PythonError, CommandError
 */
export async function linkStandIn(
  parts: ScriptParts,
  modules: LinkedModules,
): Promise<LinkedScript> {
  // (module (memory PAGES) (func (export "_start")))
  const empty = concatBytes(
    moduleMagic,
    ...section(1, Uint8Array.of(1, 0x60, 0, 0)),
    ...section(3, Uint8Array.of(1, 0)),
    ...section(5, Uint8Array.of(1, 0, ...unsigned(pythonRelease.pages))),
    ...section(7, Uint8Array.of(1, 6, ...utf8('_start'), 0, 0)),
    ...section(10, Uint8Array.of(1, 2, 0, 0x0b)),
  );
  const linked = await linkScript(empty, parts, modules);
  const origin = readModule(linked.bytes).customs.find(({ name }) => name === 'anwansi.origin')!;
  linked.bytes.set(utf8(`{"linker":2,"module":"${pythonRelease.command}`), origin.start);
  return linked;
}

export function tailOf({ bytes, settingBytes }: LinkedScript): Uint8Array {
  const data = sectionsOf(bytes).find(({ id }) => id === sectionIds.data)!;
  return bytes.subarray(data.end - settingBytes);
}

const plainSetting: LinkedSetting = {
  combine: 'concat',
  cut: 'lines',
  memoryMiB: 256,
  okStatuses: [0],
  extension: '',
  header: false,
  decompress: false,
};

function withoutFiles(setting: Partial<LinkedSetting>, isKept = false): ScriptParts {
  return { setting: { ...plainSetting, ...setting }, isKept, files: [], added: [], bytecode: [] };
}

/** One example of each choice that changes the linked code, and not only the tail. */
export const scriptVariants = {
  plain: withoutFiles({}),
  header: withoutFiles({ header: true }),
  'no-input': withoutFiles({ cut: 'none' }),
  kept: withoutFiles({ cut: 'each', combine: 'files' }, true),
} as const;

export type ScriptVariant = keyof typeof scriptVariants;

export function variantOf({ setting, isKept }: ScriptParts): ScriptVariant {
  if (isKept) return 'kept';
  return setting.header ? 'header' : setting.cut === 'none' ? 'no-input' : 'plain';
}

/**
 * Returns what `linkScript` gives for the engine, without rewriting the engine's code again.
 * @param example - The engine, linked with the example of the stand-in's variant.
 */
export function withEngine(standIn: LinkedScript, example: Uint8Array): Uint8Array {
  const { settingBytes } = standIn;
  const tail = tailOf(standIn);
  const memory = sectionsOf(standIn.bytes).find(({ id }) => id === sectionIds.memory)!;
  const replacedBytes = unsigned(settingSizes[0]!).length + settingSizes[0]!;
  const sections = sectionsOf(example).flatMap(({ id, content }) => {
    if (id === sectionIds.custom) return [];
    if (id !== sectionIds.data) return section(id, id === memory.id ? memory.content : content);
    const length = Uint8Array.from(unsigned(settingBytes));
    return section(id, content.subarray(0, -replacedBytes), length, tail.subarray(0, settingBytes));
  });
  return joinBytes([moduleMagic, ...sections, tail.subarray(settingBytes)]);
}

export function scriptSetting(setting: CommandSetting): LinkedSetting {
  const { combine, cut, memoryMiB, okStatuses, extension } = setting;
  const { header = false, decompress = false } = setting;
  return { combine, cut, memoryMiB, okStatuses, extension, header, decompress };
}

/** The parts that a program claims to have; null if it is not that of a script. @throws ProgramError */
export function claimedParts(program: Uint8Array): ScriptParts | null {
  const origin = programOrigin(program);
  if (origin?.module !== pythonRelease.command) return null;
  const range = readModule(program).customs.find(({ name }) => name === addedSection);
  const added = range && tryDecode(addedCodec, program.subarray(range.start, range.end));
  if (added == null) return null;
  const linked = linkedFiles(program, origin);
  const bytecode = linked
    .filter((file) => isReserved(file) && file.name.endsWith(bytecodeEnding))
    .map(({ name, bytes }) => {
      const stem = name.slice(addedFolder.length + 1, -bytecodeEnding.length);
      return { name: stem.replace(/__pycache__\/([^/]*)$/, '$1.py'), bytes };
    });
  return {
    setting: scriptSetting(origin),
    isKept: programOutput(program) === 'kept',
    files: linked.filter((file) => !isReserved(file)),
    added,
    bytecode,
  };
}
