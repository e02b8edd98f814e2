// Goal: a command sends the token of the user's own node only to an address at which that node listens.
// Method: a data directory with a token, and URLs around its address. No request is sent.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { nodeAt } from '../../../node/cli/connection/connect.ts';
import type { Context } from '../../../node/cli/frame/command.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';

const { directory, remove } = newPlace();
afterAll(remove);
const token = 't'.repeat(43);
writeFileSync(join(directory, 'api-token'), token, { mode: 0o600 });

test.each([
  ['127.0.0.1', '127.0.0.1:7000', '127.0.0.1:7000'],
  ['127.0.0.1', '127.0.0.1:7001', null],
  ['127.0.0.1', '127.0.0.2:7000', null],
  ['127.0.0.1', '[::1]:7000', null],
  ['127.0.0.1', 'localhost:7000', '127.0.0.1:7000'],
  ['127.0.0.1', 'localhost.example:7000', null],
  ['127.0.0.2', 'localhost:7000', null],
  ['::1', 'localhost:7000', '[::1]:7000'],
  ['::1', '127.0.0.1:7000', null],
  ['192.0.2.1', '192.0.2.1:7000', '192.0.2.1:7000'],
  ['192.0.2.1', '127.0.0.1:7000', null],
  ['0.0.0.0', '127.0.0.2:7000', '127.0.0.2:7000'],
  ['0.0.0.0', '[::1]:7000', null],
  ['0.0.0.0', '192.0.2.1:7000', null],
  ['::', 'localhost:7000', 'localhost:7000'],
])('a node on %s, and the URL %s: the token goes to %s', async (host, given, reached) => {
  const settings = `[api]\nhost = "${host}"\nport = 7000\nallow_remote = true\n`;
  writeFileSync(join(directory, 'config.toml'), settings);
  const context = { environment: {}, resolvePath: (path: string) => path } as Context;
  const values = { api: undefined, tokenFile: undefined, dataDir: directory };
  const expected = { url: `http://${reached ?? given}`, ...(reached && { token }) };
  expect(await nodeAt(`http://${given}`, values, context)).toEqual(expected);
});
