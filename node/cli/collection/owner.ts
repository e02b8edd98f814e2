/** The commands for a collection's owner, and `collection writers`. */

import { byteCount } from '../../base/printed-values.ts';
import { bareDigits } from '../../base/saved-text.ts';
import type { Collection } from '../../extras/collections/collection.ts';
import { forget, readCharter, revoke, setQuota } from '../../extras/collections/owner.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { local, name, openNamed, printLines } from './collection.ts';

function warnIfOpen({ output }: Context, { definition }: Collection): void {
  if (definition.writers === null)
    output.warn(
      `${definition.name} has no writer list: any connected peer may write with a new key`,
    );
}

const collectionForget = defineCommand({
  name: 'collection forget',
  summary: 'Permanently delete the history up to a cut on all peers. Current values are kept.',
  examples: [
    ['anwansi collection forget readings', 'Forget all history that this peer has.'],
    ['anwansi collection forget readings --cut 7 --blobs', 'Also delete unreferenced blobs.'],
  ],
  arguments: { name },
  options: {
    ...local,
    cut: {
      kind: 'integer',
      placeholder: 'N',
      min: 1,
      max: 2 ** 21,
      describe: 'The last cut to forget. Default: a new cut.',
    },
    blobs: { kind: 'flag', describe: 'Also delete blobs that no JSON value refers to.' },
    facts: {
      kind: 'flag',
      describe: 'Also delete replaced and removed facts. This can change what rules have settled.',
    },
    keys: {
      kind: 'flag',
      describe: 'Also delete the list of forgotten keys. Writes that have not arrived can be lost.',
    },
    takeOver: {
      kind: 'flag',
      describe:
        'Forget in a restored, copied or second store. Synchronize it first, and never forget in the other store again.',
    },
  },
  run: async (context, values) => {
    const collection = await openNamed(context, values);
    const { bytes: before } = await collection.status();
    const cut = await forget(collection, values);
    const { bytes } = await collection.status();
    const line = `forgot up to cut ${cut}: about ${bytes} bytes, ${before} before`;
    return printLines(context, { cut, bytes, before }, [line]);
  },
});

const collectionRevoke = defineCommand({
  name: 'collection revoke',
  summary: 'Permanently revoke a key’s write access. Entries already received are kept.',
  examples: [['anwansi collection revoke votes 2f…', '`collection writers` lists the keys.']],
  arguments: { name, key: { kind: 'text', describe: 'Public key.' } },
  options: local,
  run: async (context, values) => {
    const collection = await openNamed(context, values);
    const key = bareDigits(values.key);
    const { writers } = await readCharter(collection);
    await revoke(collection, key);
    if (!Object.hasOwn(writers, key))
      context.output.warn('this key had no grant and no entry here');
    warnIfOpen(context, collection);
    return printLines(context, { key }, [`revoked ${key}`]);
  },
});

const collectionQuota = defineCommand({
  name: 'collection quota',
  summary: 'Limit the storage of each writer except the owner.',
  examples: [
    ['anwansi collection quota votes 1000000', 'An entry uses about 200 bytes plus its value.'],
  ],
  arguments: { name, bytes: { kind: 'text', describe: 'Limit per writer, in bytes.' } },
  options: local,
  run: async (context, values) => {
    const quota = Number(byteCount(values.bytes) ?? 0);
    if (quota < 1_024 || quota >= 10 ** 15)
      throw usageError(
        'expected a number of bytes, at least 1024',
        'Write it like 1000000 or 1MB.',
      );
    const collection = await openNamed(context, values);
    await setQuota(collection, quota);
    warnIfOpen(context, collection);
    return printLines(context, { quota }, [`each writer has ${quota} bytes`]);
  },
});

const collectionWriters = defineCommand({
  name: 'collection writers',
  summary: 'List a collection’s writers, their storage use, and the owner’s restrictions.',
  examples: [['anwansi collection writers votes', 'As far as this peer knows.']],
  arguments: { name },
  options: local,
  run: async (context, values) => {
    const summary = await readCharter(await openNamed(context, values));
    const { quota, forgotten, revoked } = summary;
    const state = (key: string): string =>
      key === summary.owner ? '  owner' : revoked.includes(key) ? '  revoked' : '';
    return printLines(context, summary, [
      ...Object.entries(summary.writers).map(
        ([key, bytes]) => `${key}  ${bytes} bytes${state(key)}`,
      ),
      `quota      ${quota === null ? 'none' : `${quota} bytes`}`,
      `forgotten  ${forgotten === 0 ? 'nothing' : `up to cut ${forgotten}`}`,
    ]);
  },
});

export const collectionOwnerCommands = [
  collectionWriters,
  collectionRevoke,
  collectionQuota,
  collectionForget,
];
