/** Names the imports of a module, for the error that refuses them. */
import { readImport } from './abi.ts';
import type { Reader } from './reader.ts';

/** The kinds of imports, by their number in the binary format. */
const importKinds = ['function', 'table', 'memory', 'global', 'tag'] as const;
/** Maximum number of characters of a name in a message. */
const shownCharactersMax = 40;

/**
 * A name from a module, made safe for messages: printable ASCII without spaces, everything else as
 * `\u{…}`, and limited in length. The module is untrusted.
 */
export function shownName(name: string): string {
  // Truncate first, because a name can be megabytes long.
  const characters = [...name.slice(0, 2 * shownCharactersMax)];
  const shown = characters.slice(0, shownCharactersMax).map((character) => {
    const plain = /^[!-~]$/.test(character) && character !== '\\';
    return plain ? character : `\\u{${character.codePointAt(0)!.toString(16)}}`;
  });
  return `${shown.join('')}${characters.length > shownCharactersMax ? '…' : ''}`;
}

/** Advice for the imports that compilers typically add, by kind and name. The first match wins. */
const remedies: readonly (readonly [import: RegExp, remedy: string])[] = [
  [
    /^function env\.abort$/,
    'AssemblyScript adds this import by default: build with `anwansi program build`, or with ' +
      '`asc --use abort=`',
  ],
  [
    /^function env\.seed$/,
    'random numbers would differ between validators: derive them from the item instead',
  ],
  [/^function env\.(trace$|\w+\.)/, 'a program has no clock and no terminal: remove the call'],
  [
    /^\w+ wasi_/,
    'it was built for WASI: run a command with `anwansi exec`; for a program, build for bare ' +
      'WebAssembly, clang with --target=wasm32 -nostdlib, Rust for wasm32-unknown-unknown',
  ],
  [
    /^\w+ (wbg\.|__wbindgen|\.\/.*_bg\.js\.)/,
    'wasm-bindgen adds this import: build a plain cdylib for wasm32-unknown-unknown',
  ],
  [/^memory /, 'a program must define and export its own memory: build without importing one'],
];

const defaultRemedy = 'a program cannot have imports: define what it needs inside the module';

/**
 * The index of its type, if an import section has only the function that reads rows.
 * @throws {@link ProgramError} when its entry cannot be read.
 */
export function readImportType(section: Reader): number | null {
  const isRead =
    section.u32() === 1 &&
    section.name() === readImport.module &&
    section.name() === readImport.name &&
    importKinds[section.byte()] === 'function';
  return isRead ? section.u32() : null;
}

/**
 * Describes the first entry of an import section and how to remove it. Returns null for an empty
 * section. The reader is left after that entry.
 * @throws {@link ProgramError} when there is an entry that cannot be read.
 */
export function firstImport(section: Reader): string | null {
  const count = section.u32();
  if (count === 0) return null;
  const module = section.name();
  const name = section.name();
  const kind = importKinds[section.byte()] ?? 'unknown entry';
  // Long enough for the known names; avoids slow matching of long ones.
  const key = `${kind} ${module.slice(0, 64)}.${name.slice(0, 64)}`;
  const remedy = remedies.find(([known]) => known.test(key))?.[1] ?? defaultRemedy;
  const more = count > 1 ? ` and ${count - 1} more` : '';
  return `it imports the ${kind} ${shownName(module)}.${shownName(name)}${more}; ${remedy}`;
}
