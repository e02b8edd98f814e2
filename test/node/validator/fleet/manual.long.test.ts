// Goal: docs/operating/fleets.md is accurate, and a name or folder that is already in use gets a helpful hint.
// Method: run the page's code blocks in order, with a real nats-server and four nodes on loopback.
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, expect, test, vi } from 'vitest';
import { fleetCommands } from '../../../../node/cli/fleet/fleet.ts';
import { configSchema } from '../../../../node/validator/operator/config.ts';
import { freePort } from '../../../../node/validator/operator/dev-network.ts';
import { newPlace, packageRoot, script } from '../../../support/cli/anwansi-process.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { lacksNats } from '../../../support/fleet/nats.ts';
import { startFleet } from '../../../support/nodes/process-network.ts';

const page = readFileSync(join(packageRoot, 'docs/operating/fleets.md'), 'utf8');
const blocks = [...page.matchAll(/^```(.+)\n([\s\S]*?)^```$/gm)].map(([, kind, text]) => ({
  kind: kind!,
  text: text!,
}));
const patiently = { timeout: 60_000, interval: 300 };
const place = newPlace();
const at = (name: string): string => join(place.directory, name);
afterAll(() => place.remove());

/** The names in the first column of the table under a heading. */
function namesUnder(heading: string): string[] {
  const section = page.split(`\n## ${heading}\n`)[1]!.split('\n## ')[0]!;
  const cells = [...section.matchAll(/^\| (`.*?`) \|/gm)].map(([, cell]) => cell!);
  return cells.flatMap((cell) => cell.replaceAll('`', '').split(', ')).sort();
}

// Needs nats-server.
test.skipIf(lacksNats)(
  'the commands in docs/operating/fleets.md work as documented',
  async ({ onTestFinished }) => {
    const network = await startFleet(4, { started: [], parameters: { commitWindowMs: 120_000 } });
    const running: { child: ChildProcess; log: string; ended: Promise<unknown[]> }[] = [];
    onTestFinished(async () => {
      for (const { child } of running) child.kill('SIGKILL');
      await Promise.all([...running.map(({ ended }) => ended), network.remove()]);
    });
    const { directory, paths, ports } = network.machines[0]!;
    const port = await freePort();
    symlinkSync(script, at('anwansi'));
    const options = {
      cwd: place.directory,
      env: {
        ...{ PATH: `${place.directory}:${process.env.PATH}`, TMPDIR: place.temporary },
        ANWANSI_DATA_DIR: directory,
      },
    };
    const shell = async (text: string) =>
      (await promisify(execFile)('sh', ['-ec', text], options)).stdout;
    const start = (line: string): void => {
      const child = spawn('sh', ['-c', line.replace(/^(cd .* && )?/, '$1exec ')], options);
      const one = { child, log: '', ended: once(child, 'close') };
      for (const stream of [child.stdout, child.stderr])
        stream.on('data', (text) => {
          one.log += text;
        });
      running.push(one);
    };

    let [last, compared] = ['', 0];
    for (const block of blocks) {
      const text = block.text
        .replace('--host queue.example.org', `--host 127.0.0.1 --port ${port}`)
        .replace('queue.example.org:4222', `127.0.0.1:${port}`)
        .replace(/^anwansi run .*/, (line) => `${line} --api ${network.client(0).url}`);
      if (block.kind === 'sh') await shell(text);
      else if (block.kind === 'sh running') text.trim().split('\n').forEach(start);
      else if (block.kind === 'text') {
        await vi.waitFor(async () => expect(await shell(last)).toBe(text), patiently);
        compared++;
      } else if (block.kind === 'toml node') {
        for (const name of ['fleet/seat.key', 'fleet/ca.pem'])
          cpSync(at(name), join(directory, name));
        const others = readFileSync(paths.config, 'utf8').replace(/^\[fleet\]$/m, '');
        writeFileSync(paths.config, `${others}\n[fleet]\n${text}`);
        // The page covers stores in a later section. No job refers to an object, so no store is contacted.
        const stores = blocks.find(({ kind }) => kind === 'toml worker')!.text;
        appendFileSync(at('fleet/rack1.toml'), stores);
        writeFileSync(at('fleet/lake.key'), 'aws_access_key_id = a\naws_secret_access_key = b\n');
        await Promise.all([0, 1, 2, 3].map(network.start));
      }
      last = text;
    }
    expect(compared).toBe(1);

    const [, kept, removed] = running;
    expect(await removed!.ended).toEqual([7, null]);
    expect(removed!.log).toContain('FLEET_DENIED');
    const metrics = await (await fetch(`http://127.0.0.1:${ports.metrics}/metrics`)).text();
    const names = [...metrics.matchAll(/^anwansi_fleet_(\w+) /gm)].map(([, name]) => name);
    expect(namesUnder('Monitor the fleet')).toEqual(names.sort());
    expect(metrics).toMatch(/^anwansi_fleet_done_tasks [1-9]/m);
    expect(metrics).toContain('anwansi_fleet_local_tasks 0\n');
    kept!.child.kill('SIGTERM');
    expect(await kept!.ended, kept!.log).toEqual([0, null]);
    await shell('anwansi fleet add rack2');
  },
);

test('the page lists all settings with their defaults', () => {
  const { fleet } = configSchema.shape;
  expect(namesUnder('Settings')).toEqual(Object.keys(fleet.shape).sort());
  for (const [key, value] of Object.entries(fleet.parse({})))
    expect(page).toMatch(new RegExp(`^\\| \`${key}\` \\|.*\\| \`?${value}\`? \\|$`, 'm'));
});

// Needs openssl, like all tests with nats-server.
test.skipIf(lacksNats)(
  'a folder or a name that is already in use gets a specific hint',
  async () => {
    const twice = async (...words: string[]) => {
      const run = () => runWords(fleetCommands, ['fleet', ...words, '--dir', at('taken')]);
      expect((await run()).exitCode).toBe(0);
      const { exitCode, err } = await run();
      expect([exitCode, /DIRECTORY_UNUSABLE/.test(err), /--data-dir/.test(err)]).toEqual([
        2,
        true,
        false,
      ]);
      return err;
    };
    expect(await twice('init', '--host', '127.0.0.1')).toContain('--dir');
    expect(await twice('add', 'rack1')).toContain('its line in users.conf');
  },
);
