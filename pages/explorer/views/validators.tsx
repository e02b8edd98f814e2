/** The page of the validators: who is online, who joins or leaves, their motions, and who has disagreed. */
import { dissentTexts } from '../../../node/api-schema/dissent-view.ts';
import { readinessTexts } from '../../../node/api-schema/readiness-text.ts';
import type { EpochSeat, EpochView } from '../../../node/client/http/http.ts';
import { visible } from '../../elements.ts';
import { Account, Card, Facts, Grid, Page, Time } from '../components.tsx';
import { figure } from '../labels.ts';
import { Loaded, useLoad } from '../load.tsx';
import { node, useNetwork } from '../network.ts';
import { LimitsCard } from './limits.tsx';

function changesOf({ key, joins, leaves }: EpochSeat, { motions }: EpochView): string {
  const text = (verb: string, turn: EpochSeat['joins']) =>
    turn && (turn.epoch === null ? `waiting to ${verb}` : `${verb}s with epoch ${turn.epoch}`);
  return [motions?.expelled.includes(key) && 'expelled', text('join', joins), text('leave', leaves)]
    .filter(Boolean)
    .join(', ');
}

export function ValidatorsPage() {
  const { heard, seat: own, quorum, seats } = useNetwork().status!;
  const epoch = useLoad('epoch', () => node.epoch(), true);
  const dissent = useLoad('dissent', () => node.dissent(), true);
  const presence = (seat: number | null) =>
    seat === null ? (
      'no seat yet'
    ) : (
      <span class={`state ${heard.includes(seat) ? 'synced' : 'stalled'}`}>
        {heard.includes(seat) ? 'online' : 'missing'}
        {seat === own && ', this node'}
      </span>
    );
  return (
    <Page title="Validators">
      <Loaded from={epoch}>
        {(view) => (
          <>
            <Card
              title={`${heard.length} of ${seats} online`}
              aside={<span class="hint">A block needs {quorum}.</span>}
            >
              <Grid
                label="validators"
                columns={['Number', 'Key', 'State', 'Bond', 'Changes']}
                figures={['Bond']}
                rows={view.seats.map((one) => [
                  one.seat,
                  <Account id={one.key} />,
                  presence(one.seat),
                  figure(one.bond),
                  changesOf(one, view),
                ])}
                empty=""
              />
            </Card>
            {view.ends !== null && (
              <Card title={`Epoch ${view.number}`}>
                <Facts
                  of={{
                    Ends: <Time ms={Date.parse(view.ends)} />,
                    'Protocol version': view.rules?.version,
                  }}
                />
                {readinessTexts(view).map((text) => (
                  <p key={text} class="hint">
                    {text}.
                  </p>
                ))}
                {view.rules?.ready.some(({ version }) => version > view.rules!.latest) && (
                  <p class="banner">
                    Upgrade this node: it will stop when the network switches to that version.
                  </p>
                )}
              </Card>
            )}
          </>
        )}
      </Loaded>
      <LimitsCard />
      <Card title="Disagreement about results">
        <Loaded from={dissent}>
          {(view) => dissentTexts(view).map((text) => <p key={text}>{visible(text)}</p>)}
        </Loaded>
      </Card>
    </Page>
  );
}
