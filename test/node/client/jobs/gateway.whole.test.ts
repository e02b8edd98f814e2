// Goal: a submitter's gateway uploads blobs, submits and follows jobs, and fetches receipts over HTTP
// (C54). The commands that talk to a node work as documented.
// Method: four real nodes with one real API.

import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { loadProgram } from '../../../../node/authoring/load-program.ts';
import { nativeKeys, nativeSuite } from '../../../../node/base/crypto.ts';
import type { Executor } from '../../../../node/base/interfaces.ts';
import { operatorPaths } from '../../../../node/base/paths.ts';
import { dataGet, dataPut } from '../../../../node/cli/data/put-get.ts';
import {
  jobCancel,
  jobList,
  jobReceipt,
  jobResult,
  jobShow,
  jobWatch,
} from '../../../../node/cli/job/job.ts';
import { run, runOn } from '../../../../node/cli/job/run.ts';
import { nodeDoctor, nodeDuties, nodePeers, nodeStatus } from '../../../../node/cli/node/node.ts';
import { stateGet } from '../../../../node/cli/state/state.ts';
import { verify } from '../../../../node/cli/verify/verify.ts';
import { createClient, type Fetch } from '../../../../node/client/http/http.ts';
import { followJob } from '../../../../node/client/jobs/follow.ts';
import type { Gateway } from '../../../../node/client/jobs/gateway.ts';
import { remoteGateway } from '../../../../node/client/jobs/gateway.ts';
import {
  type JobOptions,
  type PreparedJob,
  prepareJob,
} from '../../../../node/client/jobs/prepare.ts';
import { storeInput } from '../../../../node/client/jobs/upload-input.ts';
import { settleReceipt } from '../../../../node/program/audit-result.ts';
import { folderFiles } from '../../../../node/program/files.ts';
import { createExecutor } from '../../../../node/sandbox/executor/pool.ts';
import { type Listening, startApi } from '../../../../node/validator/api/server.ts';
import { lockKey } from '../../../../node/validator/operator/key-lock.ts';
import { makeKeys, readKey } from '../../../../node/validator/operator/keys.ts';
import type { AnwansiNode } from '../../../../node/validator/runtime/node-interface.ts';
import { concatBytes, hex } from '../../../../protocol/bytes.ts';
import { cutInput } from '../../../../protocol/input/cut.ts';
import { genesisCodec } from '../../../../protocol/ledger/genesis.ts';
import { blobCid, listBlob } from '../../../../protocol/merkle/blob.ts';
import { devAccountSeed } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { devTrust } from '../../../../protocol/receipt/trust/trust.ts';
import { runWords, type World } from '../../../support/cli/command-line.ts';
import { testApi } from '../../../support/nodes/api.ts';
import { createMachines, type Machines } from '../../../support/nodes/in-process.ts';
import { inputAt } from '../../../support/programs/inputs.ts';
import { until } from '../../../support/until.ts';

const scratch = mkdtempSync(join(tmpdir(), 'anwansi-client-'));
const files = folderFiles(join(scratch, 'remote'));
const token = 'a-token-that-nobody-would-guess-0123456789';
const signal = AbortSignal.timeout(120_000);
const text = `${'to be or not to be\n'.repeat(9)}that is the question`;
const words = { be: 18, is: 1, not: 9, or: 9, question: 1, that: 1, the: 1, to: 18 };

let machines: Machines;
let nodes: readonly AnwansiNode[];
let api: Listening;
let executor: Executor;
let remote: Gateway;

beforeAll(async () => {
  machines = await createMachines(4);
  nodes = await machines.start([0, 1, 2, 3]);
  const { app, deps } = testApi(
    { node: nodes[0]!, executor: machines.executor, scratch: machines.root },
    { token, stateProof: (key) => nodes[0]!.stateProof(key) },
  );
  const host = '127.0.0.1';
  api = await startApi({ app, host, port: 0, allowRemote: false, log: deps.log });
  const readable = join(scratch, 'remote');
  mkdirSync(readable);
  writeFileSync(join(scratch, 'token'), `${token}\n`, { mode: 0o600 });
  writeFileSync(join(scratch, 'input.txt'), text);
  executor = await createExecutor({ readable: [readable], children: 1 });
  const client = createClient({ url: api.address, token, pauseMs: 10 });
  remote = await remoteGateway(client, { files, signal });
});
afterAll(async () => {
  await api?.stop();
  await executor?.close();
  await machines?.remove();
  rmSync(scratch, { recursive: true, force: true });
});

async function options(inputPath: string | null = join(scratch, 'input.txt')): Promise<JobOptions> {
  const program = await loadProgram(inputPath === null ? 'primes' : 'wordcount', (path) => path);
  return {
    program,
    parameters: inputPath === null ? '{"from":0,"to":1000}' : '',
    input: inputPath === null ? null : await inputAt(inputPath),
    subtasks: null,
    lossExponent: 9,
    adversary: 'max',
    fee: 1n,
  };
}

describe('a gateway over HTTP', () => {
  const gateway = (): Gateway => remote;
  const prepare = async (account = 0): Promise<PreparedJob> =>
    prepareJob(
      await options(),
      { gateway: gateway(), executor, files, keys: nativeKeys(devAccountSeed(account)) },
      signal,
    );

  test("reports the node's genesis, network id, status and an anchor block", async () => {
    const { genesis } = nodes[0]!.rules;
    expect(genesisCodec.encode(gateway().genesis)).toEqual(genesisCodec.encode(genesis));
    expect(hex(gateway().network)).toBe(hex(nodes[0]!.rules.network));
    await until('a block is final', () => nodes[0]!.state().final.header.height > 0);
    const anchor = await gateway().anchor(signal);
    expect(anchor.height).toBeGreaterThan(0);
    // The node reports a final block before it has stored it.
    await until('it is stored', async () => (await nodes[0]!.heightOf(anchor.hash)) !== null);
    expect(await nodes[0]!.heightOf(anchor.hash)).toBe(anchor.height);
    const pulse = await gateway().pulse(signal);
    expect(pulse).toMatchObject({ seats: 4, quorum: 3 });
    expect(pulse.height).toBeGreaterThanOrEqual(anchor.height);
  });

  test('stores blobs and lists under their content ids, idempotently', async () => {
    const bytes = Uint8Array.from({ length: 300_000 }, (_, index) => index & 255);
    for (let time = 0; time < 2; time++)
      expect(await gateway().putBlob(bytes, signal)).toEqual(blobCid(bytes));
    const file = await gateway().file(blobCid(bytes), signal);
    expect(readFileSync(file).equals(bytes)).toBe(true);
    const entries = [blobCid(bytes), blobCid(Uint8Array.of(1))];
    expect(await gateway().putList(entries, signal)).toEqual(listBlob(entries).cid);
  });

  test('uploads only missing blobs', async () => {
    let sent = 0;
    const counting: Fetch = async (url, init) => {
      sent += init.body instanceof Uint8Array ? init.body.length : 0;
      return fetch(url, init);
    };
    const client = createClient({ url: api.address, token, fetch: counting });
    const counted = await remoteGateway(client, { files, signal });
    const large = randomBytes(300_000);
    const small = Array.from({ length: 30 }, () => randomBytes(10_000));
    const cids = [large, ...small].map(blobCid);
    expect(await counted.lacking(cids, signal)).toEqual(cids);
    await counted.putBlob(large, signal);
    await counted.putBlobs(small.slice(1), signal);
    expect(await counted.lacking(cids, signal)).toEqual([cids[1]]);
    sent = 0;
    const again = [
      await counted.putBlob(large, signal),
      ...(await counted.putBlobs(small, signal)),
    ];
    expect(again).toEqual(cids);
    expect(Math.floor(sent / 10_000)).toBe(1);
    expect(await nodes[0]!.blobs.has(cids[1]!)).toBe(true);
    const refusal = await counted.storeRefusal(['s3://lake/a'], new Uint8Array(32), signal);
    expect(refusal).toMatch(/no \[\[stores/);
  });

  test('uploads an input item by item, in order, with limited concurrency', async () => {
    const { bytes: program, manifest } = (await options()).program;
    const file = join(scratch, 'long.txt');
    const input = Buffer.from('one two three four\n'.repeat(250_000));
    writeFileSync(file, input);
    let under = 0;
    let most = 0;
    const counted: Gateway = {
      ...gateway(),
      putBlob: async (bytes, signal) => {
        most = Math.max(most, ++under);
        return gateway()
          .putBlob(bytes, signal)
          .finally(() => under--);
      },
    };
    const of = { program, parameters: new Uint8Array(0), signal };
    const list = await storeInput(await inputAt(file), of, counted);
    expect(list.cids).toEqual(cutInput(manifest.cut, input).map(blobCid));
    expect(list.cids.length).toBeGreaterThan(3);
    expect(list).toMatchObject({ bytes: input.length, list: listBlob(list.cids).cid });
    expect(most).toBeLessThanOrEqual(gateway().putsAtOnce);
    const broken = new Error('the third is lost');
    let put = 0;
    const failing: Gateway = {
      ...counted,
      putBlob: (bytes, signal) =>
        ++put === 3 ? Promise.reject(broken) : counted.putBlob(bytes, signal),
    };
    await expect(storeInput(await inputAt(file), of, failing)).rejects.toBe(broken);
    expect(under, 'nothing goes on behind the back').toBe(0);
  });

  test('runs a job to its end, and gives a receipt that anybody can audit', async () => {
    const prepared = await prepare();
    await gateway().submit(prepared.signed, signal);
    await gateway().submit(prepared.signed, signal);
    const states: string[] = [];
    const ending = await followJob({
      gateway: gateway(),
      prepared,
      signal,
      show: ({ job }) => void (job !== null && states.push(job.state)),
    });
    expect(ending.record).toMatchObject({ state: 'settled', items: 1, subtasks: 1 });
    expect(states.at(-1)).toBe('settled');
    const receipt = await gateway().receipt(prepared.id, signal);
    const parts = { executor, files, suite: nativeSuite, signal };
    const { conclusion } = await settleReceipt(receipt, devTrust, parts);
    expect(conclusion.verdict).toBe('verified');
    expect(JSON.parse(new TextDecoder().decode(conclusion.result!))).toEqual(words);
  });

  test('rejects a job with a forged signature, and has no record of it', async () => {
    const prepared = await prepare(1);
    const forged = { ...prepared.signed, signature: new Uint8Array(64) };
    const refused = await gateway()
      .submit(forged, signal)
      .catch((error) => error);
    expect(refused.code).toBe('JOB_SIGNATURE');
    expect(await gateway().record(prepared.id, signal)).toBeNull();
    expect((await gateway().look(prepared.id, signal))?.state ?? 'pending').toBe('pending');
  });

  test('stops following a job on abort, or when the job can no longer be ordered', async () => {
    const prepared = await prepare(2);
    const gone = AbortSignal.abort(new Error('enough'));
    const follow = (signal: AbortSignal, of: PreparedJob, through = gateway()) =>
      followJob({ gateway: through, prepared: of, signal, show: () => {} });
    await expect(follow(gone, prepared)).rejects.toThrow('enough');
    const job = { ...prepared.signed.job, includeByMs: Date.now() - 1_000 };
    const silent: Gateway = {
      ...gateway(),
      sightings: async function* () {
        await new Promise(() => {});
      },
      look: async () => null,
    };
    const late = { ...prepared, signed: { ...prepared.signed, job } };
    await expect(follow(signal, late, silent)).rejects.toMatchObject({ code: 'NOT_INCLUDED' });
  });
});

describe('commands', () => {
  const commands = [
    ...[run, jobList, jobShow, jobWatch, jobResult, jobReceipt, jobCancel, dataPut, dataGet],
    ...[stateGet, nodeStatus, nodePeers, nodeDuties, nodeDoctor, verify],
  ];
  const world = (): World => ({
    directory: scratch,
    environment: { ANWANSI_TOKEN_FILE: join(scratch, 'token') },
  });
  const words = (line: string, more: World = world()) =>
    runWords(commands, [...line.split(' '), '--api', api.address], more);
  let job: string;

  test('run --detach prints the id and a watch command, which follows the job to its end', async () => {
    const detached = await words('run wordcount --input input.txt --name hamlet --detach --json');
    expect(detached.exitCode, detached.err).toBe(0);
    job = detached.document.data.job;
    const attach = `anwansi job watch ${job} --api ${api.address}`;
    expect(detached.document.data).toEqual({ job, state: 'pending', attach });
    expect(detached.err).toContain(attach);
    expect(detached.err, 'nothing was audited').not.toContain('audited');
    const watched = await words(`job watch ${job.slice(0, 10)}`);
    expect(watched.exitCode, watched.err).toBe(0);
    expect(watched.out).toMatch(new RegExp(`^job +${job}\nstate +settled\n`));
    expect(watched.err).toContain(`anwansi job result ${job} --api ${api.address}`);
  });

  test('list, show, result and receipt report the job, and its receipt verifies offline', async () => {
    const list = await words('job list --state settled --json');
    expect(list.document.data.jobs.map(({ id }: { id: string }) => id)).toContain(job);
    const mine = { id: job, name: 'hamlet', program: { name: 'wordcount' }, parameters: '' };
    expect((await words(`job show ${job} --json`)).document.data).toMatchObject(mine);
    expect((await words('job list')).out).toMatch(/settled .* s ago +wordcount +hamlet\n/);
    expect((await words(`run wordcount --name ${'a'.repeat(101)}`)).exitCode).toBe(2);
    const few = await words('job list --limit 1 --json');
    expect(few.document.data).toMatchObject({ more: true, jobs: [expect.anything()] });
    expect((await words(`job show ${job.slice(0, 12)}`)).out).toContain('settled');
    const result = await words(`job result ${job}`);
    expect([result.exitCode, JSON.parse(result.out).to], result.err).toEqual([0, 18]);
    expect(result.err, 'a local development network').not.toContain("node's own trust file");
    const own = await words(`job result ${job} --trust dev --out words.json --json`);
    const written = { file: join(scratch, 'words.json') };
    const paid = expect.stringMatching(/^\d+$/);
    expect(own.document.data).toMatchObject({
      ...{ job, result: written, fuel: { mapFuel: expect.stringMatching(/^[1-9]\d*$/), paid } },
    });
    const receipt = await words(`job receipt ${job} --out job.receipt`);
    expect(receipt.exitCode, receipt.err).toBe(0);
    const verified = await runWords(commands, ['verify', 'job.receipt', '--trust', 'dev'], {
      directory: scratch,
    });
    // `verify` reads the file from the directory of its caller.
    expect(verified.out, verified.err).toMatch(/VERIFIED job [0-9a-f]{64}\n$/);
  });

  test('unknown ids, invalid arguments and a late cancel give the right exit codes', async () => {
    expect((await words(`job show ${'0'.repeat(64)}`)).exitCode).toBe(3);
    const none = await words('job show 0123456789abcdef');
    expect([none.exitCode, none.err]).toEqual([3, expect.stringContaining('JOB_NOT_FOUND')]);
    expect((await words('job show xyz')).exitCode).toBe(2);
    const late = await words(`job cancel ${job}`);
    expect([late.exitCode, late.err]).toEqual([2, expect.stringContaining('API_JOB_ORDERED')]);
    expect((await words('job receipt 01')).exitCode, 'without --out').toBe(2);
    expect((await words('data get nonsense --out x')).exitCode).toBe(2);
    expect((await words('state get nonsense')).exitCode).toBe(2);
    expect((await words('data put nothing-here')).exitCode).toBe(3);
  });

  test('run against a node rejects embedded-only options and an unusable key file', async () => {
    for (const flags of ['--nodes 4', '--faulty 1 --fault silent', '--seed a'])
      expect((await words(`run primes --params {} ${flags}`)).exitCode, flags).toBe(2);
    writeFileSync(join(scratch, 'loose.key'), `${'11'.repeat(32)}\n`, { mode: 0o644 });
    writeFileSync(join(scratch, 'broke.key'), `${'11'.repeat(32)}\n`, { mode: 0o600 });
    const count = 'run primes --params {"from":0,"to":10} --detach';
    const loose = await words(`${count} --key-file loose.key`);
    expect([loose.exitCode, loose.err]).toEqual([7, expect.stringContaining('KEY_MODE')]);
    const missing = await words(`${count} --key-file none.key`);
    expect([missing.exitCode, missing.err]).toEqual([7, expect.stringContaining('KEY_MISSING')]);
    expect(missing.err + loose.err).not.toContain('1111');
    const alone = await runWords(commands, ['run', 'primes', '--api', 'embedded', '--detach']);
    expect([alone.exitCode, alone.err]).toEqual([2, expect.stringContaining('--api URL')]);
  });

  test('run still prints the result if the result and receipt files cannot be written', async () => {
    const line = ['run', 'primes', '--params', '{"from":0,"to":1000}', '--api', api.address];
    const full = ['--out', '/dev/full', '--receipt', '/dev/full'];
    const paid = await runWords(commands, [...line, ...full], world());
    expect([paid.exitCode, paid.out], paid.err).toEqual([2, '168']);
    expect(paid.err).toContain('warning /dev/full cannot be written: no space');
    const again =
      /Download the receipt from the node: anwansi (job receipt [0-9a-f]{64} --out) FILE --api/;
    const [, get = ''] = again.exec(paid.err) ?? [];
    expect((await words(`${get} again.receipt`)).exitCode, paid.err).toBe(0);
  });

  test('run uses a node if it finds one, and otherwise starts an embedded network', async () => {
    const started = new Error('a network is started');
    const start = async () => {
      throw started;
    };
    const found = async () => createClient({ url: api.address, token, pauseMs: 10 });
    const line = ['run', 'primes', '--params', '{"from":0,"to":10}', '--json'];
    const through = await runWords([runOn(start, found)], [...line, '--detach'], world());
    expect(through.exitCode, through.err).toBe(0);
    expect(through.document.data.attach).toContain(api.address);
    for (const [find, more] of [
      [async () => null, []],
      [found, ['--nodes', '4']],
      [found, ['--api', 'embedded']],
    ] as const) {
      const own = await runWords([runOn(start, find)], [...line, ...more], world());
      expect(own.document.errors, more.join(' ')).toMatchObject([{ message: started.message }]);
    }
  });

  test('data put and data get round-trip a file, and put fails without the token', async () => {
    const bytes = Buffer.from(Uint8Array.from({ length: 600_000 }, (_, index) => index % 251));
    writeFileSync(join(scratch, 'data'), bytes);
    const put = await words('data put data --json');
    expect(put.document.data).toMatchObject({ bytes: bytes.length });
    const { cid } = put.document.data;
    expect((await words(`data get ${cid} --out back`)).exitCode).toBe(0);
    expect(readFileSync(join(scratch, 'back')).equals(bytes)).toBe(true);
    const absent = await words(
      'data get bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy --out gone',
    );
    expect([absent.exitCode, absent.err]).toEqual([3, expect.stringContaining('API_BLOB_UNKNOWN')]);
    const stranger = await words('data put data', { directory: scratch });
    expect([stranger.exitCode, stranger.err]).toEqual([
      7,
      expect.stringContaining('API_UNAUTHORIZED'),
    ]);
  });

  test('state get shows a value, and its proof verifies offline', async () => {
    const shown = await words('state get seat/0 --json');
    expect(shown.document.data).toMatchObject({ key: 'seat/0', entry: { kind: 'seat' } });
    const proved = await words(`state get job/${job} --proof job.proof --trust dev`);
    expect(proved.exitCode, proved.err).toBe(0);
    expect(proved.out).toContain('settled');
    const verified = await runWords(commands, ['verify', 'job.proof', '--trust', 'dev'], {
      directory: scratch,
    });
    expect(verified.out, verified.err).toContain(`VERIFIED job/${job}`);
    await words('state get seat/0 --proof job.proof --trust dev');
    const kept = await runWords(commands, ['verify', 'job.proof.previous', '--trust', 'dev'], {
      directory: scratch,
    });
    expect(kept.out, kept.err).toContain(`VERIFIED job/${job}`);
  });

  test('node status, peers, duties and doctor work, and doctor reports problems', async () => {
    expect((await words('node status --json')).document.data).toMatchObject({
      protocol: 'anwansi/1',
      seats: 4,
      seat: 0,
    });
    expect((await words('node peers --json')).document.data).toEqual({ peers: [] });
    expect((await words('node duties --json')).document.data).toMatchObject({ duties: [] });
    const doctor = await words('node doctor --json');
    const found = new Map(
      doctor.document.data.findings.map(({ name, state }: Record<string, string>) => [name, state]),
    );
    expect(Object.fromEntries(found)).toMatchObject({ api: 'ok', quorum: 'ok', peers: 'failed' });
    expect(doctor.exitCode).toBe(6);
    const nobody = await runWords(
      commands,
      ['node', 'doctor', '--api', 'http://127.0.0.1:9', '--data-dir', join(scratch, 'none')],
      { directory: scratch },
    );
    expect(nobody.exitCode).toBe(6);
    for (const part of ['FAIL  api', 'FAIL  disk', 'so ', 'do '])
      expect(nobody.out).toContain(part);
  });

  test('node doctor reports the process that holds the key lock, for this network only', async () => {
    const directory = join(scratch, 'seat');
    const paths = await operatorPaths(directory);
    await makeKeys(paths);
    const { genesis, network } = nodes[0]!.rules;
    const keyLock = async () => {
      const { document } = await words(`node doctor --json --data-dir ${directory}`);
      return document.data.findings.find(({ name }: { name: string }) => name === 'key lock');
    };
    const seed = await readKey(paths, paths.seatKey);
    for (const adopted of [false, true]) {
      if (adopted) writeFileSync(paths.genesis, genesisCodec.encode(genesis));
      const lock = await lockKey(concatBytes(seed, network), directory);
      expect(await keyLock()).toMatchObject({
        state: 'ok',
        cause: expect.stringContaining(`process ${process.pid} has locked the key`),
      });
      await lock.release();
      expect(await keyLock()).toMatchObject({ state: 'warning' });
      const elsewhere = await lockKey(concatBytes(seed, new Uint8Array(32)), directory);
      expect(await keyLock()).toMatchObject({ state: 'warning' });
      await elsewhere.release();
    }
  });
});
