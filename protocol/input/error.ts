/** The error for a rejected input, with the reason, the location and a fix. */
import { ProtocolError } from '../errors.ts';

export type InputErrorDetail = Readonly<
  | { code: 'INPUT_UNSPLITTABLE'; offset: number; itemBytesMax: number }
  | { code: 'INPUT_TOO_MANY_ITEMS'; itemCountMax: number }
  | { code: 'INPUT_NOT_TEXT'; line: number; found: string }
  | { code: 'INPUT_QUOTES'; line: number }
  | { code: 'INPUT_NUMBERS'; line: number; text: string; reason: string }
  | { code: 'INPUT_COLUMN'; column: string; reason: string }
  | { code: 'INPUT_HEADER'; reason: string }
>;

/** An input that cannot be cut into items within the limits. */
export class InputError extends ProtocolError<InputErrorDetail> {
  constructor(detail: InputErrorDetail) {
    super(detail, describe(detail));
  }
}

function describe(detail: InputErrorDetail): string {
  switch (detail.code) {
    case 'INPUT_UNSPLITTABLE':
      return (
        `no place to cut within ${detail.itemBytesMax} bytes from byte ${detail.offset} of the ` +
        'input; expected a line end, a space or punctuation: break it up, or use a program that ' +
        'cuts by size'
      );
    case 'INPUT_TOO_MANY_ITEMS':
      return (
        `the input has more than ${detail.itemCountMax} items; send it as several jobs, or use a ` +
        'program with larger items'
      );
    case 'INPUT_NOT_TEXT':
      return (
        `the program expects text, but the input is ${detail.found} (line ${detail.line}): ` +
        'decompress it, or save it as text or CSV'
      );
    case 'INPUT_QUOTES':
      return (
        `the quote at the beginning of a cell in line ${detail.line} is never closed: close it, ` +
        'or write it twice within quotes'
      );
    case 'INPUT_NUMBERS':
      return (
        `line ${detail.line} has ${JSON.stringify(detail.text.slice(0, 80))}: ${detail.reason}; ` +
        'write all numbers with a point, or with a comma and semicolons between cells'
      );
    case 'INPUT_HEADER':
      return detail.reason;
    case 'INPUT_COLUMN':
      return `column ${JSON.stringify(detail.column.slice(0, 80))}: ${detail.reason.slice(0, 400)}`;
  }
}
