// Goal: docs/reference/fleets.md is accurate, and a name or folder that is already in use gets a helpful hint.
// Method: run the page's code blocks in order, with a real nats-server and four nodes on loopback.
// Needs: nats
import { appendFileSync, cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test, vi } from 'vitest';
import { fleetCommands } from '../../../../node/cli/fleet/fleet.ts';
import { freePort } from '../../../../node/validator/operator/dev-network.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { lacksNats } from '../../../support/fleet/nats.ts';
import { parseBlocks, parseCommands, readPage } from '../../../support/manual/page.ts';
import { Terminal } from '../../../support/manual/terminal.ts';
import { startFleet } from '../../../support/nodes/process-network.ts';

const page = readPage('docs/reference/fleets.md');
const blocks = parseBlocks(page);
const polling = { timeout: 60_000, interval: 300 };
const terminal = new Terminal();
afterAll(terminal.close);
const { at } = terminal;

/** The names in the first column of the table under a heading. */
function namesUnder(heading: string): string[] {
  const section = page.split(`\n## ${heading}\n`)[1]!.split('\n## ')[0]!;
  const cells = [...section.matchAll(/^\| (`.*?`) \|/gm)].map(([, cell]) => cell!);
  return cells.flatMap((cell) => cell.replaceAll('`', '').split(', ')).sort();
}

// Needs nats-server.
test.skipIf(lacksNats)(
  'the commands in docs/reference/fleets.md work as documented',
  async ({ onTestFinished }) => {
    const network = await startFleet(4, { started: [], parameters: { commitWindowMs: 120_000 } });
    onTestFinished(network.remove);
    const { directory, paths, ports } = network.machines[0]!;
    const port = await freePort();
    terminal.env.ANWANSI_DATA_DIR = directory;

    let [last, compared] = ['', 0];
    for (const block of blocks) {
      const text = block.text
        .replace('--host queue.example.org', `--host 127.0.0.1 --port ${port}`)
        .replace('queue.example.org:4222', `127.0.0.1:${port}`)
        .replace(/^anwansi run .*/, (line) => `${line} --api ${network.client(0).url}`);
      const kind = `${block.language} ${block.label}`.trim();
      if (kind === 'sh') await terminal.paste(text);
      else if (kind === 'sh running')
        for (const line of parseCommands(text)) terminal.start(line.text);
      else if (kind === 'text') {
        await vi.waitFor(async () => expect((await terminal.run(last)).out).toBe(text), polling);
        compared++;
      } else if (kind === 'toml node') {
        for (const name of ['fleet/seat.key', 'fleet/ca.pem'])
          cpSync(at(name), join(directory, name));
        const others = readFileSync(paths.config, 'utf8').replace(/^\[fleet\]$/m, '');
        writeFileSync(paths.config, `${others}\n[fleet]\n${text}`);
        // The page covers stores in a later section. No job refers to an object, so no store is contacted.
        const stores = blocks.find(({ label }) => label === 'worker')!.text;
        appendFileSync(at('fleet/rack1.toml'), stores);
        writeFileSync(at('fleet/lake.key'), 'aws_access_key_id = a\naws_secret_access_key = b\n');
        await Promise.all([0, 1, 2, 3].map(network.start));
      }
      last = text;
    }
    expect(compared).toBe(1);

    const kept = terminal.find('--config fleet/rack1');
    const removed = terminal.find('--config fleet/rack2');
    expect(await removed.exitCode).toBe(7);
    expect(removed.printed).toContain('FLEET_DENIED');
    const metrics = await (await fetch(`http://127.0.0.1:${ports.metrics}/metrics`)).text();
    const names = [...metrics.matchAll(/^anwansi_fleet_(\w+) /gm)].map(([, name]) => name);
    expect(namesUnder('Monitor the fleet')).toEqual(names.sort());
    expect(metrics).toMatch(/^anwansi_fleet_done_tasks [1-9]/m);
    expect(metrics).toContain('anwansi_fleet_local_tasks 0\n');
    kept.child.kill('SIGTERM');
    expect(await kept.exitCode, kept.printed).toBe(0);
    await terminal.paste('anwansi fleet add rack2');
  },
);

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
