/** Builds the bank with ids that expire within a test. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { expect, vi } from 'vitest';
import { buildProgram } from '../../../node/authoring/build.ts';
import { lifetimeMs } from './bank.ts';

/** The library keeps an id for at least an hour, so this build reads other values for its three times. */
const shortened = {
  idLifetimeMsMin: lifetimeMs,
  idLifetimeMsDefault: lifetimeMs,
  horizonStepMs: lifetimeMs / 6,
};

export async function buildBank(): Promise<Uint8Array> {
  const { readFileSync } = fs;
  const replaced = new Set<string>();
  const shorten = (source: string): string =>
    source.replace(/const (\w+) = [\d_]+;/g, (line, name: string) => {
      if (!Object.hasOwn(shortened, name)) return line;
      replaced.add(name);
      return `const ${name} = ${shortened[name as keyof typeof shortened]};`;
    });
  const reading = vi.spyOn(fs, 'readFileSync').mockImplementation((path, options) => {
    const content = readFileSync(path, options);
    return `${path}`.endsWith('/definition/ids.ts') ? shorten(`${content}`) : content;
  });
  syncBuiltinESMExports();
  try {
    const program = await buildProgram({
      name: 'bank',
      version: '1',
      cut: { kind: 'lines' },
      sources: [import.meta.dirname],
      entry: 'bank.ts',
      language: 'ts',
      isOwn: true,
      isTable: true,
    });
    expect(replaced).toEqual(new Set(Object.keys(shortened)));
    return program;
  } finally {
    reading.mockRestore();
    syncBuiltinESMExports();
  }
}
