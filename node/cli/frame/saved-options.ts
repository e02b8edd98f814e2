/** Fills in the node, key, trust file and SQL dialect from environment variables or the user's client.toml. */
import { existsSync } from 'node:fs';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import type { Context } from './context.ts';
import { usageError } from './error.ts';

/** The name of each option in the file. Its variable is that name in capitals, after `ANWANSI_`. */
const settingNames = {
  api: 'api',
  tokenFile: 'token_file',
  keyFile: 'key_file',
  trust: 'trust',
  dialect: 'dialect',
} as const;
export type SavedName = keyof typeof settingNames;

export type SavedOption = {
  readonly name: SavedName;
  readonly value: string;
  readonly origin: string;
};

type Declared = Readonly<Record<string, { readonly kind: string }>>;
type Given = Readonly<Record<string, unknown>>;

/** The options with which a job asks for a temporary network, or for none. */
const localOptions = ['nodes', 'faulty', 'fault', 'seed', 'rules', 'local', 'explain'];

/**
 * The saved values of the options that a command has, and that its command line omits.
 * @param ignored - Options whose absence has a meaning for this command line.
 * @throws CliError USAGE; OperatorError `CONFIG_…`
 */
export async function savedOptions(
  declared: Declared,
  given: Given,
  ignored: readonly SavedName[],
  context: Context,
): Promise<readonly SavedOption[]> {
  const isJob = 'nodes' in declared;
  // Even a local query fetches and verifies the tables of the network.
  const needsNode = [given.table]
    .flat()
    .some((one) => typeof one === 'string' && !one.includes('='));
  const isLocal =
    isJob &&
    !needsNode &&
    localOptions.some((name) => given[name] !== undefined && given[name] !== false);
  const wanted = (Object.keys(settingNames) as SavedName[]).filter(
    // An output file, such as the key that `account new` creates, is never filled in.
    (name) =>
      ['text', 'source'].includes(declared[name]?.kind ?? '') &&
      given[name] === undefined &&
      (!isLocal || name === 'dialect') &&
      !ignored.includes(name),
  );
  if (wanted.length === 0) return [];
  const found = [...fromEnvironment(context), ...(await fromFile(context))];
  const saved = wanted.flatMap((name) => found.find((one) => one.name === name) ?? []);
  const savedApi = saved.find(({ name }) => name === 'api');
  const api = given.api ?? savedApi?.value;
  return saved.filter(({ name, value, origin }) => {
    if (name === 'dialect') return true;
    if (name === 'api') return value !== 'embedded' || isJob;
    if (api === 'embedded' && (isJob || given.api !== undefined)) return false;
    // A saved token is sent only to the node that was saved with it.
    if (name === 'tokenFile') return origin === savedApi?.origin;
    if (name === 'keyFile') return given.account === undefined;
    // A job that finds no node starts a development network, which takes no --trust.
    return !(isJob && !needsNode && api === undefined && value === 'dev');
  });
}

/** A `--key-file` with this prefix names a key in `ssh-agent`, and is not a path. */
export const agentPrefix = 'ssh-agent:';

export function namesAgentKey(option: string, value: unknown): boolean {
  return option === 'keyFile' && typeof value === 'string' && value.startsWith(agentPrefix);
}

function isPath(name: SavedName, value: string): boolean {
  if (namesAgentKey(name, value)) return false;
  return name !== 'api' && name !== 'dialect' && !(name === 'trust' && value === 'dev');
}

const settings = Object.entries(settingNames) as [SavedName, string][];

function fromEnvironment({ environment, resolvePath }: Context): readonly SavedOption[] {
  return settings.flatMap(([name, setting]) => {
    const origin = `ANWANSI_${setting.toUpperCase()}`;
    const value = environment[origin]?.trim();
    return value ? [{ name, origin, value: isPath(name, value) ? resolvePath(value) : value }] : [];
  });
}

/** The file is never looked for in the current directory, where a download could set whom we trust. */
async function fromFile({ environment }: Context): Promise<readonly SavedOption[]> {
  const home = environment.HOME ?? environment.USERPROFILE ?? '';
  const file = join(environment.XDG_CONFIG_HOME || join(home, '.config'), 'anwansi', 'client.toml');
  if (!isAbsolute(file) || !existsSync(file)) return [];
  const { knownValues, readToml } = await import('../../validator/operator/config.ts');
  const values = knownValues((await readToml(file)) ?? {}, Object.values(settingNames), file);
  return settings.flatMap(([name, setting]) => {
    const value = values.get(setting);
    if (value === undefined) return [];
    if (typeof value !== 'string' || value === '')
      throw usageError(
        `${file}: ${setting} must be a non-empty string`,
        `Write it as ${setting} = "…", or remove the line.`,
      );
    const path = resolve(
      dirname(file),
      value.replace(/^~(?=[/\\])/, () => home),
    );
    return [{ name, origin: file, value: isPath(name, value) ? path : value }];
  });
}
