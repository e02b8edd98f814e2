/** The page of the rows that begin with a prefix, such as those of one partition. */
import { howMany } from '../../../node/client/tables/text.ts';
import { capitalized } from '../../../node/verifier/text.ts';
import { Card, nameText, Page, Pager, Verified } from '../components.tsx';
import { figure } from '../labels.ts';
import { links } from '../links.ts';
import { Loaded, useLoad } from '../load.tsx';
import { perform } from '../start-worker.ts';
import { RowGrid, rowCount } from './rows.tsx';
import { TableLink } from './table-link.tsx';

type RangeProps = {
  readonly address: string;
  readonly prefix: string;
  readonly after: string | undefined;
};

function extentText(isFirst: boolean, hasMore: boolean): string {
  if (isFirst && !hasMore) return 'The list is complete: no other row has this prefix.';
  const rest = hasMore ? 'more rows follow' : 'no row follows';
  return `This is a part of the list. It has no gaps, and ${rest}. Other pages can show another version.`;
}

export function RangePage({ address, prefix, after }: RangeProps) {
  const range = useLoad('range', (signal) =>
    perform('tables.js', 'range', { table: address, prefix, after, limit: rowCount }, { signal }),
  );
  return (
    <Page
      title={nameText(prefix)}
      kind={
        <>
          Rows of <TableLink address={address} /> that begin with
        </>
      }
    >
      <Loaded from={range} wait="Verifying …">
        {({ rows, hasMore, version, staleWarning }) => (
          <Card title="Rows" aside={<Verified />}>
            {staleWarning && <p class="banner">{capitalized(staleWarning)}</p>}
            <RowGrid address={address} rows={rows.map(({ key, value }) => [key, value])} />
            <Pager
              earlier={after !== undefined && ['First', links.range(address, prefix)]}
              later={hasMore && ['Next', links.range(address, prefix, rows.at(-1)!.key)]}
            >
              {howMany(rows.length, 'row')} of version {figure(version)}, in key order.{' '}
              {extentText(after === undefined, hasMore)}
            </Pager>
          </Card>
        )}
      </Loaded>
    </Page>
  );
}
