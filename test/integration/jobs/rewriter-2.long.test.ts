// Goal: a 20 MB WASI module runs as a job, and its receipt verifies only with the program. Programs with
// noise settle and can be re-executed.
// Method: use the real command line on embedded networks, the single-file verifier and the audit page.
import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { countAgreed } from '../../../bench/jobs/noise.ts';
import { openModule } from '../../../node/program/linker/module.ts';
import { sectionReader } from '../../../node/program/linker/sections.ts';
import { verifierText } from '../../../packaging/bundle.ts';
import { buildProgram, hasClang, programPath } from '../../../programs/build.ts';
import { auditReceipt } from '../../../protocol/receipt/job/audit.ts';
import { receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { moduleMagic } from '../../../protocol/wasm/sections.ts';
import { Writer } from '../../../protocol/wasm/writer.ts';
import { newPlace, packageRoot } from '../../support/cli/anwansi-process.ts';
import { repeated } from '../../support/execution/large-programs.ts';
import { catGuest } from '../../support/execution/wasi-guests.ts';
import { codeBlock } from '../../support/manual/page.ts';
import { lacksChromium, pageReports } from '../../support/pages/audit-page.ts';

const place = newPlace();
afterAll(place.remove);
const at = (name: string): string => join(place.directory, name);

function put(files: Readonly<Record<string, string | Uint8Array>>): void {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(at(name)), { recursive: true });
    writeFileSync(at(name), content);
  }
}

function run(line: string, script = join(packageRoot, 'node/anwansi.mjs')) {
  const env = { TMPDIR: place.temporary, NO_COLOR: '1' };
  const options = { cwd: place.directory, encoding: 'utf8', env, timeout: 240_000 } as const;
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    [script, ...line.split(' ')],
    options,
  );
  return [status, `${stderr}${stdout}`] as const;
}
const ended = (status: number, text: RegExp) => [status, expect.stringMatching(text)];

/** cat, with 4 MB of code in functions of 800 KB and 16 MB of data. */
function largeCat(): Uint8Array {
  const cat = openModule(catGuest);
  const out = new Writer();
  out.copy(moduleMagic);
  const body = Buffer.concat([
    Uint8Array.of(0),
    repeated([0x42, 0xff, 0xff, 0xff, 0xff, 0xff, 1, 0x1a], 100_000),
    Uint8Array.of(0x0b),
  ]);
  for (const id of [...cat.sections.keys(), 11]) {
    const old = sectionReader(cat, id);
    const content = new Writer();
    const more = id === 3 || id === 10 ? 5 : Number(id === 11);
    content.unsigned(old.u32() + more);
    // Set the initial memory to 256 pages.
    if (id === 5) content.op(0, 0x80, 2);
    else content.copy(old.bytes, old.at, old.end);
    for (let added = 0; added < more; added++) {
      if (id === 3) content.unsigned(cat.functions.at(-1)!);
      if (id === 11) content.op(0, 0x41, 0, 0x0b);
      if (id !== 3) content.sized(id === 10 ? body : repeated([7], 16e6));
    }
    out.byte(id);
    out.sized(content.written);
  }
  return out.written;
}

test('a 20 MB command runs, and its receipt verifies only with the program', async () => {
  put({ 'big.wasm': largeCat(), 'cat.wasm': catGuest, 'in.txt': 'one\ntwo\n' });
  expect(statSync(at('big.wasm')).size).toBeGreaterThan(20e6);
  const exec = 'exec big.wasm --input in.txt --nodes 4 --receipt r';
  expect(run(exec)).toEqual(ended(0, /Receipt verified.*--program \S+r\.wasm\n[\s\S]*one\ntwo\n/));
  expect(statSync(at('r')).size).toBeLessThan(100_000);

  const verify = 'verify r --trust dev';
  const needed = ended(5, /Add --program FILE[\s\S]*CANNOT TELL.*AUDIT_PROGRAM_NEEDED/);
  const original = ended(0, /the same as big.wasm\n.*\ncommand +big\n[\s\S]*VERIFIED/);
  expect(run(`${verify} --input in.txt`)).toEqual(needed);
  expect(run(`${verify} --program r.wasm`)).toEqual(ended(0, /claimed: big[\s\S]*VERIFIED/));
  expect(run(`${verify} --program big.wasm --input in.txt --reexecute 1`)).toEqual(original);
  expect(run(`${verify} --program cat.wasm`)).toEqual(ended(5, /AUDIT_OTHER_PROGRAM/));
  copyFileSync(at('r'), at('alone'));
  expect(run('verify alone --trust dev --program big.wasm')).toEqual(needed);

  const bytes = readFileSync(at('r'));
  const program = readFileSync(at('r.wasm'));
  const receipt = receiptCodec.decode(new Uint8Array(bytes));
  expect(receipt.job.job).toMatchObject({
    version: 2,
    rewriter: 2,
    programBytes: program.length,
  });
  // The seats' deadlines allow time to fetch and compile the program.
  expect(receipt.job.job.slowItemMs).toBeGreaterThan(9_000);
  const finding = (file: Uint8Array, options = {}) =>
    auditReceipt(new Uint8Array(file), devTrust, options).findings.find(
      ({ check }) => check === 'program',
    );
  expect(finding(bytes, { program })).toMatchObject({ status: 'ok' });
  expect(finding(bytes, { program: catGuest })).toMatchObject({ status: 'unknown' });
  const stuffed = receiptCodec.encode({ ...receipt, program: catGuest });
  expect(finding(stuffed, { program })).toMatchObject({
    status: 'failed',
    code: 'AUDIT_PROGRAM',
  });

  put({ 'verifier.mjs': verifierText() });
  expect(run('r --trust dev', at('verifier.mjs'))).toEqual(needed);
  expect(run('r --trust dev --program big.wasm --input in.txt', at('verifier.mjs'))).toEqual(
    original,
  );
  if (lacksChromium) return;
  expect(await pageReports(['r'].map(at), ['r', 'r.wasm', 'big.wasm', 'in.txt'].map(at))).toEqual([
    expect.stringMatching(/CANNOT TELL[\s\S]*Drop it on this page/),
    expect.stringMatching(/VERIFIED[\s\S]*the same as big.wasm/),
  ]);
});

test('matmul-masked settles with the product, and re-execution with other noise agrees', () => {
  put({ 'ab.csv': '1,3,5,6\n2,4,7,8\n' });
  const job = 'run matmul-masked --input ab.csv --params {"rows":2,"columns":2} --nodes 4';
  expect(run(`${job} --receipt m`)).toEqual(ended(0, /"product":\[\[19,22\],\[43,50\]\]/));
  expect(run('verify m --trust dev --input ab.csv --reexecute 1')).toEqual(
    ended(0, /matmul-masked 1.0.0[\s\S]*gave the same results/),
  );
  expect(run('verify m --trust dev -v')).toEqual(ended(0, /input noise: each validator masks/));
});

test('the JavaScript example obeys the third law, and a broken variant is refuted', () => {
  const source = codeBlock('docs/reference/javascript.md', 'js', 'const maskOf');
  put({ 'n.txt': '1\n2\n39\n' });
  expect(run('program new sum --lang js')[0]).toBe(0);
  const checked = (text: string) => {
    put({ 'sum/source/program.js': text });
    expect(run('program build sum')).toEqual(ended(0, /./));
    return run('program check sum --input n.txt --runs 100 --seed 1');
  };
  expect(checked(source)).toEqual(ended(0, /ok +encoding: .*\(25 tried\)/));
  expect(run('run sum --input n.txt --nodes 4')).toEqual(ended(0, /^42$/m));
  expect(checked(source.replace('sum - maskOf', 'sum + maskOf'))).toEqual(ended(4, /LAW_ENCODING/));
});

// This test needs clang.
test.runIf(hasClang())('the committed matmul-masked matches a build from its source', async () => {
  expect(
    Buffer.from(await buildProgram('matmul-masked')).equals(
      readFileSync(programPath('matmul-masked')),
    ),
  ).toBe(true);
});

// This test needs clang to compile the fault into the program.
test.runIf(hasClang())('seats that mask their input rarely agree on a shared fault', async () => {
  const [one, , three] = await countAgreed(160, 3);
  expect(one!.plainWrong).toBeGreaterThan(4);
  expect(three!.plainWrong).toBe(one!.plainWrong);
  expect(three!.maskedWrong).toBeLessThan(three!.plainWrong / 2);
});
