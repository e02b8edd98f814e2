// Goal: validators behind routers participate fully, whether they have a forwarded port or only dial
// out, even if no two of them can reach each other.
// Method: run real processes in network namespaces behind NAT. The only public node is an observer that
// executes nothing, so all traffic between seats has to pass through it.
// Needs: namespaces
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import type { BlockView, Finding, Peer } from '../../../node/api-schema/schemas.ts';
import { type DevLayout, layDevNetwork } from '../../../node/validator/operator/dev-network.ts';
import { blobCid, formatCid } from '../../../protocol/merkle/blob.ts';
import {
  anwansi,
  documentOf,
  newPlace,
  type Started,
  startAnwansi,
} from '../../support/cli/anwansi-process.ts';
import { catGuest } from '../../support/execution/wasi-guests.ts';
import {
  type Internet,
  lacksRouters,
  openInternet,
  type Wrapper,
} from '../../support/network/routers.ts';
import { primesProgram } from '../../support/nodes/in-process.ts';

/** Seats 0 to 2 only dial out, and seat 3 has a forwarded port. */
const [forwarded, observer] = [3, 4];

// These tests need iproute2, nftables and permission to create network namespaces.
describe.skipIf(lacksRouters)('behind routers', () => {
  const place = newPlace();
  const machines: Wrapper[] = [];
  const running = new Map<number, Started>();
  let internet: Internet;
  let layout: DevLayout;

  const dataOf = (at: number): string =>
    layout.seats[at]?.directory ?? join(place.directory, 'observer');
  const start = (at: number, ...words: readonly string[]): void => {
    const common = ['node', 'start', '--genesis', layout.genesisFile, '--data-dir', dataOf(at)];
    const peer = at === observer ? [] : ['--peer', '192.0.2.1:26920'];
    running.set(
      at,
      startAnwansi([...common, ...peer, ...words], { place, wrapper: machines[at]! }),
    );
  };
  const kill = async (at: number): Promise<void> => {
    running.get(at)!.child.kill('SIGKILL');
    await running.get(at)!.ended;
  };
  const command = async (at: number, line: string) => {
    const words = [...line.split(' '), '--json'];
    const ended = await anwansi(words, { place, wrapper: machines[at]! });
    expect(ended.exitCode, ended.err + ended.out).toBe(0);
    return documentOf(ended).data;
  };
  const script = async (at: number, text: string): Promise<string> => {
    const [first, ...rest] = [...machines[at]!, process.execPath, '-e', text];
    return (await promisify(execFile)(first!, rest)).stdout;
  };
  const get = async (at: number, path: string) => {
    const url = `http://127.0.0.1:26922/v1/${path}`;
    return JSON.parse(await script(at, `console.log(await (await fetch('${url}')).text())`));
  };
  const soon = (check: () => Promise<void>) =>
    vi.waitFor(check, { timeout: 120_000, interval: 1_000 });
  const peersOf = async (at: number) => {
    const { data }: { data: readonly Peer[] } = await get(at, 'peers');
    const relayed = data.filter(({ reason }) => reason?.startsWith('reached through another peer'));
    return { connected: data.filter((peer) => peer.connected).length, relayed: relayed.length };
  };
  const api = '--api http://127.0.0.1:26922';

  beforeAll(async () => {
    internet = await openInternet();
    for (const n of [10, 11, 12]) machines.push(await internet.home(n));
    machines.push(await internet.home(13, [4_000, 26_920]), await internet.server(1));
    const root = join(place.directory, 'network');
    layout = await layDevNetwork({ root, seats: 4, nonce: randomBytes(32), apiPort: 26_922 });
    for (const { paths } of layout.seats) rmSync(paths.config);
    await command(observer, `node init --data-dir ${dataOf(observer)}`);
    start(observer, '--observer');
    for (const seat of [0, 1, 2]) start(seat);
  });
  afterAll(async () => {
    await Promise.all([...running.keys()].map(kill));
    internet.remove();
    place.remove();
  });

  test('three seats that cannot reach each other form a quorum, and each leads a block', async () => {
    for (const seat of [0, 1, 2])
      await soon(async () => expect(await peersOf(seat)).toEqual({ connected: 1, relayed: 2 }));
    await soon(async () => {
      const { data }: { data: readonly BlockView[] } = await get(0, 'blocks');
      expect(data.map(({ header }) => header.proposer)).toEqual(expect.arrayContaining([0, 1, 2]));
    });
  });

  test('a job submitted at one seat runs on others, and another seat issues its receipt', async () => {
    const params = '--params {"from":0,"to":100000}';
    await command(0, `run primes ${params} ${api} --trust dev`);
    const [{ id }] = (await get(0, 'jobs')).data;
    await command(1, `job receipt ${id} --out primes.receipt ${api}`);
    const program = formatCid(blobCid(readFileSync(primesProgram)));
    expect(await get(observer, `blobs/${program}`)).toMatchObject({ code: 'API_BLOB_UNKNOWN' });
  });

  test('output files stored by other seats reach the submitter', async () => {
    const at = (...path: string[]): string => join(place.directory, ...path);
    writeFileSync(at('cat.wasm'), catGuest);
    mkdirSync(at('in'));
    const files = [0, 1].map(
      (name) => [`${name}.bin`, Buffer.alloc(9 * 2 ** 20, `file ${name}`)] as const,
    );
    for (const [name, bytes] of files) writeFileSync(at('in', name), bytes);
    await command(0, `exec cat.wasm --each in/ --out out/ ${api} --trust dev`);
    for (const [name, bytes] of files)
      expect(readFileSync(at('out', name)).equals(bytes)).toBe(true);
  });

  test('a seat that announces its forwarded port is dialed there, and catches up', async () => {
    const { height } = (await get(0, 'status')).final;
    start(forwarded, '--announce', '192.0.2.13:4000');
    await soon(async () => expect(await peersOf(0)).toEqual({ connected: 2, relayed: 2 }));
    await soon(async () =>
      expect((await get(forwarded, 'status')).final.height).toBeGreaterThan(height),
    );
    expect(running.get(forwarded)!.out()).toContain('--peer /ip4/192.0.2.13/tcp/4000/p2p/');
  });

  test('control: only the forwarded port can be dialed from outside', async () => {
    const dial = (host: string, port: number): Promise<string> =>
      script(
        observer,
        `require('node:net').connect(${port}, '${host}')
          .on('connect', () => process.stdout.write('open', () => process.exit()))
          .on('error', ({ code }) => process.stdout.write(code))`,
      );
    expect(await dial('192.0.2.13', 4_000)).toBe('open');
    expect(await dial('192.0.2.10', 26_920)).toBe('ECONNREFUSED');
    expect(await dial('192.168.1.2', 26_920)).toBe('ENETUNREACH');
  });

  test('doctor distinguishes dial-out from forwarded seats, and accepts the ports of both', async () => {
    const said = async (at: number): Promise<readonly string[]> => {
      const { findings }: { findings: readonly Finding[] } = await command(
        at,
        `node doctor ${api}`,
      );
      return findings
        .filter(({ name }) => name === 'address' || name === 'ports')
        .map(({ state, cause }) => `${state}: ${cause}`);
    };
    const open = 'ok: port 26920 accepts connections';
    expect(await Promise.all([said(0), said(forwarded)])).toEqual([
      [expect.stringContaining('ok: 192.168.1.2 is private'), open],
      [expect.stringContaining('ok: peers dial port 4000 of 192.0.2.13'), open],
    ]);
  });

  test('a seat that only dials out catches up after a crash', async () => {
    const heightOf = async (at: number): Promise<number> => (await get(at, 'status')).final.height;
    await kill(2);
    const missed = (await heightOf(0)) + 2;
    await soon(async () => expect(await heightOf(0)).toBeGreaterThanOrEqual(missed));
    start(2);
    await soon(async () => expect(await heightOf(2)).toBeGreaterThanOrEqual(missed));
  });
});
