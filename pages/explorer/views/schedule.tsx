/** What a table has scheduled, as its node reports it. */
import type { PlannedCall } from '../../../node/api-schema/schedule-views.ts';
import type { TableView } from '../../../node/api-schema/table-views.ts';
import { stallText } from '../../../node/client/tables/text.ts';
import { capitalized } from '../../../node/verifier/text.ts';
import { unhex } from '../../../protocol/bytes.ts';
import { Card, Facts, Grid, nameText, oneLine, Text, Time } from '../components.tsx';
import { figure } from '../labels.ts';
import { links } from '../links.ts';
import { useLoad } from '../load.tsx';
import { ask } from '../network.ts';
import { NodesWord } from './split.tsx';

const cellsOf = ({ atMs, operation, input }: PlannedCall, state: string) => [
  <Time ms={atMs} />,
  <Text>{nameText(operation)}</Text>,
  <Text>{oneLine(JSON.stringify(input ?? null))}</Text>,
  <Text>{oneLine(state)}</Text>,
];

export function Schedule({ table }: { readonly table: TableView }) {
  const { address } = table;
  const { balance, scan } = table.schedule!;
  const { data } = useLoad(address, () => ask.schedule(unhex(address)!), true);
  if (data === undefined) return null;
  const { calls, scans, failures } = data;
  const rows = [
    ...scans.first.map((one) => cellsOf(one, 'scan requested')),
    ...calls.first.map((one) => cellsOf(one, 'scheduled')),
    ...failures.first.map((one) => cellsOf(one, `${one.cause}: ${one.reason}`)),
  ];
  if (rows.length === 0) return null;
  const stall = stallText(table);
  return (
    <Card title="Schedule" aside={<NodesWord />}>
      {stall && <p class="banner">{capitalized(stall)}</p>}
      <Facts
        of={{
          Balance: figure(balance),
          Waiting: figure(calls.count + scans.count),
          Failed: figure(failures.count),
          Scanning: scan && <a href={links.job(scan.job)}>version {figure(scan.version)}</a>,
        }}
      />
      <Grid
        label="first calls"
        columns={['Time', 'Operation', 'Input', 'State']}
        rows={rows}
        empty=""
      />
    </Card>
  );
}
