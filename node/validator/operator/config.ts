/** The settings of a node. Flags override environment variables, which override the file and the defaults. */

import { existsSync } from 'node:fs';
import { isIP } from 'node:net';
import { dirname, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { parse, TomlError } from 'smol-toml';
import { z } from 'zod';
import {
  isValidatorName,
  isValidatorUrl,
  validatorNameLengthMax,
} from '../../../protocol/account/validator-name.ts';
import {
  defaultHost,
  defaultPorts,
  defaultScrubIntervalMs,
  peerMemoryBytesMin,
  sandboxCountMax,
} from '../../base/defaults.ts';
import { readBounded } from '../../base/files.ts';
import type { OperatorPaths } from '../../base/paths.ts';
import { savedText } from '../../base/saved-text.ts';
import { nearestWord } from '../../base/text.ts';
import { type StoreSettings, seatStoresSchema } from '../../object-store/allowed.ts';
import { originsSchema } from '../api/origins.ts';
import { OperatorError } from './error.ts';

/** A port; 0 selects a free one. */
const port = z.int().min(0).max(65_535);
const shortString = z.string().min(1).max(1_024);
export const fleetUrl = shortString.refine(
  (url) => /^tls:\/\/[^/@?#]+$/.test(url) && URL.canParse(url),
  'expected tls://HOST:PORT',
);

/**
 * All settings with their defaults and descriptions; help and templates are generated from this.
 */
export const configSchema = z.strictObject({
  network: z.strictObject({
    listen: z
      .array(shortString)
      .min(1)
      .max(16)
      .default([`/ip4/0.0.0.0/tcp/${defaultPorts.peers}`])
      .describe(
        'Addresses to listen on for peers: multiaddrs, or ADDRESS:PORT. Port 0 selects a free one.',
      ),
    announce: z
      .array(
        shortString.refine(
          isAnnounceable,
          'expected the IP:PORT that peers can dial, such as 203.0.113.7:26920; host names ' +
            'work only with --peer',
        ),
      )
      .max(8)
      .default([])
      .describe(
        'Public addresses (IP:PORT) to advertise to peers, for example behind port forwarding.',
      ),
    peers: z
      .array(shortString)
      .max(256)
      .default([])
      .describe(
        'Peers to connect to, preferably with /p2p/ID. The node finds the others through them.',
      ),
    discover: z.boolean().default(true).describe('Whether to search for more peers.'),
    guests: z
      .array(
        z
          .string()
          .regex(
            /^12D3KooW[1-9A-HJ-NP-Za-km-z]{44}$/,
            'expected a peer id, as `node init` prints it',
          ),
      )
      .max(256)
      .default([])
      .describe('In a closed network: peer ids that may connect to this node, and read all data.'),
    refuse: z
      .array(
        z
          .string()
          .toLowerCase()
          .regex(/^[0-9a-f]{64}$/, 'expected a public key of 64 hexadecimal digits'),
      )
      .max(1_024)
      .default([])
      .describe(
        'In a closed network: public keys of seats, or of their owners, that may not connect.',
      ),
    attest_for: z
      .preprocess(
        (given) => (typeof given === 'string' ? given.split(/[\s,]+/).filter(Boolean) : given),
        z
          .array(
            z
              .string()
              .toLowerCase()
              .regex(/^([0-9a-f]{64}|anybody)$/, 'expected "anybody", or public keys of accounts'),
          )
          .max(1_024),
      )
      .optional()
      .describe(
        'Accounts for which this validator signs results for contracts, or "anybody". Default: none.',
      ),
    validator_name: z
      .string()
      .refine(
        isValidatorName,
        `expected up to ${validatorNameLengthMax} letters, digits, single spaces and . , & ' ( ) + / -`,
      )
      .optional()
      .describe('Public name of this validator, such as Acme Bank.'),
    validator_url: z
      .string()
      .refine(
        isValidatorUrl,
        'expected https://HOST or https://HOST/PATH, with the host in lower case',
      )
      .optional()
      .describe('Web page that is shown with that name.'),
  }),
  api: z.strictObject({
    host: z
      .string()
      .min(1)
      .max(255)
      .default(defaultHost)
      .describe('Address on which the HTTP API listens.'),
    port: port.default(defaultPorts.api).describe('Port of the HTTP API.'),
    allow_remote: z
      .boolean()
      .default(false)
      .describe(
        'Allow API access from other computers or through a proxy. Requests then need the token.',
      ),
    allowed_hosts: z
      .array(shortString)
      .max(64)
      .default([])
      .describe(
        'Host names for the API, in addition to its address. If any are set, requests need the token.',
      ),
    token_file: shortString
      .optional()
      .describe('File with the API token. Default with remote access: the node’s api-token file.'),
    open_to_read: z
      .boolean()
      .default(false)
      .describe('Allow reading without a token, for a public explorer. This includes job results.'),
    origins: originsSchema
      .default([])
      .describe(
        'Web origins whose pages may call the API, such as https://wallet.example.com. Without a token they can only read, and only if reads need no token.',
      ),
  }),
  metrics: z.strictObject({
    port: port.default(defaultPorts.metrics).describe('Port of the metrics, on loopback.'),
    accounts: z
      .array(
        z
          .string()
          .regex(
            /^[\w.-]{1,64}=[0-9a-f]{64}$/,
            'expected NAME=KEY, with a public key of 64 hexadecimal digits in lower case',
          ),
      )
      .max(64)
      .refine(
        (all) => new Set(all.map((one) => one.split('=')[0])).size === all.length,
        'expected a different name for each account',
      )
      .default([])
      .describe('Accounts whose balances the metrics show, each as NAME=KEY.'),
  }),
  collections: z.strictObject({
    serve: z
      .boolean()
      .default(false)
      .describe('Whether the node also replicates the collections of its data directory.'),
    host: shortString
      .default(defaultHost)
      .describe('Address to listen on for collection peers (WebSocket).'),
    port: port.default(defaultPorts.collections).describe('Port for collection peers.'),
    token_file: shortString
      .optional()
      .describe('File with the token that peers need; required on non-loopback addresses.'),
    peers: z.array(shortString).max(64).default([]).describe('URLs of peers to stay connected to.'),
    gossip: z
      .array(shortString)
      .max(1_024)
      .default([])
      .describe('URLs of servers to gossip with; one is picked at random every second.'),
    allow_http_token: z
      .boolean()
      .default(false)
      .describe('Allow a token in a ws: URL of another computer. Only for a private network.'),
    memory_max_bytes: z
      .int()
      .min(peerMemoryBytesMin)
      .optional()
      .describe('Memory cap for replicating collections, in bytes.'),
  }),
  blobs: z.strictObject({
    quota_bytes: z
      .int()
      .min(64 * 1024 * 1024)
      .max(Number.MAX_SAFE_INTEGER)
      .default(16 * 1024 * 1024 * 1024)
      .describe('Disk space for programs, items and results, in bytes.'),
    keep_days: z
      .number()
      .min(0.0001)
      .max(36_500)
      .optional()
      .describe(
        'Delete the data of a job this many days after it ends. Default: 1 if the genesis is closed, otherwise no limit.',
      ),
    page_scrub_seconds: z
      .int()
      .min(1)
      .max(14 * 24 * 3_600)
      .default(defaultScrubIntervalMs / 1_000)
      .describe('Pause between two checks of all table pages on this disk, in seconds.'),
  }),
  history: z.strictObject({
    keep_days: z
      .number()
      .min(0.001)
      .max(36_500)
      .optional()
      .describe('Delete blocks and jobs after this many days. Default: keep everything.'),
    snapshots: z
      .boolean()
      .default(true)
      .describe(
        'Whether a node that is far behind skips to a snapshot, which leaves a gap in its history. With false, and without keep_days, the node is an archive, and also keeps the history of all tables.',
      ),
  }),
  sandboxes: z.strictObject({
    count: z
      .int()
      .min(1)
      .max(sandboxCountMax)
      .optional()
      .describe(
        'Number of sandboxes that run transactions at once, and the same for jobs. Default: the number of cores.',
      ),
  }),
  fleet: z.strictObject({
    url: fleetUrl.optional().describe('NATS server of a fleet of workers, as tls://HOST:PORT.'),
    credentials_file: shortString.optional().describe('File with the validator’s NATS password.'),
    ca_file: shortString
      .optional()
      .describe('Certificate to trust for that server. Default: those of the system.'),
    lease_ms: z
      .int()
      .min(500)
      .max(600_000)
      .default(10_000)
      .describe('Milliseconds after which the tasks of a silent worker go to others.'),
    attempts: z
      .int()
      .min(1)
      .max(16)
      .default(3)
      .describe('Maximum number of workers that attempt a task.'),
    recheck: z.number().min(0).max(1).default(0.02).describe('Share of tasks that are run twice.'),
    local: z.boolean().default(true).describe('Whether the node itself runs subtasks too.'),
  }),
  log: z.strictObject({
    level: z
      .preprocess(
        (level) => (typeof level === 'string' ? level.toLowerCase() : level),
        z.enum(['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent']),
      )
      .default('info')
      .describe('Minimum log level.'),
  }),
});
export type Config = z.infer<typeof configSchema> & {
  /** The `[[stores]]` tables, which can be set only in a file. Their paths are absolute. */
  readonly stores?: readonly StoreSettings[];
};

/** Where a value comes from: `--api-port`, `ANWANSI_API_PORT`, a file, or `default`. */
export type Origins = ReadonlyMap<string, string>;

export type ResolvedConfig = {
  readonly config: Config;
  readonly origins: Origins;
  /** Warnings about ignored settings. */
  readonly warnings: readonly string[];
  readonly file: string;
  /** Whether the file is missing, or has nothing but comments. */
  readonly isFileEmpty: boolean;
};

export type ConfigSources = {
  /** Values of flags by key; undefined if a flag was not given. */
  readonly flags: Readonly<Record<string, unknown>>;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly file: string;
  /** Whether the file was given explicitly, in which case it must exist. */
  readonly fileGiven: boolean;
};

/** A setting as shown in the help and in the file template. */
export type Setting = {
  readonly key: string;
  readonly variable: string;
  readonly describe: string;
  /** Undefined if the setting has no default. */
  readonly default: unknown;
  readonly kind: 'text' | 'number' | 'boolean' | 'list';
};

/** All settings, in the order of the schema. */
export const settings: readonly Setting[] = Object.entries(configSchema.shape).flatMap(
  ([section, { shape }]) =>
    Object.entries<z.ZodType>(shape).map(([name, schema]) =>
      settingOf(`${section}.${name}`, schema),
    ),
);

/** Environment variables that are not settings. */
const otherVariables = [
  'ANWANSI_ALLOW_HTTP_TOKEN',
  'ANWANSI_API',
  'ANWANSI_KEY_FILE',
  'ANWANSI_TRUST',
  'ANWANSI_DATA_DIR',
  'ANWANSI_DEBUG',
  'ANWANSI_LONG',
  'ANWANSI_TOKEN_FILE',
];

/** Resolves all settings. @throws OperatorError `CONFIG_…` */
export async function settleConfig(sources: ConfigSources): Promise<ResolvedConfig> {
  const { flags, environment, file, fileGiven } = sources;
  const tables = await readToml(file);
  if (tables === null && fileGiven)
    throw new OperatorError({ code: 'CONFIG_UNREADABLE', file, reason: 'there is no such file' });
  const fromFile = knownValues(tables ?? {}, [...settings.map(({ key }) => key), 'stores'], file);
  const origins = new Map<string, string>();
  const warnings = [...misspelledVariables(environment)];
  const chosen: Record<string, Record<string, unknown>> = {};
  for (const setting of settings) {
    const { key, kind } = setting;
    const [section, name] = key.split('.') as [string, string];
    const table = (chosen[section] ??= {});
    // An environment file with Windows line endings leaves a carriage return in each value.
    const variable = environment[setting.variable]?.trim();
    if (flags[key] !== undefined) {
      table[name] = flags[key];
      origins.set(key, flagOf(key));
    } else if (variable !== undefined && variable !== '') {
      table[name] = parseVariable(variable, kind);
      origins.set(key, setting.variable);
    } else if (fromFile.has(key)) {
      table[name] = name.endsWith('_file')
        ? locate(name, fromFile.get(key), file)
        : fromFile.get(key);
      origins.set(key, file);
    } else origins.set(key, 'default');
    const origin = origins.get(key);
    if (fromFile.has(key) && origin !== file && !isDeepStrictEqual(table[name], fromFile.get(key)))
      warnings.push(`${key} in ${file} is overridden by ${origin}`);
  }
  const read = configSchema.safeParse(chosen);
  if (!read.success) throw refusal(read.error, origins);
  const stores = fromFile.has('stores') ? { stores: storesOf(fromFile.get('stores'), file) } : {};
  const config = { ...withMultiaddrs(read.data), ...stores };
  checkRemote(config, origins);
  return { config, origins, warnings, file, isFileEmpty: Object.keys(tables ?? {}).length === 0 };
}

/**
 * Finds a relative path next to the settings. A token in the current folder comes first, and a fleet's
 * file that is missing is looked up later, next to the default settings.
 */
function locate(name: string, path: unknown, settingsFile: string): unknown {
  if (typeof path !== 'string' || path === '') return path;
  const nearby = resolve(dirname(settingsFile), path);
  if (name === 'token_file') return existsSync(path) ? path : nearby;
  return existsSync(nearby) ? nearby : path;
}

/** Validates the `[[stores]]` tables of a file. @throws OperatorError `CONFIG_VALUE` */
export function storesOf(
  tables: unknown,
  file: string,
  schema: z.ZodType<readonly StoreSettings[]> = seatStoresSchema,
): readonly StoreSettings[] {
  const read = schema.safeParse(tables);
  if (!read.success) {
    const { path, message: reason } = read.error.issues[0]!;
    const [at, name] = path;
    const key = `stores${at === undefined ? '' : `[${String(at)}]`}${name ? `.${String(name)}` : ''}`;
    throw new OperatorError({ code: 'CONFIG_VALUE', key, origin: file, reason });
  }
  return read.data.map(({ credentials_file: keys, ...rest }) =>
    keys === undefined ? rest : { ...rest, credentials_file: resolve(dirname(file), keys) },
  );
}

/** The text of a fresh config.toml: every setting, as a comment with its default. */
export function configTemplate(): string {
  const lines = ['# Settings of an anwansi node. Flags and ANWANSI_* variables take precedence.'];
  let section = '';
  for (const { key, variable, describe, default: value } of settings) {
    const [here, name] = key.split('.') as [string, string];
    if (here !== section) lines.push('', `[${here}]`);
    section = here;
    lines.push(`# ${describe} (${variable})`);
    lines.push(value === undefined ? `# ${name} = ""` : `# ${name} = ${JSON.stringify(value)}`);
  }
  lines.push(
    '',
    '# Object stores that jobs may read, each as [[stores]]: docs/reference/stores.md',
  );
  return `${lines.join('\n')}\n`;
}

/** Converts `10.0.0.7:26920`, `[::1]:26920` or `host.example:26920` to a multiaddr. */
export function multiaddrOf(text: string): string {
  const [, six, four, name, at] =
    /^(?:\[([0-9a-fA-F:.]+)\]|(\d+(?:\.\d+){3})|([\w-]+(?:\.[\w-]+)*)):(\d{1,5})$/.exec(text) ?? [];
  if (six !== undefined) return `/ip6/${six}/tcp/${at}`;
  if (four !== undefined) return `/ip4/${four}/tcp/${at}`;
  return name === undefined ? text : `/dns/${name}/tcp/${at}`;
}

function isAnnounceable(text: string): boolean {
  const [, version, host = '', port] =
    /^\/ip([46])\/([^/]+)\/tcp\/([1-9]\d{0,4})$/.exec(multiaddrOf(text)) ?? [];
  return isIP(host) === Number(version) && /[^0.:]/.test(host) && Number(port) <= 65_535;
}

/** The flag for a setting, such as `--api-port` for `api.port`. `network` settings omit the prefix. */
export function flagOf(key: string): string {
  return `--${key.replace('network.', '').replace('peers', 'peer').replace(/[._]/g, '-')}`;
}

function withMultiaddrs(config: Config): Config {
  const { listen, announce, peers } = config.network;
  const network = {
    ...config.network,
    listen: listen.map(multiaddrOf),
    announce: announce.map(multiaddrOf),
    peers: peers.map(multiaddrOf),
  };
  return { ...config, network };
}

/** Refuses an API address that other computers can reach, unless `allow_remote` is set. */
function checkRemote({ api }: Config, origins: Origins): void {
  if (api.allow_remote || /^(127(\.\d+){3}|::1|\[::1\]|localhost)$/.test(api.host)) return;
  const origin = origins.get('api.host')!;
  const reason = `${api.host} is reachable from other computers; set api.allow_remote = true to allow that`;
  throw new OperatorError({ code: 'CONFIG_VALUE', key: 'api.host', origin, reason });
}

/** The file with the token that the API requires; null if the API is only for this computer. */
export function tokenFileOf(
  api: Config['api'],
  { apiToken }: OperatorPaths,
  isClosed = false,
): string | null {
  // Any address but loopback needs `allow_remote`.
  const isReachable = api.allow_remote || api.allowed_hosts.length > 0;
  return api.token_file ?? (isReachable || isClosed ? apiToken : null);
}

function settingOf(key: string, schema: z.ZodType): Setting {
  const wrapped = schema instanceof z.ZodDefault || schema instanceof z.ZodOptional;
  const inner = wrapped ? schema.unwrap() : schema;
  const value = schema instanceof z.ZodDefault ? schema.parse(undefined) : undefined;
  const kind =
    inner instanceof z.ZodArray
      ? 'list'
      : inner instanceof z.ZodBoolean
        ? 'boolean'
        : inner instanceof z.ZodNumber
          ? 'number'
          : 'text';
  const variable = `ANWANSI_${key.replace('.', '_').toUpperCase()}`;
  return { key, variable, describe: schema.description ?? '', default: value, kind };
}

/** Parses an environment variable. Invalid values are passed on for the schema to reject. */
function parseVariable(text: string, kind: Setting['kind']): unknown {
  switch (kind) {
    case 'list':
      return text
        .split(',')
        .map((one) => one.trim())
        .filter((one) => one !== '');
    case 'boolean':
      return /^(true|false)$/i.test(text) ? text.toLowerCase() === 'true' : text;
    case 'number':
      return /^\d{1,16}(\.\d+)?$/.test(text) ? Number(text) : text;
    case 'text':
      return text;
  }
}

function refusal(error: z.ZodError, origins: Origins): OperatorError {
  const { path, message } = error.issues[0]!;
  const key = path.slice(0, 2).join('.');
  const origin = origins.get(key) ?? 'default';
  return new OperatorError({ code: 'CONFIG_VALUE', key, origin, reason: message });
}

function misspelledVariables(environment: ConfigSources['environment']): readonly string[] {
  const known = [...settings.map(({ variable }) => variable), ...otherVariables];
  return Object.keys(environment)
    .filter((name) => name.startsWith('ANWANSI_') && !known.includes(name))
    .flatMap((name) => {
      const meant = nearestWord(name, known);
      return meant === null ? [] : [`${name} is not a setting; did you mean ${meant}?`];
    });
}

// Reads a settings file in TOML and refuses unknown settings.

const fileBytesMax = 256 * 1024;
const depthMax = 16;

/** The unvalidated content of a file. */
export type Tables = Readonly<Record<string, unknown>>;

/** Reads a file; null if there is none. @throws OperatorError `CONFIG_UNREADABLE`, `CONFIG_SYNTAX` */
export async function readToml(file: string): Promise<Tables | null> {
  const bytes = await readBounded(file, fileBytesMax);
  if (bytes === null) return null;
  const unreadable = (reason: string): never => {
    throw new OperatorError({ code: 'CONFIG_UNREADABLE', file, reason });
  };
  if (bytes === 'too-long') return unreadable(`it has more than ${fileBytesMax} bytes`);
  return parseToml(
    savedText(bytes) ?? unreadable('it is not UTF-8 or UTF-16: save it as UTF-8'),
    file,
  );
}

/** Parses a TOML string. @throws OperatorError `CONFIG_SYNTAX` */
export function parseToml(text: string, file: string): Tables {
  try {
    return parse(text, { unsafeKeyBehaviour: 'throw', maxDepth: depthMax });
  } catch (cause) {
    if (!(cause instanceof TomlError)) throw cause;
    const { line, column } = cause;
    // Keep only the first line; the library uses the others to show the position.
    const reason = cause.message.split('\n')[0]!.replace('Invalid TOML document: ', '');
    throw new OperatorError({ code: 'CONFIG_SYNTAX', file, line, column, reason }, cause);
  }
}

/**
 * The values in a file, keyed by dotted path (`api.port`). Every path must be in `known`.
 * @throws OperatorError `CONFIG_UNKNOWN_KEY`
 */
export function knownValues(
  tables: Tables,
  known: readonly string[],
  file: string,
): ReadonlyMap<string, unknown> {
  const sections = new Set(known.flatMap((key) => (key.includes('.') ? [key.split('.')[0]!] : [])));
  const values = new Map<string, unknown>();
  const refuse = (key: string): never => {
    const bare = known.find((one) => one.split('.').at(-1) === key.split('.').at(-1));
    const meant = nearestWord(key, known) ?? bare ?? nearestWord(key, [...sections]);
    throw new OperatorError({ code: 'CONFIG_UNKNOWN_KEY', file, key, meant });
  };
  for (const [name, value] of Object.entries(tables)) {
    if (!sections.has(name)) {
      if (!known.includes(name)) refuse(name);
      values.set(name, value);
    } else if (isTable(value)) {
      for (const [key, inner] of Object.entries(value)) {
        const path = `${name}.${key}`;
        if (!known.includes(path)) refuse(path);
        values.set(path, inner);
      }
    } else {
      const reason = `it is a table of settings: write [${name}] above them`;
      throw new OperatorError({ code: 'CONFIG_VALUE', key: name, origin: file, reason });
    }
  }
  return values;
}

function isTable(value: unknown): value is Tables {
  return Object.prototype.toString.call(value) === '[object Object]';
}
