/** The components of the wallet. */
import { useCall, useLive } from 'anwansi/hooks';
import { type SubmitEvent, useState } from 'react';
import { centsOf, money } from './money.ts';
import { Notices } from './notices.tsx';
import { ReadProblem } from './read-problem.tsx';
import { send } from './requests.ts';
import { signer } from './signer.ts';
import { table } from './table.ts';

const shownCountMax = 50;

/** Anyone can choose any name, so a part of the id goes with it. */
const shortId = (id: string) => id.slice(0, 8);

export function App() {
  const {
    value: account,
    isLoading,
    staleCause,
    error,
  } = useLive(table.$rows.accounts.watch, signer.id);
  return (
    <>
      <ReadProblem cause={staleCause}>These balances may be out of date.</ReadProblem>
      <Notices />
      <div>
        {isLoading && <p role="status">Loading…</p>}
        <ReadProblem cause={error}>Your account cannot be shown.</ReadProblem>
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

/** Runs one call at a time. Its result is shown until the user edits the form. */
function useForm(run: (fields: Record<string, string>) => Promise<string>) {
  const [isEdited, setEdited] = useState(false);
  const { call, isPending, error, reply } = useCall(async (form: HTMLFormElement) => {
    const fields = Object.fromEntries(new FormData(form)) as Record<string, string>;
    const confirmation = await run(fields).finally(() => setEdited(false));
    // A second click then finds an empty form.
    form.reset();
    return confirmation;
  });
  function onSubmit(event: SubmitEvent<HTMLFormElement>) {
    event.preventDefault();
    if (!isPending) void call(event.currentTarget);
  }
  const result = (
    <p className={error ? 'result problem' : 'result'} role="status">
      {!isEdited && (error?.message ?? reply)}
    </p>
  );
  return { handlers: { onSubmit, onChange: () => setEdited(true) }, isPending, result };
}

function JoinForm() {
  const { handlers, isPending, result } = useForm(async (fields) => {
    const name = fields.name!.trim();
    if (name === '') throw new Error('Enter your name.');
    await send(table.join, { name }, 'Your request for an account');
    return 'Your account is open.';
  });
  return (
    <form {...handlers}>
      <h2>Open an account</h2>
      <label>
        Your name
        <input name="name" required maxLength={20} autoComplete="nickname" />
      </label>
      <button type="submit" aria-disabled={isPending}>
        {isPending ? 'Opening…' : 'Open account'}
      </button>
      {result}
      <p className="hint">
        Your key stays in this browser. If you clear its data, you lose the account.
      </p>
    </form>
  );
}

/** The first accounts whose names begin with `start`. */
function useAccounts(start = '') {
  const min = start.trim().toLowerCase();
  const options = { min, max: `${min}\u{10ffff}`, limit: shownCountMax };
  return useLive(table.$rows.accounts.watchList, 'byName', options);
}

function PaymentForm() {
  const [search, setSearch] = useState('');
  const { value: list, isLoading } = useAccounts(search);
  const payees = new Map(list?.rows.map(({ id, value }) => [id, `${value.name} (${shortId(id)})`]));
  payees.delete(signer.id);
  const { handlers, isPending, result } = useForm(async ({ to = '', amount = '' }) => {
    const cents = centsOf(amount);
    if (!cents)
      throw new Error('Nothing was paid. Enter an amount such as 12.50, up to 999999999.');
    const payment = `${money(cents)} to ${payees.get(to)}`;
    await send(table.pay, { to, cents }, `Your payment of ${payment}`);
    return `You paid ${payment}.`;
  });
  return (
    <form {...handlers} onReset={() => setSearch('')}>
      <h2>Send money</h2>
      <label>
        Search by name
        <input type="search" maxLength={20} onChange={({ target }) => setSearch(target.value)} />
      </label>
      <label>
        Recipient
        <select name="to" required defaultValue="">
          <option value="">
            {isLoading || payees.size > 0 ? 'Choose an account' : 'No account was found'}
          </option>
          {[...payees].map(([id, name]) => (
            <option key={id} value={id}>
              {name}
            </option>
          ))}
          {list?.next && <option disabled>Search by name to find more</option>}
        </select>
      </label>
      <label>
        Amount in euros
        {/* A number field would drop the comma of 0,50. */}
        <input name="amount" inputMode="decimal" required autoComplete="off" />
      </label>
      {/* Not `disabled`, which would take the keyboard's focus away. */}
      <button type="submit" aria-disabled={isPending}>
        {isPending ? 'Paying…' : 'Pay'}
      </button>
      {result}
    </form>
  );
}

function Accounts() {
  const { value: list, error } = useAccounts();
  return (
    <section>
      <h2>Accounts</h2>
      <ReadProblem cause={error}>The accounts cannot be shown.</ReadProblem>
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
