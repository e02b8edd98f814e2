/** The components of the wallet. */
import { RefusalError } from 'anwansi/client';
import { useCall, useLive } from 'anwansi/hooks';
import { type SubmitEvent, useEffect } from 'react';
import { earlierRequest, send } from './requests.ts';
import { signer } from './signer.ts';
import { table } from './table.ts';

const shownCountMax = 50;

const money = (cents: number) =>
  (cents / 100).toLocaleString('en', { style: 'currency', currency: 'EUR' });

/** Anyone can choose any name, so a part of the id goes with it. */
const shortId = (id: string) => id.slice(0, 8);

function errorText(error: Error): string {
  const isTooMuch = error instanceof RefusalError && error.refusal === 'not-enough-money';
  return isTooMuch ? 'You do not have enough money.' : error.message;
}

function fieldsOf(event: SubmitEvent<HTMLFormElement>) {
  event.preventDefault();
  return Object.fromEntries(new FormData(event.currentTarget)) as Record<string, string>;
}

export function App() {
  const {
    value: account,
    isLoading,
    isStale,
    error,
  } = useLive(table.$rows.accounts.watch, signer.id);
  return (
    <>
      {isStale && (
        <p className="notice" role="alert">
          The node has not sent a recent proof, so these balances may be out of date.
        </p>
      )}
      {earlierRequest && <EarlierRequest />}
      <div>
        {isLoading && <p role="status">Loading…</p>}
        <Problem error={error} />
        {account === null && <JoinForm />}
        {account && (
          <>
            <section className="balance">
              <h2>
                {account.name} <code>{shortId(signer.id)}</code>
              </h2>
              <output aria-label="Your balance">{money(account.cents)}</output>
            </section>
            <PaymentForm />
          </>
        )}
      </div>
      <Accounts />
    </>
  );
}

function Problem({ error }: { error: Error | null }) {
  return (
    error && (
      <p className="problem" role="alert">
        {errorText(error)}
      </p>
    )
  );
}

/** Without this message, a user who has reloaded the page might pay again. */
function EarlierRequest() {
  const { call, error, reply } = useCall(() => earlierRequest!.then(() => 'was applied.'));
  useEffect(() => void call(), [call]);
  return (
    <p className="notice" role="status">
      Your earlier request {error ? `has ended. ${errorText(error)}` : (reply ?? 'is pending…')}
    </p>
  );
}

function JoinForm() {
  const { call, isPending, error } = useCall((name: string) => send(table.join, { name }));
  return (
    <form onSubmit={(event) => call(fieldsOf(event).name!)}>
      <h2>Open an account</h2>
      <label>
        Your name
        <input name="name" required maxLength={20} autoComplete="nickname" />
      </label>
      <button type="submit" disabled={isPending}>
        {isPending ? 'Opening…' : 'Open account'}
      </button>
      <Problem error={error} />
      <p className="hint">
        Your key stays in this browser. If you clear its data, you lose the account.
      </p>
    </form>
  );
}

function useAccounts() {
  return useLive(table.$rows.accounts.watchList, 'byName', { limit: shownCountMax });
}

function PaymentForm() {
  const payees = useAccounts().value?.rows.filter(({ id }) => id !== signer.id) ?? [];
  const { call, isPending, error, reply } = useCall(async (fields: Record<string, string>) => {
    const cents = Math.round(Number(fields.amount) * 100);
    await send(table.pay, { to: fields.to!, cents });
    return `You paid ${money(cents)}.`;
  });
  return (
    <form onSubmit={(event) => call(fieldsOf(event))}>
      <h2>Send money</h2>
      <label>
        Recipient
        <select name="to" required defaultValue="">
          <option value="">Choose an account</option>
          {payees.map(({ id, value }) => (
            <option key={id} value={id}>
              {value.name} ({shortId(id)})
            </option>
          ))}
        </select>
      </label>
      <label>
        Amount in euros
        <input name="amount" type="number" inputMode="decimal" required min="0.01" step="0.01" />
      </label>
      <button type="submit" disabled={isPending}>
        {isPending ? 'Paying…' : 'Pay'}
      </button>
      <Problem error={error} />
      <p className="success" role="status">
        {reply}
      </p>
    </form>
  );
}

function Accounts() {
  const { value: list, error } = useAccounts();
  return (
    <section>
      <h2>Accounts</h2>
      <Problem error={error} />
      <ul>
        {list?.rows.map(({ id, value }) => (
          <li key={id}>
            <span>
              <bdi>{value.name}</bdi> <code>{id === signer.id ? 'you' : shortId(id)}</code>
            </span>
            <b>{money(value.cents)}</b>
          </li>
        ))}
      </ul>
      {list?.next && <p className="hint">These are the first {shownCountMax} accounts.</p>}
    </section>
  );
}
