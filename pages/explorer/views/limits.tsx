/** The limits of the network, the open votes to change them, and the motions that have passed. */
import { limitChangeText, tokensText } from '../../../node/api-schema/limits-text.ts';
import { spaceText } from '../../../node/api-schema/table-space-text.ts';
import type { LimitChangeDetails } from '../../../protocol/ledger/epochs/limit-motions.ts';
import { visible } from '../../elements.ts';
import { Card, Facts, Grid, Time } from '../components.tsx';
import { Loaded, useLoad } from '../load.tsx';
import { node } from '../network.ts';

export function LimitsCard() {
  const limits = useLoad('limits', () => Promise.all([node.limits(), node.limitChanges()]), true);
  return (
    <Card title="Limits">
      <Loaded from={limits}>
        {([{ tableBytes, leastFee, issued, motions }, log]) => (
          <>
            <Facts
              of={{
                'Space for tables': spaceText(tableBytes),
                'Minimum fee': tokensText(leastFee),
                Issued: motions && tokensText(issued),
              }}
            />
            {motions && (
              <Grid
                label="motions"
                columns={['Motion', 'Change', 'Passed']}
                rows={[
                  ...motions.proposals.map(({ change, seats }) => [
                    motions.next,
                    limitChangeText(change),
                    `not yet: ${seats} of ${motions.needed} votes`,
                  ]),
                  ...log.data.map(({ details, timeMs }) => [
                    Number(details.number),
                    visible(limitChangeText(details as LimitChangeDetails)),
                    <Time ms={timeMs} />,
                  ]),
                ]}
                empty="This node knows of no motions."
              />
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
