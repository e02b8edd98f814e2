/** What the audit page shows for files of a development network. */
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { auditPageText } from '../../../packaging/bundle.ts';
import { chromiumPath, startChromium } from '../../fixtures/browser/chromium.ts';

export const lacksChromium = chromiumPath === null;

/** Returns the report for each set of files. The page is written next to the first file. */
export async function pageReports(...sets: readonly (readonly string[])[]): Promise<string[]> {
  const file = join(dirname(sets[0]![0]!), 'audit.html');
  writeFileSync(file, auditPageText());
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
