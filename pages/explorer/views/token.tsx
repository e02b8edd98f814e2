/** Asks for the node's token, which is kept in this tab only. */
import { useEffect, useRef } from 'preact/hooks';
import { leavesUnencrypted } from '../../../node/base/loopback.ts';
import { access, storageKeys } from '../network.ts';

export function TokenForm({ wasRefused = false }: { readonly wasRefused?: boolean }) {
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => field.current!.focus(), []);
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    sessionStorage.setItem(storageKeys.token, field.current!.value.trim());
    location.reload();
  };
  return (
    <section class="narrow">
      {wasRefused && (
        <p class="failure" role="alert">
          The node does not accept this token.
        </p>
      )}
      <p>
        The operator of the node can give you one. It stays in this tab, and is forgotten when you
        close it.
      </p>
      {leavesUnencrypted(access.url) && (
        <p>
          This page does not use HTTPS, so anyone on the path could read your token.{' '}
          <label>
            <input type="checkbox" form="token-form" required /> This network is private
          </label>
        </p>
      )}
      <form id="token-form" class="inline" onSubmit={submit}>
        <input
          ref={field}
          id="token"
          type="password"
          aria-label="Token"
          autocomplete="off"
          required
        />
        <button type="submit" class="main">
          Use this token
        </button>
      </form>
    </section>
  );
}
