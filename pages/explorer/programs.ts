/** What the form offers: a query, the example programs, and the reader's own program. */

export type ProgramField = {
  /** Its name in the parameters. */
  readonly name: string;
  readonly label: string;
  readonly value: string;
  /** Whether a string is allowed instead of a number. */
  readonly isText?: boolean;
};

export type OfferedProgram = {
  readonly name: string;
  /** An example, or something that the reader supplies: a query, or their own module. */
  readonly kind: 'example' | 'sql' | 'own';
  readonly about: string;
  /** The prompt for choosing its input; null if it needs none. */
  readonly input: string | null;
  readonly fields: readonly ProgramField[];
};

export const offeredPrograms: readonly OfferedProgram[] = [
  {
    name: 'SQL',
    kind: 'sql',
    about: 'Query CSV, JSON or Parquet files, or tables on this network.',
    input: 'Choose the files',
    fields: [],
  },
  {
    name: 'wordcount',
    kind: 'example',
    about: 'Counts how often each word occurs in a text.',
    input: 'Choose a text file',
    fields: [],
  },
  {
    name: 'topwords',
    kind: 'example',
    about: 'Finds the most frequent words in text of any length.',
    input: 'Choose a text file',
    fields: [{ name: 'top', label: 'Words', value: '20' }],
  },
  {
    name: 'mean',
    kind: 'example',
    about: 'Computes the sum, the mean and the histogram of a column of a table.',
    input: 'Choose a CSV file',
    fields: [{ name: 'column', label: 'Column (number or name)', value: '1', isText: true }],
  },
  {
    name: 'matmul',
    kind: 'example',
    about: 'Multiplies two matrices. Each line has a column of the first and a row of the second.',
    input: 'Choose a CSV file',
    fields: [
      { name: 'rows', label: 'Rows of the first', value: '2' },
      { name: 'columns', label: 'Columns of the second', value: '2' },
    ],
  },
  {
    name: 'primes',
    kind: 'example',
    about: 'Counts the prime numbers in a range. It needs no file.',
    input: null,
    fields: [
      { name: 'from', label: 'From', value: '0' },
      { name: 'to', label: 'To', value: '20000000' },
    ],
  },
  {
    name: 'nqueens',
    kind: 'example',
    about: 'Counts the ways to place N queens on a chessboard without attacks. It needs no file.',
    input: null,
    fields: [{ name: 'size', label: 'N', value: '10' }],
  },
  {
    name: 'montecarlo',
    kind: 'example',
    about: 'Estimates pi from random points. It needs no file.',
    input: null,
    fields: [
      { name: 'points', label: 'Points', value: '10000000' },
      { name: 'seed', label: 'Seed', value: '1' },
    ],
  },
  {
    name: 'your own program',
    kind: 'own',
    about: 'A module that `anwansi program build` has made, with its input if it takes one.',
    input: 'Choose its input',
    fields: [{ name: '', label: 'Parameters (JSON)', value: '', isText: true }],
  },
];

/** The parameters of a program as JSON text; empty if it has none. */
export function parametersOf(fields: readonly ProgramField[], values: readonly string[]): string {
  if (fields.length === 0) return '';
  const pairs = fields.map(({ name, isText }, at) => {
    const value = values[at]!.trim();
    // A number stays as it was typed: it may have more digits than JavaScript keeps.
    const isNumber = /^(0|[1-9]\d*)$/.test(value);
    return `${JSON.stringify(name)}:${isNumber || !isText ? value : JSON.stringify(value)}`;
  });
  return `{${pairs.join(',')}}`;
}
