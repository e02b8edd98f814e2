/** One text in the various encodings and line endings with which editors and shells save it. */
const wide = (text: string): Buffer => Buffer.from(text, 'utf16le');

export function savedForms(text: string): readonly Uint8Array[] {
  const windows = text.replaceAll('\n', '\r\n');
  return [
    ...[text, windows, `\ufeff${windows}`, `\n${text}\n \n`].map((one) => Buffer.from(one)),
    ...[wide(`\ufeff${windows}`), wide(`\ufeff${text}`).swap16(), wide(text)],
  ];
}
