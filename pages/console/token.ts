/** The token that a node may ask for: typed in by the reader, and kept in this tab only. */
import { byId } from '../elements.ts';

const storageKey = 'anwansi-token';

export type TokenForm = {
  readonly given: () => string | null;
  /** Asks the reader for a token, possibly after a rejection. Submitting one reloads the page. */
  readonly ask: (isRefused: boolean) => void;
  readonly accepted: () => void;
};

export function openToken(): TokenForm {
  const form = byId('token-form');
  const field = byId('token') as HTMLInputElement;
  const given = (): string | null => sessionStorage.getItem(storageKey);
  form.addEventListener('submit', (event) => {
    event.preventDefault();
    sessionStorage.setItem(storageKey, field.value.trim());
    location.reload();
  });
  return {
    given,
    ask: (isRefused) => {
      if (!form.hidden) return;
      form.hidden = false;
      if (isRefused && given() !== null) {
        byId('notice').textContent = 'The node does not accept this token.';
        // Without the token, the page may at least get read access.
        sessionStorage.removeItem(storageKey);
      }
      field.focus();
    },
    accepted: () => {
      form.hidden = true;
    },
  };
}
