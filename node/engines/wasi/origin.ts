/** A linked command's record of what it was built from, and the parameters of its jobs. */
import { hex, sameBytes, utf8 } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { tryOrNull } from '../../../protocol/errors.ts';
import { sectionText, withSection } from '../../program/output.ts';
import { timeMax } from './clock.ts';

/** In the order of their numbers in the shim. */
export const combiners = ['concat', 'sum', 'json', 'files'] as const;
/** `each` makes an item of each file, with its path; `whole` does so without the path. `none` has no input. */
export const commandCuts = ['lines', 'whole', 'each', 'none'] as const;

/** Everything that is linked into a command, besides files. */
export type CommandSetting = {
  readonly name: string;
  readonly combine: (typeof combiners)[number];
  readonly cut: (typeof commandCuts)[number];
  readonly memoryMiB: number;
  /** Ascending. */
  readonly okStatuses: readonly number[];
  /** Extension for files that hold standard output, without the dot; empty to keep that of the input. */
  readonly extension: string;
  /** The version of the linker. Default: 1. The fields below and the cut `none` need version 2. */
  readonly linker?: number;
  /** Whether each item begins with the header row of the input. */
  readonly header?: boolean;
  /** Whether gzip and zstd inputs are decompressed. */
  readonly decompress?: boolean;
  /** When the clock starts, in seconds since 1970. Version 3 always has it, and earlier ones never do. */
  readonly time?: number;
};

/** A file that the command finds in its folder. */
export type SideFile = { readonly name: string; readonly bytes: Uint8Array };

export type CommandOrigin = CommandSetting & {
  readonly linker: number;
  /** SHA-256 of the module in hexadecimal, like the hashes of the files. */
  readonly module: string;
  readonly files: readonly { name: string; bytes: number; sha256: string }[];
};

/** Range of a command's memory limit. Together with its files, it stays within a program's limit. */
export const memoryMiBRange = { min: 1, max: 256 } as const;

export type LinkerVersion = 1 | 2 | 3;

export function isLinkerVersion(linker: number): linker is LinkerVersion {
  return linker === 1 || linker === 2 || linker === 3;
}

/** Whether an input may have no output file. Version 1 of the linker gives an empty one instead. */
export function mayOmitFiles({ cut, combine, extension }: CommandSetting): boolean {
  return cut === 'each' && combine === 'files' && extension === '';
}

const originSection = 'anwansi.origin';

export function packOrigin(
  program: Uint8Array,
  module: Uint8Array,
  setting: CommandSetting,
  files: readonly SideFile[],
): Uint8Array {
  const { name, combine, cut, memoryMiB, okStatuses, extension } = setting;
  const { linker = 1, header = false, decompress = false } = setting;
  const origin: CommandOrigin = {
    linker,
    module: hex(sha256(module)),
    name,
    combine,
    cut,
    memoryMiB,
    okStatuses,
    extension,
    ...(linker > 1 && { header, decompress }),
    ...(linker > 2 && { time: setting.time! }),
    files: files.map((file) => ({
      name: file.name,
      bytes: file.bytes.length,
      sha256: hex(sha256(file.bytes)),
    })),
  };
  return withSection(program, originSection, JSON.stringify(origin));
}

function parsed(text: string | null) {
  return tryOrNull(() => JSON.parse(text ?? ''));
}

const isText = (value: unknown): value is string =>
  typeof value === 'string' && value.isWellFormed();
const isHash = (value: unknown): boolean => isText(value) && /^[0-9a-f]{64}$/.test(value);
const isWhole = (value: unknown, min: number, max: number): boolean =>
  Number.isInteger(value) && (value as number) >= min && (value as number) <= max;
const isListOf = <T>(value: unknown, test: (one: T) => boolean): boolean =>
  Array.isArray(value) && value.every(test);

/** The origin that a program claims, which only relinking can prove; null if missing or malformed. */
export function programOrigin(program: Uint8Array): CommandOrigin | null {
  const origin: CommandOrigin | null = parsed(sectionText(program, originSection));
  const isValid =
    isWhole(origin?.linker, 1, 2 ** 31) &&
    origin !== null &&
    isHash(origin.module) &&
    [origin.name, origin.extension].every((text) => isText(text) && text.length <= 64) &&
    combiners.includes(origin.combine) &&
    commandCuts.includes(origin.cut) &&
    [origin.header, origin.decompress].every(
      (flag) => flag === undefined || (origin.linker > 1 && typeof flag === 'boolean'),
    ) &&
    (origin.time === undefined
      ? origin.linker !== 3
      : origin.linker > 2 && isWhole(origin.time, 0, timeMax)) &&
    (origin.cut !== 'none' || origin.linker > 1) &&
    (!origin.header || origin.cut === 'lines' || origin.cut === 'whole') &&
    isWhole(origin.memoryMiB, memoryMiBRange.min, memoryMiBRange.max) &&
    isListOf(origin.okStatuses, (status) => isWhole(status, 0, 255)) &&
    isListOf<CommandOrigin['files'][number] | null>(
      origin.files,
      (file) => isText(file?.name) && isHash(file.sha256) && isWhole(file.bytes, 0, program.length),
    );
  return isValid ? origin : null;
}

/** The arguments of a command, starting with its name, and its environment as NAME=VALUE. */
export type CommandCall = { readonly args: readonly string[]; readonly env: readonly string[] };

export function commandParameters({ args, env }: CommandCall): string {
  return JSON.stringify({ args, env });
}

/** Null unless the parameters are exactly as `exec` writes them: the shim may parse others differently. */
export function commandCall(
  parameters: Uint8Array,
  { name }: Pick<CommandSetting, 'name'>,
): CommandCall | null {
  const { args, env } = parsed(new TextDecoder().decode(parameters)) ?? {};
  const isWord = (word: unknown): boolean => isText(word) && !word.includes('\0');
  if (!isListOf(args, isWord) || !isListOf(env, isWord)) return null;
  if (args[0] !== name || !env.every((one: string) => /^[^=]+=/.test(one))) return null;
  return sameBytes(utf8(commandParameters({ args, env })), parameters) ? { args, env } : null;
}
