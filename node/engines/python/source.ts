/** Decodes Python source files as editors save them. */
import { createSinglebyteDecoder } from '@exodus/bytes/single-byte.js';
import { oneLine } from '../../base/text.ts';
import { PythonError } from './error.ts';

/** PEP 263: a comment in line 1, or in line 2 if line 1 has no code. */
const codingLine = /^(?:[ \t\f]*(?:#.*)?(?:\r\n?|\n))??[ \t\f]*#.*?coding[:=][ \t]*([-\w.]+)/;

/**
 * Returns the text with LF line endings and without a byte-order mark. Returns null unless the file is
 * UTF-8, UTF-16 with a byte-order mark, or in a single-byte encoding that its `coding` comment names.
 */
export function sourceText(bytes: Uint8Array): string | null {
  const encoding = encodingOf(bytes);
  try {
    const text = encoding.startsWith('utf-')
      ? new TextDecoder(encoding, { fatal: true }).decode(bytes)
      : createSinglebyteDecoder(encoding)(bytes);
    return text.includes('\0') ? null : text.replace(/\r\n?/g, '\n');
  } catch {
    return null;
  }
}

/** Like {@link sourceText}. @throws PythonError PYTHON_SOURCE */
export function requireText(name: string, bytes: Uint8Array): string {
  const text = sourceText(bytes);
  if (text !== null) return text;
  const message = `${oneLine(name)} is not Python source in a supported encoding: save it as UTF-8`;
  throw new PythonError({ code: 'PYTHON_SOURCE', message });
}

function encodingOf(bytes: Uint8Array): string {
  // Python finds the comment in a line of any length, and readers must see the text that it runs.
  const head = new TextDecoder('latin1').decode(bytes);
  if (head.startsWith('\xff\xfe')) return 'utf-16le';
  if (head.startsWith('\xfe\xff')) return 'utf-16be';
  return (codingLine.exec(head)?.[1] ?? 'utf-8')
    .toLowerCase()
    .replaceAll('_', '-')
    .replace(/^(utf-?8(-.*)?|(us-)?ascii)$/, 'utf-8')
    .replace(/^utf-(?!8$).*/, 'unsupported')
    .replace(/^(iso-)?latin-?1(-.*)?$/, 'iso-8859-1')
    .replace(/^iso-?8859-?/, 'iso-8859-')
    .replace(/^cp-?(?=125\d$)/, 'windows-');
}
