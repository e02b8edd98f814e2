/** Shows values, messages and their outcomes. */
import { isRecord, parseJson } from '../../../protocol/json.ts';
import { nameText, oneLine, Time, Value } from '../components.tsx';
import { claimedRequest, shownOutcome } from '../values.ts';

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
  readonly messages: readonly { readonly message: string | null }[];
}) {
  if (messages.every(({ message }) => claimedRequest(message ?? 'null') === null)) return null;
  return (
    <p class="hint">
      This page does not check the signatures of requests; that is up to the table’s program. A
      request’s outcome and signer are what the program replied.
    </p>
  );
}
