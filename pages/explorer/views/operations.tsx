/** The form that runs a definition's queries, and on a development network also its other operations. */
import { useState } from 'preact/hooks';
import type { DefinitionOutline } from '../../../node/definition/outline.ts';
import { tryOrNull } from '../../../protocol/errors.ts';
import { devAccountCount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { isDevGenesis } from '../../../protocol/receipt/trust/trust.ts';
import { visible } from '../../elements.ts';
import { Card, nameText, Verified } from '../components.tsx';
import { failureText, figure } from '../labels.ts';
import { links } from '../links.ts';
import { useLoad } from '../load.tsx';
import { node, useNetwork } from '../network.ts';
import { perform } from '../start-worker.ts';
import { exampleOf } from '../values.ts';

/** An empty field omits the input. */
function inputOf(text: string): unknown {
  try {
    return text.trim() === '' ? undefined : JSON.parse(text);
  } catch {
    throw new Error('The input must be JSON, such as {"name": "ama"}. Nothing was sent.');
  }
}

/** Empty if the operation has no input, or if its program is too old to describe that. */
function exampleText({ operations, shapes }: DefinitionOutline, name: string): string {
  if (operations[name] === 'import') return '[{"id":"","value":{}}]';
  // Anyone can write a malformed shape into a program.
  return tryOrNull(() => JSON.stringify(exampleOf(shapes!.inputs[name]!))) ?? '';
}

/** What the reader has entered. Without `input`, the form shows an example. */
type Draft = { readonly name?: string; readonly input?: string; readonly account?: string };
/** By table, so that the form is still filled in after a visit to another page. */
const drafts = new Map<string, Draft>();

type OperationsProps = { readonly address: string; readonly outline: DefinitionOutline };
type RunState = {
  readonly isBusy?: boolean;
  readonly error?: string;
  readonly result?: {
    readonly reply: unknown;
    readonly version: number;
    readonly isQuery: boolean;
  };
};

export function Operations({ address, outline }: OperationsProps) {
  const { readOnly } = useNetwork().status!;
  const isDev = useLoad('genesis', async () => isDevGenesis(await node.genesis())).data;
  const mayCall = isDev === true && !readOnly;
  const offered = Object.entries(outline.operations)
    .filter(([, kind]) => mayCall || kind === 'query')
    .sort(([, a], [, b]) => Number(b === 'query') - Number(a === 'query'));
  const [draft, setDraft] = useState(drafts.get(address) ?? {});
  drafts.set(address, draft);
  const [{ isBusy, error, result }, setState] = useState<RunState>({});
  if (isDev === undefined || offered.length === 0) return null;
  const [name, kind] = offered.find(([one]) => one === draft.name) ?? offered[0]!;
  const isQuery = kind === 'query';
  const { input: text = exampleText(outline, name), account = '0' } = draft;
  const choose = (chosen: string): void => {
    setDraft({ name: chosen, account });
    setState({});
  };
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    if (isBusy) return;
    setState({ isBusy: true });
    try {
      const task = { table: address, name, kind, input: inputOf(text), account: Number(account) };
      setState({ result: { ...(await perform('tables.js', 'operation', task)), isQuery } });
    } catch (reason) {
      setState({ error: failureText(reason) });
    }
  };
  return (
    <Card title={mayCall ? 'Run an operation' : 'Run a query'} aside={result && <Verified />}>
      <form id="run-form" onSubmit={submit}>
        <label>
          Operation
          <select
            value={name}
            disabled={isBusy}
            onChange={({ currentTarget }) => choose(currentTarget.value)}
          >
            {offered.map(([one, itsKind]) => (
              <option key={one} value={one}>
                {nameText(one)} ({nameText(itsKind)})
              </option>
            ))}
          </select>
        </label>
        <label>
          Input (JSON)
          <textarea
            value={text}
            onInput={({ currentTarget }) => setDraft({ ...draft, input: currentTarget.value })}
            rows={2}
            spellcheck={false}
            autocapitalize="off"
          />
        </label>
        {!isQuery && (
          <label>
            {kind === 'signed' ? 'Signed by' : 'Sent by'}
            <select
              value={account}
              onChange={({ currentTarget }) => setDraft({ ...draft, account: currentTarget.value })}
            >
              {Array.from({ length: devAccountCount }, (_, at) => (
                <option key={at} value={at}>
                  dev{at}
                </option>
              ))}
            </select>
          </label>
        )}
        {/* Not `disabled`, which would take the focus away. */}
        <p class="actions">
          <button class="main" type="submit" aria-disabled={isBusy === true}>
            Run
          </button>
          <span class="hint">
            {isQuery ? 'A query runs in this browser, on proved rows.' : 'This changes the table.'}
          </span>
        </p>
        <div role="status">
          {isBusy && <p class="hint waiting">Running …</p>}
          {result && (
            <p>
              {result.isQuery ? 'Answer in' : 'Applied in'}{' '}
              <a href={links.version(address, result.version)}>version {figure(result.version)}</a>
            </p>
          )}
          {result && (result.isQuery || result.reply != null) && (
            <pre class="reply">{visible(JSON.stringify(result.reply ?? null, null, 2))}</pre>
          )}
        </div>
        <p class="failure" role="alert">
          {error}
        </p>
      </form>
    </Card>
  );
}
