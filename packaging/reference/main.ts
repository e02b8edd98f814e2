/** The script `npm run docs`, which updates the pages in docs/reference/ and the links in spec/. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { generatePages, referenceFolder, stalePages } from './pages.ts';
import { readSpecPages, relinkedPages, specFolder } from './spec-links.ts';

const pages = await generatePages();
for (const name of stalePages(pages)) {
  writeFileSync(join(referenceFolder, name), pages[name]!);
  process.stdout.write(`Updated docs/reference/${name}\n`);
}
for (const [path, text] of relinkedPages(readSpecPages())) {
  writeFileSync(join(specFolder, path), text);
  process.stdout.write(`Updated spec/${path}\n`);
}
