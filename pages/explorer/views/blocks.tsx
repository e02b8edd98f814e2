/** The pages of the chain: the list of blocks, one block, and one transaction. */
import type { ComponentChildren } from 'preact';
import type { BlockTransaction } from '../../../node/api-schema/routes/explorer.ts';
import { routes } from '../../../node/api-schema/routes/routes.ts';
import type { BlockView } from '../../../node/client/http/http.ts';
import { call } from '../../../node/client/http/json-request.ts';
import { capitalized } from '../../../node/verifier/text.ts';
import { count, visible } from '../../elements.ts';
import {
  Account,
  Accounts,
  Card,
  Facts,
  Grid,
  Id,
  oneLine,
  Page,
  Pager,
  Time,
  Value,
} from '../components.tsx';
import { clockText, figure } from '../labels.ts';
import { links } from '../links.ts';
import { Loaded, useLoad } from '../load.tsx';
import { node, transport, useNetwork } from '../network.ts';
import { search } from './search.tsx';
import { TableLink } from './table-link.tsx';

export const transactionsOf = (
  block: number,
  query: { id?: string; cursor?: string | undefined },
) => call(transport, routes.blockTransactions, { params: { block }, query }, undefined);

function contentText({ items }: BlockView): string {
  const numberOf = (kind: string): number => items.filter((item) => item.kind === kind).length;
  const transactions = numberOf('transaction');
  const jobs = numberOf('job');
  const others = items.length - transactions - jobs;
  const parts = [
    transactions && count(transactions, 'transaction'),
    jobs && count(jobs, 'new job'),
    others && count(others, 'job message'),
  ];
  return parts.filter(Boolean).join(', ') || 'empty';
}

export function BlockGrid({
  blocks,
  isBrief = false,
}: {
  readonly blocks: readonly BlockView[];
  readonly isBrief?: boolean;
}) {
  const rows = blocks.map((block) => {
    const { height, timeMs, hash } = block.header;
    const link = <a href={links.block(height)}>{figure(height)}</a>;
    return isBrief
      ? [link, clockText(timeMs), contentText(block)]
      : [link, <Time ms={timeMs} />, contentText(block), <Id id={hash} />];
  });
  return (
    <Grid
      label="blocks"
      columns={['Height', 'Time', 'Content', ...(isBrief ? [] : ['Hash'])]}
      rows={rows}
      empty="There are no blocks yet."
    />
  );
}

export function BlocksPage({ from }: { readonly from: string | undefined }) {
  const page = useLoad(`${from}`, () => node.blocks({ cursor: from, limit: 25 }));
  return (
    <Page title="Blocks">
      <Card title={from ? 'Earlier blocks' : 'Latest blocks'}>
        <Loaded from={page}>
          {({ data, next }) => (
            <>
              <BlockGrid blocks={data} />
              <Pager
                earlier={from !== undefined && ['Latest', '#/blocks']}
                later={next !== null && ['Older', `#/blocks/from/${next}`]}
              >
                {next === null &&
                  (data.at(-1)?.header.height ?? 1) > 1 &&
                  'This node does not keep earlier blocks.'}
              </Pager>
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

function outcomeText({ failure }: BlockTransaction): string {
  return failure === undefined
    ? 'not known to this node'
    : failure === null
      ? 'accepted'
      : `failed with ${oneLine(failure)}`;
}

export function BlockPage({
  height,
  from,
}: {
  readonly height: number;
  readonly from: string | undefined;
}) {
  const { status } = useNetwork();
  const page = useLoad(`${height} ${from}`, async () => ({
    block: await node.block(height),
    transactions: await transactionsOf(height, { cursor: from }),
  }));
  return (
    <Page title={`Block ${figure(height)}`}>
      <Loaded from={page}>
        {({ block, transactions: { data, next } }) => {
          const { header, signers, items } = block;
          const jobs = [
            ...Map.groupBy(
              items.filter(({ job }) => job !== null),
              ({ job }) => job!,
            ),
          ];
          return (
            <>
              <Card title="Header">
                <Facts
                  of={{
                    Time: <Time ms={header.timeMs} />,
                    Hash: <Id id={header.hash} />,
                    Content: contentText(block),
                    Epoch: header.epoch,
                    'Proposed by': `validator ${header.proposer}`,
                    'Signed by': signers && `validators ${signers.join(', ')}`,
                    'State root': <Id id={header.stateRoot} />,
                  }}
                />
                <Pager
                  earlier={height > 1 && ['Previous block', links.block(height - 1)]}
                  later={height < status!.final.height && ['Next block', links.block(height + 1)]}
                />
              </Card>
              <Card title="Transactions">
                <Grid
                  label="transactions"
                  columns={['Transaction', 'From', 'Actions', 'Outcome']}
                  rows={data.map((one) => [
                    <Id id={one.id} href={links.transaction(one.id)} />,
                    <Account id={one.account} />,
                    oneLine([...new Set(one.actions.map(({ kind }) => kind))].join(', ')),
                    outcomeText(one),
                  ])}
                  empty="This block has no transactions."
                />
                {next !== null && <Pager later={['More', `${links.block(height)}/from/${next}`]} />}
              </Card>
              {jobs.length > 0 && (
                <Card title="Jobs">
                  <Grid
                    label="jobs"
                    columns={['Job', 'In this block']}
                    rows={jobs.map(([id, own]) => [
                      <Id id={id} href={links.job(id)} />,
                      oneLine([...new Set(own.map(({ kind }) => kind))].join(', ')),
                    ])}
                    empty=""
                  />
                </Card>
              )}
            </>
          );
        }}
      </Loaded>
    </Page>
  );
}

const accountFields = /^(to|key|writer|writers|owners)$/;

function fieldView(name: string, value: unknown): ComponentChildren {
  if (name === 'table') return <TableLink address={`${value}`} />;
  if (name === 'lines') return <pre>{visible(`${value}`)}</pre>;
  if (value === null)
    return name === 'writers' ? 'anyone' : name === 'threshold' ? 'none: sealed' : null;
  if (accountFields.test(name))
    return `${value}` === '' ? 'none' : <Accounts ids={[value].flat().map(String)} />;
  if (/^([\da-f]{64}|baf[a-z2-7]{56})$/.test(`${value}`)) return <Id id={`${value}`} />;
  return typeof value === 'string' && /^\d+$/.test(value) ? value : <Value value={value} />;
}

export function ActionFacts({
  action: { kind: _, decision: __, control, ...fields },
}: {
  readonly action: Readonly<Record<string, unknown>>;
}) {
  const named = Object.entries({ ...fields, ...Object(control) }).map(([name, value]) => [
    name === 'lines'
      ? 'Messages'
      : capitalized(oneLine(name).replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)),
    fieldView(name, value),
  ]);
  return <Facts of={Object.fromEntries(named)} />;
}

export function TransactionPage({ id }: { readonly id: string }) {
  const found = useLoad(id, async () => {
    const height = (await search(id)).data.find(({ kind }) => kind === 'transaction')?.height;
    if (height !== undefined) return { height, ...(await transactionsOf(height, { id })).data[0]! };
    return node.transaction(id);
  });
  return (
    <Page title={`Transaction ${id.slice(0, 12)}`}>
      <Loaded from={found}>
        {(one) => (
          <>
            <Card title="Summary">
              <Facts
                of={{
                  Id: <Id id={id} />,
                  From: <Account id={one.account} />,
                  Block: one.height && <a href={links.block(one.height)}>{figure(one.height)}</a>,
                  Outcome:
                    'actions' in one ? outcomeText(one) : oneLine(one.reason?.meaning ?? one.state),
                }}
              />
            </Card>
            {('actions' in one ? one.actions : []).map((action, at) => (
              <Card key={at} title={`Action ${at + 1}: ${oneLine(`${action.kind}`)}`}>
                <ActionFacts action={action} />
                {/^table (order|apply|convert)$/.test(`${action.kind}`) && (
                  <p class="hint">
                    Accepting a write only queues it. Its outcome is in the table’s versions.
                  </p>
                )}
              </Card>
            ))}
          </>
        )}
      </Loaded>
    </Page>
  );
}
