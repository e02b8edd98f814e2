/** The script `npm run docs`, which updates the generated pages in docs/reference/. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { generatePages, referenceFolder, stalePages } from './pages.ts';

const pages = await generatePages();
for (const name of stalePages(pages)) {
  writeFileSync(join(referenceFolder, name), pages[name]!);
  process.stdout.write(`Updated docs/reference/${name}\n`);
}
