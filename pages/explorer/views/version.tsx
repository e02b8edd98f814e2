/** The list of a table's versions, and the page of one: who sent what, and which rows changed. */
import { useState } from 'preact/hooks';
import { retentionText, type TransitionView } from '../../../node/api-schema/table-views.ts';
import type { VersionDetails } from '../../../node/client/feed/one-version.ts';
import { batchText, endText, howMany } from '../../../node/client/tables/text.ts';
import { capitalized } from '../../../node/verifier/text.ts';
import { unhex } from '../../../protocol/bytes.ts';
import { isRecord, parseJson } from '../../../protocol/json.ts';
import { figure } from '../labels.ts';
import { links } from '../links.ts';
import { Loaded, useLoad, useRepeat } from '../load.tsx';
import { ask } from '../network.ts';
import {
  Account,
  Card,
  Facts,
  Grid,
  Id,
  nameText,
  oneLine,
  Page,
  Pager,
  Text,
  Time,
  Value,
  Verified,
} from '../parts.tsx';
import { perform } from '../start-worker.ts';
import { claimedRequest, shownOutcome } from '../values.ts';
import { RunningSplit, VersionSplit } from './split.tsx';
import { TableLink, useTable } from './table-link.tsx';

const shownCount = 50;

/** The writer in the record of a group is no account. */
export const senderOf = ({ group, writer }: TransitionView) =>
  group ? 'a group of transactions' : <Account id={writer} />;

/** A record has only the total of all rounds. @param sentCount - The messages of writers, if they are known. */
function summaryOf(one: TransitionView, sentCount?: number): string {
  if (one.failure !== null) return oneLine(endText(one));
  if (one.conversion) return batchText(one);
  const refused = one.refused > 0 ? `, ${figure(one.refused)} refused` : '';
  if (one.edit) return `edit of ${howMany(one.messages, 'row')}${refused}`;
  if (one.round <= 1) return `${howMany(one.messages, 'message')}${refused}`;
  return sentCount === undefined
    ? `${howMany(one.messages, 'message')} including those between rows${refused}`
    : `${howMany(sentCount, 'message')} from writers and ${figure(one.messages - sentCount)} between rows${refused}`;
}

export function VersionList({
  address,
  from,
  limit,
}: {
  readonly address: string;
  readonly from: string | undefined;
  readonly limit?: number;
}) {
  const page = useLoad(
    `${address} ${from}`,
    () => ask.transitions(unhex(address)!, { cursor: from, limit: limit ?? 25 }),
    from === undefined,
  );
  const all = `${links.table(address)}/versions`;
  return (
    <Loaded from={page}>
      {({ data, next }) => (
        <>
          <Grid
            label="versions"
            columns={['Version', 'Time', 'Sent by', 'What happened']}
            rows={data.map((one) => [
              one.after ? (
                <a href={links.version(address, one.after.version)}>{figure(one.after.version)}</a>
              ) : (
                'none'
              ),
              <Time ms={one.timeMs} />,
              senderOf(one),
              summaryOf(one),
            ])}
            empty="Nothing has been written yet."
          />
          {limit === undefined && (
            <Pager
              earlier={from !== undefined && ['Latest', all]}
              later={
                next !== null
                  ? ['Older', `${all}/from/${next}`]
                  : !!data.at(-1)?.number && [
                      'Older, one at a time',
                      links.version(address, data.at(-1)!.before.version),
                    ]
              }
            />
          )}
        </>
      )}
    </Loaded>
  );
}

export function VersionsPage({
  address,
  from,
}: {
  readonly address: string;
  readonly from: string | undefined;
}) {
  const { retention, timeMs = 0 } = useTable(address).data ?? {};
  return (
    <Page
      title="Versions"
      kind={
        <>
          Table <TableLink address={address} />
        </>
      }
    >
      <Card title={from ? 'Earlier versions' : 'Latest versions'}>
        <VersionList address={address} from={from} />
        {retention && <p class="hint">{capitalized(retentionText(retention, timeMs))}.</p>}
      </Card>
    </Page>
  );
}

export function VersionPage({
  address,
  version,
}: {
  readonly address: string;
  readonly version: number;
}) {
  const table = useTable(address, true);
  const latest = table.data?.version ?? 0;
  const isNext = table.data !== undefined && version === latest + 1;
  const isAnswered = (table.data ?? table.error) !== undefined;
  useRepeat(table, isNext);
  const previous = version - 1;
  return (
    <Page
      title={`Version ${figure(version)}`}
      kind={
        <>
          Table <TableLink address={address} />
        </>
      }
    >
      {!isAnswered && <p class="hint waiting">Loading …</p>}
      {isNext && <RunningSplit table={table.data!} />}
      {isAnswered && !isNext && <FinalVersion address={address} version={version} />}
      <Pager
        earlier={previous > 0 && ['Previous version', links.version(address, previous)]}
        later={version < latest && ['Next version', links.version(address, version + 1)]}
      />
    </Page>
  );
}

function FinalVersion({
  address,
  version,
}: {
  readonly address: string;
  readonly version: number;
}) {
  const details = useLoad(`${address} ${version}`, (signal) =>
    perform('tables.js', 'version', { table: address, version }, { signal }),
  );
  return (
    <Loaded from={details} wait="Running this version again, to verify it …">
      {(data) => <Details address={address} details={data} />}
    </Loaded>
  );
}

/** A value with one field on each line. Fields that are the same in `other` are left out. */
export function fields(text: string | null, other: string | null = null) {
  if (text === null) return <span class="hint">no row</span>;
  const [value, compared] = [text, other ?? 'null'].map(parseJson);
  if (!isRecord(value) || Object.keys(value).length === 0)
    return (
      <div class="fields">
        <Value value={value} />
      </div>
    );
  const same = new Map(Object.entries(isRecord(compared) ? compared : {}));
  const differing = Object.entries(value).filter(
    ([name, one]) => JSON.stringify(one) !== JSON.stringify(same.get(name)),
  );
  return (
    <div class="fields">
      {differing.map(([name, one]) => (
        <div key={name}>
          <bdi class="hint">{nameText(name)}</bdi> <Value value={one} />
        </div>
      ))}
    </div>
  );
}

export function Message({ text }: { readonly text: string }) {
  const request = claimedRequest(text);
  if (request === null) return fields(text);
  return (
    <div>
      {fields(request.body)}
      <details class="fields">
        <summary class="hint">Signed request</summary>
        <span class="hint">deadline</span> <Time ms={request.deadlineMs} />
        {fields(JSON.stringify(Object(parseJson(text)).signed))}
      </details>
    </div>
  );
}

export function Outcome({ of }: { readonly of: Parameters<typeof shownOutcome>[0] }) {
  const { text, tone } = shownOutcome(of);
  return <span class={`badge ${tone}`}>{oneLine(text)}</span>;
}

export function SignatureHint({
  messages,
}: {
  readonly messages: readonly { readonly message: string }[];
}) {
  if (messages.every(({ message }) => claimedRequest(message) === null)) return null;
  return (
    <p class="hint">
      This page does not check the signatures of requests; that is up to the table’s program. A
      request’s outcome and signer are what the program replied.
    </p>
  );
}

function Details({
  address,
  details: { version, transition, messages, changes, omitted },
}: {
  readonly address: string;
  readonly details: VersionDetails;
}) {
  const [limit, setLimit] = useState(shownCount);
  if (transition === null)
    return (
      <Card title="Summary" aside={<Verified />}>
        <p>{version ? 'The table was deleted.' : 'The table was created, without rows.'}</p>
      </Card>
    );
  const row = (key: string) => (
    <a href={links.row(address, key, version)}>
      <Text>{nameText(key)}</Text>
    </a>
  );
  const more = (all: readonly unknown[]) =>
    all.length > limit && (
      <p class="pager">
        <span class="hint">
          {figure(limit)} of {figure(all.length)}
        </span>
        <button type="button" onClick={() => setLimit(4 * limit)}>
          Show more
        </button>
      </p>
    );
  const hasReplies = messages.some(({ entry }) => entry === 'transact');
  const sent = messages.filter(({ failure }) => failure === null);
  const isCounted = omitted === null && transition.each === null;
  const refusedRequestCount = sent.filter(
    (one) => one.cause === null && shownOutcome(one).tone === 'failed',
  ).length;
  const { timeMs, endedHeight, program, after } = transition;
  return (
    <>
      <Card title="Summary" aside={<Verified />}>
        <Facts
          of={{
            Time: <Time ms={timeMs} />,
            'Sent by': senderOf(transition),
            'What happened': summaryOf(transition, isCounted ? sent.length : undefined),
            'Signed requests':
              refusedRequestCount > 0 ? `${figure(refusedRequestCount)} refused or failed` : null,
            Program: program && <Id id={program} />,
            'Rows afterward': figure(after!.rows),
            'Final in block': <a href={links.block(endedHeight)}>{figure(endedHeight)}</a>,
          }}
        />
        {omitted !== null && (
          <p class="banner">
            Its messages and changes are not shown: {oneLine(omitted)}. A mirror of the table has
            them.
          </p>
        )}
      </Card>
      <VersionSplit address={address} number={transition.number} />
      {messages.length > 0 && (
        <Card title="Messages" aside={<Verified />}>
          <Grid
            label="messages"
            isTall
            columns={['Sent by', 'To row', 'Message', 'Outcome', ...(hasReplies ? ['Reply'] : [])]}
            rows={messages
              .slice(0, limit)
              .map((one) => [
                <Account id={one.writer} />,
                one.key === null ? 'every row' : row(one.key),
                <Message text={one.message} />,
                <Outcome of={one} />,
                ...(hasReplies ? [one.reply && fields(one.reply)] : []),
              ])}
            empty=""
          />
          {more(messages)}
          <SignatureHint messages={messages} />
        </Card>
      )}
      {omitted === null && (
        <Card title="Changed rows" aside={<Verified />}>
          <Grid
            label="changed rows"
            isTall
            columns={['Key', 'Before', 'After']}
            rows={changes
              .slice(0, limit)
              .map(({ key, before, after }) => [
                row(key),
                fields(before, after),
                fields(after, before),
              ])}
            empty="No row changed."
          />
          {more(changes)}
          <p class="hint">Unchanged fields are left out.</p>
        </Card>
      )}
    </>
  );
}
