// Goal: no change to the engine, the compiler, the runtime or the layout breaks saved Python receipts.
// Method: verify two stored receipts. Once released, they must never be replaced. In their folder:
//   anwansi python script.py --nodes 4 --input flights.csv --header --combine sum --with limits.py --receipt script.receipt
//   anwansi run program.py --nodes 4 --input flights.csv --receipt program.receipt
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { verify } from '../../../node/client/index.ts';

const read = (name: string): Uint8Array =>
  readFileSync(new URL(`../../fixtures/python-receipts/${name}`, import.meta.url));

test.each(['script', 'program'])('the stored receipt of a %s verifies', async (kind) => {
  const report = await verify(read(`${kind}.receipt`), {
    trust: 'dev',
    input: read('flights.csv'),
    program: read(`${kind}.py`),
    file: { name: 'limits.py', data: read('limits.py') },
  });
  expect(report).toMatchObject({
    code: null,
    warnings: kind === 'script' ? [expect.stringContaining('clock started at 1970')] : [],
    python: { kind, engine: 1, isBytecodeChecked: true },
  });
  expect(new TextDecoder().decode(report.result!).trim()).toBe('2');
});
