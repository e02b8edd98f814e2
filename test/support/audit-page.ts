/** What the audit page shows for files of a development network. */
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { auditPageText } from '../../packaging/bundle.ts';
import { chromiumPath, startChromium } from '../fixtures/browser/chromium.ts';

export const lacksChromium = chromiumPath === null;

/** The report for each set of files. The page is written beside the first file. */
export function pageReports(...sets: readonly (readonly string[])[]): Promise<string[]> {
  return reportsOf(auditPageText(), sets);
}

/** A bundle that knows the rules that are not sealed. A page loses its policy, which has its hash. */
export function unsealed(bundle: string): string {
  return bundle.replace('=[1,2,3];', '=[1,2,3,4];').replace(/<meta http-equiv[^>]*>/, '');
}

/** The same with any text of the page. */
export async function reportsOf(
  text: string,
  sets: readonly (readonly string[])[],
): Promise<string[]> {
  const file = join(dirname(sets[0]![0]!), 'audit.html');
  writeFileSync(file, text);
  const browser = await startChromium(chromiumPath!);
  try {
    const reports: string[] = [];
    for (const files of sets) {
      const page = await browser.context.newPage();
      await page.goto(pathToFileURL(file).href);
      await page.click('#trust-dev');
      await page.setInputFiles('#file', [...files]);
      await page.waitForSelector('#report > *', { timeout: 60_000 });
      reports.push(await page.innerText('#report'));
    }
    return reports;
  } finally {
    await browser.close();
  }
}
