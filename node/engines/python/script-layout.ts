/**
 * Lays out the program of a script as a *prefix* with the engine, and a *tail* with the user's choices.
 *
 * The linker puts the setting and the files last, but their size also appears earlier in the module.
 * A padding file rounds that size up, so that only a few prefixes exist and all of them can be pinned.
 *
 * Large added modules are *packed*: their bytecode is compressed, and wheels are linked as they are,
 * with an index from which programs/runtime/python/start.py extracts them for each item.
 *
 * Receipts depend on these bytes, so they must not change once released.
 */

import { concatBytes, joinBytes, utf8 } from '../../../protocol/bytes.ts';
import { codec, tryDecode } from '../../../protocol/codec/codec.ts';
import { bytesUpTo, list, type Shape, struct, text } from '../../../protocol/codec/schema.ts';
import { largeProgramBytesMax } from '../../../protocol/params.ts';
import { moduleMagic, readModule } from '../../../protocol/wasm/sections.ts';
import { oneLine } from '../../base/text.ts';
import type { LinkedModules } from '../../program/linked-modules.ts';
import { stub, unsigned } from '../../program/linker/instructions.ts';
import {
  customSection,
  encodeExport,
  encodeList,
  encodeModule,
  encodeType,
  externalKinds,
  readSections,
  sectionIds,
  sectionParts,
  sized,
} from '../../program/linker/sections.ts';
import { programOutput } from '../../program/output.ts';
import { withKeeper } from '../outputs/link.ts';
import { tooLarge } from '../wasi/error.ts';
import { linkCommand, linkedFiles } from '../wasi/link.ts';
import { type CommandSetting, programOrigin, type SideFile } from '../wasi/origin.ts';
import { PythonError } from './error.ts';
import { isWheel, unpackModules } from './modules.ts';
import { addedFolder, pythonRelease } from './release.ts';

export const commandName = 'python';

export type LinkedSetting = Required<Omit<CommandSetting, 'name' | 'linker' | 'time'>>;

/** Everything in the program of a script besides the engine. The source is in the job's parameters. */
export type ScriptContents = {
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

/** The largest size leaves room for the list of thousands of files that follows the setting. */
export const packedSizes = settingSizes.with(-1, 13_056 * 1024);

const paddingName = `${addedFolder}/.padding`;
/** Added files in `__pycache__` are left out, so none can pose as the index. */
const wheelFolder = `${addedFolder}/__pycache__/wheels`;
const addedSection = 'anwansi.added';
const bytecodeEnding = '.cpython-314.pyc';

export const filesShape: Shape<readonly SideFile[]> = list(
  struct({ name: text(4_096), bytes: bytesUpTo(largeProgramBytesMax) }),
  16_384,
);
const addedCodec = codec('added files', largeProgramBytesMax, filesShape, 2 ** 16);

const isReserved = ({ name }: SideFile): boolean => `${name}/`.startsWith(`${addedFolder}/`);

/** A zlib stream starts with this byte, and a .pyc file never does. */
export function isPacked({ bytecode }: Pick<ScriptContents, 'bytecode'>): boolean {
  return bytecode.some(({ bytes }) => bytes[0] === 0x78);
}

export function filesTooLarge(bytes: number): Error {
  return tooLarge(
    `the files of --with and --file take ${(bytes / 2 ** 20).toFixed(1)} MiB with their bytecode and padding, which does not fit beside Python. ` +
      'About 5 MB of wheels fit: leave out those that the script does not import, and give large packages as wheels, not folders',
  );
}

/** The files that the script finds. Bytecode without a source is left out. */
async function visibleFiles({ files, added, bytecode }: ScriptContents): Promise<SideFile[]> {
  const reserved = files.find(isReserved);
  if (reserved !== undefined) {
    const message = `${oneLine(reserved.name)} cannot be linked: ${addedFolder} is reserved for added modules`;
    throw new PythonError({ code: 'PYTHON_MODULE', message });
  }
  const compiled = new Map(bytecode.map(({ name, bytes }) => [name, bytes]));
  const packs = isPacked({ bytecode });
  const visible = [...files];
  const index: string[][] = [];
  for (const { name, bytes, source } of await unpackModules(added)) {
    const path = `${addedFolder}/${name}`;
    if (packs && source) index.push([`/${wheelFolder}/${source.wheel}`, source.entry, `/${path}`]);
    else visible.push({ name: path, bytes });
    const code = name.endsWith('.py') ? compiled.get(name) : undefined;
    const cached = path.replace(/(?<![^/])([^/]*)\.py$/, `__pycache__/$1${bytecodeEnding}`);
    if (code !== undefined) visible.push({ name: cached, bytes: code });
  }
  if (!packs) return visible;
  for (const [at, file] of added.entries())
    if (isWheel(file)) visible.push({ name: `${wheelFolder}/${at}`, bytes: file.bytes });
  return [...visible, { name: `${wheelFolder}/index`, bytes: utf8(JSON.stringify(index)) }];
}

/** @throws PythonError, CommandError */
export async function linkScript(
  module: Uint8Array,
  parts: ScriptContents,
  { shims, keeper }: LinkedModules,
): Promise<LinkedScript> {
  const visible = await visibleFiles(parts);
  // The `Setting` of the shim has 56 bytes. Each string or file after it has a length of 4 bytes.
  const used = [...visible, { name: paddingName, bytes: new Uint8Array() }].reduce(
    (sum, { name, bytes }) => sum + 8 + utf8(name).length + bytes.length,
    56 + 4 + utf8(parts.setting.extension).length,
  );
  const packs = isPacked(parts);
  const settingBytes = (packs ? packedSizes : settingSizes).find((size) => size >= used);
  if (settingBytes === undefined) throw filesTooLarge(used);
  const files = [...visible, { name: paddingName, bytes: new Uint8Array(settingBytes - used) }];
  const setting = { ...parts.setting, name: commandName, linker: 2 };
  const added = parts.added.map((file) =>
    packs && isWheel(file) ? { ...file, bytes: new Uint8Array() } : file,
  );
  const bytes = concatBytes(
    linkCommand({ module, shims, setting, files }),
    customSection(addedSection, addedCodec.encode(added)),
  );
  return { bytes: parts.isKept ? withKeeper(bytes, keeper) : bytes, settingBytes };
}

/**
 * Links the *stand-in*: the program with an empty command in place of the engine. It has the same tail,
 * and it combines and renders in the same way, because only `anw_map` calls the command.
 * @throws PythonError, CommandError
 */
export async function linkStandIn(
  parts: ScriptContents,
  modules: LinkedModules,
): Promise<LinkedScript> {
  // (module (memory PAGES) (func (export "_start")))
  const empty = encodeModule({
    type: encodeList([encodeType({ parameters: [], results: [] })]),
    function: encodeList([[0]]),
    memory: encodeList([[0, ...unsigned(pythonRelease.pages)]]),
    export: encodeList([encodeExport(['_start', externalKinds.function, 0])]),
    code: encodeList([sized(stub([]))]),
  });
  const linked = await linkScript(empty, parts, modules);
  const origin = readModule(linked.bytes).customs.find(({ name }) => name === 'anwansi.origin')!;
  linked.bytes.set(utf8(`{"linker":2,"module":"${pythonRelease.command}`), origin.start);
  return linked;
}

export function tailOf({ bytes, settingBytes }: LinkedScript): Uint8Array {
  const data = readSections(bytes).find(({ id }) => id === sectionIds.data)!;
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

function withoutFiles(setting: Partial<LinkedSetting>, isKept = false): ScriptContents {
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

export function variantOf({ setting, isKept }: ScriptContents): ScriptVariant {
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
  const memory = readSections(standIn.bytes).find(({ id }) => id === sectionIds.memory)!;
  const replacedBytes = unsigned(settingSizes[0]!).length + settingSizes[0]!;
  const sections = readSections(example).flatMap(({ id, content }) => {
    if (id === sectionIds.custom) return [];
    if (id !== sectionIds.data)
      return sectionParts(id, id === memory.id ? memory.content : content);
    const length = Uint8Array.from(unsigned(settingBytes));
    return sectionParts(
      id,
      content.subarray(0, -replacedBytes),
      length,
      tail.subarray(0, settingBytes),
    );
  });
  return joinBytes([moduleMagic, ...sections, tail.subarray(settingBytes)]);
}

export function scriptSetting(setting: CommandSetting): LinkedSetting {
  const { combine, cut, memoryMiB, okStatuses, extension } = setting;
  const { header = false, decompress = false } = setting;
  return { combine, cut, memoryMiB, okStatuses, extension, header, decompress };
}

/** The parts that a program claims to have; null if it is not that of a script. @throws ProgramError */
export function claimedParts(program: Uint8Array): ScriptContents | null {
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
  const wheels = new Map(
    isPacked({ bytecode }) ? linked.map(({ name, bytes }) => [name, bytes]) : [],
  );
  return {
    setting: scriptSetting(origin),
    isKept: programOutput(program) === 'kept',
    files: linked.filter((file) => !isReserved(file)),
    added: added.map(({ name, bytes }, at) => ({
      name,
      bytes: wheels.get(`${wheelFolder}/${at}`) ?? bytes,
    })),
    bytecode,
  };
}
