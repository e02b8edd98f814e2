/**
 * Hides from the bundler where files lie, so that a program cannot depend on it.
 *
 * The bundler sees only *names*. A package's file is named like `node_modules/zod@4.1.0/index.js`, and any
 * other file by the relative imports that lead to it. So hoisted, nested, linked and duplicated packages
 * all give the same script.
 */
import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, relative, resolve, sep } from 'node:path';
import type { OnResolveArgs, Plugin, PluginBuild } from 'esbuild';

const namespace = 'portable';
/** Outside the file system, only this extension tells the bundler that a package has `"type": "module"`. */
const moduleMark = '.module.mjs';
/** Overrides a file's own source map, which would bring real paths back. */
const noSourceMap = '\n//# sourceMappingURL=none:\n';

type Import = Pick<OnResolveArgs, 'path' | 'kind'>;
type Located = { readonly name: string; readonly file: string; readonly sideEffects: boolean };

const emptyModule: Located = { name: 'node_modules/(disabled)', file: '', sideEffects: false };

/** The path that messages show for a source of the bundler. */
export function shownPath(source: string): string {
  if (!source.startsWith(`${namespace}:`)) return source;
  const name = source.slice(namespace.length + 1).replace(moduleMark, '');
  return name.replace(/^(node_modules\/@?[^@]+)@[^/]*/, '$1');
}

const withSlashes = (path: string): string => path.replaceAll(sep, '/');

/** The installed package that a path is in, if any. */
function packageAt(path: string): { readonly root: string; readonly name: string } | null {
  const [root, name] = /^.*\/node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(withSlashes(path)) ?? [];
  return root === undefined ? null : { root, name: name! };
}

/** The nearest package.json at or above a folder, but not above its package. */
function manifestAt(folder: string): { readonly version?: string; readonly type?: string } {
  if (basename(folder) === 'node_modules' || dirname(folder) === folder) return {};
  const file = join(folder, 'package.json');
  if (!existsSync(file)) return manifestAt(dirname(folder));
  // The bundler has already parsed it. `trim` also removes a byte-order mark.
  return JSON.parse(readFileSync(file, 'utf8').trim());
}

/** Resolves an import of the file named `importer`, which really lies in `resolveDir`. */
async function locate(
  bundler: PluginBuild,
  { path, kind }: Import,
  importer: string,
  resolveDir: string,
): Promise<Located | null> {
  const found = await bundler.resolve(path, { kind, resolveDir, pluginData: 'asked' });
  if (found.errors.length > 0 || found.external || found.namespace !== 'file') return null;
  // The bundler does not complete a path that a `browser` field has disabled.
  if (!statSync(found.path, { throwIfNoEntry: false })?.isFile()) return emptyModule;
  const owner = packageAt(found.path);
  const entersPackage = owner !== null && owner.root !== packageAt(resolveDir)?.root;
  const source = bundler.initialOptions.absWorkingDir!;
  const route = resolve(source, dirname(importer), relative(resolveDir, found.path));
  const name = entersPackage
    ? `node_modules/${owner.name}@${manifestAt(owner.root).version ?? ''}${withSlashes(found.path).slice(owner.root.length)}`
    : withSlashes(relative(source, route));
  const file = realpathSync(found.path);
  // A package.json above the author's own files must not change the program.
  if (!name.startsWith('node_modules/')) return { name, file, sideEffects: true };
  const isModule = name.endsWith('.js') && manifestAt(dirname(file)).type === 'module';
  return { name: isModule ? name + moduleMark : name, file, sideEffects: found.sideEffects };
}

/** An import, and the name that it leads to. */
type ImportLink = Import & { readonly target: string | undefined };
/**
 * For each name, the file that is bundled, its links, and other files with that name. Which file is found
 * first is a matter of chance, so every copy must have the same content and links. The next three functions
 * check that, and return a conflict or null.
 */
type Names = Map<
  string,
  { readonly file: string; readonly links: ImportLink[]; readonly copies: string[] }
>;

async function addFile(
  bundler: PluginBuild,
  names: Names,
  found: Located | null,
): Promise<string | null> {
  if (found === null) return null;
  const { name, file } = found;
  if (!names.has(name)) names.set(name, { file, links: [], copies: [] });
  const known = names.get(name)!;
  if (known.file === file || known.copies.includes(file)) return null;
  known.copies.push(file);
  return checkCopies(bundler, names, name, [file], known.links);
}

async function addImport(
  bundler: PluginBuild,
  names: Names,
  name: string,
  link: ImportLink,
): Promise<string | null> {
  const known = names.get(name);
  if (known === undefined) return null;
  known.links.push(link);
  return checkCopies(bundler, names, name, known.copies, [link]);
}

async function checkCopies(
  bundler: PluginBuild,
  names: Names,
  name: string,
  copies: readonly string[],
  links: readonly ImportLink[],
): Promise<string | null> {
  const { file } = names.get(name)!;
  for (const copy of copies) {
    const differs = `${file} and ${copy} should be copies, but differ in content or dependencies: run npm dedupe`;
    if (!readFileSync(copy).equals(readFileSync(file))) return differs;
    for (const link of links) {
      const found = await locate(bundler, link, name, dirname(copy));
      const conflict = found?.name === link.target ? await addFile(bundler, names, found) : differs;
      if (conflict !== null) return conflict;
    }
  }
  return null;
}

/**
 * @param disabled - The files that the `browser` field of a package replaces with nothing.
 * @param ofPackages - What to assume about the packages that the author's files import.
 */
export function portablePaths(
  disabled: ReadonlySet<string>,
  ofPackages?: { readonly sideEffects: boolean },
): Plugin {
  const setup = (bundler: PluginBuild): void => {
    // A link into node_modules must keep its package's name.
    bundler.initialOptions.preserveSymlinks = true;
    const names: Names = new Map();
    const nameByFile = new Map<string, string>();

    bundler.onResolve({ filter: /./ }, async (asked) => {
      if (asked.pluginData === 'asked') return null;
      const importer = asked.namespace === namespace ? asked.importer : '';
      const found = await locate(bundler, asked, importer, asked.resolveDir);
      const conflict =
        (await addImport(bundler, names, importer, { ...asked, target: found?.name })) ??
        (await addFile(bundler, names, found));
      if (conflict !== null) return { errors: [{ text: conflict }] };
      if (found === null) return null;
      const { name, file, sideEffects } = found;
      const otherName = nameByFile.get(file) ?? name;
      nameByFile.set(file, name);
      if (otherName !== name) {
        const text = `${file} is imported both through a link and by another path, so it would run twice: use one of them`;
        return { errors: [{ text }] };
      }
      const isDirect = name.startsWith('node_modules/') && !importer.startsWith('node_modules/');
      return { namespace, path: name, sideEffects, ...(isDirect && ofPackages) };
    });

    bundler.onLoad({ filter: /./, namespace }, ({ path }) => {
      const { file } = names.get(path)!;
      if (path === emptyModule.name || disabled.has(file)) return { contents: '', loader: 'empty' };
      const ending = /\.[cm]?[jt]sx?$/.test(path) ? noSourceMap : '';
      const contents = Buffer.concat([readFileSync(file), Buffer.from(ending)]);
      return { contents, loader: 'default', resolveDir: dirname(file) };
    });

    // Only an import whose path is a pattern bypasses `onResolve`.
    bundler.onLoad({ filter: /./, namespace: 'file' }, () => ({
      errors: [{ text: 'the path of an import cannot be computed: import each file by its name' }],
    }));
  };
  return { name: 'portable paths', setup };
}
