/**
 * Submits and verifies a query with the Node that runs this script. It needs no other file or package.
 * Usage: node client-smoke.mts PATH/TO/anwansi.mjs
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

const command = resolve(process.argv[2]!);
const cwd = mkdtempSync(join(tmpdir(), 'anwansi smoke '));
const write = (name: string, ...lines: string[]) =>
  writeFileSync(join(cwd, name), `${lines.join('\r\n')}\r\n`);

function anwansi(exitCode: number, ...words: string[]): string {
  const options = { cwd, encoding: 'utf8', timeout: 600_000 } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, [command, ...words], options);
  assert.equal(status, exitCode, `anwansi ${words.join(' ')}\n${stdout}${stderr}`);
  return stdout;
}

try {
  const sales = join('data', 'sales.csv');
  mkdirSync(join(cwd, 'data'));
  write(sales, 'city,total', 'Accra,12', 'Lomé,7', 'Accra,30');
  write('report.sql', 'select city, sum(total) as total', 'from sales group by city');
  const network = ['--api', 'embedded', '--nodes', '4', '--receipt', 'r'];
  const rows = anwansi(0, 'sql', '--file', 'report.sql', '--table', `sales=${sales}`, ...network);
  assert.deepEqual(rows.trim().split(/\r?\n/), ['city,total', 'Accra,42', 'Lomé,7']);

  const verify = ['verify', 'r', '--trust', 'dev', '--program', 'report.sql', '--input', sales];
  assert.match(anwansi(0, ...verify), /^VERIFIED/m);
  write(sales, 'city,total', 'Accra,13');
  assert.match(anwansi(5, ...verify), /^CANNOT TELL/m);
  writeFileSync(join(cwd, 'r'), readFileSync(join(cwd, 'r')).subarray(0, -1));
  assert.match(anwansi(4, ...verify), /^REFUTED/m);
  console.log(`passed on ${process.platform}`);
} finally {
  rmSync(cwd, { recursive: true, force: true });
}
