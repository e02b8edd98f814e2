/** The command `node audit-page`: exports the audit page with a trust file built in. */
import { hex } from '../../../protocol/bytes.ts';
import { writeWhole } from '../../base/files.ts';
import { readPageFiles, withTrust } from '../../validator/api/page-text.ts';
import { catalogued } from '../connection/transaction.ts';
import { defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { readTrust } from '../verify/read-proof.ts';

export const nodeAuditPage = defineCommand({
  name: 'node audit-page',
  summary: 'Save the audit page as one HTML file, with your trust file built in.',
  examples: [
    [
      'anwansi node audit-page audit.html --trust trust.json',
      'Publish the file on your website. Readers then need only the link and a receipt.',
    ],
  ],
  arguments: { file: { kind: 'path', describe: 'The HTML file to create or replace.' } },
  options: {
    trust: { kind: 'source', placeholder: 'FILE', describe: 'Your trust file (required).' },
  },
  run: async (context, { file, trust: trustFile }) => {
    const { output } = context;
    // Swapped arguments must not replace the trust file.
    if (!/\.html?$/i.test(file))
      throw usageError(`${file} is not an HTML file`, 'Give a name that ends in .html.');
    const trust = await readTrust(trustFile ?? null, context);
    if (trust?.kind !== 'checkpoint')
      throw usageError('the page needs a trust file', 'Give yours with --trust FILE.');
    const { 'index.html': page = '' } = await readPageFiles('audit').catch(() => {
      throw catalogued('API_PAGE_MISSING', 'the audit page cannot be built');
    });
    await writeWhole(file, withTrust(page, trust));
    const network = hex(trust.network);
    output.result(
      { file, network },
      `Saved the audit page of network ${network.slice(0, 12)} to ${file}`,
    );
    if (!trust.names?.length)
      output.note('the trust file names no validators; `anwansi node names` adds their names');
  },
});
