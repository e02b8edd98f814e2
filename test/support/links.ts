/** Finds the broken relative links of a Markdown page. */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const root = join(import.meta.dirname, '../..');

const withoutCode = (page: string): string => page.replace(/^```[\s\S]*?^```/gm, '');

/** The anchors of a page: those that GitHub derives from its headings, and those of its rules. */
function anchors(page: string): string[] {
  return [...withoutCode(page).matchAll(/^#+ (.*)$|<a id="(\w+)">/gm)].map(([, heading, id]) =>
    (heading ?? id)!
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  );
}

/** A cache, because many links lead to the same page. */
const anchorsByFile = new Map<string, string[]>();

/** Relative links in the text of the page at `path` whose file or anchor does not exist. */
export function brokenLinks(path: string, page: string): string[] {
  const prose = withoutCode(page).replace(/`[^`\n]*`/g, '');
  const own = anchors(page);
  const links = [...prose.matchAll(/(?:\]\(|^\[\w+\]: )(?!\w+:)([^)\s]+)(?:\)|$)/gm)].map(
    ([, link]) => link!,
  );
  return links.filter((link) => {
    const [file, anchor] = link.split('#');
    const target = join(root, dirname(path), file!);
    if (!file) return !own.includes(anchor!);
    if (!existsSync(target)) return true;
    if (anchor === undefined) return false;
    if (!anchorsByFile.has(target))
      anchorsByFile.set(target, anchors(readFileSync(target, 'utf8')));
    return !anchorsByFile.get(target)!.includes(anchor);
  });
}
