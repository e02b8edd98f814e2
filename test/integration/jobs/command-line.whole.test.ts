// Goal: `run` and `verify` keep their output contract. They print one document or the bare result,
// write files where the caller expects, have a code for every verdict and leave nothing behind.
// Method: run the real command line in separate processes and empty directories. The bare result is
// tested in programs.long.test.ts, and SIGTERM in command-line.long.test.ts.
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { codeCatalogue } from '../../../node/base/codes.ts';
import { explain } from '../../../node/cli/help/explain.ts';
import { verify as verifyCommand } from '../../../node/cli/verify/verify.ts';
import { genesisCodec } from '../../../protocol/ledger/genesis.ts';
import { parseReceipt, receiptMagic } from '../../../protocol/receipt/job/receipt.ts';
import { checkpointOf, devPolicy, formatTrust } from '../../../protocol/receipt/trust/trust.ts';
import {
  anwansi,
  documentOf,
  type Ended,
  newPlace,
  type Place,
  packageRoot,
  startAnwansi,
} from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { expectLeavesNothing } from '../../support/cli/interrupted-run.ts';

const primes = ['primes', '--params', '{"from":0,"to":1000000}'];
const text = 'to be or not to be';
const words = '{"be":2,"not":1,"or":1,"to":2}';

const places: Place[] = [];
function place(): Place {
  const made = newPlace();
  places.push(made);
  return made;
}
/** The directories that hold the receipts of the first two jobs. */
const counted = place();
const wordPlace = place();
let primesJob: Promise<Ended>;
let wordsJob: Promise<Ended>;

beforeAll(() => {
  writeFileSync(join(wordPlace.directory, 'hamlet.txt'), text);
  // Two concurrent networks with the same seed must not interfere with each other.
  primesJob = anwansi(['run', ...primes, '--json', '--seed', 'one'], { place: counted });
  const files = ['--input', 'hamlet.txt', '--out', 'words.json', '--receipt', 'words.receipt'];
  wordsJob = anwansi(['run', 'wordcount', ...files, '--seed', 'one'], {
    place: wordPlace,
    // As under npm, the process runs in the package directory while the caller is somewhere else.
    directory: packageRoot,
    environment: { INIT_CWD: wordPlace.directory },
  });
});
afterAll(async () => {
  await Promise.all([primesJob, wordsJob]);
  for (const each of places) each.remove();
});

const textOf = ({ out }: Ended): string => new TextDecoder().decode(out);
const lastLine = (ended: Ended): string => textOf(ended).trimEnd().split('\n').at(-1)!;

describe('run', () => {
  test('with --json prints one document with everything about the job', async () => {
    const ended = await primesJob;
    expect(ended.exitCode, ended.err).toBe(0);
    const document = documentOf(ended);
    expect(document).toMatchObject({ schema_version: 1, success: true, errors: [] });
    const { data } = document;
    const file = join(counted.directory, `primes-${data.job.slice(0, 8)}.receipt`);
    const count = expect.any(Number);
    const units = expect.stringMatching(/^[1-9][0-9]*$/);
    const dissent = { answers: count, dissents: 0, low: 0, high: count };
    expect(data).toEqual({
      job: expect.stringMatching(/^[0-9a-f]{64}$/),
      state: 'settled',
      result: { bytes: 5, file: null, text: '78498' },
      loss: {
        target: '1e-9',
        adversary: '1/5',
        bound: null,
        condition: 'more than 2 of 7 collude',
        atMax: null,
        skipped: count,
        seats: 7,
        perLane: 3,
        validators: [count, count],
      },
      work: { items: 2, subtasks: 2, lanes: 2, executions: count, seats: expect.any(Array) },
      fuel: {
        limits: { item: units, combine: units, fold: units, render: units },
        measured: expect.objectContaining({ items: 2, most: units, failed: [], unrun: null }),
        mapFuel: units,
        paid: units,
        paidFuel: units,
        entryFee: units,
        total: units,
        isExact: true,
        fee: '1',
        escrow: units,
      },
      dissent: { all: dissent, program: dissent },
      failure: null,
      receipt: { file, bytes: readFileSync(file).length },
      heights: { included: count, drawn: data.heights.included + 1, settled: count },
      timings: {
        networkMs: count,
        prepareMs: count,
        settleMs: count,
        receiptMs: count,
      },
    });
    expect(data.work.executions).toBeGreaterThanOrEqual(6);
    expect(data.heights.settled).toBeGreaterThan(data.heights.drawn);
    for (const seat of data.work.seats)
      expect(seat).toEqual({
        lane: expect.any(Number),
        seat: count,
        wave: count,
        verdict: expect.any(String),
      });
    expect(readdirSync(counted.directory)).toEqual([`primes-${data.job.slice(0, 8)}.receipt`]);
    expect(readdirSync(counted.temporary), 'nothing is left').toEqual([]);
  });

  test('resolves paths against the directory of the caller, even when run through npm', async () => {
    const ended = await wordsJob;
    expect(ended.exitCode, ended.err).toBe(0);
    expect(readdirSync(wordPlace.directory).sort()).toEqual([
      'hamlet.txt',
      'words.json',
      'words.receipt',
    ]);
    expect(readFileSync(join(wordPlace.directory, 'words.json'), 'utf8')).toBe(words);
    expect(textOf(ended), 'where it is, instead of the result').toBe(
      `result ${join(wordPlace.directory, 'words.json')}\n`,
    );
    expect(readdirSync(wordPlace.temporary)).toEqual([]);
  });

  test('finishes and cleans up even if standard output is closed', async () => {
    const here = place();
    const started = startAnwansi(['run', ...primes, '--nodes', '4'], { place: here });
    started.child.stdout!.destroy();
    const { exitCode, err } = await started.ended;
    expect(exitCode, err).toBe(0);
    expect(err).not.toMatch(/EPIPE|\n +at /);
    expect(readdirSync(here.temporary)).toEqual([]);
  });

  test('on SIGINT, exits with 130, stops its children and leaves nothing behind', () =>
    expectLeavesNothing(place(), 'SIGINT', 130));
});

describe('verify', () => {
  const receiptFile = async (): Promise<string> => documentOf(await primesJob).data.receipt.file;
  const verify = (given: string[], nodeOptions: string[] = [], wrapper: string[] = []) =>
    anwansi(['verify', ...given], { place: counted, nodeOptions, wrapper });

  /** Makes every Node API that opens a socket throw and report the attempt on standard error. */
  const deaf = `
    import dgram from 'node:dgram';
    import dns from 'node:dns';
    import http from 'node:http';
    import https from 'node:https';
    import net from 'node:net';
    import { syncBuiltinESMExports } from 'node:module';
    import { writeSync } from 'node:fs';
    const refuse = (what) => () => {
      writeSync(2, 'SOCKET ' + what + '\\n');
      throw new Error('no sockets here: ' + what);
    };
    net.Socket.prototype.connect = refuse('connect');
    net.Server.prototype.listen = refuse('listen');
    net.connect = net.createConnection = refuse('net.connect');
    dgram.createSocket = refuse('dgram');
    dns.lookup = refuse('lookup');
    http.request = http.get = https.request = https.get = refuse('http');
    globalThis.fetch = refuse('fetch');
    syncBuiltinESMExports();`;
  const preload = ['--import', `data:text/javascript,${encodeURIComponent(deaf)}`];

  test('opens no socket, unlike `run`', async () => {
    const receipt = await receiptFile();
    const [ended, twin] = await Promise.all([
      verify([receipt, '--trust', 'dev', '--reexecute', '1'], preload),
      anwansi(['run', ...primes], { place: place(), nodeOptions: preload }),
    ]);
    expect(ended.exitCode, ended.err).toBe(0);
    expect(ended.err).not.toContain('SOCKET');
    expect(lastLine(ended)).toMatch(/^VERIFIED job [0-9a-f]{64}$/);
    expect(textOf(ended).match(/VERIFIED/g)).toHaveLength(1);
    expect(twin.err).toContain('SOCKET ');
  });

  test('verifies with no network access at all', async (context) => {
    const wrapper = ['unshare', '--map-root-user', '--net'];
    const allowed = await anwansi(['--version'], { place: place(), wrapper }).catch(() => null);
    if (allowed?.exitCode !== 0) context.skip('this machine does not let us leave its network');
    const ended = await verify([await receiptFile(), '--trust', 'dev'], [], wrapper);
    expect(ended.exitCode, ended.err).toBe(0);
    expect(lastLine(ended)).toMatch(/^VERIFIED /);
  });

  test('re-executes subtasks only if the matching input is supplied', async () => {
    await wordsJob;
    const given = [
      join(wordPlace.directory, 'words.receipt'),
      '--trust',
      'dev',
      '--reexecute',
      '1',
    ];
    const other = join(wordPlace.directory, 'other.txt');
    writeFileSync(other, `${text}?`);
    // The same text, as Windows would save it.
    const saved = join(wordPlace.directory, 'saved.txt');
    writeFileSync(saved, `\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le');
    const packed = join(wordPlace.directory, 'packed.gz');
    writeFileSync(packed, gzipSync(gzipSync(text)));
    const [good, wrong, unread, none] = await Promise.all([
      verify([...given, '--input', saved]),
      verify([...given, '--input', other]),
      verify([...given, '--input', packed]),
      verify(given),
    ]);
    expect([good.exitCode, lastLine(good)]).toEqual([0, expect.stringMatching(/^VERIFIED /)]);
    expect([wrong.exitCode, lastLine(wrong)]).toEqual([
      5,
      expect.stringMatching(/^CANNOT TELL .*AUDIT_OTHER_INPUT/),
    ]);
    expect([unread.exitCode, lastLine(unread)]).toEqual([
      5,
      expect.stringMatching(/^CANNOT TELL .*AUDIT_OTHER_INPUT/),
    ]);
    expect(textOf(unread)).toContain('compressed by gzip');
    expect([none.exitCode, lastLine(none)]).toEqual([
      5,
      expect.stringMatching(/^CANNOT TELL .*AUDIT_NO_INPUT/),
    ]);
  });

  test('has distinct codes for tampered, untrusted, invalid and missing files', async () => {
    const receipt = readFileSync(await receiptFile());
    const file = (name: string, bytes: Uint8Array | string): string => {
      const path = join(counted.temporary, name);
      writeFileSync(path, bytes);
      return path;
    };
    const flipped = Uint8Array.from(receipt);
    flipped[receipt.length >> 1]! ^= 4;
    const versioned = Uint8Array.from(receipt);
    versioned[receiptMagic.length + 2]! += 9;
    const strangers = strangersTrust(receipt);
    const dev = ['--trust', 'dev'];
    const cases: [string[], number, string][] = [
      [[file('cut', receipt.subarray(0, 5_000)), ...dev], 4, 'REFUTED: RECEIPT_MALFORMED'],
      [[file('flipped', flipped), ...dev], 4, 'REFUTED'],
      [[file('longer', Buffer.concat([receipt, Buffer.of(0)])), ...dev], 4, 'REFUTED'],
      [[file('version', versioned), ...dev], 5, 'CANNOT TELL: RECEIPT_VERSION'],
      [[await receiptFile()], 5, 'AUDIT_NO_TRUST'],
      [[await receiptFile(), '--trust', file('other', strangers)], 5, 'AUDIT_OTHER_NETWORK'],
      [[file('text', 'a text'), ...dev], 2, 'RECEIPT_NOT_A_RECEIPT'],
      [[file('nothing', ''), ...dev], 2, 'RECEIPT_NOT_A_RECEIPT'],
      [['missing', ...dev], 3, 'RECEIPT_NOT_FOUND'],
      [['.', ...dev], 3, 'RECEIPT_NOT_FOUND'],
      [[await receiptFile(), '--trust', 'missing'], 3, 'TRUST_NOT_FOUND'],
      [[await receiptFile(), '--trust', file('trust', '{}')], 2, 'TRUST_MALFORMED'],
    ];
    for (const [given, exitCode, says] of cases) {
      const world = { directory: counted.directory };
      const ended = await runWords([verifyCommand], ['verify', ...given], world);
      const all = ended.out + ended.err;
      expect(ended.exitCode, `${given[0]}\n${all}`).toBe(exitCode);
      expect(all).toContain(says);
      expect(all).not.toMatch(/VERIFIED|UNEXPECTED|\n +at /);
    }
  });

  test('prints verdict, findings and result with --json, and saves the result with --out', async () => {
    const ended = await verify([await receiptFile(), '--trust', 'dev', '--json']);
    const { success, data } = documentOf(ended);
    expect({ success, verdict: data.verdict, code: data.code }).toEqual({
      success: true,
      verdict: 'verified',
      code: null,
    });
    expect(data.findings.every(({ status }: { status: string }) => status === 'ok')).toBe(true);
    const { result } = documentOf(await primesJob).data;
    const sha256 = hash('sha256', result.text);
    expect(data.result).toEqual({ ...result, sha256, file: null });
    const out = join(counted.temporary, 'proved');
    const more = ['--out', out, '--reexecute', '65536'];
    const told = await verify([await receiptFile(), '--trust', 'dev', ...more]);
    expect(readFileSync(out, 'utf8')).toBe(result.text);
    expect(textOf(told)).toContain(`SHA-256 ${sha256}, in ${out}`);
    expect(told.err).toMatch(/--reexecute asks for 65536 subtasks, but the job has only/);
    expect(textOf(told)).not.toContain('not executed');
    // An untrusted receipt yields no result.
    const untrusted = await verify([await receiptFile(), '--out', `${out}2`]);
    expect([untrusted.exitCode, existsSync(`${out}2`)]).toEqual([5, false]);
    expect(textOf(untrusted)).not.toContain(sha256);
  });
});

/** The trust file of a network with the same seats but a different genesis time. */
function strangersTrust(receipt: Uint8Array): string {
  const genesis = genesisCodec.decode(parseReceipt(receipt).genesis);
  return formatTrust(checkpointOf({ ...genesis, timeMs: genesis.timeMs + 1 }, devPolicy));
}

test('explain describes every error code, as text and as JSON', async () => {
  for (const { code, meaning, cause, remedy, exitCode } of codeCatalogue) {
    const shown = await runWords([explain], ['explain', code]);
    expect(shown).toMatchObject({ exitCode: 0, err: '' });
    for (const part of [code, meaning, cause, remedy]) expect(shown.out).toContain(part);
    const { document } = await runWords([explain], ['explain', code.toLowerCase(), '--json']);
    expect(document.data).toEqual({ code, meaning, cause, remedy, exit_code: exitCode });
  }
});

test('a command succeeds even if standard error is closed', async () => {
  const started = startAnwansi(['explain', 'USAGE'], { place: counted });
  started.child.stderr!.destroy();
  const [exitCode] = await once(started.child, 'close');
  expect(exitCode).toBe(0);
});
