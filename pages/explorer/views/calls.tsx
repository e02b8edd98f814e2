/** Lists of calls, and the page of one call with its proof. */
import { useMemo, useRef, useState } from 'preact/hooks';
import { endText, howMany } from '../../../node/client/tables/text.ts';
import { unhex } from '../../../protocol/bytes.ts';
import { chainView } from '../../audit/chain.ts';
import {
  Account,
  Card,
  Checked,
  Facts,
  Grid,
  Mount,
  nameText,
  oneLine,
  Page,
  Signer,
  Text,
  Time,
  Value,
} from '../components.tsx';
import { figure } from '../labels.ts';
import { links } from '../links.ts';
import { useLoad } from '../load.tsx';
import { ask } from '../network.ts';
import { perform } from '../start-worker.ts';
import { callParts } from '../values.ts';
import type {
  CallList,
  CallName,
  ListedTransition,
  ShownCall,
  TableCall,
} from '../workers/calls.ts';
import { FileLinks } from './file-links.tsx';
import { fields, Outcome, SignatureHint } from './messages.tsx';
import { TableLink } from './table-link.tsx';

/** The rest of a long input is on the page of its call. */
const inputLengthMax = 90;

const unnamedTexts: Readonly<Record<TableCall['kind'], string>> = {
  transaction: 'a malformed call',
  bulk: 'a bulk write',
  import: 'a batch of messages',
  edit: 'an owner’s edit',
  unread: 'a write',
};

const operationText = ({ operation, kind }: TableCall): string =>
  operation === null ? unnamedTexts[kind] : nameText(operation);

/** As in `table prove`, both numbers count from 1. */
export const positionText = (order: number, line: number): string =>
  `${order + 1}${line > 0 ? `.${line}` : ''}`;

export const rerunText =
  'Your browser found the changes of each call by running its version again. A call’s proof shows the call and its outcome, but not these values.';

export function CallLink({ call }: { readonly call: TableCall }) {
  return (
    <a href={links.call(call.table, call.transition.number, call.order, call.line)}>
      <Text>{operationText(call)}</Text>
    </a>
  );
}

function senderOf({ writer, kind, transition }: TableCall) {
  return kind === 'unread' && transition.group ? (
    'a group of transactions'
  ) : (
    <Account id={writer} />
  );
}

export function Caller({ call }: { readonly call: TableCall }) {
  const { request } = call;
  if (request === undefined) return senderOf(call);
  return (
    <span>
      <span class="hint">signed by</span> <Signer id={request.signer} />
    </span>
  );
}

/** What stands in place of an input that is not shown. */
function inputNote({ kind, lineCount, transition }: TableCall): string | null {
  if (kind === 'unread') return 'too large to read here, or no longer available';
  if (kind === 'edit') return howMany(transition.messages, 'row');
  return lineCount === undefined ? null : howMany(lineCount, 'row');
}

export function CallInput({ call }: { readonly call: TableCall }) {
  return inputNote(call) ?? <Value value={callParts(call).input} lengthMax={inputLengthMax} />;
}

function CallOutcome({ call }: { readonly call: TableCall }) {
  const { refused } = call.transition;
  if (call.kind === 'transaction' || call.failure !== null) return <Outcome of={call} />;
  if (call.sharesGroup) return <span class="badge">unknown</span>;
  if (refused === 0) return <Outcome of={call} />;
  return <span class="badge failed">{figure(refused)} refused</span>;
}

function VersionLink({ call: { table, transition } }: { readonly call: TableCall }) {
  const version = transition.after?.version;
  if (version === undefined) return 'none';
  return <a href={links.version(table, version)}>{figure(version)}</a>;
}

type CallsProps = {
  readonly title: string;
  /** The latest first. */
  readonly list: () => Promise<readonly ListedTransition[]>;
  readonly limit: number;
  /** If given, the list has a column for the table. The keys are addresses. */
  readonly tableNames?: ReadonlyMap<string, string>;
  /** Set for the calls of one version, which all have the same time, and never change. */
  readonly isOneVersion?: boolean;
};

export function Calls({ title, list, limit, tableNames, isOneVersion = false }: CallsProps) {
  const [wanted, setWanted] = useState(limit);
  const last = useRef<{ readonly of: string; readonly calls: CallList }>();
  const load = async (signal: AbortSignal, reported: (calls: CallList) => void) => {
    const task = { transitions: await list(), limit: wanted };
    const of = JSON.stringify(task);
    // Most blocks change other tables, and need no new verification.
    if (last.current?.of !== of)
      last.current = { of, calls: await perform('tables.js', 'calls', task, { signal, reported }) };
    return last.current.calls;
  };
  const loading = useLoad(
    `${wanted} ${[...(tableNames?.keys() ?? [])].sort()}`,
    load,
    !isOneVersion,
  );
  const cellsOf = (call: TableCall) => ({
    ...(isOneVersion && { Position: positionText(call.order, call.line) }),
    Operation: <CallLink call={call} />,
    ...(tableNames && {
      Table: (
        <a href={links.table(call.table)}>
          <Text>{nameText(tableNames.get(call.table) ?? '')}</Text>
        </a>
      ),
    }),
    Caller: <Caller call={call} />,
    Input: <CallInput call={call} />,
    Outcome: <CallOutcome call={call} />,
    ...(!isOneVersion && { Time: <Time ms={call.transition.timeMs} /> }),
  });
  return (
    <Checked title={title} from={loading}>
      {({ calls, hasMore }) => {
        const rows = (isOneVersion ? calls.toReversed() : calls).map(cellsOf);
        return (
          <>
            <Grid
              label="calls"
              isTall
              columns={Object.keys(rows[0] ?? {})}
              rows={rows.map(Object.values)}
              empty="There are no calls yet."
            />
            <p class="pager">
              <span class="hint">
                {isOneVersion
                  ? hasMore && `These are the last ${figure(wanted)} calls of this version.`
                  : 'You have only the node’s word that no call is missing from this list.'}
              </span>
              {isOneVersion && hasMore && (
                <button type="button" onClick={() => setWanted(4 * wanted)}>
                  Show more
                </button>
              )}
            </p>
          </>
        );
      }}
    </Checked>
  );
}

/** The last transitions of some tables, the latest first. */
export async function lastTransitions(
  tables: readonly string[],
  limit: number,
): Promise<readonly ListedTransition[]> {
  const lists = tables.map(async (table) => {
    const { data } = await ask.transitions(unhex(table)!, { limit });
    return data.map((transition) => ({ table, transition }));
  });
  const all = (await Promise.all(lists)).flat();
  return all.sort((a, b) => b.transition.timeMs - a.transition.timeMs).slice(0, limit);
}

function CallFacts({ call }: { readonly call: TableCall }) {
  const { input, id, reply } = callParts(call);
  const shown = (value: unknown) => (value === undefined ? null : fields(JSON.stringify(value)));
  return (
    <>
      <Facts
        of={{
          Outcome: <CallOutcome call={call} />,
          'Signed by': call.request && <Signer id={call.request.signer} />,
          'Sent by': senderOf(call),
          Input: inputNote(call) ?? shown(input) ?? 'none',
          Id: shown(id),
          Reply: shown(reply ?? undefined),
          Failure: call.transition.failure && oneLine(endText(call.transition)),
          Time: <Time ms={call.transition.timeMs} />,
          Version: <VersionLink call={call} />,
          Position: positionText(call.order, call.line),
        }}
      />
      <SignatureHint messages={[call]} />
      {call.message !== null && (
        <details>
          <summary class="hint">The whole message</summary>
          {fields(call.message)}
        </details>
      )}
    </>
  );
}

function proofText({ kind, failure }: TableCall, isOwnProof: boolean): string {
  if (isOwnProof) return 'This file proves the call and its outcome, and contains no other call.';
  return kind === 'transaction' && failure === null
    ? 'The node no longer has a proof of this call alone. This file is the receipt of its whole version, and names the calls only by their hash.'
    : 'This file is the receipt of the whole write.';
}

export function CallPage({ name }: { readonly name: CallName }) {
  const loading = useLoad<ShownCall>('call', (signal, reported) =>
    perform('tables.js', 'call', name, { signal, reported }),
  );
  const { call, proved } = loading.data ?? loading.reported ?? {};
  const chain = useMemo(() => (proved ? [chainView(proved.explanation)!] : []), [proved]);
  return (
    <Page
      title={call ? operationText(call) : 'Call'}
      kind={
        <>
          Call to <TableLink address={name.table} />
        </>
      }
    >
      <Checked title="Call" from={loading}>
        {(shown) => <CallFacts call={shown.call} />}
      </Checked>
      {call && proved && (
        <Card title="Proof">
          <p>{proofText(call, proved.isOwnProof)}</p>
          <FileLinks
            what={proved.isOwnProof ? 'proof' : 'receipt'}
            subject={`${call.operation ?? 'write'}-${name.number}`}
            bytes={proved.proof}
          />
        </Card>
      )}
      <Mount nodes={chain} />
    </Page>
  );
}
