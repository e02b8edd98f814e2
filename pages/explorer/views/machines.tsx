/** The list of machines, and the page of one: its state, inbox, turns and holders. */
import { cutText } from '../../../node/base/text.ts';
import type { EntryView, MachineView } from '../../../node/client/http/http.ts';
import { capabilityText } from '../../../node/client/machines/capability-text.ts';
import { unhex } from '../../../protocol/bytes.ts';
import { count } from '../../elements.ts';
import { Card, Facts, Grid, Id, nameText, oneLine, Page, Pager } from '../components.tsx';
import { figure } from '../labels.ts';
import { links } from '../links.ts';
import { Loaded, useLoad } from '../load.tsx';
import { node } from '../network.ts';

const limit = 20;
const textLengthMax = 300;

const stateText = ({ suspended, waiting }: MachineView): string =>
  suspended
    ? 'suspended'
    : waiting === 0
      ? 'idle'
      : `${count(waiting, 'batch', 'batches')} in its inbox`;
const capabilitiesText = ({ capabilities }: Pick<EntryView, 'capabilities'>): string =>
  oneLine(capabilities.map(capabilityText).join('; '));

export function MachinesPage({ from }: { readonly from: string | undefined }) {
  const page = useLoad(`${from}`, () => node.machines({ cursor: from, limit: 50 }), true);
  return (
    <Page title="Machines">
      <Card title="All machines">
        <Loaded from={page}>
          {({ data, next }) => (
            <>
              <Grid
                label="machines"
                columns={['Address', 'Tokens', 'State']}
                figures={['Tokens']}
                rows={data.map((one) => [
                  <Id id={one.address} href={links.machine(one.address)} />,
                  figure(one.tokens),
                  stateText(one),
                ])}
                empty="There are no machines yet. A machine is a small program with state, which reacts to messages."
              />
              {next !== null && <Pager later={['More', `#/machines/from/${next}`]} />}
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

export function MachinePage({ address }: { readonly address: string }) {
  const key = unhex(address)!;
  const all = useLoad(
    address,
    () =>
      Promise.all([
        node.machine(key),
        node.entries(key, { limit }),
        node.waiting(key, { limit }),
        node.turns(key, { limit: 5 }),
        node.holders(key, { limit }),
      ]),
    true,
  );
  const more = ({ next }: { readonly next: string | null }) =>
    next !== null && <span class="hint">only the first are shown</span>;
  return (
    <Page title={address.slice(0, 12)} kind="Machine">
      <Loaded from={all}>
        {([machine, entries, waiting, turns, holders]) => (
          <>
            <Card title="Summary">
              <Facts
                of={{
                  Address: <Id id={address} />,
                  State: stateText(machine),
                  Tokens: figure(machine.tokens),
                  'Error probability': oneLine(machine.loss),
                  'Public methods': oneLine(machine.published.join(', ')) || 'none',
                  'Last failure':
                    machine.lastFailure &&
                    oneLine(`${machine.lastFailure.code} ${machine.lastFailure.detail}`),
                }}
              />
            </Card>
            <Card title="State" aside={more(entries)}>
              <Grid
                label="entries"
                columns={['Key', 'Value', 'Capabilities']}
                rows={entries.data.map((one) => [
                  nameText(one.key),
                  <code class="fields">{oneLine(cutText(one.text, textLengthMax))}</code>,
                  capabilitiesText(one),
                ])}
                empty="It has no entries."
              />
            </Card>
            <Card title="Inbox" aside={more(waiting)}>
              <Grid
                label="batches"
                columns={['Methods', 'From', 'State']}
                rows={waiting.data.map((one) => [
                  oneLine(one.methods.join(' ')),
                  <Id id={one.from} />,
                  one.running ? 'running' : 'waiting',
                ])}
                empty="Nothing is waiting."
              />
            </Card>
            <Card title="Turns" aside={more(turns)}>
              <Grid
                label="turns"
                columns={['Job', 'Block', 'State']}
                rows={turns.data.map((one) => [
                  <Id id={one.job} href={links.job(one.job)} />,
                  figure(one.height),
                  one.state,
                ])}
                empty="It has not run yet."
              />
            </Card>
            <Card title="Holders" aside={more(holders)}>
              <Grid
                label="holders"
                columns={['Holder', 'Entry', 'Capabilities']}
                rows={holders.data.map((one) => [
                  <Id id={one.holder} />,
                  nameText(one.key),
                  capabilitiesText(one),
                ])}
                empty="Nobody holds a capability for it."
              />
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}
