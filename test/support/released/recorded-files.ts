/** Verifies a receipt or proof of a fixture. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { verify } from '../../../node/client/index.ts';

/** A receipt or proof, with the copies that it is compared with. */
export type RecordedFile = {
  readonly file: string;
  readonly input?: readonly string[];
  readonly program?: string;
};

export const flipped = (bytes: Uint8Array, at: number): Uint8Array =>
  bytes.with(at, bytes.at(at)! ^ 1);

/** Uses the `verify` of some release, and returns the report as JSON. */
export async function verifyRecorded(
  verifier: typeof verify,
  directory: string,
  { file, input, program }: RecordedFile,
  change: (bytes: Buffer, name: string) => Uint8Array = (bytes) => bytes,
): Promise<unknown> {
  const read = (name: string): Uint8Array => change(readFileSync(join(directory, name)), name);
  const report = await verifier(read(file), {
    trust: readFileSync(join(directory, 'net', 'trust.json')),
    input: input?.map((name) => ({ name, data: read(name) })),
    program: program === undefined ? undefined : read(program),
  });
  return JSON.parse(JSON.stringify(report));
}
