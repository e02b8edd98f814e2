/**
 * Creates folders like those of `program new` and `program build`, and runs the authoring commands in them.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { programBuild, programNew, programTest } from '../../../node/cli/program/program.ts';
import { runWords } from '../cli/command-line.ts';

/** Creates an empty directory. Call `remove` when you are done. */
export function openKit() {
  const directory = mkdtempSync(join(tmpdir(), 'anwansi-kit-project-'));
  const run = (...words: string[]) =>
    runWords([programNew, programBuild, programTest], ['program', ...words], { directory });
  /**
   * Creates a program folder with the files and an optional module. Its input is cut every eight bytes.
   */
  const project = (
    name: string,
    bytes: Uint8Array | null,
    files: Record<string, string | Uint8Array>,
  ): void => {
    const folder = join(directory, name);
    mkdirSync(join(folder, 'tests'), { recursive: true });
    const manifest = { name, version: '1', language: 'as', cut: { kind: 'fixed', bytes: 8 } };
    writeFileSync(join(folder, 'program.json'), JSON.stringify(manifest));
    for (const [file, content] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, file)), { recursive: true });
      writeFileSync(join(folder, file), content);
    }
    if (bytes !== null) writeFileSync(join(folder, `${name}.wasm`), bytes);
  };
  const remove = (): void => rmSync(directory, { recursive: true });
  return { directory, run, project, remove };
}
