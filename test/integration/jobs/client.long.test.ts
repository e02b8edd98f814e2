// Goal: a 1 GB input passes through `data put`, `data get` and `run --api`, and every process stays
// below 400 MB of memory.
// Method: run each validator and each command in its own process, and sample the kernel's high-water
// mark of every process while it runs. As a control, one process holds a large buffer in memory.
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { createReadStream, createWriteStream, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { finished } from 'node:stream/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { budgets } from '../../support/budgets.ts';
import {
  descendants,
  type Ended,
  newPlace,
  type Place,
  startAnwansi,
} from '../../support/cli/anwansi-process.ts';
import { type Dev, startDev } from '../../support/cli/dev-process.ts';
import { rounds } from '../../support/effort.ts';

const inputBytes = rounds(1_000_000_000, 100_000_000);
const memoryMbMax = budgets.residentMegabytes.streaming;
const fetchTimeoutMs = 3_000_000;

let place: Place;
let network: Dev;
let api: string;
/** Memory high-water marks in MB, keyed by role and process id. */
const marks = new Map<string, number>();
let looking: NodeJS.Timeout;

beforeAll(async () => {
  place = newPlace();
  await writeWords(join(place.directory, 'book.txt'));
  network = await startDev('--nodes 4 --processes', { place });
  looking = setInterval(() => look(network.child.pid!, 'node', marks), 500);
  api = network.api;
}, 600_000);
afterAll(async () => {
  clearInterval(looking);
  await network?.stop();
  place?.remove();
}, 120_000);

/** Streams lines of six words to `file` until it reaches `inputBytes`. */
async function writeWords(file: string): Promise<void> {
  const lines: string[] = [];
  const words = ['alpha', 'beta', 'gamma', 'delta', 'epsilon', 'zeta'];
  for (let line = 0; line < 20_000; line++)
    lines.push(words.map((_, at) => words[(at * 7 + line) % 6]).join(' '));
  const stream = createWriteStream(file);
  for (let [bytes, turn] = [0, 0]; bytes < inputBytes; turn++) {
    // Rotate the lines so that no two items are equal, because equal items would be stored only once.
    const at = (turn * 7_919) % lines.length;
    const chunk = Buffer.from(`${[...lines.slice(at), ...lines.slice(0, at)].join('\n')}\n`);
    bytes += chunk.length;
    if (!stream.write(chunk))
      await new Promise<void>((go) => void stream.once('drain', () => go()));
  }
  stream.end();
  await finished(stream);
}

/** Records the memory high-water mark of a process and its descendants. Linux only. */
function look(pid: number, what: string, into: Map<string, number>): void {
  for (const one of descendants(pid))
    try {
      const status = readFileSync(`/proc/${one}/status`, 'latin1');
      const kb = Number(/^VmHWM:\s+(\d+) kB$/m.exec(status)?.[1] ?? 0);
      const name = `${what} ${one}`;
      into.set(name, Math.max(into.get(name) ?? 0, kb / 1_000));
    } catch {
      // The process exited in the meantime.
    }
}

async function measured(words: readonly string[]): Promise<Ended> {
  const started = startAnwansi([...words, '--api', api], { place });
  const timer = setInterval(
    () => look(started.child.pid!, words.slice(0, 2).join(' '), marks),
    200,
  );
  const ended = await started.ended.finally(() => clearInterval(timer));
  expect(ended.exitCode, ended.err).toBe(0);
  return ended;
}

async function digestOf(file: string): Promise<string> {
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(file)) hash.update(chunk as Uint8Array);
  return hash.digest('hex');
}

function tooLarge(of: ReadonlyMap<string, number>): string[] {
  return [...of].filter(([, mb]) => mb >= memoryMbMax).map(([name, mb]) => `${name}: ${mb} MB`);
}

test(
  'uploads a 1 GB blob to a node and downloads it within the memory limit',
  async () => {
    const put = await measured(['data', 'put', 'book.txt']);
    const cid = new TextDecoder().decode(put.out).trim();
    await measured(['data', 'get', cid, '--out', 'back.txt']);
    const [sent, back] = ['book.txt', 'back.txt'].map((name) => join(place.directory, name));
    expect(await digestOf(back!)).toBe(await digestOf(sent!));
    expect(tooLarge(marks)).toEqual([]);
  },
  fetchTimeoutMs,
);

test(
  'a job on an input of 1 GB settles',
  async () => {
    const job = await measured(['run', 'wordcount', '--input', 'book.txt']);
    const counts = JSON.parse(new TextDecoder().decode(job.out)) as Record<string, number>;
    expect(Object.keys(counts).sort()).toEqual([
      ...['alpha', 'beta', 'delta', 'epsilon', 'gamma', 'zeta'],
    ]);
    expect(new Set(Object.values(counts)).size, 'each as often as the others').toBe(1);
    expect([...marks.keys()].filter((name) => name.startsWith('run')).length).toBeGreaterThan(0);
    expect(tooLarge(marks), JSON.stringify([...marks])).toEqual([]);
  },
  fetchTimeoutMs,
);

test('detects a process that exceeds the memory limit', async () => {
  const greedy = spawn(process.execPath, [
    '-e',
    'const held = Buffer.alloc(500_000_000, 1); setTimeout(() => held, 2_000);',
  ]);
  const found = new Map<string, number>();
  const timer = setInterval(() => look(greedy.pid!, 'greedy', found), 50);
  await new Promise((resolve) => greedy.once('close', resolve));
  clearInterval(timer);
  expect(tooLarge(found)).toHaveLength(1);
}, 60_000);
