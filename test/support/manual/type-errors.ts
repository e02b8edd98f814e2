/** Type-checks examples as files of a new project from the template `table`. */
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { API } from 'typescript/unstable/sync';

const root = join(import.meta.dirname, '../../..');

/** The errors of each example. The files that they import are not checked, which would take much longer. */
export function typeErrorsOf(examples: readonly string[]): string[][] {
  // Inside the clone, `anwansi` resolves to the sources.
  mkdirSync(join(root, 'tmp'), { recursive: true });
  const folder = mkdtempSync(join(root, 'tmp', 'examples-'));
  const api = new API({ cwd: root });
  try {
    cpSync(join(root, 'programs/templates/table/source'), join(folder, 'source'), {
      recursive: true,
    });
    const files = examples.map((_, at) => join(folder, `example-${at}.ts`));
    for (const [at, file] of files.entries()) writeFileSync(file, examples[at]!);
    const config = join(folder, 'tsconfig.json');
    writeFileSync(config, JSON.stringify({ extends: '../../tsconfig.json', include: ['*.ts'] }));
    const { program } = api.updateSnapshot({ openProjects: [config] }).getProjects()[0]!;
    return files.map((file) =>
      [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)].map(
        ({ text }) => text,
      ),
    );
  } finally {
    api.close();
    rmSync(folder, { recursive: true });
  }
}
