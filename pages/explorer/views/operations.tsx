/** The form that runs a definition's queries, and on a development network also its other operations. */
import { useState } from 'preact/hooks';
import type { DefinitionOutline } from '../../../node/definition/program.ts';
import { devAccountCount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { isDevGenesis } from '../../../protocol/receipt/trust/trust.ts';
import { visible } from '../../elements.ts';
import { Card, nameText, Verified } from '../components.tsx';
import { failureText, figure } from '../labels.ts';
import { links } from '../links.ts';
import { useLoad } from '../load.tsx';
import { node, useNetwork } from '../network.ts';
import { perform } from '../start-worker.ts';

/** An empty field omits the input. */
function inputOf(text: string): unknown {
  try {
    return text.trim() === '' ? undefined : JSON.parse(text);
  } catch {
    throw new Error('The input must be JSON, such as {"name": "ama"}. Nothing was sent.');
  }
}

type OperationsProps = {
  readonly address: string;
  readonly operations: DefinitionOutline['operations'];
};
type RunState = {
  readonly isBusy?: boolean;
  readonly error?: string;
  readonly result?: {
    readonly reply: unknown;
    readonly version: number;
    readonly isQuery: boolean;
  };
};

export function Operations({ address, operations }: OperationsProps) {
  const { readOnly } = useNetwork().status!;
  const isDev = useLoad('genesis', async () => isDevGenesis(await node.genesis())).data;
  const mayCall = isDev === true && !readOnly;
  const offered = Object.entries(operations)
    .filter(([, kind]) => mayCall || kind === 'query')
    .sort(([, a], [, b]) => Number(b === 'query') - Number(a === 'query'));
  const [chosen, setChosen] = useState('');
  const [{ isBusy, error, result }, setState] = useState<RunState>({});
  if (isDev === undefined || offered.length === 0) return null;
  const [name, kind] = offered.find(([one]) => one === chosen) ?? offered[0]!;
  const isQuery = kind === 'query';
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    if (isBusy) return;
    const form = new FormData(event.target as HTMLFormElement);
    setState({ isBusy: true });
    try {
      const input = inputOf(`${form.get('input')}`);
      const task = { table: address, name, kind, input, account: Number(form.get('account')) };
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
          <select value={name} onChange={({ currentTarget }) => setChosen(currentTarget.value)}>
            {offered.map(([one, itsKind]) => (
              <option key={one} value={one}>
                {nameText(one)} ({nameText(itsKind)})
              </option>
            ))}
          </select>
        </label>
        <label>
          Input (JSON)
          <textarea name="input" rows={2} spellcheck={false} autocapitalize="off" />
        </label>
        {!isQuery && (
          <label>
            {kind === 'signed' ? 'Signed by' : 'Sent by'}
            <select name="account">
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
