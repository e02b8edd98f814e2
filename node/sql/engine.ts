/** The SQL engine as a program: SQLite from its npm package, linked to programs/runtime/sql/side.wasm. */
import { packForm } from '../../protocol/input/form.ts';
import { packProgram } from '../../protocol/wasm/manifest.ts';
import { remembered } from '../cache/memo.ts';
import { linkEngine } from './link-engine.ts';
import { currentSqlVersion, legacySqlVersion, type SqlVersion } from './table.ts';

const made = new Map<SqlVersion, Promise<Uint8Array>>();

/** Builds an engine, once per process. The bytes are the same on every machine. Requires Node. */
export function sqlEngine(version = currentSqlVersion): Promise<Uint8Array> {
  if (!made.has(version)) made.set(version, makeEngine(version));
  return made.get(version)!;
}

async function makeEngine(version: SqlVersion): Promise<Uint8Array> {
  // Avoid `import`, so that browser bundlers skip these modules.
  const { readFile } = process.getBuiltinModule('node:fs/promises');
  const { createRequire } = process.getBuiltinModule('node:module');
  const { resolve } = createRequire(import.meta.url);
  const [sqlite, side] = await Promise.all([
    readFile(resolve('@sqlite.org/sqlite-wasm/sqlite3.wasm')),
    readFile(
      resolve(
        `../../programs/runtime/sql/${version === legacySqlVersion ? 'side-1' : 'side'}.wasm`,
      ),
    ),
  ]);
  const linked = await remembered('sql', [sqlite, side], async () =>
    linkEngine(new Uint8Array(sqlite), new Uint8Array(side), version !== legacySqlVersion),
  );
  const manifest = {
    abi: 1,
    name: 'sql',
    version: `${version}.0.0`,
    cut: { kind: 'lines' },
  } as const;
  return packForm(packProgram(linked, manifest), { kind: 'sql' });
}
