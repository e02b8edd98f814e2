// Goal: each label that a page of spec/ cites from another page is a link, which leads to that rule.
// Method: link the pages again and expect no change, and look up each link's file and anchor.
// Synthetic pages show that stale and broken links are reported.
import { expect, test } from 'vitest';
import { readSpecPages, relinkedPages } from '../../packaging/reference/spec-links.ts';
import { brokenLinks } from '../support/links.ts';

const pages = readSpecPages();

test('the anchors and links are current; if not, run `npm run docs`', () => {
  expect([...relinkedPages(pages).keys()]).toEqual([]);

  const codec = pages.get('protocol/codec.md')!;
  for (const stale of [`See L5.\n${codec}`, `- **E999** New.\n${codec}`]) {
    const changed = relinkedPages(new Map([...pages, ['protocol/codec.md', stale]]));
    expect([...changed.keys()]).toEqual(['protocol/codec.md']);
  }
});

test('every link leads to a file and an anchor that exist', () => {
  const page = pages.get('desiderata/transition.md')!;
  expect(page).toContain('\n[Z45]: ../protocol/table.md#z45\n');
  expect([...pages].flatMap(([path, text]) => brokenLinks(`spec/${path}`, text))).toEqual([]);

  const moved = page.replace('table.md#z45', 'ledger.md#z45');
  expect(brokenLinks('spec/desiderata/transition.md', moved)).toEqual([
    '../protocol/ledger.md#z45',
  ]);
});

test('only labels of other pages are linked, and links follow a rule that moves', () => {
  const prose = '- **E1** See E1, L5, VR1, D2, X9, L5(x), `L5` and [L5 to L9](b.md).\n\n## L5\n';
  const linked = relinkedPages(
    new Map([
      ['rules/a.md', prose],
      ['rules/b.md', '- **L5** Short.\n\n* VR1: Long.\n'],
      ['c.md', '# D2: Title\n'],
    ]),
  );
  expect(linked.get('rules/a.md')!.split('\n').filter(Boolean)).toEqual([
    '- **E1** <a id="e1"></a>See E1, [L5], [VR1], [D2], X9, L5(x), `L5` and [L5 to L9](b.md).',
    '## L5',
    '<!-- Generated links. To update them, run: npm run docs -->',
    '[D2]: ../c.md',
    '[L5]: b.md#l5',
    '[VR1]: b.md#vr1',
  ]);

  const moved = new Map([['rules/a.md', `- **L5** Short.\n${linked.get('rules/a.md')}`]]);
  expect(relinkedPages(moved).get('rules/a.md')).toBe(
    `- **L5** <a id="l5"></a>Short.\n${prose.replace('See', '<a id="e1"></a>See')}`,
  );
});
