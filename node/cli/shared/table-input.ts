/** The option `--table` of `run`, `sql` and `verify`: versions of tables as the input of a job. */
import { open, readFile } from 'node:fs/promises';
import { hex, sameBytes } from '../../../protocol/brand.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { formSection, isTableForm, programForm } from '../../../protocol/input/form.ts';
import { isInputOf } from '../../../protocol/receipt/question.ts';
import { receiptCodec } from '../../../protocol/receipt/receipt.ts';
import type { Trust } from '../../../protocol/receipt/trust.ts';
import { cidView } from '../../api-schema/table-views.ts';
import { TableError } from '../../client/tables/error.ts';
import {
  type InputVersion,
  inputTableCountMax,
  pageFiles,
  provedVersions,
  rowsFile,
  type SavedVersion,
  saveVersions,
  versionOfRows,
} from '../../client/tables/input.ts';
import { tableQuestions } from '../../client/tables/questions.ts';
import { openVersion, provedVersion, type TableVersion } from '../../client/tables/read.ts';
import { namedTable, openSession } from '../../client/tables.ts';
import type { InputFile } from '../../program/input.ts';
import { sectionText } from '../../program/output.ts';
import type { Program } from '../../program/program.ts';
import { oneLine } from '../../text.ts';
import type { Context } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { readTrust } from './audit-files.ts';
import { askNode, type NodeValues, openClient } from './connect.ts';
import { submitterKeys } from './remote-job.ts';
import { tableOfWord } from './table-command.ts';

export type TableInputValues = NodeValues & {
  readonly keyFile: string | undefined;
  readonly trust: string | undefined;
  readonly since: string | undefined;
};

const versionText = ({ name, version }: Pick<SavedVersion, 'name' | 'version'>): string =>
  `version ${version} of the table ${oneLine(JSON.stringify(name))}`;

/** The proved versions of `TABLE` or `TABLE@VERSION`, and the file that goes beside the receipt. */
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
      const wished = number === undefined ? undefined : Number(number);
      const { table, isOwn } = await tableOfWord(name!, genesis);
      const keys = isOwn ? await submitterKeys(genesis, values.keyFile, context) : undefined;
      const session = await openSession({ node, keys, trust, signal });
      const version = await provedVersion(session, namedTable(session, table), wished);
      if (version.pages.every(({ rows }) => rows === 0))
        throw new TableError('INPUT_EMPTY', `${versionText(version)} has no rows`);
      output.note(`${versionText(version)}, root ${version.root}`);
      versions.push(version);
    }
    return { versions, saved: saveVersions(versions) };
  });
}

/** The input of `run`. */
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

/** What a reader compares the input of a job with. */
export type TableCopy = {
  readonly words: string;
  readonly document: readonly Readonly<Record<string, string | number>>[];
  readonly files: readonly InputFile[];
  /** The items of the job, if they are the pages of the list: then no page has to be read. */
  readonly cids: readonly Uint8Array[] | null;
};

/** For `verify`. Pages are read when they are needed: from an export, else from the node. */
export async function tableCopy(
  receipt: { readonly bytes: Uint8Array; readonly program: Uint8Array },
  values: NodeValues & { readonly table: string; readonly rows: readonly string[] },
  trust: Trust | null,
  context: Context,
): Promise<TableCopy> {
  const saved = provedVersions(await readFile(values.table), trust);
  const exported = new Map<SavedVersion, Pick<InputVersion, 'page'>>();
  for (const file of values.rows) {
    const made = await versionOfRows((await open(file)).readLines());
    const same = saved.filter(({ root }) => sameBytes(root, made.root));
    if (same.length === 0)
      throw new TableError(
        'AUDIT_OTHER_INPUT',
        `${file} does not have the rows of ${saved.map(versionText).join(' or ')}`,
      );
    for (const one of same) exported.set(one, made);
  }
  const versions = saved.map((one): InputVersion => {
    let opened: Promise<TableVersion> | undefined;
    const fromNode = async (index: number): Promise<Uint8Array> => {
      opened ??= openClient(values, context).then((node) =>
        openVersion({ ask: tableQuestions(node, { signal: context.signal }) }, one.table, one),
      );
      return opened
        .then(({ page }) => page(index))
        .catch((cause: Error) => {
          context.signal.throwIfAborted();
          const message = `the rows of ${versionText(one)} are needed, and ${cause.message}`;
          throw new TableError('TABLE_ROWS_NEEDED', message, {}, { cause });
        });
    };
    return { ...one, page: exported.get(one)?.page ?? fromNode };
  });
  const cids = saved
    .flatMap(({ pages }) => pages.filter(({ rows }) => rows > 0))
    .map(({ cid }) => cid);
  const job = tryDecode(receiptCodec, receipt.bytes)?.job.job;
  const arePages = job !== undefined && isInputOf(job, cids);
  const isQuery = sectionText(receipt.program, formSection) === 'sql';
  return {
    words: saved
      .map((one) => `${versionText(one)} (${hex(one.table)}, root ${cidView(one.root)})`)
      .join(', '),
    document: saved.map(({ table, name, version, root }) => ({
      ...{ table: hex(table), name, version, root: cidView(root) },
    })),
    files: isQuery ? versions.map(rowsFile) : versions.flatMap(pageFiles),
    cids: arePages && !isQuery ? cids : null,
  };
}
