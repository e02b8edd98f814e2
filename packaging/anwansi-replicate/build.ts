/** Builds dist/ of this package: the code that its entry points import, and their types. */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { buildSync } from 'esbuild';

const here = import.meta.dirname;
const root = join(here, '../..');
const dist = join(here, 'dist');

type PackageManifest = {
  readonly exports: Readonly<Record<string, { readonly default: string }>>;
  readonly dependencies: Readonly<Record<string, string>>;
};
const manifestIn = (folder: string): PackageManifest =>
  JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));

/** @param tsc - The path of the TypeScript compiler's script. */
export function buildReplicate(tsc: string): void {
  const { exports, dependencies } = manifestIn(here);
  const entries = Object.values(exports).map(
    (one) => `node/extras/collections/${basename(one.default, '.js')}.ts`,
  );
  rmSync(dist, { recursive: true, force: true });
  const { metafile } = buildSync({
    absWorkingDir: root,
    entryPoints: entries,
    outdir: dist,
    metafile: true,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
  });
  const imported = Object.values(metafile.outputs)
    .flatMap(({ imports }) => imports)
    .filter(({ external, path }) => external && !path.startsWith('node:'))
    .map(({ path }) => /^(@[^/]+\/)?[^/]+/.exec(path)![0]);
  const versions = manifestIn(root).dependencies;
  for (const name of new Set([...imported, ...Object.keys(dependencies)]))
    if (!imported.includes(name) || dependencies[name] !== versions[name])
      throw new Error(
        `${name}: the dependencies must be those imported, in the versions of anwansi`,
      );
  copyTypes(tsc, entries);
  cpSync(join(root, 'LICENSE'), join(here, 'LICENSE'));
}

function copyTypes(tsc: string, entries: readonly string[]): void {
  const all = mkdtempSync(join(tmpdir(), 'anwansi-types-'));
  try {
    const options = [
      '-p',
      join(here, '../tsconfig.json'),
      '--emitDeclarationOnly',
      '--outDir',
      all,
    ];
    execFileSync(process.execPath, [tsc, ...options], { stdio: 'inherit' });
    const reached = new Set(entries);
    for (const source of reached) {
      const path = source.replace(/\.[jt]s$/, '.d.ts');
      // A comment can look like an import.
      if (!existsSync(join(all, path))) continue;
      cpSync(join(all, path), join(dist, 'types', path));
      for (const [, , to] of readFileSync(join(all, path), 'utf8').matchAll(
        /(['"])(\.\.?\/[^'"]+)\1/g,
      ))
        reached.add(join(dirname(source), to!));
    }
  } finally {
    rmSync(all, { recursive: true, force: true });
  }
}
