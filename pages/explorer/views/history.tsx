/** The changes of one row, which the reader can follow further back step by step. */
import { useState } from 'preact/hooks';
import { Card, Grid, Time, Verified } from '../components.tsx';
import { figure } from '../labels.ts';
import { links } from '../links.ts';
import { Loaded, useLoad } from '../load.tsx';
import { perform } from '../start-worker.ts';
import type { RowHistory } from '../workers/row-history.ts';
import { fields } from './messages.tsx';
import { EarlierMessages } from './row-messages.tsx';
import { senderOf } from './version.tsx';

const endTexts: Readonly<Record<RowHistory['end'], string>> = {
  limit: 'Earlier versions have not been searched yet.',
  creation: 'According to the node, the table was created there.',
  expiry:
    'The node cannot provide the rows of earlier versions. Validators keep them for at most a day.',
};

export function History({
  address,
  rowKey,
}: {
  readonly address: string;
  readonly rowKey: string;
}) {
  const [earlier, setEarlier] = useState<readonly RowHistory[]>([]);
  const part = useLoad(`${earlier.length}`, (signal) => {
    const task = { table: address, key: rowKey, from: earlier.at(-1)?.oldest };
    return perform('tables.js', 'history', task, { signal });
  });
  const parts = part.data ? [...earlier, part.data] : earlier;
  const rows = parts
    .flatMap(({ changes }) => changes)
    .map(({ transition, before, after }) => [
      <a href={links.version(address, transition.after!.version)}>
        {figure(transition.after!.version)}
      </a>,
      <Time ms={transition.timeMs} />,
      senderOf(transition),
      fields(before, after),
      fields(after, before),
    ]);
  return (
    <>
      <Card title="History" aside={rows.length > 0 && <Verified />}>
        {parts.length > 0 && (
          <Grid
            label="changes"
            isTall
            columns={['Version', 'Time', 'Sent by', 'Before', 'After']}
            rows={rows}
            empty="No change of this row was found."
          />
        )}
        <div aria-live="polite">
          <Loaded from={part} wait="Searching earlier versions …">
            {({ oldest, end }) => (
              <p class="pager">
                <span class="hint">
                  Searched from version {figure(parts[0]!.newest.version)} back to version{' '}
                  {figure(oldest.version)}. {endTexts[end]}
                </span>
                {end === 'limit' && (
                  <button type="button" onClick={() => setEarlier(parts)}>
                    Search further back
                  </button>
                )}
              </p>
            )}
          </Loaded>
        </div>
        <p class="hint">
          Each listed change is verified, and begins with the value that the previous one left. The
          node could still hide changes that cancel each other out. Unchanged fields are left out.
        </p>
      </Card>
      {part.data?.end === 'expiry' && (
        <EarlierMessages address={address} rowKey={rowKey} before={part.data.oldest.next} />
      )}
    </>
  );
}
