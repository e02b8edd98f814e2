// Goal: a command says that it relies on the node's own trust file, except on a local development network.
// Method: a client that only returns a trust file. No request is sent.
import { expect, test } from 'vitest';
import type { Context } from '../../../../node/cli/frame/command.ts';
import { chosenTrust } from '../../../../node/cli/verify/choose-trust.ts';
import type { Client } from '../../../../node/client/http/http.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { devGenesis } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { checkpointOf, devPolicy, formatTrust } from '../../../../protocol/receipt/trust/trust.ts';

const development = devGenesis({ seats: 4, nonce: hash('dev', 'trust'), timeMs: 1.7e12 });
const geneses = {
  development,
  other: { ...development, seats: development.seats.toReversed() },
};

test.each([
  ['development', 'http://127.0.0.1:26922', 0],
  ['development', 'http://[::1]:26922', 0],
  ['development', 'https://node.example', 1],
  ['other', 'http://127.0.0.1:26922', 1],
] as const)('the %s network at %s gets %i notes', async (kind, url, count) => {
  const served = checkpointOf(geneses[kind], devPolicy);
  const client = { url, trust: async () => formatTrust(served) } as Client;
  const notes: string[] = [];
  const trust = await chosenTrust(client, undefined, {} as Context, (note) => notes.push(note));
  expect(trust).toMatchObject({ network: served.network });
  expect(notes).toEqual(Array(count).fill(expect.stringContaining("the node's own trust file")));
});
