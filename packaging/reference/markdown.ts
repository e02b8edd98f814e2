/** The Markdown building blocks of the generated reference pages. */

export const inlineCode = (text: string): string => `\`${text}\``;

export const codeBlock = (language: string, text: string): string =>
  `\`\`\`${language}\n${text}\n\`\`\``;

/** Converts plain text to Markdown. Code spans are kept, and flags become code spans. */
export function prose(text: string): string {
  return text.replace(/`[^`]*`|(?<![\w-])--[a-z][a-z\d-]*|[\\<*]/g, (match) => {
    if (match.startsWith('`')) return match;
    return match.startsWith('--') ? inlineCode(match) : `\\${match}`;
  });
}

/** A link to a heading, with the anchor that GitHub gives it. Without `file`, it is on the same page. */
export function headingLink(heading: string, label: string = heading, file = ''): string {
  const anchor = heading.toLowerCase().replace(/[^\w -]/g, '');
  return `[${label}](${file}#${anchor.replaceAll(' ', '-')})`;
}

/** A table without its empty columns, or an empty string if there are no rows. */
export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return '';
  const isUsed = header.map((_, column) => rows.some((row) => row[column] !== ''));
  return [header, header.map(() => '---'), ...rows]
    .map((row) => row.filter((_, column) => isUsed[column]))
    .map((row) => row.map((cell) => cell.replaceAll('|', '\\|').replaceAll('\n', ' ')))
    .map((row) => `| ${row.join(' | ')} |`)
    .join('\n');
}

/** Joins the nonempty blocks into a page. `source` tells contributors where to make changes. */
export function page(title: string, source: string, blocks: readonly string[]): string {
  const notice = `<!-- Generated from ${source}. Edit the source, then run: npm run docs -->`;
  return `${[`# ${title}`, notice, ...blocks].filter((block) => block !== '').join('\n\n')}\n`;
}
