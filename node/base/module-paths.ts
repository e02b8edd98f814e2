/** Speeds up the loading of the roughly one thousand modules that a job command needs. */
import { registerHooks } from 'node:module';

const root = new URL('../..', import.meta.url).href;
const ownFolders = ['node', 'protocol', 'contracts-sim'].map((folder) => `${root}${folder}/`);
/** Dependencies with many files, all of which are ES modules that are imported by their full names. */
const plainPackages = /\/node_modules\/(zod|hono|cborg|@noble\/\w+)\/(?!.*node_modules)/;

/**
 * Resolves relative imports without asking the file system. For each one, Node would look for links and
 * for the nearest package.json, which takes a tenth of a small job's time.
 */
export function resolveImportsDirectly(): void {
  // In Node 22, any hook also changes how CommonJS is loaded.
  if (Number.parseInt(process.versions.node, 10) < 24) return;
  registerHooks({
    resolve: (specifier, context, next) => {
      const { parentURL = '', conditions } = context;
      const isPlain =
        /^\..*\.[jt]s$/.test(specifier) &&
        [...conditions].includes('import') &&
        (ownFolders.some((folder) => parentURL.startsWith(folder)) ||
          plainPackages.test(parentURL));
      if (!isPlain) return next(specifier, context);
      const format = specifier.endsWith('.ts') ? 'module-typescript' : 'module';
      return { url: new URL(specifier, parentURL).href, format, shortCircuit: true };
    },
  });
}
