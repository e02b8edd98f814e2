/** A CSV file of sales, and a query over it whose result is known. */
import { appendFile, writeFile } from 'node:fs/promises';
import { chance } from '../../simulation/random.ts';

const days = Array.from({ length: 2_000 }, (_, at) =>
  new Date(Date.UTC(2020, 0, 1 + at)).toISOString().slice(0, 10),
);
const regions = ['Africa', 'America', 'Asia', 'Europe', 'Middle East', 'Oceania'];
const carriers = ['air', 'courier', 'mail', 'rail', 'ship', 'truck'];
const comment = 'Leave the parcel at the front desk and call the customer before noon about order';

export type SalesQuery = {
  /** The command that runs the query. */
  readonly words: readonly string[];
  /** Throws unless the command's output is right. */
  readonly check: (output: string) => void;
};

/** The query reads six columns of random values. Comments, which it does not read, almost triple a row. */
export async function writeSales(
  path: string,
  { megabytes, hasComments = false, seed = 1 }: SalesOptions,
): Promise<SalesQuery> {
  const { below } = chance(seed, 'sales');
  const totals = regions.map(() => 0);
  await writeFile(
    path,
    `day,customer,region,carrier,quantity,cents${hasComments ? ',comment' : ''}\n`,
  );
  const row = (): string => {
    const day = days[below(days.length)]!;
    const customer = `C${1_000_000 + below(9_000_000)}`;
    const region = below(regions.length);
    const carrier = carriers[below(carriers.length)];
    const quantity = 1 + below(50);
    const cents = below(1_000_000);
    if (day >= '2020-03' && customer >= 'C11' && carrier !== 'mail')
      totals[region]! += quantity * cents;
    const cells = [day, customer, regions[region], carrier, quantity, cents];
    return `${cells.join(',')}${hasComments ? `,${comment}` : ''}\n`;
  };
  for (let bytes = 0; bytes < megabytes * 1e6; ) {
    const text = Array.from({ length: 1_000 }, row).join('');
    await appendFile(path, text);
    bytes += text.length;
  }
  const query = `select region, sum(quantity * cents) as total from '${path}'
    where day >= '2020-03' and customer >= 'C11' and carrier <> 'mail' group by region order by region`;
  const expected = ['region,total', ...regions.map((name, at) => `${name},${totals[at]}`)].join(
    '\n',
  );
  return {
    words: ['sql', query, '--format', 'csv'],
    check: (output) => {
      if (output.replaceAll('\r', '').trim() !== expected)
        throw new Error(`the query returned\n${output}\ninstead of\n${expected}`);
    },
  };
}

export type SalesOptions = {
  readonly megabytes: number;
  readonly hasComments?: boolean;
  readonly seed?: number;
};
