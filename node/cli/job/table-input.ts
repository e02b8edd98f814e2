/** The option `--table` of `run` and `sql`, which uses table versions as the input of a job. */
import { isTableForm, programForm } from '../../../protocol/input/form.ts';
import { TableError } from '../../client/tables/error.ts';
import {
  type InputVersion,
  inputTableCountMax,
  pageFiles,
  saveVersions,
  versionText,
} from '../../client/tables/input.ts';
import { provedVersion } from '../../client/tables/read.ts';
import { namedTable, openSession } from '../../client/tables/tables.ts';
import type { Program } from '../../program/program.ts';
import { ownKeys } from '../account/keys.ts';
import { askNode, type NodeValues } from '../connection/connect.ts';
import type { Context } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { tableOfWord } from '../table/command.ts';
import { readTrust } from '../verify/audit-files.ts';

export type TableInputValues = NodeValues & {
  readonly keyFile: string | undefined;
  readonly trust: string | undefined;
  readonly since: string | undefined;
};

/**
 * Opens the proved version of each `TABLE` or `TABLE@VERSION`. Also returns the proof file that is
 * saved next to the receipt.
 */
export async function openInputTables(
  names: readonly string[],
  values: TableInputValues,
  context: Context,
): Promise<{ readonly versions: readonly InputVersion[]; readonly saved: Uint8Array }> {
  if (values.api === 'embedded')
    throw usageError('an embedded network has no tables', 'Name a node with --api URL.');
  if (values.since !== undefined)
    throw usageError('--since and --table exclude each other', 'Leave out --since.');
  if (names.length > inputTableCountMax)
    throw usageError(`a job reads at most ${inputTableCountMax} tables`, 'Name fewer.');
  const { signal, output } = context;
  return askNode(values, context, async (node) => {
    const genesis = await node.genesis({ signal });
    const trust = (await readTrust(values.trust ?? null, context)) ?? undefined;
    const versions = [];
    for (const text of names) {
      const [, name, number] = /^(.*?)(?:@(\d{1,15}))?$/s.exec(text)!;
      const requested = number === undefined ? undefined : Number(number);
      const { table, isOwn } = await tableOfWord(name!, genesis);
      const keys = isOwn ? await ownKeys(genesis, values.keyFile, context) : undefined;
      const session = await openSession({ node, keys, trust, signal });
      const version = await provedVersion(session, namedTable(session, table), requested);
      if (version.pages.every(({ rows }) => rows === 0))
        throw new TableError('INPUT_EMPTY', `${versionText(version)} has no rows`);
      output.note(`${versionText(version)}, root ${version.root}`);
      versions.push(version);
    }
    return { versions, saved: saveVersions(versions) };
  });
}

/** Opens a table as the input of `run`. */
export async function pagesInput(
  table: string,
  { name, bytes }: Program,
  values: TableInputValues,
  context: Context,
) {
  if (isTableForm(programForm(bytes)))
    throw usageError(
      `${name} reads columns, and a table has lines of [key,value]`,
      'Use anwansi sql, or a program that reads lines.',
    );
  const { versions, saved } = await openInputTables([table], values, context);
  return { files: pageFiles(versions[0]!), saved };
}
