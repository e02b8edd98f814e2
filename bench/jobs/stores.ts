/**
 * Measure what an input in S3 costs real nodes: disk, memory, hashing; and what is uploaded twice.
 * BENCH_GB is the size of the large input in gigabytes; 1 unless given.
 */
import { once } from 'node:events';
import { appendFile, readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { hex } from '../../protocol/bytes.ts';
import { packProgram } from '../../protocol/wasm/manifest.ts';
import { op, program } from '../../test/fixtures/programs/assemble.ts';
import { anwansi, newPlace, type Place } from '../../test/support/cli/anwansi-process.ts';
import { type Fleet, startFleet } from '../../test/support/nodes/process-network.ts';
import { lacksS3, type S3Server, startS3 } from '../../test/support/object-store/s3.ts';
import { type Benchmark, type Effort, quickEffort, type Row } from '../support/benchmark.ts';
import { exactly, spread } from '../support/measure.ts';

const seats = [0, 1, 2, 3];
/** Megabytes of an object, and of the small input. */
const objectMegabytes = 100;

/** Adds the lengths of its items: the sandbox costs little, and the sum shows that all were run. */
function lengthAdder(name: string): Uint8Array {
  const result = [0x37, 3, 0, ...op.i64(8n)];
  const load = (local: number) => [...op.get(local), 0x29, 3, 0];
  const bodies = {
    anw_map: [...op.i32(0), ...op.get(3), 0xad, ...result],
    anw_combine: [...op.i32(0), ...load(0), ...load(2), 0x7c, ...result],
  };
  const code = program(bodies, [], { memory: [1, 40, 40] });
  return packProgram(code, { abi: 1, name, version: '1', cut: { kind: 'lines' } });
}

/** Lines of 100 bytes; each hundredth is like no other. */
function objectText(object: number): Buffer {
  const text = Buffer.alloc(objectMegabytes * 1e6, `${'word '.repeat(19)}word\n`);
  for (let at = 0; at < text.length; at += 10_000) text.write(`${object} ${at} `, at);
  return text;
}

async function folderBytes(folder: string): Promise<number> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile());
  const sizes = await Promise.all(files.map((file) => stat(join(file.parentPath, file.name))));
  return sizes.reduce((sum, { size }) => sum + size, 0);
}

type Counts = { readonly hashed: number; readonly fetched: number };
const counting = (into: string): string =>
  `--import=${new URL(`count-hashes.ts?${new URLSearchParams({ into })}`, import.meta.url)}`;

/** Four nodes that allow the bucket, and a place for commands, for as long as `use` takes. */
async function withNodes<T>(
  s3: S3Server,
  use: (fleet: Fleet, place: Place) => Promise<T>,
): Promise<T> {
  const place = newPlace();
  const fleet = await startFleet(seats.length, { started: [] });
  const { NODE_OPTIONS: before = '' } = process.env;
  try {
    const accounts = fleet.layout.genesis.accounts.map(({ key }) => hex(key));
    for (const { paths } of fleet.machines)
      await appendFile(paths.config, s3.settings('s3://lake/', accounts));
    process.env.NODE_OPTIONS = `${before} ${counting(place.directory)}`;
    const starts = seats.map(fleet.start);
    process.env.NODE_OPTIONS = before;
    await Promise.all(starts);
    for (const name of ['first', 'second'])
      await writeFile(join(place.directory, `${name}.wasm`), lengthAdder(name));
    return await use(fleet, place);
  } finally {
    await fleet.remove();
    place.remove();
  }
}

async function command(words: readonly string[], place: Place, more = {}): Promise<Uint8Array> {
  const environment = { HOME: place.directory, ANWANSI_DATA_DIR: place.directory, ...more };
  const { exitCode, out, err } = await anwansi(words, { place, environment });
  if (exitCode !== 0) throw new Error(`anwansi ${words.join(' ')}:\n${err}`);
  return out;
}

/** Runs a program, and checks that it has seen all bytes. */
async function runOver(words: readonly string[], bytes: number, place: Place, more = {}) {
  await command(['run', ...words, '--unchecked', '--out', 'sum'], place, more);
  const sum = (await readFile(join(place.directory, 'sum'))).readBigUInt64LE();
  if (sum !== BigInt(bytes)) throw new Error(`the job has seen ${sum} of ${bytes} bytes`);
}

/** One job over a data set, on nodes that have run nothing else. */
function storedJob(s3: S3Server, source: string, bytes: number) {
  return withNodes(s3, async (fleet, place) => {
    await command(['data', 'add', 'logs', source], place, s3.environment);
    const api = ['--api', fleet.client(0).url];
    await runOver(['first.wasm', '--data', 'logs', ...api], bytes, place, s3.environment);
    const pids = await Promise.all(fleet.machines.map(({ paths }) => readFile(paths.pid, 'utf8')));
    const peaks = await Promise.all(
      pids.map(async (pid) => {
        const status = await readFile(`/proc/${pid.trim()}/status`, 'utf8');
        return (Number(/VmHWM:\s+(\d+)/.exec(status)![1]) * 1024) / 1e6;
      }),
    );
    await fleet.stop();
    const disks = await Promise.all(fleet.machines.map(({ paths }) => folderBytes(paths.data)));
    const counts = await Promise.all(
      pids.map(
        async (pid): Promise<Counts> =>
          JSON.parse(await readFile(join(place.directory, pid.trim()), 'utf8')),
      ),
    );
    return { peaks, disks, counts };
  });
}

/** Bytes that the client sends for a second program over the same file. */
function secondUpload(s3: S3Server, file: string, bytes: number): Promise<number> {
  return withNodes(s3, async (fleet, place) => {
    let sent = 0;
    const relay = createServer((client) => {
      const node = connect(fleet.machines[0]!.ports.api, '127.0.0.1');
      client.on('data', ({ length }) => (sent += length));
      client.on('error', () => node.destroy()).pipe(node);
      node.on('error', () => client.destroy()).pipe(client);
    });
    await once(relay.listen(0, '127.0.0.1'), 'listening');
    const api = ['--api', `http://127.0.0.1:${(relay.address() as AddressInfo).port}`];
    try {
      await runOver(['first.wasm', '--input', file, ...api], bytes, place);
      sent = 0;
      await runOver(['second.wasm', '--input', file, ...api], bytes, place);
      return sent;
    } finally {
      relay.close();
    }
  });
}

async function run(effort: Effort): Promise<readonly Row[]> {
  if (lacksS3) throw new Error('this benchmark needs rclone');
  const usual = effort === quickEffort ? 0.2 : 1;
  const objects = Math.round((Number(process.env.BENCH_GB ?? usual) * 1_000) / objectMegabytes);
  const [smallBytes, bytes] = [objectMegabytes * 1e6, objects * objectMegabytes * 1e6];
  const s3 = await startS3({ hasEtags: false });
  try {
    for (let object = 0; object < objects; object++)
      s3.write(`lake/logs/${object}.txt`, objectText(object));
    const small = await storedJob(s3, 's3://lake/logs/0.txt', smallBytes);
    const { peaks, disks, counts } = await storedJob(s3, 's3://lake/logs/', bytes);
    const sent = await secondUpload(s3, join(s3.folder, 'lake/logs/0.txt'), smallBytes);
    const size = `${bytes / 1e9} GB in S3`;
    const busy = counts.filter(({ fetched }) => fetched > 0);
    const growth = Math.max(...peaks) / Math.max(...small.peaks);
    return [
      {
        what: `${size}: a node's whole data directory afterwards, by input`,
        unit: '‰',
        figure: spread(disks.map((disk) => (1_000 * disk) / bytes)),
      },
      {
        what: `${objectMegabytes} MB in S3: peak memory of a node`,
        unit: 'MB',
        figure: spread(small.peaks),
      },
      {
        what: `${size}: peak memory of a node`,
        unit: 'MB',
        figure: spread(peaks),
        note: `the largest is ${growth.toFixed(2)} times the largest above`,
      },
      {
        what: `${size}: bytes that a seat fetched, by input`,
        unit: '×',
        figure: spread(busy.map(({ fetched }) => fetched / bytes)),
        note: `${busy.length} of ${seats.length} seats were drawn`,
      },
      {
        what: `${size}: bytes that a seat hashed, by bytes fetched`,
        unit: '×',
        figure: spread(busy.map(({ hashed, fetched }) => hashed / fetched)),
      },
      {
        what: `${objectMegabytes} MB by --input: bytes sent for a second program, by input`,
        unit: '‰',
        figure: exactly((1_000 * sent) / smallBytes),
        note: 'with all headers, and following the job',
      },
    ];
  } finally {
    await s3.stop();
  }
}

export const stores: Benchmark = {
  name: 'stores',
  question: 'What does an input in S3 cost the nodes, and what is uploaded twice?',
  run,
};
