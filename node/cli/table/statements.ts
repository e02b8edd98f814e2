/** The command `table statements`, which writes one statement for each row of a version. */
import { hash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { mkdir, opendir } from 'node:fs/promises';
import { join } from 'node:path';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { statementFileCodec } from '../../../protocol/receipt/table/statement.ts';
import { tableAddress } from '../../../protocol/table/encoding/change.ts';
import { linesOfBytes, textAt } from '../../../protocol/table/row.ts';
import { mapLimit } from '../../base/async.ts';
import { isMissing } from '../../base/system-error.ts';
import type { ProvableVersion } from '../../client/tables/read/many-rows.ts';
import type { TableSession } from '../../client/tables/session.ts';
import { howMany } from '../../client/tables/text.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { archivedVersion, parseVersionOrTime, versionOnNode, versionOptions } from './archive.ts';
import { printResult, tableArgument, tableOptions, withTables } from './open.ts';

const suffix = '.statement';
const concurrentPageCount = 3;
const progressMs = 5_000;

/** A plain key is its own name. Any other gets its hash, which no file system can confuse with another. */
export function statementName(key: string): string {
  if (/^[a-z\d][a-z\d_-]{0,99}$/.test(key) && !/^(con|prn|aux|nul|com\d|lpt\d)$/.test(key))
    return key + suffix;
  const readable = key
    .toLowerCase()
    .replace(/[^a-z\d]+/g, '-')
    .replace(/^-/, '')
    .slice(0, 60);
  return `${readable || 'row'}+${hash('sha256', key).slice(0, 32)}${suffix}`;
}

type SavedStatement = { readonly table: Uint8Array; readonly version: number };

/** Null if the file is missing, or was cut short by a crash. */
function savedAt(path: string): SavedStatement | null {
  try {
    const file = tryDecode(statementFileCodec, new Uint8Array(readFileSync(path)));
    if (file === null) return null;
    const { owner, name, version } = file.claim;
    return { table: tableAddress(file.seats.final.network, owner, name), version };
  } catch (error) {
    if (isMissing(error)) return null;
    throw error;
  }
}

async function anySaved(folder: string): Promise<SavedStatement | null> {
  for await (const { name } of await opendir(folder)) {
    const saved = name.endsWith(suffix) ? savedAt(join(folder, name)) : null;
    if (saved !== null) return saved;
  }
  return null;
}

async function writeStatements(
  { output }: Context,
  session: TableSession,
  version: ProvableVersion,
  folder: string,
) {
  const { statementsByPage } = await import('../../client/tables/read/statements.ts');
  const sign = statementsByPage(session, version);
  const rows = version.pages.reduce((sum, page) => sum + page.rows, 0);
  const counts = { written: 0, kept: 0 };
  let shownMs = performance.now();
  await mapLimit([...version.pages.keys()], concurrentPageCount, async (index) => {
    const lines = await version.page(index);
    const keys = linesOfBytes(lines).map((line) => textAt(line));
    const missing = new Set(
      keys.filter((key) => savedAt(join(folder, statementName(key))) === null),
    );
    for (const { key, statement } of missing.size > 0 ? await sign(index, lines) : [])
      if (missing.has(key)) writeFileSync(join(folder, statementName(key)), statement);
    counts.written += missing.size;
    counts.kept += keys.length - missing.size;
    if (performance.now() < shownMs + progressMs) return;
    shownMs = performance.now();
    output.note(
      `${(counts.written + counts.kept).toLocaleString('en')} of ${howMany(rows, 'row')}`,
    );
  });
  return { version: version.version, rows, ...counts };
}

export const tableStatements = defineCommand({
  name: 'table statements',
  summary: 'Write one signed statement for each row of a version. Each shows only its own row.',
  examples: [
    ['anwansi table statements shop june', 'Run it again to continue after an interruption.'],
    [
      'anwansi table statements shop june --mirror shop.db --at 2026-06-30T23:59Z',
      'Do this early, because validators that start from a snapshot lack old blocks.',
    ],
  ],
  arguments: {
    table: tableArgument,
    folder: { kind: 'path', describe: 'Folder for the statements of one version.' },
  },
  options: { ...tableOptions, ...versionOptions },
  run: async (context, values) => {
    const { folder, mirror } = values;
    await mkdir(folder, { recursive: true });
    const saved = await anySaved(folder);
    const at = values.at ?? (saved === null ? undefined : `${saved.version}`);
    const archived =
      mirror === undefined ? undefined : await archivedVersion(context, mirror, { ...values, at });
    const wanted = archived ? undefined : parseVersionOrTime(at);
    const table = archived ? hex(archived.table) : values.table;
    return withTables(context, { ...values, table }, 'read', async ({ tables, table, session }) => {
      const other = usageError(
        `${folder} has statements of another table or version`,
        'Choose a new folder.',
      );
      if (saved !== null && !sameBytes(saved.table, tables.address(table))) throw other;
      const { provableVersion } = await import('../../client/tables/read/many-rows.ts');
      const { openVersion } = await import('../../client/tables/read/version.ts');
      const requested = await versionOnNode(session, tables.address(table), wanted);
      const version =
        archived ?? (await provableVersion(session, tables.address(table), requested, openVersion));
      if (saved !== null && saved.version !== version.version) throw other;
      const made = await writeStatements(context, session, version, folder);
      const kept =
        made.kept > 0 ? `, of which ${made.kept.toLocaleString('en')} were already there` : '';
      printResult(context, made, [
        `${howMany(made.rows, 'statement')} of version ${made.version}${kept}`,
      ]);
    });
  },
});
