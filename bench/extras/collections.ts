/** Measure collections: transfers beside Yjs and Autobase, reconciliation, a large store, a browser, rules. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { nativeSha256 } from '../../node/base/crypto.ts';
import { latest } from '../../node/extras/collections/index.ts';
import { folderStore, openNodePeer, servePeer } from '../../node/extras/collections/node.ts';
import type { PeerMessage } from '../../protocol/collections/message.ts';
import { react, rules } from '../../protocol/collections/rules.ts';
import { putDraft } from '../../protocol/collections/verbs.ts';
import { installSha256 } from '../../protocol/crypto/hash.ts';
import { chromiumPath, startChromium } from '../../test/fixtures/browser/chromium.ts';
import { average } from '../../test/simulation/peer-laws.ts';
import { PeerWorld, type SimulatedPeer } from '../../test/simulation/peers.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { exactly, interleave, paired, processor, spread } from '../support/measure.ts';
import {
  byAutobase,
  byCollection,
  byYjs,
  hasAutobase,
  type Pace,
  recordCount,
  recordOf,
  type Transfer,
} from './transfers.ts';

const paces: Readonly<Record<Pace, string>> = {
  stream: 'one put a record',
  each: 'each put awaited',
  bulk: 'first exchange',
};

async function transferRows(pace: Pace, isOnDisk: boolean, effort: Effort): Promise<Row[]> {
  if (isOnDisk && !hasAutobase) return [];
  const [name, peer] = isOnDisk ? ['Autobase', byAutobase] : ['Yjs', byYjs];
  const [ours, theirs]: [Transfer[], Transfer[]] = [[], []];
  // The first run warms both up.
  for (let run = -1; run < effort.runs(isOnDisk ? 3 : 7); run++) {
    const pair = [await byCollection(pace, isOnDisk), await peer(pace)] as const;
    if (run < 0) continue;
    ours.push(pair[0]);
    theirs.push(pair[1]);
  }
  const what = `${paces[pace]}, ${isOnDisk ? 'on disk' : 'in memory'}`;
  const rates = (all: Transfer[]): number[] => all.map(({ perSecond }) => perSecond);
  const bytes = (all: Transfer[]): string =>
    spread(all.map((one) => one.bytesEach)).median.toFixed(0);
  const row = paired(what, 'records/s', rates(ours), { name, values: rates(theirs) });
  return [{ ...row, note: `${bytes(ours)} bytes a record; ${name} ${bytes(theirs)}` }];
}

/** Counted, in steps of one hop. Both peers say hello, as they do when they connect. */
function differenceRows(): Row[] {
  const [count, missing] = [100_000, 100];
  const world = new PeerWorld(2);
  const [a, b] = world.peers as [SimulatedPeer, SimulatedPeer];
  const flights: [SimulatedPeer, SimulatedPeer, PeerMessage][] = [];
  world.send = (...flight) => void flights.push(flight);
  const exchange = (what: string): Row => {
    const { bytes, hops } = world.exchange(a, b);
    if (a.root !== b.root) throw new Error('the roots differ');
    return { what, unit: 'bytes', figure: exactly(bytes), note: `${hops} hops, both ways` };
  };
  const write = (from: number, length: number, isHeard: boolean): void => {
    const drafts = Array.from({ length }, (_, at) =>
      putDraft(`${from + at}`, JSON.stringify(recordOf(from + at))),
    );
    world.nowMs += 1_000;
    world.write(a, drafts);
    for (const [, , news] of flights.splice(0)) if (isHeard) world.hear(b, a, news);
  };
  for (let from = 0; from < count; from += count / missing) {
    write(from, 1, false);
    write(from + 1, count / missing - 1, true);
  }
  const rows = [exchange('100 scattered among 100,000 are missing'), exchange('none is missing')];
  for (let at = 0; at < missing; at++) write(count + at, 1, false);
  return [...rows, exchange('the 100 newest are missing')];
}

async function largeRows(effort: Effort): Promise<Row[]> {
  const count = effort.runs(3) < 3 ? 10_000 : 1_000_000;
  const folder = mkdtempSync(join(tmpdir(), 'anwansi-large-'));
  try {
    const peer = openNodePeer({ store: folderStore(folder) });
    const { put } = peer.collection('records', latest);
    const start = performance.now();
    for (let from = 0; from < count; from += 10_000)
      await Promise.all(
        Array.from({ length: 10_000 }, (_, at) => put(`${from + at}`, recordOf(at))),
      );
    const perSecond = (1_000 * count) / (performance.now() - start);
    await peer.close();
    const script = `
      import { latest } from 'anwansi/replicate';
      import { folderStore, openNodePeer } from 'anwansi/replicate/node';
      const peer = openNodePeer({ store: folderStore(${JSON.stringify(folder)}) });
      const records = peer.collection('records', latest);
      if ((await records.status()).entries < ${count} || !(await records.get('4321'))) throw 1;
      const [start, writes] = [performance.now(), []];
      for (let at = 0; at < 51; at++) {
        const from = performance.now();
        await records.put(String(at * 173), Math.random());
        writes.push(performance.now() - from);
      }
      console.log(JSON.stringify([start, process.memoryUsage.rss() / 1e6, writes.sort((a, b) => a - b)[25]]));
      await peer.close();`;
    const runs: number[][] = Array.from({ length: effort.runs(5) }, () =>
      JSON.parse(
        execFileSync(process.execPath, ['--input-type=module', '-e', script], {
          cwd: import.meta.dirname,
          encoding: 'utf8',
        }),
      ),
    );
    const row = (what: string, unit: string, at: number): Row => ({
      what: `${count} entries on disk: ${what}`,
      unit,
      figure: spread(runs.map((run) => run[at]!)),
    });
    return [
      {
        what: `${count} entries on disk: writing them`,
        unit: 'records/s',
        figure: exactly(perSecond),
      },
      row('a new process, up to its first read', 'ms', 0),
      row('its memory', 'MB', 1),
      row('one flushed write', 'ms', 2),
    ];
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

async function browserRows(effort: Effort): Promise<Row[]> {
  if (chromiumPath === null) return [];
  const peer = openNodePeer();
  const { put } = peer.collection('records', latest);
  await Promise.all(Array.from({ length: recordCount }, (_, at) => put(`${at}`, recordOf(at))));
  const server = await servePeer(peer, { port: 0 });
  const contents = `
    import { browserStore, latest, openPeer, webSocket } from 'anwansi/replicate';
    globalThis.fetchAll = async (name) => {
      const peer = openPeer({ store: browserStore(name) });
      const start = performance.now();
      peer.connect(webSocket('${server.url}'));
      await new Promise((resolve) =>
        peer.collection('records', latest).watchStatus(({ entries }) => entries === ${recordCount} && resolve()));
      const ms = performance.now() - start;
      await peer.close();
      return ms;
    };`;
  const stdin = { contents, resolveDir: import.meta.dirname };
  const [script] = buildSync({ stdin, bundle: true, write: false }).outputFiles;
  const browser = await startChromium(chromiumPath);
  try {
    const page = await browser.context.newPage();
    await page.goto(server.url.replace('ws', 'http'));
    await page.addScriptTag({ content: script!.text });
    const rates: number[] = [];
    for (let run = 0; run < effort.runs(3); run++)
      rates.push((1_000 * recordCount) / (await page.evaluate<number>(`fetchAll('run ${run}')`)));
    return [
      {
        what: 'first exchange, into IndexedDB of Chromium',
        unit: 'records/s',
        figure: spread(rates),
      },
    ];
  } finally {
    await browser.close();
    await server.close();
    await peer.close();
  }
}

async function rulesRow(effort: Effort): Promise<Row> {
  const entries = Array.from({ length: recordCount }, (_, at) => ({
    ...{ stamp: at, key: `${at}`, name: `${at}`, author: '', seen: [] },
    value: JSON.stringify(['reading', { S: at, N: 1, T: at % 100 }]),
  }));
  const all = rules({ average });
  const taken = await interleave(effort.runs(7), {
    rules: () => react(all, entries),
    loop: () => {
      const sums = new Map<number, { S: number; N: number }>();
      for (const { value } of entries) {
        const [, { S, N, T }] = JSON.parse(value);
        const sum = sums.get(T) ?? { S: 0, N: 0 };
        sums.set(T, { S: sum.S + S, N: sum.N + N });
      }
    },
  });
  const loop = { name: 'a loop that parses and adds', values: processor(taken.loop) };
  return paired('the averages of 10,000 readings by a rule', 'ms', processor(taken.rules), loop);
}

export const collections: Benchmark = {
  name: 'collections',
  question: 'How fast do 10,000 records go from peer to peer, and what do large collections cost?',
  run: async (effort) => {
    installSha256(nativeSha256);
    const rows: Row[] = [];
    for (const isOnDisk of [false, true])
      for (const pace of ['stream', 'each', 'bulk'] as const)
        rows.push(...(await transferRows(pace, isOnDisk, effort)));
    rows.push(...(await browserRows(effort)), ...differenceRows());
    return [...rows, ...(await largeRows(effort)), await rulesRow(effort)];
  },
};
