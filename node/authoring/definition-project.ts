/** The npm packages of the projects whose program is a table's definition. */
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
    dev: 'anwansi dev --program .',
    build: 'anwansi program build .',
    test: 'tsc && vitest run --project source && npm run build && vitest run --project built',
  },
  // Anwansi is not on the npm registry, where anyone could publish a package of that name.
  dependencies: { anwansi: `file:${installation}`, valibot: '1.6.0' },
  devDependencies: { '@types/node': '24.19.2', typescript: '7.0.2', vitest: '5.1.1' },
};

export const webPackage = {
  ...definitionPackage,
  scripts: {
    ...definitionPackage.scripts,
    dev: 'anwansi dev --program . --origin http://localhost:5173 http://127.0.0.1:5173 --start "vite --port 5173 --strictPort"',
    'build:page': 'vite build',
  },
  dependencies: { ...definitionPackage.dependencies, react: '19.3.1', 'react-dom': '19.3.1' },
  devDependencies: {
    ...definitionPackage.devDependencies,
    '@types/react': '19.3.5',
    '@types/react-dom': '19.3.0',
    vite: '8.3.8',
  },
};

const packages = { table: definitionPackage, web: webPackage, bonds: definitionPackage };

export function isDefinitionTemplate(template: string): template is keyof typeof packages {
  return Object.hasOwn(packages, template);
}

/** Lines of `.gitignore` for the secret files that the commands and the manual create. */
export const ignoredSecrets =
  '# Secrets\n*.key\n*.token\n*.opening\napi-token\n/token\n/fleet/\nbackup.tar\n.env\n';

/** The files that a template's folder cannot have, because npm would leave them out or misread them. */
export function packageFiles(template: keyof typeof packages): Readonly<Record<string, string>> {
  return {
    'package.json': `${JSON.stringify(packages[template], null, 2)}\n`,
    '.gitignore': `node_modules/\ndist/\n.anwansi/\n*.wasm\n*.wasm.*\n${ignoredSecrets}`,
  };
}
