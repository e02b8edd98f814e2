// Goal: everything that operators copy works: the printed start command, the service unit, the
// container file and the alert rules.
// Method: start a node with each of these command lines, changing only folders and ports. Compare its
// metrics with the alert rules.
// Needs: systemd
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { defaultPorts } from '../../../node/base/defaults.ts';
import type { Interruption } from '../../../node/cli/frame/frame.ts';
import { genesisNew } from '../../../node/cli/network/genesis.ts';
import { nodeInit } from '../../../node/cli/node/node.ts';
import { nodeStart } from '../../../node/cli/node/start.ts';
import { newPlace, packageRoot, script } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';

const read = (name: string) => readFileSync(join(packageRoot, 'packaging', name), 'utf8');
const [unit, container, alerts] = ['anwansi.service', 'Containerfile', 'alerts.yml'].map(read);

const place = newPlace();
const { directory } = place;
const data = join(directory, 'my node');
const programs = join(directory, 'bin');
let startLine = '';
afterAll(() => place.remove());

const freePorts = {
  ANWANSI_NETWORK_LISTEN: '127.0.0.1:0',
  ANWANSI_API_PORT: '0',
  ANWANSI_METRICS_PORT: '0',
};

beforeAll(async () => {
  mkdirSync(programs);
  symlinkSync(script, join(programs, 'anwansi'));
  const run = async (...words: string[]) => {
    const { exitCode, out, err } = await runWords([nodeInit, genesisNew], words, { directory });
    expect(exitCode, err).toBe(0);
    return out;
  };
  const folders = ['my node', 'b', 'c', 'd'];
  const printed: string[] = [];
  for (const folder of folders) printed.push(await run('node', 'init', '--data-dir', folder));
  startLine = /^ {2}(anwansi node start .*)$/m.exec(printed[0]!)![1]!;
  const validators = folders.map((folder) => join(folder, 'validator.json'));
  await run('genesis', 'new', '--open', '--validator', ...validators);
});

/** Starts a node with a shell command, checks its ready line and returns its metrics. */
async function startBy(line: string, environment: Readonly<Record<string, string>> = {}) {
  const path = `${programs}:${process.env.PATH}`;
  const child = spawn('sh', ['-c', `exec ${line}`], {
    cwd: directory,
    env: { PATH: path, TMPDIR: place.temporary, ...freePorts, ...environment },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const closed = once(child, 'close');
  let [out, err] = ['', ''];
  child.stderr.on('data', (text) => {
    err += text;
  });
  try {
    for await (const text of child.stdout) {
      out += text;
      if (out.includes('\n')) break;
    }
    expect(out, err).toContain('seat 0 of 4');
    const address = / metrics (http:\S+)/.exec(out)![1]!;
    return await (await fetch(`${address}/metrics`)).text();
  } finally {
    child.kill('SIGTERM');
    expect(await closed, err).toEqual([0, null]);
  }
}

/** The metrics and labels that the alert rules use but no exported series has. */
function unknownIn(rules: string, exported: string): string[] {
  const series = [...exported.matchAll(/^(\w+)(?:\{(.*)\})? /gm)];
  const expressions = [...rules.matchAll(/^ +expr: (.*(?:\n {10}.*)*)/gm)].map(([, text]) => text!);
  return expressions.flatMap((text) => {
    const labels = [...text.matchAll(/(\w+)(?==")|(?<=(?:by|without) \()(\w+)/g)].map(
      ([label]) => label,
    );
    const rest = text.replace(/\{.*?\}|\[.*?\]|\b(by|without) \(.*?\)|\b(and|or|offset)\b/g, '');
    const names = [...rest.matchAll(/\b[a-z_]\w*\b(?! *\()/g)].map(([name]) => name);
    const own = series.filter(([, name]) => names.includes(name!));
    return [
      ...names.filter((name) => !own.some(([, known]) => known === name)),
      ...labels.filter((label) => !own.some(([, , known]) => known?.includes(`${label}="`))),
    ];
  });
}

test('the command printed by `node init` starts a node that exports every metric the alerts use', async () => {
  const own = await startBy(startLine, { ANWANSI_METRICS_ACCOUNTS: `shop=${'0'.repeat(64)}` });
  // Prometheus itself adds `up` for each node. prometheus.long.test.ts has a real mirror.
  const exported = `up{job="anwansi"} 1\nanwansi_mirror_lag_seconds 1\n${own}`;
  expect(alerts!.match(/expr:/g)!.length).toBeGreaterThan(4);
  expect(unknownIn(alerts!, exported)).toEqual([]);
  const wrong = alerts!.replace('anwansi_peers', 'anwansi_pears').replace('job=', 'jobs=');
  expect(unknownIn(wrong, exported)).toEqual(['jobs', 'anwansi_pears', 'transport']);
});

test('the command of the service unit starts a validator', async () => {
  const line = /^ExecStart=(.*)$/m.exec(unit!)![1]!;
  expect(line).toContain('/var/lib/anwansi');
  await startBy(line.replace('/var/lib/anwansi', `'${data}'`));
});

test('the command of the container starts a validator', async () => {
  const words = ['ENTRYPOINT', 'CMD'].flatMap((name) =>
    JSON.parse(new RegExp(`^${name} (.*)$`, 'm').exec(container!)![1]!),
  );
  const [, name, volume] = /^ENV (\w+)=(\S+)$/m.exec(container!)!;
  expect(container).toContain(`\nVOLUME ${volume}\n`);
  expect(container).toContain(`\nEXPOSE ${defaultPorts.peers}\n`);
  await startBy(words.join(' '), { [name!]: data });
});

test('systemd recognizes every key in the unit file', ({ skip }) => {
  const unknown = (text: string): boolean => {
    const file = join(directory, 'anwansi.service');
    writeFileSync(file, text);
    // Ignore the exit code, which also depends on whether the program is installed.
    const check = `systemd-analyze verify '${file}' 2>&1 || true`;
    return /unknown|failed to parse/i.test(execFileSync('sh', ['-c', check], { encoding: 'utf8' }));
  };
  if (!unknown(unit!.replace('OOMPolicy', 'OOMPolice'))) skip('there is no systemd-analyze');
  expect(unknown(unit!)).toBe(false);
});

test('systemd rates the exposure of the unit at 2.5 of 10 or less', ({ skip }) => {
  const rate = (text: string) => {
    const file = join(directory, 'anwansi.service');
    writeFileSync(file, text);
    return spawnSync('systemd-analyze', ['security', '--offline=true', '--threshold=25', file]);
  };
  const { error, status } = rate(unit!);
  if (error) skip('there is no systemd-analyze');
  expect(status).toBe(0);
  expect(rate(unit!.replace('CapabilityBoundingSet=\n', '')).status).toBe(1);
});

test('on a terminal, the ready message fits in 80 columns', async () => {
  let interrupt: (what: Interruption) => void = () => {};
  const words = ['node', 'start', '--data-dir', 'my node', '--log-level', 'silent'];
  const { out, err } = await runWords([nodeStart], words, {
    directory,
    environment: freePorts,
    terminal: true,
    interrupt: (give) => {
      interrupt = give;
    },
    heard: (text) => {
      if (text.includes('--peer')) interrupt('SIGTERM');
    },
  });
  expect(out, err).toMatch(/^ready {4}seat 0 of 4/);
  expect(out).toMatch(/ --peer 127\.0\.0\.1:\d+$/m);
  expect(out.split('\n').filter((line) => line.length > 80)).toEqual([]);
});
