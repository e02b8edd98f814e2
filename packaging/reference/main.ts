/** The script `npm run docs`, which updates the pages in docs/reference/ and the links in spec/. */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { generatePages, referenceFolder, stalePages } from './pages.ts';
import { readSpecPages, relinkedPages, specFolder } from './spec-links.ts';

const pages = await generatePages();
for (const name of stalePages(pages)) {
  const text = pages[name];
  if (text === undefined) rmSync(join(referenceFolder, name));
  else writeFileSync(join(referenceFolder, name), text);
  process.stdout.write(`${text === undefined ? 'Removed' : 'Updated'} docs/reference/${name}\n`);
}
for (const [path, text] of relinkedPages(readSpecPages())) {
  writeFileSync(join(specFolder, path), text);
  process.stdout.write(`Updated spec/${path}\n`);
}
