/** Gives each rule of the specification an anchor, and links the labels that other pages cite. */
import { globSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path/posix';
import { fileURLToPath } from 'node:url';

export const specFolder = fileURLToPath(new URL('../../spec/', import.meta.url));

/** The content of each page, by its path from spec/. */
export type SpecPages = ReadonlyMap<string, string>;

const notice = '<!-- Generated links. To update them, run: npm run docs -->';
const label = '[A-Z]{1,2}\\d+';
/** The start of a rule, such as `- **L5** `, or of a voting rule, such as `* VR1: `. */
const ruleStart = new RegExp(`^(?:- \\*\\*(${label})\\*\\*|\\* (${label}):) `, 'gm');
/** Labels are not linked in code, headings and existing links. */
const untouched = /^ *```[\s\S]*?^ *```|`[^`\n]*`|^#.*|\[[^[\]\n]*\]\([^)\n]*\)/;
/**
 * Text to leave alone, or a label, which has brackets if it is already a link.
 * In a formula such as `S4(v, d)`, brackets would make the arguments the link's target.
 */
const citation = new RegExp(`${untouched.source}|\\[(${label})\\]|\\b(${label})\\b(?!\\()`, 'gm');

export function readSpecPages(): SpecPages {
  const paths = globSync('**/*.md', { cwd: specFolder }).sort();
  return new Map(paths.map((path) => [path, readFileSync(join(specFolder, path), 'utf8')]));
}

/** The pages whose anchors or links are out of date, with their new text. */
export function relinkedPages(pages: SpecPages): SpecPages {
  const targets = new Map<string, string>();
  for (const [path, text] of pages) {
    const property = /^# (D\d+):/.exec(text)?.[1];
    if (property !== undefined) targets.set(property, path);
    for (const [, rule, votingRule] of text.matchAll(ruleStart)) {
      const name = (rule ?? votingRule)!;
      targets.set(name, `${path}#${name.toLowerCase()}`);
    }
  }
  return new Map(
    [...pages]
      .map(([path, text]) => [path, withLinks(path, withAnchors(text), targets)] as const)
      .filter(([path, text]) => text !== pages.get(path)),
  );
}

function withAnchors(text: string): string {
  return text
    .replace(/<a id="[a-z]+\d+"><\/a>/g, '')
    .replace(
      ruleStart,
      (start, rule?: string, votingRule?: string) =>
        `${start}<a id="${(rule ?? votingRule)!.toLowerCase()}"></a>`,
    );
}

/** Writes each label of another page as `[L5]`, and lists the targets at the foot of the page. */
function withLinks(path: string, text: string, targets: ReadonlyMap<string, string>): string {
  const cited = new Set<string>();
  const body = text
    .split(`\n${notice}\n`)[0]!
    .replace(citation, (match, linked?: string, plain?: string) => {
      const name = linked ?? plain;
      if (name === undefined) return match;
      const target = targets.get(name);
      if (target === undefined || target.split('#')[0] === path) return name;
      cited.add(name);
      return `[${name}]`;
    });
  if (cited.size === 0) return body;
  const definitions = [...cited]
    .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
    .map((name) => `[${name}]: ${relative(dirname(path), targets.get(name)!)}\n`);
  return `${body}\n${notice}\n\n${definitions.join('')}`;
}
