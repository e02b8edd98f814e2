/** Generates the reference of the library from the exports of the package: an index, and a page for each entry point. */
import type { Declaration, EntryPoint } from './exports.ts';
import { codeBlock, headingLink, inlineCode, page, table } from './markdown.ts';

/** The folder of the pages, next to their index. It contains nothing else. */
export const libraryFolder = 'library';

const source = 'the exports in package.json and their doc comments';
const kindLabels = {
  function: 'Functions',
  class: 'Classes',
  const: 'Constants',
  type: 'Types on other pages',
};

/** The other exports of `anwansi` are the parts of a node, which no application needs. */
const coreExports: ReadonlySet<string> = new Set([
  'blobCid',
  'Cid',
  'formatCid',
  'hex',
  'parseCid',
  'portableKeys',
  'ProtocolError',
  'SeatKeys',
  'sha256',
  'unhex',
]);

/** Plain data that a caller builds, or whose fields another page of the manual refers to. */
const detailedTypes: ReadonlySet<string> = new Set([
  'AppliedBatch',
  'BatchTicket',
  'BulkCaller',
  'CallPosition',
  'ClientErrorDetail',
  'CommonReport',
  'FieldOpening',
  'FieldPlace',
  'InputCopy',
  'NamedRule',
  'NewTable',
  'OperationOutcome',
  'Policy',
  'QueryContext',
  'ReactionRule',
  'ReexecutionWish',
  'RowChange',
  'RowRange',
  'SignedOutcome',
  'TableMessage',
  'TableRefusal',
  'TransactionContext',
  'TransactionOutcome',
  'WatchedMessage',
  'WriteDeadline',
  'WriteError',
  'WriteOutcome',
]);

/**
 * Whether a declaration gets a section. The pages describe what a user calls or sets. The fields of
 * other results are left to the editor, which shows them with their comments.
 */
function isDescribed({ kind, name, signature }: Declaration): boolean {
  if (kind !== 'type' || !signature.includes('\n') || detailedTypes.has(name)) return true;
  const hasFunction = /=>|[\w>?]\(/.test(signature.replace(/\/\*\*.*?\*\//gs, ''));
  return hasFunction || /(Options|Request|Requirements|Settings)$/.test(name);
}

/** Where each declaration is described, by its ID. */
type Places = Map<string, { readonly file: string; readonly heading: string }>;

/** `anwansi/table/test` has the page `table-test.md`. */
const fileOf = (entry: string): string =>
  `${entry.replace('anwansi/', '').replaceAll('/', '-')}.md`;

/**
 * The text of each page, by its path in the reference folder.
 * @throws Error if an export has no doc comment
 */
export function libraryPages(all: readonly EntryPoint[]): Record<string, string> {
  const entries = all.map((entry) =>
    entry.name === 'anwansi'
      ? { ...entry, exports: entry.exports.filter(({ name }) => coreExports.has(name)) }
      : entry,
  );
  const undocumented = entries
    .flatMap(({ exports }) => exports)
    .filter(({ comment }) => comment === '');
  if (undocumented.length > 0)
    throw new Error(`Add a doc comment to: ${undocumented.map(({ name }) => name).join(', ')}`);
  const pages: Record<string, string> = { 'library.md': indexPage(entries) };
  const places: Places = new Map();
  for (const { name, summary, exports } of entries)
    pages[`${libraryFolder}/${fileOf(name)}`] = page(inlineCode(name), source, [
      withoutEntryName(summary),
      'See also the [other entry points](../library.md).',
      ...declarationBlocks(fileOf(name), exports.filter(isDescribed), places),
    ]);
  return pages;
}

function indexPage(entries: readonly EntryPoint[]): string {
  return page('Library', source, [
    'Each entry point of the package has a page that describes its exports. Most applications need only `anwansi/table` and `anwansi/client`. The examples of tables use the project that `anwansi program new shop --template table` creates.',
    table(
      ['Entry point', 'Contents'],
      [
        ...entries.map(({ name, summary }) => [
          `[${inlineCode(name)}](${libraryFolder}/${fileOf(name)})`,
          withoutEntryName(summary),
        ]),
        [
          '`anwansi/browser/worker-source`',
          'Exports `workerSource`, the bundled web worker as a string. Available only in the installed package.',
        ],
        ['`anwansi/programs/NAME.wasm`', 'The compiled [example programs](example-programs.md).'],
      ],
    ),
    'The pages show every function, method and option, and the fields of the main results. Your editor shows the fields and comments of the other types. Types that a node reports, such as `JobView`, have the fields of the [HTTP API](http.md#types). Signatures omit the `readonly` modifier of fields.',
  ]);
}

/** An index of the declarations, then those that no earlier page has. Adds them to `places`. */
function declarationBlocks(
  file: string,
  declarations: readonly Declaration[],
  places: Places,
): string[] {
  const index: string[] = [];
  const blocks: string[] = [];
  for (const [kind, label] of Object.entries(kindLabels)) {
    const ofKind = declarations.filter((declaration) => declaration.kind === kind);
    for (const { id, name, comment, signature } of ofKind) {
      if (places.has(id)) continue;
      const heading = `${kind} ${inlineCode(name)}`;
      places.set(id, { file, heading });
      blocks.push(
        `## ${heading}`,
        codeBlock('ts', withoutLinkTags(signature)),
        commentText(comment),
      );
    }
    // Readers reach a type through a signature, so the index has only the types of other pages.
    const indexed = ofKind.filter(({ id }) => kind !== 'type' || places.get(id)!.file !== file);
    const links = indexed.map(({ id, name }) => {
      const place = places.get(id)!;
      return headingLink(place.heading, inlineCode(name), place.file === file ? '' : place.file);
    });
    if (links.length > 0) index.push(`**${label}:** ${links.join(', ')}`);
  }
  return [...index, ...blocks];
}

/** Removes an introduction such as "Entry point of `anwansi/client`:". */
const withoutEntryName = (summary: string): string =>
  summary.replace(/^[^`]*`anwansi[^`]*`: (.)/, (_, first: string) => first.toUpperCase());

const withoutLinkTags = (text: string): string => text.replace(/\{@link\s+([^}]+)\}/g, '`$1`');

/** Converts a doc comment to Markdown, with a paragraph for each tag. */
function commentText(comment: string): string {
  return withoutLinkTags(comment)
    .replace(/\s*@typeParam (\S+)(?: -)?/g, '\n\n**Type parameter `$1`:**')
    .replace(/\s*@param (\S+)(?: -)?/g, '\n\n**Parameter `$1`:**')
    .replace(
      /\s*@(throws|returns|example|deprecated|see)\b/g,
      (_, tag: string) => `\n\n**${tag[0]!.toUpperCase()}${tag.slice(1)}:**`,
    )
    .replaceAll('**Example:**\n', '$&\n')
    .replace(/\bspec\/protocol\/[\w-]+\.md/g, '[$&](../../../$&)')
    .trim();
}
