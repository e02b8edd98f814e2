/** The part of a row's history that only the node's journal has: the messages and edits for its key. */
import { useState } from 'preact/hooks';
import { howMany } from '../../../node/client/tables/text.ts';
import { Account, Card, Grid, Time, Verified } from '../components.tsx';
import { figure } from '../labels.ts';
import { links } from '../links.ts';
import { Loaded, useLoad } from '../load.tsx';
import { perform } from '../start-worker.ts';
import type { AddressedMessage, RowMessages } from '../workers/row-messages.ts';
import { fields, Message, Outcome, SignatureHint } from './messages.tsx';
import { senderOf } from './version.tsx';

const texts = {
  limit: 'Earlier versions have not been searched yet.',
  creation: 'According to the node, the table was created there.',
  expiry: 'The node’s journal ends there. A mirror of the table keeps the whole history.',
  large: 'Not searched: its input is too large.',
  lost: 'Not searched: the node no longer has its input.',
  refusals: 'unknown: some messages of this version were refused',
  group: 'unknown: it may have been refused, or its order may have failed or run later',
} as const;

const hint = (text: string) => <span class="hint">{text}</span>;

function outcomeOf(one: AddressedMessage, isEdit: boolean) {
  if (one.doubt !== null) return hint(texts[one.doubt]);
  if (one.key === null) return hint(`${isEdit ? 'written' : 'applied'} to every row that existed`);
  const { message: value } = one;
  if (isEdit) return hint(value === 'null' ? 'deleted by an edit' : 'written by an edit');
  return (
    <div>
      <Outcome of={{ ...one, failure: null }} />
      {one.reply !== null && one.reply !== 'null' && fields(one.reply)}
    </div>
  );
}

type EarlierMessagesProps = {
  readonly address: string;
  readonly rowKey: string;
  readonly before: number;
};

export function EarlierMessages({ address, rowKey, before }: EarlierMessagesProps) {
  const [earlier, setEarlier] = useState<readonly RowMessages[]>([]);
  const part = useLoad(`${earlier.length}`, (signal) => {
    const task = { table: address, key: rowKey, before: earlier.at(-1)?.reached ?? before };
    return perform('tables.js', 'messages', task, { signal });
  });
  const parts = part.data ? [...earlier, part.data] : earlier;
  const found = parts.flatMap(({ transitions }) => transitions);
  const rows = found.flatMap(({ transition, messages, count, unread }) => {
    const { version } = transition.after!;
    const when = [
      <a href={links.version(address, version)}>{figure(version)}</a>,
      <Time ms={transition.timeMs} />,
    ];
    const more = count - messages.length;
    const note = unread
      ? texts[unread]
      : more > 0 && `${howMany(more, 'earlier message')} not shown.`;
    return [
      ...messages.map((one) => [
        ...when,
        <Account id={one.writer} />,
        <Message text={one.message} />,
        outcomeOf(one, transition.edit),
      ]),
      ...(note ? [[...when, senderOf(transition), hint(note), null]] : []),
    ];
  });
  const missing = parts.reduce((sum, one) => sum + one.missing, 0);
  const oldest = parts.findLast((one) => one.oldest !== null)?.oldest;
  return (
    <Card title="Earlier messages" aside={rows.length > 0 && <Verified />}>
      <p class="hint">
        The row’s earlier values are no longer available. These are the messages and edits that were
        addressed to its key. Changes made by messages to other keys do not appear. Each entry is
        verified, but you have only the node’s word that the list is complete.
      </p>
      {parts.length > 0 && (
        <Grid
          label="earlier messages"
          isTall
          columns={['Version', 'Time', 'Sent by', 'Message or value', 'Outcome']}
          rows={rows}
          empty="No message for this row was found."
        />
      )}
      <div aria-live="polite">
        <Loaded from={part} wait="Searching the journal …">
          {({ end }) => (
            <p class="pager">
              <span class="hint">
                {oldest && (
                  <>
                    Searched the journal back to version {figure(oldest.before.version)} (
                    <Time ms={oldest.timeMs} />
                    ).{' '}
                  </>
                )}
                {oldest || end === 'limit' ? texts[end] : 'The node’s journal has nothing earlier.'}
                {missing > 0 &&
                  ` The journal lacks ${howMany(missing, 'transition')} in this range.`}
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
      <SignatureHint messages={found.flatMap(({ messages }) => messages)} />
    </Card>
  );
}
