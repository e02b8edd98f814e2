/** The page of an account: its tokens, its seats and its tables. */
import { unhex } from '../../../protocol/bytes.ts';
import {
  Accounts,
  Card,
  Facts,
  Id,
  nameText,
  oneLine,
  Page,
  useAccountName,
} from '../components.tsx';
import { figure } from '../labels.ts';
import { Loaded, useLoad } from '../load.tsx';
import { ask, node, useNetwork } from '../network.ts';
import { TableGrid } from './table.tsx';

export function AccountPage({ id }: { readonly id: string }) {
  const declared = useNetwork().names.find(({ key }) => key === id);
  const account = useLoad(id, () => node.account(unhex(id)!), true);
  const tables = useLoad(id, () => ask.tables({ limit: 50 }, id));
  return (
    <Page title={nameText(useAccountName(id) ?? id.slice(0, 12))} kind="Account">
      <Card title="Summary">
        <Loaded from={account}>
          {({ tokens, owns, bonds }) => (
            <Facts
              of={{
                Key: <Id id={id} />,
                Tokens: figure(tokens),
                Validator:
                  declared &&
                  `number ${declared.seat}${declared.url && `, ${oneLine(declared.url)}`}`,
                'Its validators':
                  owns.length > 0 ? <Accounts ids={owns.map(({ key }) => key)} /> : null,
                Bonds:
                  bonds.length > 0
                    ? bonds.map((bond) => `${figure(bond.tokens)} tokens, ${bond.state}`).join('; ')
                    : null,
              }}
            />
          )}
        </Loaded>
      </Card>
      <Card title="Tables that it created">
        <Loaded from={tables}>
          {({ data, next }) => (
            <>
              <TableGrid tables={data} />
              {next !== null && <p class="hint">There are more. Search for one by its name.</p>}
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
