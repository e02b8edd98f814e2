/** The inputs from which a release makes its receipts, and the verification of those receipts. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { verify } from '../../../node/client/index.ts';

/** A receipt or proof, with the copies that it is compared with. */
export type RecordedFile = {
  readonly file: string;
  readonly input: readonly string[];
  readonly program?: string;
};

export type RecordedReceipt = RecordedFile & {
  /** The command that made it, without the option that names the file. */
  readonly command: string;
};

export const query = (name: string, text: string, ...input: string[]): RecordedReceipt => ({
  file: `${name}.receipt`,
  command: `sql \`${text}\``,
  input,
});

export const pay = (from: number, to: number, cents: number): string =>
  JSON.stringify({ key: `acct-${from}`, message: { to: `acct-${to}`, cents } });

const samples = {
  'sales.csv': [
    'id,zip,day,total',
    '1,a,2024-01-30,1.10',
    '2,b,2024-01-31,2.20',
    '3,a,2024-02-29,3.30',
    '4,b,2024-03-01,4.40',
    '5,a,2024-03-02,NULL',
    '6,c,2024-03-03,6.60',
  ],
  'places.csv': [
    'zip;city;opened;area;open',
    'a;Accra;31.01.2020;1.225,5;true',
    'b;Köln;01.02.2021;405,0;true',
    'd;Kumasi;15.06.2022;299,25;false',
  ],
  'returns.jsonl': ['{"id":3,"reason":"late"}'],
  'count.py': [
    'import csv',
    'import sys',
    '',
    'print(sum(row["zip"] == "a" for row in csv.DictReader(sys.stdin)))',
  ],
  // Enough rows for several pages.
  'accounts.csv': [
    'id,cents',
    ...Array.from({ length: 3_000 }, (_, at) => `acct-${at},${1_000 + at}`),
  ],
  'day.jsonl': [pay(1, 2, 500), pay(3, 4, 9_999)],
};

export function writeSamples(
  directory: string,
  more: Record<string, readonly string[]> = {},
): void {
  for (const [name, lines] of Object.entries({ ...samples, ...more }))
    writeFileSync(join(directory, name), `${lines.join('\n')}\n`);
}

/** Verifies a file of a fixture with the `verify` of some release, and returns the report as JSON. */
export async function verifyRecorded(
  verifier: typeof verify,
  directory: string,
  { file, input, program }: RecordedFile,
  change: (bytes: Buffer, name: string) => Uint8Array = (bytes) => bytes,
): Promise<unknown> {
  const read = (name: string): Uint8Array => change(readFileSync(join(directory, name)), name);
  const report = await verifier(read(file), {
    trust: readFileSync(join(directory, 'net', 'trust.json')),
    input: input.length === 0 ? undefined : input.map((name) => ({ name, data: read(name) })),
    program: program === undefined ? undefined : read(program),
  });
  return JSON.parse(JSON.stringify(report));
}
