/** The changes of one row, which the reader can follow further back step by step. */
import { useState } from 'preact/hooks';
import { Card, LongGrid, shownCount, Time, Verified } from '../components.tsx';
import { figure } from '../labels.ts';
import { links } from '../links.ts';
import { Loaded, useLoad } from '../load.tsx';
import { perform } from '../start-worker.ts';
import type { CallHistory, HistoryEntry } from '../workers/call-changes.ts';
import { Caller, CallInput, CallLink, rerunText } from './calls.tsx';
import { fields, SignatureHint } from './messages.tsx';
import { EarlierMessages } from './row-messages.tsx';
import { senderOf } from './version.tsx';

const endTexts: Readonly<Record<CallHistory['end'], string>> = {
  limit: 'Earlier versions have not been searched yet.',
  creation: 'According to the node, the table was created there.',
  expiry:
    'The node cannot provide the rows of earlier versions. Validators keep them for at most a day.',
};

const newSearch = { earlier: [] as readonly CallHistory[], isQuick: false };

type HistoryProps = { readonly address: string; readonly rowKey: string };

export function History({ address, rowKey }: HistoryProps) {
  const [{ earlier, isQuick }, setSearch] = useState(newSearch);
  const part = useLoad(`${earlier.length}`, (signal) => {
    const task = { table: address, key: rowKey, from: earlier.at(-1)?.oldest, isQuick };
    return perform('tables.js', 'history', task, { signal });
  });
  const parts = part.data ? [...earlier, part.data] : earlier;
  const entries = parts.flatMap(({ changes }) => changes);
  const more = (text: string, quick: boolean) => (
    <button type="button" onClick={() => setSearch({ earlier: parts, isQuick: quick })}>
      {text}
    </button>
  );
  const cellsOf = ({ transition, call, before, after }: HistoryEntry) => [
    <a href={links.version(address, transition.after!.version)}>
      {figure(transition.after!.version)}
    </a>,
    <Time ms={transition.timeMs} />,
    call ? <Caller call={call} /> : senderOf(transition),
    call ? (
      <div class="fields">
        <CallLink call={call} /> <CallInput call={call} />
      </div>
    ) : (
      <span class="hint">The net change: this version could not be run again.</span>
    ),
    fields(before, after),
    fields(after, before),
  ];
  return (
    <>
      <Card title="History" aside={entries.length > 0 && <Verified />}>
        {parts.length > 0 && (
          <LongGrid
            label="changes"
            columns={['Version', 'Time', 'Sent by', 'Call', 'Before', 'After']}
            items={entries}
            cellsOf={cellsOf}
            firstCount={entries.length - parts.at(-1)!.changes.length + shownCount}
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
                {end === 'limit' && more('Search further back', isQuick)}
                {end === 'limit' && !isQuick && more('Search faster', true)}
              </p>
            )}
          </Loaded>
        </div>
        <p class="hint">
          The row is verified before and after each listed version. {rerunText} The node could hide
          versions whose changes cancel each other out.{' '}
          {isQuick && 'The faster search skips versions that left the row as it was. '}
          Unchanged fields are left out.
        </p>
        <SignatureHint messages={entries.flatMap(({ call }) => call ?? [])} />
      </Card>
      {part.data?.end === 'expiry' && (
        <EarlierMessages address={address} rowKey={rowKey} before={part.data.oldest.next} />
      )}
    </>
  );
}
