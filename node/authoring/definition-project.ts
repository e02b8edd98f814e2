/** The npm package of a project whose program is a table's definition. */
import { resolve } from 'node:path';

/** An installed package has its compiled files one level down, in dist/. */
const installation = resolve(
  import.meta.dirname,
  import.meta.url.endsWith('.ts') ? '../..' : '../../..',
);

/** The versions are those of Anwansi's own tests. Valibot's version is a part of the program's id. */
export const definitionPackage = {
  private: true,
  type: 'module',
  engines: { node: '>=22.18' },
  scripts: {
    build: 'anwansi program build .',
    test: 'tsc && vitest run --project source && npm run build && vitest run --project built',
  },
  // Anwansi is not on the npm registry, where anyone could publish a package of that name.
  dependencies: { anwansi: `file:${installation}`, valibot: '1.6.0' },
  devDependencies: { '@types/node': '24.19.2', typescript: '7.0.2', vitest: '5.1.1' },
};
