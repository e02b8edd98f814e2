/** The links that save a proof, or open it in the audit page. */
import { routes } from '../../../node/api-schema/routes/routes.ts';
import { Download } from '../components.tsx';

export function FileLinks({
  what,
  subject,
  bytes,
}: {
  readonly what: string;
  readonly subject: string;
  readonly bytes: Uint8Array;
}) {
  const name = `${
    subject
      .replace(/[^a-z\d]+/gi, '-')
      .replace(/^-/, '')
      .slice(0, 60) || 'row'
  }.${what}`;
  const text = btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));
  return (
    <p class="actions">
      <Download name={name} bytes={bytes}>
        Save the {what}
      </Download>
      <a class="button" href={`${routes.auditPage.path}#${name}=${text}`}>
        Open the {what} in the audit page
      </a>
    </p>
  );
}
