/** The files that earlier releases made, held in memory, and the library's verifier for them. */
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type VerifyOptions, type VerifyReport, verify } from '../../../node/client/index.ts';
import { assert } from '../../../protocol/assert.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { unpackFiles } from './recording.ts';

function readFixture(fixture: string): ReadonlyMap<string, Uint8Array> {
  const cwd = mkdtempSync(join(tmpdir(), 'anwansi-test-'));
  try {
    // Leaves out the databases of the nodes and the files of many megabytes.
    const excluded = ['node-*', 'closed', 'home', 'peer', 'phone', 'large*', 'padd*'];
    unpackFiles(join(import.meta.dirname, '../../fixtures', fixture), cwd, ...excluded);
    const names = globSync(['*.*', '*/*.*'], { cwd });
    return new Map(names.map((name) => [name, new Uint8Array(readFileSync(join(cwd, name)))]));
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

/** The fixture is extracted on first use, once for all the test files of a process. */
function storedFiles(fixture: string) {
  let files: ReadonlyMap<string, Uint8Array> | undefined;
  const read = (path: string): Uint8Array => {
    files ??= readFixture(fixture);
    assert(files.has(path), `${fixture} has the file ${path}`);
    return files.get(path)!.slice();
  };
  return {
    read,
    copy: (path: string, name = path) => ({ name, data: read(path) }),
    /** Verifies a stored file or any bytes with the trust file of the fixture's network. */
    report: (file: string | Uint8Array, options: VerifyOptions = {}): Promise<VerifyReport> =>
      verify(typeof file === 'string' ? read(file) : file, {
        trust: read('net/trust.json'),
        ...options,
      }),
  };
}

/** `test/fixtures/README.md` says what the files are. */
export const release02 = storedFiles('release-0.2-second');
export const release03 = storedFiles('release-0.3');
export const release04 = storedFiles('release-0.4');
export const release05 = storedFiles('release-0.5');

export const textFile = (name: string, content: string) => ({ name, data: utf8(content) });

export const documentOf = (report: VerifyReport) => JSON.parse(JSON.stringify(report));

/** The role and status of each dependency, such as `input same`. */
export const comparisonsOf = ({ dependencies }: VerifyReport): readonly string[] =>
  dependencies.map(({ role, status }) => `${role} ${status}`);

export const factText = ({ facts }: VerifyReport, name: string): string | undefined =>
  facts.find((fact) => fact.name === name)?.text;

/** The fields of a report that neither verifies nor refutes its file. */
export const undecided = (code: string) => ({
  verdict: 'cannot-tell',
  code,
  result: null,
  proved: null,
});
