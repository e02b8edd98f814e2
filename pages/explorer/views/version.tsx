/** The list of a table's versions, and the page of one: who sent what, and which rows changed. */
import { retentionText, type TransitionView } from '../../../node/api-schema/table-views.ts';
import { batchText, endText, howMany } from '../../../node/client/tables/text.ts';
import { capitalized } from '../../../node/verifier/text.ts';
import { unhex } from '../../../protocol/bytes.ts';
import {
  Account,
  Card,
  Checked,
  Facts,
  Grid,
  Id,
  LongGrid,
  nameText,
  oneLine,
  Page,
  Pager,
  shownCount,
  Text,
  Time,
  Verified,
} from '../components.tsx';
import { useHasDefinition } from '../definitions.ts';
import { figure } from '../labels.ts';
import { links } from '../links.ts';
import { Loaded, useLoad, useRepeat } from '../load.tsx';
import { ask } from '../network.ts';
import { perform } from '../start-worker.ts';
import { operationOf, shownOutcome } from '../values.ts';
import type { CallRowChange, VersionByCall } from '../workers/call-changes.ts';
import { Calls, positionText, rerunText } from './calls.tsx';
import { fields, Message, Outcome, SignatureHint } from './messages.tsx';
import { RunningSplit, VersionSplit } from './split.tsx';
import { TableLink, useTable } from './table-link.tsx';

/** The writer in the record of a group is no account. */
export const senderOf = ({ group, writer }: TransitionView) =>
  group ? 'a group of transactions' : <Account id={writer} />;

/** A record has only the total of all rounds. @param sentCount - The messages of writers, if they are known. */
function summaryOf(one: TransitionView, hasDefinition = false, sentCount?: number): string {
  if (one.failure !== null) return oneLine(endText(one));
  if (one.conversion) return batchText(one);
  const refused = one.refused > 0 ? `, ${figure(one.refused)} refused` : '';
  if (one.edit) return `edit of ${howMany(one.messages, 'row')}${refused}`;
  const operation = hasDefinition && one.each !== null ? operationOf(one.each) : null;
  if (operation !== null) return `the bulk operation ${nameText(operation)}${refused}`;
  // Only the lines of an import send further messages.
  if (hasDefinition && one.round > 1 && one.each === null)
    return `${one.group ? 'a group with ' : ''}an import${refused}`;
  if (hasDefinition && one.group) return `${howMany(one.messages, 'call')}${refused}`;
  if (one.round <= 1) return `${howMany(one.messages, 'message')}${refused}`;
  return sentCount === undefined
    ? `${howMany(one.messages, 'message')} including those between rows${refused}`
    : `${howMany(sentCount, 'message')} from writers and ${figure(one.messages - sentCount)} between rows${refused}`;
}

export function VersionList({
  address,
  from,
  limit,
  hasDefinition,
}: {
  readonly address: string;
  readonly from: string | undefined;
  readonly limit?: number;
  readonly hasDefinition: boolean | undefined;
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
            columns={['Version', 'Time', ...(hasDefinition ? [] : ['Sent by']), 'What happened']}
            rows={data.map((one) => [
              one.after ? (
                <a href={links.version(address, one.after.version)}>{figure(one.after.version)}</a>
              ) : (
                'none'
              ),
              <Time ms={one.timeMs} />,
              ...(hasDefinition ? [] : [senderOf(one)]),
              summaryOf(one, hasDefinition),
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
  const table = useTable(address);
  const hasDefinition = useHasDefinition(table);
  const { retention, timeMs = 0 } = table.data ?? {};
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
        <VersionList address={address} from={from} hasDefinition={hasDefinition} />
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
  const hasDefinition = useHasDefinition(table);
  const isAnswered = hasDefinition !== undefined;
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
      {isAnswered && !isNext && (
        <FinalVersion address={address} version={version} hasDefinition={hasDefinition} />
      )}
      <Pager
        earlier={previous > 0 && ['Previous version', links.version(address, previous)]}
        later={version < latest && ['Next version', links.version(address, version + 1)]}
      />
    </Page>
  );
}

type VersionProps = {
  readonly address: string;
  readonly version: number;
  readonly hasDefinition: boolean;
};

function FinalVersion({ address, version, hasDefinition }: VersionProps) {
  const details = useLoad<VersionByCall>(`${address} ${version}`, async (signal, report) => {
    const filter = { version: `${version - 1}` };
    // The list can have failed attempts too, and ends earlier than the journal.
    const listed = await ask.transitions(unhex(address)!, { limit: 1 }, filter).catch(() => null);
    const transition = listed?.data.find(({ after }) => after?.version === version);
    if (transition) report({ version, transition, messages: [], changes: [], omitted: '' });
    return perform('tables.js', 'version', { table: address, version }, { signal });
  });
  const { transition } = details.data ?? details.reported ?? {};
  return (
    <>
      <Checked title="Summary" from={details}>
        {(shown) => <Summary details={shown} hasDefinition={hasDefinition} />}
      </Checked>
      {hasDefinition && transition && (
        <Calls
          title="Calls"
          list={async () => [{ table: address, transition }]}
          limit={shownCount}
          isOneVersion
        />
      )}
      {details.data?.transition && (
        <Details address={address} details={details.data} hasDefinition={hasDefinition} />
      )}
    </>
  );
}

type DetailsProps = { readonly details: VersionByCall; readonly hasDefinition: boolean };

function Summary({
  details: { version, transition, messages, omitted },
  hasDefinition,
}: DetailsProps) {
  if (transition === null)
    return <p>{version ? 'The table was deleted.' : 'The table was created, without rows.'}</p>;
  const sent = messages.filter(({ failure }) => failure === null);
  const isCounted = omitted === null && transition.each === null;
  const refusedRequestCount = sent.filter(
    (one) => one.cause === null && shownOutcome(one).tone === 'failed',
  ).length;
  const { timeMs, endedHeight, program, after } = transition;
  return (
    <>
      <Facts
        of={{
          Time: <Time ms={timeMs} />,
          'Sent by': hasDefinition && transition.group ? null : senderOf(transition),
          'What happened': summaryOf(
            transition,
            hasDefinition,
            isCounted ? sent.length : undefined,
          ),
          'Signed requests':
            refusedRequestCount > 0 ? `${figure(refusedRequestCount)} refused or failed` : null,
          Program: program && <Id id={program} />,
          [hasDefinition ? 'Stored rows afterward' : 'Rows afterward']: figure(after!.rows),
          'Final in block': <a href={links.block(endedHeight)}>{figure(endedHeight)}</a>,
        }}
      />
      {omitted && (
        <p class="banner">
          Its {!hasDefinition && 'messages and '}changes are not shown: {oneLine(omitted)}. A mirror
          of the table has them.
        </p>
      )}
    </>
  );
}

/** The library's rows, such as index entries, come after those of collections and counters. */
function ownRowsFirst(changes: readonly CallRowChange[]): readonly CallRowChange[] {
  const rankOf = (key: string): number => Number(!/^[a-z][a-z\d]*:/i.test(key));
  return changes.toSorted((a, b) => rankOf(a.key) - rankOf(b.key));
}

function Details({
  address,
  details: { version, transition, messages, changes, omitted },
  hasDefinition,
}: DetailsProps & { readonly address: string }) {
  const row = (key: string) => (
    <a href={links.row(address, key, version)}>
      <Text>{nameText(key)}</Text>
    </a>
  );
  const callOf = ({ place, line, operation }: CallRowChange) =>
    line > 0 && (
      <a href={links.call(address, transition!.number, place!, line)}>
        <Text>{`${positionText(place!, line)} ${nameText(operation ?? '')}`}</Text>
      </a>
    );
  const hasCalls = changes.some(({ line }) => line > 0);
  const hasReplies = messages.some(({ entry }) => entry === 'transact');
  // Only the messages of an import say which rows were refused, and why.
  const showsMessages =
    messages.length > 0 &&
    (!hasDefinition || messages.some(({ entry, refusal }) => entry === 'step' && refusal !== null));
  return (
    <>
      <VersionSplit address={address} number={transition!.number} />
      {showsMessages && (
        <Card title="Messages" aside={<Verified />}>
          <LongGrid
            label="messages"
            columns={['Sent by', 'To row', 'Message', 'Outcome', ...(hasReplies ? ['Reply'] : [])]}
            items={messages}
            cellsOf={(one) => [
              <Account id={one.writer} />,
              one.key === null ? 'every row' : row(one.key),
              <Message text={one.message} />,
              <Outcome of={one} />,
              ...(hasReplies ? [one.reply && fields(one.reply)] : []),
            ]}
            empty=""
          />
          <SignatureHint messages={messages} />
        </Card>
      )}
      {omitted === null && (
        <Card title="Changed rows" aside={<Verified />}>
          <LongGrid
            label="changed rows"
            columns={[...(hasCalls ? ['Call'] : []), 'Key', 'Before', 'After']}
            items={hasDefinition ? ownRowsFirst(changes) : changes}
            cellsOf={(one) => [
              ...(hasCalls ? [callOf(one)] : []),
              row(one.key),
              fields(one.before, one.after),
              fields(one.after, one.before),
            ]}
            empty="No row changed."
          />
          <p class="hint">{hasCalls && `${rerunText} `}Unchanged fields are left out.</p>
        </Card>
      )}
    </>
  );
}
