/** Stores compressed traces, so that `npm test` can replay them without Quint. */
import { hash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib';
import { modelSource, type Trace } from './quint.ts';

const pathOf = (name: string): string => join(import.meta.dirname, `traces/${name}.json.br`);

/** Ignores comments and layout. */
const modelHash = (name: string): string =>
  hash('sha256', modelSource(name).replace(/\/\/.*|\s/g, ''));

export function storeTraces(name: string, traces: readonly Trace[]): void {
  const json = JSON.stringify({ model: modelHash(name), traces });
  writeFileSync(pathOf(name), brotliCompressSync(json));
}

export function storedTraces<T extends Trace>(name: string): T[] {
  const { model, traces } = JSON.parse(brotliDecompressSync(readFileSync(pathOf(name))).toString());
  if (model !== modelHash(name))
    throw new Error(`${name}.qnt has changed. Run \`npm run model-traces -- ${name}\`.`);
  return traces;
}
