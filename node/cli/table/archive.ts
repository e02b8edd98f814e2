/** The options `--at` and `--mirror`, with which a command reads an earlier version. */

import { existsSync } from 'node:fs';
import { hex } from '../../../protocol/bytes.ts';
import { looksLikeTime, safeNumber } from '../../base/printed-values.ts';
import { bareDigits } from '../../base/saved-text.ts';
import { withoutRepeats } from '../../base/text.ts';
import type { TableSession } from '../../client/tables/session.ts';
import type { ArchivedVersion } from '../../mirror/archive.ts';
import type { MirrorDatabase } from '../../mirror/database.ts';
import type { MirrorEntry } from '../../mirror/schema.ts';
import { devKeyNamed } from '../account/keys.ts';
import type { Context } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { readTrust } from '../verify/read-proof.ts';
import { parseTime, textOption } from './open.ts';

export const versionOptions = {
  at: textOption(
    'N|before|TIME',
    'Version to read, or a time such as 2026-06-30T23:59Z. Default: the latest.',
  ),
  mirror: textOption(
    'DATABASE',
    'Read the rows from this mirror instead of a node. Needs a trust file.',
  ),
} as const;

type VersionValues = {
  readonly table: string;
  readonly at?: string | undefined;
  readonly trust?: string | undefined;
};

export function parseAt(at: string | undefined): number | 'before' | undefined {
  if (at === undefined || at === 'before') return at;
  const version = looksLikeTime(at) ? null : safeNumber(at);
  if (version !== null && version < 10 ** 14) return version;
  throw usageError(`--at ${at} is not a version`, 'Give a number, a time, or the word before.');
}

export function parseVersionOrTime(at: string | undefined): ReturnType<typeof parseAt> | Date {
  return looksLikeTime(at ?? '') ? new Date(parseTime('--at', at!)) : parseAt(at);
}

/** Turns a time into a version, with the records of a node. */
export async function versionOnNode(
  session: TableSession,
  table: Uint8Array,
  at: ReturnType<typeof parseVersionOrTime>,
): Promise<ReturnType<typeof parseAt>> {
  if (!(at instanceof Date)) return at;
  const { earlierVersion } = await import('../../client/tables/read/earlier-version.ts');
  return (await earlierVersion(session, table, at)).version;
}

/** Whether a target is a string of psql such as `host=db dbname=books`, and not a path that resembles one. */
function isKeywordString(target: string, resolvePath: Context['resolvePath']): boolean {
  if (!/(^|\s)(host|hostaddr|dbname|service) *=/i.test(target)) return false;
  const [firstPart = ''] = target.split(/[/\\]/);
  return !/\.(db|sqlite3?)$/i.test(target) && !existsSync(resolvePath(firstPart));
}

export function databaseOpener(
  target: string,
  access: 'read' | 'write',
  { environment, resolvePath, output }: Context,
): () => Promise<MirrorDatabase> {
  // A mirror opens its database again after each outage.
  const warn = withoutRepeats((text) => output.warn(text));
  return async () => {
    const { isPostgresUrl, openDatabase } = await import('../../mirror/database.ts');
    if (isPostgresUrl(target))
      return openDatabase(target, access, { environment, resolvePath, warn });
    // Such a text may contain a password, so it must not become a file's name or a part of a message.
    if (/:\/\/|password=/i.test(target) || isKeywordString(target, resolvePath))
      throw usageError(
        'this kind of database is not supported',
        'Give a SQLite file, or a URL that starts with postgres://.',
      );
    return openDatabase(resolvePath(target), access);
  };
}

/** What the proofs in a mirror are audited with. */
export async function mirrorTrust(
  context: Context,
  name: string | undefined,
): Promise<Pick<TableSession, 'trust' | 'suite'>> {
  const trust = await readTrust(name ?? null, context);
  if (trust === null)
    throw usageError(
      '--mirror needs a trust file',
      'Add --trust FILE, or --trust dev for a development network.',
    );
  return { trust, suite: (await import('../../job-host/host.ts')).fastestSuite() };
}

/** Opens the mirror of a table for reading. */
export async function inMirror<T>(
  context: Context,
  mirror: string,
  given: string,
  work: (database: MirrorDatabase, entry: MirrorEntry) => Promise<T>,
): Promise<T> {
  const { findEntry } = await import('../../mirror/schema.ts');
  const database = await databaseOpener(mirror, 'read', context)();
  try {
    const table = given.replace(/^[^/]+(?=\/)/, (owner) => {
      const devKey = devKeyNamed(owner);
      return devKey === null ? bareDigits(owner) : hex(devKey);
    });
    const entry = await findEntry(database, table);
    const result = await work(database, entry);
    // Anyone can give a table this name.
    if (!/^[\da-f]{64}($|\/)/i.test(table))
      context.output.note(`the owner of this table is ${entry.owner}`);
    return result;
  } finally {
    await database.close();
  }
}

export async function archivedVersion(
  context: Context,
  mirror: string,
  values: VersionValues,
): Promise<ArchivedVersion> {
  const at = parseVersionOrTime(values.at);
  const auditor = await mirrorTrust(context, values.trust);
  const { openArchived } = await import('../../mirror/archive.ts');
  return inMirror(context, mirror, values.table, (database, { address }) =>
    openArchived(database, { ...auditor, table: address, at }),
  );
}
