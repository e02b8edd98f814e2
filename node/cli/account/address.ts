/** The commands under `address`. */

import { hex } from '../../../protocol/bytes.ts';
import { savedBytes } from '../../base/saved-text.ts';
import { plainText, withoutControls } from '../../base/text.ts';
import { accountOptions } from '../connection/account-options.ts';
import { askNode, nodeOptions } from '../connection/connect.ts';
import { catalogued } from '../connection/transaction.ts';
import { defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { parseFor } from '../frame/options.ts';
import { accountKey, addressPrefix, keyForms, keysOf } from './keys.ts';

const repeated = (placeholder: string, describe: string) =>
  ({ kind: 'repeated', placeholder, describe }) as const;
const meta = repeated('NAME=TEXT', 'Metadata, which is a part of the address.');

function parseMetadata(given: readonly string[]): Record<string, string> {
  const pairs = given.map((one) => /^([\w.-]+)=(.*)$/.exec(one)?.slice(1) ?? []);
  const metadata = Object.fromEntries(pairs.filter((pair) => pair.length > 0));
  if (Object.keys(metadata).length === given.length) return metadata;
  throw usageError('--meta takes NAME=TEXT, each name once', 'Write it like --meta service=shop.');
}

const addressText = (address: Uint8Array): string => addressPrefix + hex(address);

/** Parses an address. The prefix is optional, because JSON output and earlier releases omit it. */
function parseAddress(text: string): Uint8Array {
  const digits = text.startsWith(addressPrefix) ? text.slice(addressPrefix.length) : text;
  const address = savedBytes(digits, 32);
  if (address !== null) return address;
  throw usageError(
    `${plainText(text, 80)} is not an address`,
    'Give what `anwansi address publish` printed.',
  );
}

const publish = defineCommand({
  name: 'address publish',
  summary: 'Publish a temporary record of where you can be reached.',
  examples: [
    ['anwansi address publish', 'The multiaddrs of your node, for an hour.'],
    ['anwansi address publish --meta service=shop --at https://example.org/', 'A service.'],
  ],
  options: {
    ...accountOptions,
    meta,
    at: repeated('PLACE', 'A multiaddr or URL. Default: the multiaddrs of the node.'),
    replica: repeated('ADDRESS', 'Another address that offers the same service.'),
    for: { kind: 'text', placeholder: 'TIME', describe: 'At most 1d.', default: '1h' },
  },
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const { output, signal } = context;
      const { publishAddress } = await import('../../client/accounts/addresses.ts');
      const { address, expiresMs, peers } = await publishAddress(client, {
        metadata: parseMetadata(values.meta),
        replicas: values.replica.map(parseAddress),
        forMs: parseFor(values.for),
        keys: await keysOf(values, await client.genesis({ signal }), context),
        places:
          values.at.length > 0
            ? values.at
            : (await client.status({ signal })).addresses.slice(0, 8),
        signal,
      });
      output.note(
        `your node and ${peers} peers have it, until ${new Date(expiresMs).toISOString()}`,
      );
      output.result({ address: hex(address), expiresMs, peers }, addressText(address));
    }),
});

const find = defineCommand({
  name: 'address find',
  summary: 'Find where the owner of an address or key can be reached, and check its signature.',
  examples: [
    ['anwansi address find --key dev0 --meta service=shop', 'Print its locations and replicas.'],
  ],
  arguments: {
    address: { kind: 'text', optional: true, describe: 'An address from `address publish`.' },
  },
  options: {
    ...nodeOptions,
    key: { kind: 'text', placeholder: 'KEY', describe: `Instead of an address: ${keyForms}.` },
    meta,
  },
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const { output, signal } = context;
      const { addressOfKey, findAddress } = await import('../../client/accounts/addresses.ts');
      const { key, address: given } = values;
      if ((key === undefined) === (given === undefined) || (given && values.meta.length > 0))
        throw usageError('expected an address, or --key with its --meta', 'Give one of them.');
      const address =
        key === undefined
          ? parseAddress(given!)
          : addressOfKey(
              await accountKey(key, await client.genesis({ signal })),
              parseMetadata(values.meta),
            );
      const record = await findAddress(client, address, { signal });
      if (record === null)
        throw catalogued('ADDRESS_UNKNOWN', `no record of ${hex(address)} was found`);
      const { resource, places, seenMs, expiresMs } = record;
      const metadata = Object.fromEntries(resource.metadata.map(({ name, text }) => [name, text]));
      const named = { address: hex(address), key: hex(resource.key), metadata };
      const replicas = record.replicas.map(hex);
      const lines = [
        `address  ${addressText(address)}`,
        `key      ${named.key}`,
        ...resource.metadata.map(({ name, text }) => `meta     ${name}=${text}`),
        ...places.map((place) => `at       ${place}`),
        ...record.replicas.map((replica) => `replica  ${addressText(replica)}`),
        `seen     ${new Date(seenMs).toISOString()}`,
        `expires  ${new Date(expiresMs).toISOString()}`,
      ];
      const document = { ...named, places, replicas, seenMs, expiresMs };
      output.result(document, lines.map(withoutControls).join('\n'));
    }),
});

export const addressCommands = [publish, find];
