/** Generates the reference of the library from the exports of the package. */
import type { Declaration, PackageExports } from './exports.ts';
import { codeBlock, headingLink, inlineCode, page, table } from './markdown.ts';

const kindLabels = { function: 'Functions', class: 'Classes', const: 'Constants', type: 'Types' };

/** @throws Error if an export has no doc comment */
export function libraryPage({ entries, supporting }: PackageExports): string {
  const undocumented = entries
    .flatMap(({ exports }) => exports)
    .filter(({ comment }) => comment === '');
  if (undocumented.length > 0)
    throw new Error(`Add a doc comment to: ${undocumented.map(({ name }) => name).join(', ')}`);
  const headings = new Map<string, string>();
  return page('Library', 'the exports in package.json and their doc comments', [
    'This page lists every export of the package. Most applications need only `anwansi/client`; [the library guide](../guides/library.md) has examples. Signatures omit the `readonly` modifier of fields. In encoded types, `Union<{ a: Shape<A>; b: Shape<B> }>` means either `A` with `kind: "a"`, or `B` with `kind: "b"`.',
    table(
      ['Entry point', 'Contents'],
      [
        ...entries.map(({ name, summary }) => [
          headingLink(inlineCode(name)),
          withoutEntryName(summary),
        ]),
        [
          '`anwansi/browser/worker-source`',
          'Exports `workerSource`, the bundled web worker as a string. Available only in the installed package.',
        ],
        ['`anwansi/programs/NAME.wasm`', 'The compiled [example programs](example-programs.md).'],
      ],
    ),
    ...entries.flatMap(({ name, summary, exports }) => [
      `## ${name}`,
      withoutEntryName(summary),
      ...section(name, exports, headings),
    ]),
    '## Supporting types',
    'You cannot import these types. They are parameters or results of the functions above, or parts of the types above.',
    ...section('not exported', supporting, headings),
  ]);
}

/** An index of the declarations, then those that no earlier section has. Adds their headings by ID. */
function section(
  scope: string,
  declarations: readonly Declaration[],
  headings: Map<string, string>,
): string[] {
  const index: string[] = [];
  const blocks: string[] = [];
  for (const [kind, label] of Object.entries(kindLabels)) {
    const ofKind = declarations.filter((declaration) => declaration.kind === kind);
    for (const { id, name, comment, signature } of ofKind) {
      if (headings.has(id)) continue;
      const short = `${kind} ${inlineCode(name)}`;
      const heading = [...headings.values()].includes(short) ? `${short} (${scope})` : short;
      headings.set(id, heading);
      blocks.push(
        `### ${heading}`,
        commentText(comment),
        codeBlock('ts', withoutLinkTags(signature)),
      );
    }
    const links = ofKind.map(({ id, name }) => headingLink(headings.get(id)!, inlineCode(name)));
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
    .replace(/\bspec\/protocol\/[\w-]+\.md/g, '[$&](../../$&)')
    .trim();
}
