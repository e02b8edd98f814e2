/** Checks a page of the explorer on a desktop and on a phone. `SCREENSHOTS=FOLDER` saves its pictures. */
import { join } from 'node:path';
import axe from 'axe-core';
import type { Page } from 'playwright-core';
import { expect } from 'vitest';

export const cutLists = `[...document.querySelectorAll('.listing')]
  .filter((list) => list.scrollWidth > list.clientWidth).map((list) => list.ariaLabel)`;

export async function violations(page: Page): Promise<string[]> {
  if (await page.evaluate("typeof axe === 'undefined'")) await page.evaluate(axe.source);
  const { violations: all } = (await page.evaluate('axe.run()')) as axe.AxeResults;
  return all
    .filter(({ impact }) => impact === 'serious' || impact === 'critical')
    .map(({ id, nodes }) => `${id}: ${nodes[0]!.html}`);
}

export async function expectAccessible(page: Page, name: string): Promise<void> {
  for (const [colorScheme, width] of [
    ['light', 1_280],
    ['dark', 390],
  ] as const) {
    await page.setViewportSize({ width, height: 800 });
    await page.emulateMedia({ colorScheme });
    const { SCREENSHOTS } = process.env;
    if (SCREENSHOTS)
      await page.screenshot({
        path: join(SCREENSHOTS, `${name}-${colorScheme}.png`),
        fullPage: true,
      });
    expect.soft(await violations(page), name).toEqual([]);
    expect
      .soft(await page.evaluate('document.documentElement.scrollWidth - innerWidth'), name)
      .toBe(0);
    if (width === 390) expect.soft(await page.evaluate(cutLists), name).toEqual([]);
  }
}
