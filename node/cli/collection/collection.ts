/** The commands under `collection` that need no validator. */

import { createReadStream } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { hex } from '../../../protocol/bytes.ts';
import { suppliedAlgebras } from '../../../protocol/collections/algebras.ts';
import { collectionId } from '../../../protocol/collections/entry.ts';
import { parseJson } from '../../../protocol/json.ts';
import { fired } from '../../base/async.ts';
import { defaultHost, defaultPorts, peerMemoryBytesMin } from '../../base/defaults.ts';
import { operatorPaths } from '../../base/paths.ts';
import { byteCount } from '../../base/printed-values.ts';
import { bareDigits } from '../../base/saved-text.ts';
import { systemReason } from '../../base/system-error.ts';
import { withoutControls } from '../../base/text.ts';
import { putBlob, streamBlob } from '../../extras/collections/blobs.ts';
import { type Collection, checkHeldKey, isPublicKey } from '../../extras/collections/collection.ts';
import { readTokenFile } from '../../validator/api/token-file.ts';
import { ownKeys } from '../account/keys.ts';
import { keyFile } from '../connection/account-options.ts';
import {
  allowsHttpToken,
  nodeOptions,
  openClient,
  shortened,
  trustFileOption,
} from '../connection/connect.ts';
import { dataDirectory, dataDirOption } from '../connection/data-directory.ts';
import { catalogued } from '../connection/transaction.ts';
import { type Context, defineCommand, type Values } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { checkTarget, unwritable } from '../frame/write-files.ts';

export const name = { kind: 'text', describe: 'Name of the collection.' } as const;
export const key = { kind: 'text', describe: 'Key, of at most 200 bytes.' } as const;
export const local = { dataDir: dataDirOption } as const;
export const peerOption = {
  kind: 'text',
  placeholder: 'URL|DIR',
  describe: 'Another peer: ws://HOST:PORT, with ?token=… if it requires one, or a data directory.',
} as const;
export const trustOption = trustFileOption('Trust file for verifying receipts and cuts.');
export const machineOption = {
  kind: 'text',
  placeholder: 'NAME',
  describe: 'Your name for the capability to the machine that orders the cuts.',
} as const;

type LocalValues = Values<{ name: typeof name }, typeof local>;

export async function openNamed(context: Context, values: LocalValues): Promise<Collection> {
  const { commandPeer } = await import('./peer.ts');
  return (await commandPeer(context, values)).open(values.name);
}

/** Prints lines without control characters, because they may contain untrusted text. */
export function printLines(
  { output }: Context,
  data: unknown,
  lines: readonly string[],
): undefined {
  const text = lines.map((line) => `${withoutControls(line)}\n`).join('');
  output.result(data, Buffer.from(text));
}

export const entriesText = (count: number): string =>
  `${count} ${count === 1 ? 'entry' : 'entries'}`;

/** Node's type definitions do not include `JSON.rawJSON`. */
const { rawJSON } = JSON as JSON & { rawJSON(text: string): unknown };

export function asJson(value: unknown): unknown {
  if (value instanceof Uint8Array) return { bytes: hex(value) };
  if (Object.is(value, -0)) return rawJSON('-0');
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(asJson);
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, asJson(one)]));
}
export const shownValue = (value: unknown): string => JSON.stringify(asJson(value));

const collectionNew = defineCommand({
  name: 'collection new',
  summary: 'Create a collection.',
  examples: [
    ['anwansi collection new todos', 'The latest value of each key wins.'],
    ['anwansi collection new votes --algebra sum --writers me', 'Sums; only you may write.'],
  ],
  arguments: { name },
  options: {
    ...local,
    algebra: {
      kind: 'text',
      placeholder: 'NAME',
      default: 'latest',
      choices: [...suppliedAlgebras.map((one) => one.name), 'files'],
      describe: 'How the values under a key are merged.',
    },
    writers: {
      kind: 'texts',
      placeholder: 'KEY',
      describe: 'Public keys that may write, or "me". Default: any connected peer.',
    },
    order: {
      kind: 'text',
      placeholder: 'KEY|me|none',
      describe: 'Who makes cuts. Default: me.',
    },
    machine: machineOption,
    ...nodeOptions,
    keyFile,
  },
  run: async (context, values) => {
    if (values.order !== undefined && values.machine !== undefined)
      throw usageError('--order and --machine exclude each other', 'Use one of them.');
    const { commandPeer } = await import('./peer.ts');
    const { openDefined } = await import('../../extras/collections/host.ts');
    const { peer } = await commandPeer(context, values);
    if ((await peer.definitions()).some((one) => one.name === values.name))
      throw usageError(`there is a collection ${values.name} already`, 'Choose another name.');
    const own = await peer.publicKey();
    const keyOf = (word: string): string => (word === 'me' ? own : bareDigits(word));
    let order = values.order === 'none' ? null : keyOf(values.order ?? 'me');
    if (values.machine !== undefined) {
      const { openAccount } = await import('../../client/machines/machines.ts');
      const node = await openClient(values, context);
      const keys = await ownKeys(await node.genesis(), values.keyFile, context);
      const account = await openAccount({ node, keys, signal: context.signal });
      order = `machine:${(await node.status()).network}:${hex(await account.locate(values.machine))}`;
    }
    const writers = values.writers.length === 0 ? null : values.writers.map(keyOf);
    const ids = (await peer.definitions()).map((one) => hex(collectionId(one)));
    // Check the keys here. The library accepts any definition, because an existing one cannot be
    // corrected.
    for (const one of [...(writers ?? []), order ?? ''].filter(isPublicKey)) checkHeldKey(one, ids);
    const terms = { name: values.name, algebra: values.algebra, writers, order, salt: '' };
    const { id, definition, status } = openDefined(peer, terms);
    await status();
    return printLines(context, { id, ...definition }, [`created ${values.name}, ${shortened(id)}`]);
  },
});

const collectionList = defineCommand({
  name: 'collection list',
  summary: 'List the collections of this peer, and its public key.',
  examples: [['anwansi collection list', 'Name, algebra and number of entries of each.']],
  options: local,
  run: async (context, values) => {
    const { peer, open } = await (await import('./peer.ts')).commandPeer(context, values);
    const collections = [];
    for (const definition of await peer.definitions()) {
      const { id, status } = await open(definition.name);
      collections.push({ id, ...definition, entries: (await status()).entries });
    }
    const publicKey = await peer.publicKey();
    return printLines(context, { publicKey, collections }, [
      `your key: ${publicKey}`,
      ...collections.map((one) => `${one.name}  ${one.algebra}  ${entriesText(one.entries)}`),
    ]);
  },
});

const collectionShow = defineCommand({
  name: 'collection show',
  summary: 'Show a collection’s settings, root, proved results and later writes.',
  examples: [['anwansi collection show readings --trust dev', 'Audits its receipts, offline.']],
  arguments: { name },
  options: {
    ...local,
    trust: trustOption,
    program: {
      kind: 'texts',
      placeholder: 'PROGRAM',
      describe: 'Programs whose results you accept. Default: the example programs.',
    },
  },
  run: async (context, values) => {
    const collection = await openNamed(context, values);
    const { provedSummary } = await import('./print-proof.ts');
    const { id, definition } = collection;
    const { root, entries, bytes } = await collection.status();
    const { document, lines } = await provedSummary(collection, values, context);
    return printLines(context, { id, ...definition, root, entries, bytes, ...document }, [
      `id       ${id}`,
      `algebra  ${definition.algebra}`,
      `writers  ${definition.writers?.join(' ') ?? 'any connected peer'}`,
      `order    ${definition.order ?? 'none'}`,
      `root     ${root}`,
      `entries  ${entries}, about ${bytes} bytes`,
      ...lines,
    ]);
  },
});

/**
 * Parses a value as JSON, or else treats it as a string. A value that starts like JSON but is invalid
 * is rejected, because it is more likely a mistake than a string.
 */
export function parseValue(text: string): unknown {
  const bare = (json: string): string => json.replace(/"(?:[^"\\]|\\.)*"/g, '');
  const fieldCountOf = (json: string): number => bare(json).split(':').length - 1;
  let value: unknown;
  let fieldCount: number;
  try {
    value = parseJson(text);
    fieldCount = fieldCountOf(JSON.stringify(value));
  } catch (error) {
    if (!/^\s*[[{"]/.test(text)) return text;
    throw usageError(
      `the value is not JSON: ${(error as Error).message}`,
      `Quote JSON for the shell. Write a string that begins like JSON as '"[x] text"'.`,
    );
  }
  const numbers = bare(text).match(/-?\d[\d.eE+-]*/g);
  const rounded = numbers?.find((source) => !isKept(source, Number(source)));
  if (rounded !== undefined)
    throw usageError(`${rounded} would be rounded`, `Write it as a string: "${rounded}" in JSON.`);
  if (fieldCountOf(text) > fieldCount)
    throw usageError('an object in the value has a duplicate field', 'Leave one of them out.');
  return value;
}

/** Whether a number keeps all the digits that the user typed. */
function isKept(source: string, number: number): boolean {
  if (/^-?\d+$/.test(source)) return Number.isSafeInteger(number);
  const digitsOf = (text: string): string =>
    text.replace(/e.*|\D/gi, '').replace(/^0+|(?<!0)0+$/g, '');
  return Number.isFinite(number) && digitsOf(source) === digitsOf(String(number));
}

const writing = (verb: 'put' | 'add', summary: string, example: readonly [string, string]) =>
  defineCommand({
    name: `collection ${verb}`,
    summary,
    examples: [example],
    arguments: {
      name,
      key,
      value: { kind: 'text', optional: true, describe: 'JSON, or a plain string.' },
    },
    options: {
      ...local,
      file: {
        kind: 'source',
        placeholder: 'FILE',
        describe: 'Store a file as a blob; the value is {"blob": ID}.',
      },
    },
    run: async (context, values) => {
      if ((values.value === undefined) === (values.file === undefined))
        throw usageError('expected either a VALUE or --file', 'Give one of them.');
      const collection = await openNamed(context, values);
      await collection[verb](
        values.key,
        values.file === undefined
          ? parseValue(values.value!)
          : { blob: await putBlob(collection, createReadStream(values.file)) },
      );
      return printLines(context, { key: values.key }, []);
    },
  });

const collectionRemove = defineCommand({
  name: 'collection remove',
  summary: 'Remove a key’s value.',
  examples: [['anwansi collection remove todos milk', 'Concurrent writes are kept.']],
  arguments: { name, key },
  options: local,
  run: async (context, values) => {
    const { replicator, remove } = await openNamed(context, values);
    const held = await replicator.read(values.key);
    await remove(values.key);
    if (held.every(({ value }) => value === null))
      context.output.warn(`${values.key} has no value here, so nothing was removed`);
    return printLines(context, { key: values.key }, []);
  },
});

const collectionGrant = defineCommand({
  name: 'collection grant',
  summary: 'Give a public key write access.',
  examples: [['anwansi collection grant votes 2f…', '`collection list` shows a peer its key.']],
  arguments: { name, key: { kind: 'text', describe: 'Public key.' } },
  options: local,
  run: async (context, values) => {
    const { definition, grant } = await openNamed(context, values);
    await grant(bareDigits(values.key));
    if (definition.writers === null)
      context.output.warn(`${values.name} has no writer list: any connected peer may write anyway`);
    return printLines(context, { key: values.key }, []);
  },
});

export async function writeBlob(
  context: Context,
  collection: Collection,
  blob: string,
  out: string,
  mode = 0o666,
): Promise<void> {
  await checkTarget(out);
  // Detect missing pieces before the file is overwritten.
  for await (const _ of streamBlob(collection, blob)) context.signal.throwIfAborted();
  await writeFile(out, streamBlob(collection, blob), { mode }).catch((cause: Error) => {
    throw 'syscall' in cause ? unwritable(out, systemReason(cause), cause) : cause;
  });
}

const collectionGet = defineCommand({
  name: 'collection get',
  summary: 'Print the current, unproved value of one key or all keys, or run a program on them.',
  examples: [
    ['anwansi collection get todos milk', 'One value, as JSON.'],
    ['anwansi collection get todos', 'A line for each key.'],
    ['anwansi collection get readings --program mean', 'Computed here, and not proved.'],
  ],
  arguments: { name, key: { ...key, optional: true } },
  options: {
    ...local,
    out: { kind: 'target', placeholder: 'FILE', describe: 'File for the blob under the key.' },
    program: { kind: 'text', placeholder: 'PROGRAM', describe: 'Run it over all values.' },
    params: { kind: 'text', placeholder: 'JSON', describe: 'Its parameters.' },
  },
  run: async (context, values) => {
    const { key, out, program, params } = values;
    if (key === undefined ? out !== undefined : program !== undefined)
      throw usageError('--out needs a KEY, and --program takes none', 'Leave one of them out.');
    if (params !== undefined && program === undefined)
      throw usageError('--params needs --program', 'Add --program, or leave --params out.');
    const collection = await openNamed(context, values);
    if (program !== undefined) {
      const result = await (await import('./print-proof.ts')).guessed(
        collection,
        program,
        params,
        context,
      );
      return printLines(context, { result, final: false }, result.split('\n'));
    }
    if (key === undefined) {
      const all = [];
      for await (const [key, { value }] of collection.entries())
        all.push({ key, value: asJson(value) });
      const lines = all.map((one) => `${one.key}  ${JSON.stringify(one.value)}`);
      return printLines(context, { values: all, final: false }, lines);
    }
    const guess = await collection.get(key);
    if (guess === undefined) throw catalogued('COLLECTION_NO_VALUE', `${key} has no value`);
    const document = { key, ...guess, value: asJson(guess.value) };
    if (out === undefined) return printLines(context, document, [shownValue(guess.value)]);
    const { blob } = Object(guess.value);
    if (typeof blob !== 'string') throw catalogued('COLLECTION_NO_VALUE', `${key} has no blob`);
    await writeBlob(context, collection, blob, out);
    return printLines(context, document, []);
  },
});

const collectionWatch = defineCommand({
  name: 'collection watch',
  summary: 'Print changes of a collection, and who else holds it, until you stop it.',
  examples: [['anwansi collection watch todos --peer ws://127.0.0.1:26924', 'Stays connected.']],
  arguments: { name },
  options: { ...local, peer: peerOption },
  stopMsMax: 5_000,
  run: async (context, values) => {
    const { output, signal } = context;
    const { commandPeer, noteStatus } = await import('./peer.ts');
    const collection = await (await commandPeer(context, values, true)).open(values.name);
    const shown = new Map<string, string>();
    const show = (key: string, value: unknown): void => {
      const text = value === undefined ? undefined : shownValue(value);
      if (shown.get(key) === text) return;
      if (text === undefined) shown.delete(key);
      else shown.set(key, text);
      const event = text === undefined ? { key, removed: true } : { key, value: asJson(value) };
      output.event(event, withoutControls(`${key}  ${text ?? 'removed'}`));
    };
    const refresh = async (keys: readonly string[] | null): Promise<void> => {
      const rest = new Set(keys ?? shown.keys());
      if (keys === null)
        for await (const [key, { value }] of collection.entries()) {
          rest.delete(key);
          show(key, value);
        }
      for (const key of rest) show(key, (await collection.get(key))?.value);
    };
    if (values.peer !== undefined) noteStatus(collection, context);
    collection.watch(refresh);
    await refresh(null);
    await fired(signal);
  },
});

const collectionSync = defineCommand({
  name: 'collection sync',
  summary: 'Exchange entries with another peer until both are in sync.',
  examples: [
    ['anwansi collection sync todos --peer ws://127.0.0.1:26924', 'Joins it if it is new here.'],
    ['anwansi collection sync todos --peer /media/stick', 'Sync through a removable drive.'],
  ],
  arguments: { name },
  options: { ...local, peer: peerOption },
  run: async (context, values) => {
    if (values.peer === undefined) throw usageError('missing --peer', 'Add --peer ws://HOST:PORT.');
    const { open, exchange } = await (await import('./peer.ts')).commandPeer(context, values);
    const collection = await open(values.name);
    await exchange(collection);
    const { root, entries } = await collection.status();
    return printLines(context, { root, entries }, ['in sync']);
  },
});

const collectionServe = defineCommand({
  name: 'collection serve',
  summary: 'Serve all collections of this peer over WebSockets, until you stop it.',
  examples: [
    ['anwansi collection serve', 'For programs and web pages on this computer.'],
    [
      'anwansi collection serve --host 0.0.0.0 --token-file token',
      'For peers that have the token.',
    ],
  ],
  options: {
    ...local,
    host: { kind: 'text', placeholder: 'HOST', describe: `Address. Default: ${defaultHost}.` },
    port: {
      kind: 'integer',
      placeholder: 'PORT',
      min: 0,
      max: 65_535,
      describe: `Default: ${defaultPorts.collections}.`,
    },
    peer: { kind: 'texts', placeholder: 'URL', describe: 'Other servers to stay connected to.' },
    gossip: {
      kind: 'texts',
      placeholder: 'URL',
      describe: 'Servers to gossip with; one is picked at random every second.',
    },
    tokenFile: {
      kind: 'source',
      placeholder: 'FILE',
      describe:
        'File with the token that peers need; required on non-loopback addresses and behind a proxy.',
    },
    origin: {
      kind: 'texts',
      placeholder: 'URL',
      describe: 'Sites whose pages may connect without a token, from a browser on this computer.',
    },
    memoryMax: {
      kind: 'integer',
      placeholder: 'BYTES',
      parse: byteCount,
      min: peerMemoryBytesMin,
      max: Number.MAX_SAFE_INTEGER,
      describe: 'Memory cap for replication, at least 32 MiB. Default: no cap.',
    },
  },
  stopMsMax: 10_000,
  isServer: true,
  run: async (
    context,
    { dataDir, host, port, peer: peers, gossip, tokenFile, origin: origins, memoryMax },
  ) => {
    const { serveStore, storeOfDataDirectory } = await import('../../extras/collections/host.ts');
    const { warnOf } = await import('./peer.ts');
    const token = tokenFile === undefined ? undefined : await readTokenFile(tokenFile);
    const store = storeOfDataDirectory(await operatorPaths(dataDirectory(context, dataDir)));
    const warn = warnOf(context);
    const { url, close } = await serveStore(store, {
      host,
      port,
      peers,
      gossip,
      token,
      allowHttpToken: allowsHttpToken(context),
      origins,
      memoryMax,
      warn,
    });
    context.onExit(close);
    context.output.event({ event: 'ready', url }, `serving at ${url}`);
    await fired(context.signal);
  },
});

export const collectionCommands = [
  collectionNew,
  collectionList,
  collectionShow,
  writing('put', 'Set a key’s value, replacing the values that this peer has seen.', [
    `anwansi collection put todos milk '{"done":false}'`,
    'Works offline.',
  ]),
  writing('add', 'Merge a value into your contribution to a key.', [
    'anwansi collection add votes yes 1',
    'Increment a counter (algebra sum).',
  ]),
  collectionRemove,
  collectionGet,
  collectionGrant,
  collectionWatch,
  collectionSync,
  collectionServe,
];
