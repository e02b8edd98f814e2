// Goal: the headline results of the benchmarks page are those that were measured.
// Method: look for each bold figure in the section that its row links to.
import { expect, test } from 'vitest';
import { readPage } from '../support/manual/page.ts';

function unsupportedFigures(page: string): string[] {
  const headlines = [...page.matchAll(/^\|(.*\*\*.*)\| \[(.+)\]\(#[\w-]+\) \|$/gm)];
  expect(headlines.length).toBeGreaterThan(5);
  return headlines.flatMap(([, cells, heading]) => {
    const section = page.split(`### ${heading}\n`)[1] ?? '';
    const table = /<!-- figures: .*?<!-- end -->/s.exec(section)?.[0] ?? '';
    return [...cells!.matchAll(/\*\*(.*?)\*\*/g)]
      .map(([, figure]) => figure!)
      .filter((figure) => !table.includes(` ${figure} `));
  });
}

test('each headline figure is in the table of its benchmark', () => {
  const page = readPage('bench/README.md');
  expect(unsupportedFigures(page)).toEqual([]);
  expect(unsupportedFigures(page.replace(/\*\*[\d.]+\*\*/, '**0.0001**'))).toEqual(['0.0001']);
});
