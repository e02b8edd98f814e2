/** Stores batch tickets in the data directory, so that an interrupted command can be safely rerun. */
import { readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { flushFolder, makeFolder } from '../../base/folders.ts';
import { operatorPaths } from '../../base/paths.ts';
import { systemCode } from '../../base/system-error.ts';
import { parseJson } from '../../client/http/transport.ts';
import type { TicketKeeper } from '../../client/tables/apply.ts';
import { TableError } from '../../verifier/tables/error.ts';

const ticketSchema = z.object({
  network: z.string().optional(),
  table: z.string().regex(/^[0-9a-f]{64}$/),
  tag: z.string().regex(/^\d{1,20}$/),
  since: z.number().int().min(0),
  latestMs: z.number().int(),
  earliestMs: z.number().int().optional(),
});

/** Opens the ticket store. Call `forget` once the user has been told the outcome of the batch. */
export async function ticketFolder(
  directory: string | null,
): Promise<TicketKeeper & { readonly forget: () => Promise<void>; readonly file: () => string }> {
  const folder = join((await operatorPaths(directory)).data, 'table-batches');
  let file = '';
  return {
    file: () => file,
    get: async (name) => {
      const path = join(folder, `${name}.json`);
      const bytes = await readFile(path).catch((error: unknown) => {
        if (systemCode(error) !== 'ENOENT') throw error;
      });
      if (bytes === undefined) return undefined;
      file = path;
      const { data } = ticketSchema.safeParse(parseJson(bytes));
      if (data !== undefined) return data;
      throw new TableError('TABLE_FATE_UNKNOWN', 'the ticket of an earlier try is damaged');
    },
    set: async (name, ticket) => {
      await makeFolder(folder, 0o700);
      const path = join(folder, `${name}.json`);
      await writeFile(`${path}.${ticket.tag}`, JSON.stringify(ticket), { flush: true });
      await rename(`${path}.${ticket.tag}`, path);
      await flushFolder(folder);
      file = path;
    },
    forget: async () => {
      if (file !== '') await rm(file, { force: true });
    },
  };
}
