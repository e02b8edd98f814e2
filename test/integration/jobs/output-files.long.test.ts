// Goal: outputs larger than 16 MiB reach a folder or a store even if seats misbehave.
// Method: run the real commands on one persistent network, and tamper with the seats' responses. rclone
// provides the store.
// Needs: s3
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { hasWasiC } from '../../../bench/jobs/real-commands.ts';
import type { Network } from '../../../node/base/interfaces.ts';
import { execOn } from '../../../node/cli/job/exec.ts';
import { runOn } from '../../../node/cli/job/run.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import {
  blobRequestCodec,
  encodeBlobAnswer,
} from '../../../node/validator/network/fetch/blob-codec.ts';
import { seatDirectory } from '../../../node/validator/runtime/dev-network.ts';
import { verifierText } from '../../../packaging/bundle.ts';
import { buildKeeper } from '../../../programs/runtime/outputs/build.ts';
import { unhex } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { cidCodec, rawCid, rawCodec } from '../../../protocol/merkle/cid.ts';
import { receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import { devGenesis } from '../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { anwansi, newPlace, packageRoot } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { catGuest } from '../../support/execution/wasi-guests.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';
import { lacksS3, startS3 } from '../../support/object-store/s3.ts';
import { lacksChromium, pageReports } from '../../support/pages/audit-page.ts';
import { until } from '../../support/until.ts';

const timeout = 400_000;
const place = newPlace();
const at = (name: string): string => join(place.directory, name);
const never = new AbortController().signal;
const differ = (a: string, b: string): string => `${spawnSync('diff', ['-rq', a, b]).stdout}`;

function put(files: Readonly<Record<string, string | Uint8Array>>): void {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(at(name)), { recursive: true });
    writeFileSync(at(name), content);
  }
}

const clang = spawnSync('/usr/bin/clang', ['--version'], { encoding: 'utf8' }).stdout ?? '';
// A different compiler version produces different bytes.
test.runIf(hasWasiC() && clang.includes('version 14.0.6'))(
  'the committed keeper matches a build from its source',
  () => {
    const kept = readFileSync(join(packageRoot, 'programs/runtime/outputs/keeper-1.wasm'));
    expect(kept.equals(buildKeeper())).toBe(true);
  },
);

/** Intercepts a node's blob requests. */
type Spoil = (asked: {
  readonly peer: number;
  /** Whether the request asks who has a value. */
  readonly isForKey: boolean;
  readonly answer: () => Promise<Uint8Array>;
}) => Promise<Uint8Array>;
const honest: Spoil = ({ answer }) => answer();
let spoil = honest;
let network: TestNetwork;

async function start(): Promise<void> {
  const nonce = new Uint8Array(32);
  const genesis =
    network?.genesis ?? devGenesis({ seats: 4, nonce, timeMs: Date.now(), version: defaultRules });
  const wrap = (inner: Network): Network => ({
    ...inner,
    request: (to, protocol, body, signal) => {
      const answer = () => inner.request(to, protocol, body, signal);
      const request = protocol === 'blob' ? tryDecode(blobRequestCodec, body) : null;
      if (request === null) return answer();
      const isForKey = request.kind === 'manifest' && cidCodec(request.cid) === rawCodec;
      return spoil({ peer: network.hosts.findIndex(({ self }) => self === to), isForKey, answer });
    },
  });
  const kept = { genesis, directory: at('net') };
  network = await startTestNetwork({ nonce, kept, wrap });
}
afterAll(async () => {
  await network?.stop();
  place.remove();
});

const networks = { start: async () => network, find: async () => null };
const commands = [execOn(networks), runOn(networks.start), verify];
const run = (line: string, environment = {}) =>
  runWords(commands, line.split(' '), { directory: place.directory, environment });
const keptBy = (seat: number): string => join(seatDirectory(at('net'), seat), 'outputs');

describe('on a persistent network', () => {
  const large = (word: string) => Buffer.alloc(9 * 2 ** 20, word);
  put({ 'cat.wasm': catGuest, 'in/a': large('a'), 'in/b': large('b'), 'in/c/equal': large('a') });
  put({ 'in/d e': large('d'), 'in/empty': '', 'in/z': 'small' });
  const receipt = () => receiptCodec.decode(new Uint8Array(readFileSync(at('one'))));
  let job: Uint8Array;
  /** The length of the value of a lane's first subtask, as each node fetches it. */
  const lengths = (lane = 0) => {
    const { result } = receipt().lanes[lane]!.leaves[0]!;
    const hash = result.ok ? result.valueHash : job;
    return Promise.all(
      network.nodes.map(async ({ outputs }) => (await outputs.value(job, hash, never))?.length),
    );
  };
  const whole = 1 + 44 + 1 + 9 * 2 ** 20;

  test('small files arrive in the result', async () => {
    await start();
    const small = await run('exec cat.wasm --each in/z --out few --receipt few.receipt');
    expect([small.exitCode, readdirSync(at('few'))], small.err).toEqual([0, ['z']]);
  });

  test('the files arrive, and no seat serves them before the job has settled', async () => {
    const ended = await run('exec cat.wasm --each in --out out --receipt one --json');
    expect(ended.document.data.result, ended.err).toMatchObject({ files: 6, file: at('out') });
    expect(differ(at('in'), at('out'))).toBe('');
    expect(ended.document.data.receipt.bytes).toBeLessThan(100_000);
    job = unhex(ended.document.data.job)!;
    expect(await lengths()).toEqual(Array(4).fill(whole));

    // Repeating the job gives the same values. Only the first node can fetch the new items.
    put({ 'more/late': 'l'.repeat(100_000) });
    const { promise: released, resolve } = Promise.withResolvers<void>();
    spoil = async ({ isForKey, answer }) => (isForKey ? answer() : released.then(answer));
    const before = new Set(existsSync(keptBy(0)) ? readdirSync(keptBy(0)) : []);
    put({ 'more/later': 'r'.repeat(100_000) });
    const again = run('exec cat.wasm --each in more --out again --receipt two');
    const fresh = () =>
      existsSync(keptBy(0)) && readdirSync(keptBy(0)).find((id) => !before.has(id));
    await until('seat 0 keeps values', () => Boolean(fresh()), timeout);
    const first = job;
    job = unhex(fresh() as string)!;
    const early = [...(await lengths(0)), ...(await lengths(1))];
    resolve();
    expect(early).toEqual(Array(8).fill(undefined));
    expect((await again).exitCode).toBe(0);
    spoil = honest;
    expect([...(await lengths(0)), ...(await lengths(1))]).toEqual(Array(8).fill(whole));
    job = first;
  });

  test('one honest seat is enough when the others send wrong bytes, wrong ids or nothing', async () => {
    const holders = [0, 1, 2, 3].filter((seat) => existsSync(keptBy(seat)));
    const flipped: Spoil = async ({ isForKey, answer }) => {
      const bytes = Uint8Array.from(await answer());
      if (!isForKey) bytes[bytes.length - 1]! ^= 1;
      return bytes;
    };
    const misnamed: Spoil = async ({ isForKey, answer }) =>
      isForKey ? encodeBlobAnswer({ kind: 'piece', bytes: rawCid(job) }) : answer();
    const silent: Spoil = () => Promise.reject(new Error('no answer'));
    expect(holders).toHaveLength(4);
    for (const fault of [flipped, misnamed, silent]) {
      spoil = fault;
      const alone = await lengths();
      expect(alone).toContain(undefined);
      const good = alone.indexOf(whole);
      spoil = (asked) => (asked.peer === good ? honest : fault)(asked);
      expect(await lengths()).toEqual(Array(4).fill(whole));
    }
    spoil = honest;
  });

  test('seats still have the outputs after a restart', async () => {
    await network.stop();
    await start();
    expect(await lengths()).toEqual(Array(4).fill(whole));
  });

  test('anwansi-verify reports what the receipt contains, and writes listings as folders', async () => {
    put({ 'verifier.mjs': verifierText() });
    const alone = (line: string) =>
      spawnSync(process.execPath, `verifier.mjs --trust dev ${line}`.split(' '), {
        cwd: place.directory,
      });
    const { status, stdout } = alone('one --program cat.wasm --input in --out sums');
    expect([status, `${stdout}`]).toEqual([
      0,
      expect.stringContaining('only the SHA-256 hashes of 6 files'),
    ]);
    execFileSync('sha256sum', ['-c', at('sums/SHA256SUMS')], { cwd: at('out') });
    expect([alone('few.receipt --out listed').status, differ(at('few'), at('listed'))]).toEqual([
      0,
      '',
    ]);
  });

  // This test needs Chromium.
  test.skipIf(lacksChromium)('the audit page relinks a command to compare it', async () => {
    const [own, other] = await pageReports(
      [at('one'), at('cat.wasm')],
      [at('one'), join(packageRoot, 'programs/jobs/wordcount/wordcount.wasm')],
    );
    expect(own).toMatch(/VERIFIED.*the same as cat\.wasm/s);
    expect(other).toMatch(/CANNOT TELL.*NOT the same as wordcount/s);
  });

  test('verifies a chain of three jobs that includes a JavaScript program with several outputs', async () => {
    const source = `export function map(text, _, bytes, path) {
      if (bytes.length === 0) return null;
      return { [path + '/head']: text.slice(0, 3) + ' é', [path]: Uint8Array.of(0, 255, 7, 62), [path + '!']: '' };
    }`;
    expect((await anwansi('program new heads --lang js'.split(' '), { place })).exitCode).toBe(0);
    put({ 'heads/source/program.js': source });
    expect((await anwansi('program build heads'.split(' '), { place })).exitCode).toBe(0);
    const made = await run('run heads --each out --out parts --receipt second');
    expect(made.err).toContain('a is also a folder, so the file is written as a~');
    expect([...readFileSync(at('parts/d e~'))]).toEqual([0, 255, 7, 62]);
    expect((await run('verify second --trust dev --program heads --output parts')).exitCode).toBe(
      0,
    );
    expect((await run('exec cat.wasm --input parts --out all --receipt third')).exitCode).toBe(0);
    const chain = async (line: string) =>
      (await run(`verify ${line} --trust dev --json`)).document.data;
    const whole = await chain('one --next second third --output all out');
    expect(whole).toMatchObject({ kind: 'chain', verdict: 'verified', bound: '0' });
    expect(whole.steps.map(({ outputs }: { outputs: [] }) => outputs.length)).toEqual([1, 0, 1]);
    expect((await chain('one --next second third')).code).toBe('AUDIT_OUTPUTS_NEEDED');
    expect((await chain('one --next third --output out')).code).toBe('AUDIT_OTHER_INPUT');
    expect((await chain('one --next two --output out')).code).toBe('AUDIT_OTHER_INPUT');
    put({ 'out/z': 'smell' });
    rmSync(at('out/empty'));
    const [spoiled] = (await chain('one --next second --output out')).steps;
    expect(spoiled.outputs).toMatchObject([{ proved: 4, changed: ['z'], missing: ['empty'] }]);
  });

  // This test needs rclone.
  test.skipIf(lacksS3)('the files are written to a store and verified there', async () => {
    const { environment, folder, write, stop } = await startS3();
    try {
      const line = 'exec cat.wasm --each in --out s3://lake/out --receipt stored';
      const denied = await run(line, { ...environment, AWS_SECRET_ACCESS_KEY: 'wrong' });
      expect([denied.err, existsSync(at('stored'))]).toEqual([
        expect.stringContaining('OBJECT_'),
        false,
      ]);
      expect((await run(line.replace('lake', 'nowhere'), environment)).err).toContain(
        'OBJECT_MISSING',
      );
      write('lake/out/z', 'small');
      expect((await run(`${line} -v`, environment)).err).toContain(
        '1 of the files already existed',
      );
      expect(differ(at('in'), join(folder, 'lake/out'))).toBe('');
      const proof = 'verify stored --next second --trust dev --output s3://lake/out/';
      expect((await run(proof, environment)).out).toContain('VERIFIED chain of 2 jobs');
      write('lake/out/z', 'other');
      expect((await run(proof, environment)).out).toContain('changed: z');
    } finally {
      await stop();
    }
  });
});
