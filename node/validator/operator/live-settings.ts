/** Applies changes of the operator's files to a running node, and reports those that have no effect. */
import { existsSync } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Finding } from '../../api-schema/schemas.ts';
import type { OperatorPaths } from '../../base/paths.ts';
import { readTokenFile } from '../api/token-file.ts';
import type { Membership } from '../runtime/members.ts';
import { memberLists } from './closed-network.ts';
import { type Config, type ResolvedConfig, tokenFileOf } from './config.ts';
import { makeKey } from './keys.ts';
import { type Log, reasonText } from './log.ts';

const pollMs = 500;
const liveKeys: readonly string[] = ['network.guests', 'network.refuse'];

export type LiveSettingsDeps = {
  readonly config: Config;
  /** Resolves the settings again, from the sources of `config`. */
  readonly reread?: (() => Promise<ResolvedConfig>) | undefined;
  readonly paths: OperatorPaths;
  readonly gate: Membership | null;
  readonly log: Log;
};

export type LiveSettings = {
  /** Whether the API needs a token. This does not change until the next start. */
  readonly needsToken: boolean;
  /** The token in the node's file. Null while that is unusable, so that an old token stops working. */
  readonly token: () => string | null;
  readonly findings: () => readonly Finding[];
  /** Reads the files now. New settings apply when two reads agree. */
  readonly refresh: () => Promise<void>;
  readonly stop: () => void;
};

/** @throws ApiServerError API_TOKEN_FILE */
export async function watchSettings(deps: LiveSettingsDeps): Promise<LiveSettings> {
  const { config: started, reread, paths, gate, log } = deps;
  const tokenFile = tokenFileOf(started.api, paths, gate !== null);
  const readToken = async (): Promise<string | null> => {
    // A data directory that was restored from its keys has no token yet.
    if (tokenFile === paths.apiToken && !existsSync(tokenFile)) await makeKey(tokenFile);
    return tokenFile === null ? null : readTokenFile(tokenFile);
  };
  const { collections, fleet } = started;
  const readOnce = new Map<string, number | undefined>();
  const fleetFiles = [fleet.credentials_file, fleet.ca_file].map(
    (file) => file && resolve(dirname(paths.config), file),
  );
  for (const file of [collections.token_file, ...fleetFiles])
    if (file !== undefined) readOnce.set(file, await modifiedMs(file));
  let token = await readToken();
  let config = started;
  let lastRead: Config | undefined;
  let findings: readonly Finding[] = [];

  const refresh = async (): Promise<void> => {
    const found: Finding[] = [];
    const report = (cause: string, consequence: string, remedy: string): void =>
      void found.push({ name: 'settings', state: 'warning', cause, consequence, remedy });
    const unusable = (consequence: string) => (reason: unknown) => {
      report(reasonText(reason), consequence, 'Correct the file.');
      return null;
    };
    const keepsOld = unusable('The node keeps its earlier settings.');
    const noEffect = 'What you wrote there has no effect.';
    const settled = await reread?.().catch(keepsOld);
    const ignored = [...paths.ignored()];
    if (settled && (await hasOtherSettings(paths.config, settled.file)))
      ignored.push([paths.config, settled.file]);
    for (const [file, used] of ignored)
      report(
        `${file} is ignored, because the node reads ${used}`,
        noEffect,
        'Keep one of the two.',
      );
    // A file that is being saved or moved must not lift a refusal.
    const isGone =
      settled?.isFileEmpty && config.network.refuse.length > settled.config.network.refuse.length;
    if (isGone)
      report(
        'the settings file is missing or empty',
        'The node keeps its earlier settings.',
        'Restore the file.',
      );
    else if (settled && isDeepStrictEqual(settled.config, lastRead)) config = settled.config;
    lastRead = settled?.config;
    for (const warning of settled?.warnings ?? [])
      report(warning, noEffect, 'Remove or correct it.');
    const waiting = changedKeys(started, config).filter((key) => !liveKeys.includes(key));
    for (const [file, timeMs] of readOnce)
      if ((await modifiedMs(file)) !== timeMs) waiting.push(file);
    if (waiting.length > 0)
      report(
        `a change of ${waiting.join(', ')} needs a restart`,
        'The node still uses the old settings.',
        'Restart the node.',
      );
    const lists = await memberLists(config, paths, gate !== null).catch(keepsOld);
    if (lists !== null) gate?.setLists(lists);
    token = await readToken().catch(unusable('Only named tokens are accepted.'));
    for (const { cause } of found)
      if (!findings.some((one) => one.cause === cause)) log.warn(cause);
    findings = found;
  };

  await refresh();
  let running: Promise<void> | null = null;
  const timer = setInterval(() => {
    running ??= refresh().finally(() => (running = null));
  }, pollMs).unref();
  return {
    needsToken: tokenFile !== null,
    token: () => token,
    findings: () => findings,
    refresh,
    stop: () => clearInterval(timer),
  };
}

async function modifiedMs(file: string): Promise<number | undefined> {
  return (await stat(file).catch(() => null))?.mtimeMs;
}

/** Whether a file sets anything, and is not a copy of the one that is used. */
async function hasOtherSettings(file: string, used: string): Promise<boolean> {
  if (file === used) return false;
  const [text, usedText] = await Promise.all(
    [file, used].map((one) => readFile(one, 'utf8').catch(() => '')),
  );
  return text !== usedText && text!.split('\n').some((line) => /^[^#=]*=/.test(line));
}

function changedKeys(before: Config, after: Config): readonly string[] {
  const valuesOf = ({ stores, ...sections }: Config): ReadonlyMap<string, unknown> =>
    new Map<string, unknown>([
      ['stores', stores],
      ...Object.entries(sections).flatMap(([section, values]) =>
        Object.entries(values).map(([name, value]) => [`${section}.${name}`, value] as const),
      ),
    ]);
  const old = valuesOf(before);
  const current = valuesOf(after);
  return [...new Set([...old.keys(), ...current.keys()])].filter(
    (key) => !isDeepStrictEqual(old.get(key), current.get(key)),
  );
}
