/** A program's declared output kind, and the listing format for results that contain files. */

import { concatBytes, lineFeed, utf8 } from '../../protocol/bytes.ts';
import { unlessThrown } from '../../protocol/errors.ts';
import { formSection } from '../../protocol/input/form.ts';
import { ProgramError } from '../../protocol/wasm/error.ts';
import { readModule } from '../../protocol/wasm/sections.ts';
import { customSection } from './linker/sections.ts';

/**
 * With every kind, the result contains the output of all items, so it grows with the input. `joined`
 * concatenates the outputs, and `files` is a listing. `kept` is a listing if that fits, and otherwise
 * contains the hashes of the files (`kept-outputs.ts`).
 */
export type OutputKind = 'joined' | 'files' | 'kept';

export const outputSection = 'anwansi.output';

/** A module with a custom section appended. */
export function withSection(module: Uint8Array, name: string, text: string): Uint8Array {
  return concatBytes(module, customSection(name, utf8(text)));
}

/** The text of a custom section; null unless the bytes are a module with exactly one such section. */
export function sectionText(module: Uint8Array, name: string): string | null {
  return unlessThrown(ProgramError, () => {
    const [section, second] = readModule(module).customs.filter((one) => one.name === name);
    if (section === undefined || second !== undefined) return null;
    return new TextDecoder().decode(module.subarray(section.start, section.end));
  });
}

export function packOutput(program: Uint8Array, kind: OutputKind): Uint8Array {
  return withSection(program, outputSection, kind);
}

export function programOutput(program: Uint8Array): OutputKind | null {
  const text = sectionText(program, outputSection);
  return text === 'joined' || text === 'files' || text === 'kept' ? text : null;
}

/** Whether the result consists of files. */
export function hasFiles(program: Uint8Array): boolean {
  return ['files', 'kept'].includes(programOutput(program) ?? '');
}

/** Whether each item is a file, even an empty one. Safe to call with arbitrary bytes. */
export function takesFiles(program: Uint8Array): boolean {
  return ['files', 'files decompress'].includes(sectionText(program, formSection) ?? '');
}

/** A file in a result. Its path is untrusted. */
export type ResultFile = { readonly path: string; readonly bytes: Uint8Array };

const headPattern = /^==> (.+) \((\d{1,9}) bytes(, base64)?\) <==$/s;

/**
 * Parses a listing; null if it is malformed. Each file is a line `==> PATH (N bytes) <==` followed by
 * N bytes and a newline, so a listing of text files is itself readable text. With `, base64`, the N
 * bytes are Base64-encoded.
 */
export function listedFiles(listing: Uint8Array): ResultFile[] | null {
  const decoder = new TextDecoder('utf-8', { fatal: true });
  const files: ResultFile[] = [];
  for (let at = 0; at < listing.length; ) {
    const start = listing.indexOf(lineFeed, at) + 1;
    if (start === 0) return null;
    try {
      const [, path, length, isCoded] =
        headPattern.exec(decoder.decode(listing.subarray(at, start - 1))) ?? [];
      const end = start + Number(length);
      if (path === undefined || listing[end] !== lineFeed) return null;
      const bytes = listing.subarray(start, end);
      files.push({ path, bytes: isCoded ? fromBase64(decoder.decode(bytes)) : bytes });
      at = end + 1;
    } catch {
      // Not UTF-8, or not Base64.
      return null;
    }
  }
  return files;
}

function fromBase64(text: string): Uint8Array {
  const letters = atob(text);
  return new Uint8Array(letters.length).map((_, at) => letters.charCodeAt(at));
}
