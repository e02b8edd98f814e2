/** The SQL engine as a program: SQLite from its npm package, linked to programs/runtime/sql/side.wasm. */
import { packForm } from '../../../protocol/input/form.ts';
import { packProgram } from '../../../protocol/wasm/manifest.ts';
import { remembered } from '../../base/cache/memo.ts';
import { currentVersions, legacyVersions, type SqlVersion, type SqlVersions } from './features.ts';
import { linkEngine } from './link-engine.ts';

/** Our part of each engine. */
const sides: Readonly<Record<SqlVersion, string>> = { 1: 'side-1', 2: 'side-2', 3: 'side' };
const made = new Map<string, Promise<Uint8Array>>();

/** Builds an engine, once per process. The bytes are the same on every machine. Requires Node. */
export function sqlEngine(versions = currentVersions): Promise<Uint8Array> {
  const name = manifestVersion(versions);
  if (!made.has(name)) made.set(name, makeEngine(versions.version, name));
  return made.get(name)!;
}

/** Differs for all combinations of versions, so that each combination has its own engine bytes. */
function manifestVersion({ version, planner, reader }: SqlVersions): string {
  return planner === version && reader === version
    ? `${version}.0.0`
    : `${version}.${planner}.${reader}`;
}

async function makeEngine(version: SqlVersion, name: string): Promise<Uint8Array> {
  // Avoid `import`, so that browser bundlers skip these modules.
  const { readFile } = process.getBuiltinModule('node:fs/promises');
  const { createRequire } = process.getBuiltinModule('node:module');
  const { resolve } = createRequire(import.meta.url);
  const [sqlite, side] = await Promise.all([
    readFile(resolve('@sqlite.org/sqlite-wasm/sqlite3.wasm')),
    readFile(resolve(`../../../programs/runtime/sql/${sides[version]}.wasm`)),
  ]);
  const linked = await remembered('sql', [sqlite, side], async () =>
    linkEngine(new Uint8Array(sqlite), new Uint8Array(side), version !== legacyVersions.version),
  );
  const manifest = {
    abi: 1,
    name: 'sql',
    version: name,
    cut: { kind: 'lines' },
  } as const;
  return packForm(packProgram(linked, manifest), { kind: 'sql' });
}
