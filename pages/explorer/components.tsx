/** The components that all pages share. Text from the network goes through `visible` before it is shown. */

import type { ComponentChildren } from 'preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { NameView } from '../../node/api-schema/name-view.ts';
import { cutText, unmistakable, valueText } from '../../node/base/text.ts';
import { signerId } from '../../node/client/requests/request.ts';
import { isSchedule, scheduleText } from '../../node/verifier/tables/schedule-origin.ts';
import { hex } from '../../protocol/bytes.ts';
import { tryOrNull } from '../../protocol/errors.ts';
import { devAccount, devAccountCount } from '../../protocol/receipt/trust/dev-keys.ts';
import { copyText, visible } from '../elements.ts';
import { dateText } from './date-text.ts';
import { figure } from './labels.ts';
import { links } from './links.ts';
import { Failure, type Loading } from './load.tsx';
import { access, storageKeys, useNetwork } from './network.ts';

type WithChildren = { readonly children?: ComponentChildren };

/** Also escapes line breaks, so that a key or a name cannot pass for several lines. */
export const oneLine = (text: string): string =>
  visible(text).replaceAll('\n', '\\n').replaceAll('\t', '\\t');

/** A key or a name, which must not pass for another that looks the same. */
export const nameText = (name: string): string => unmistakable(oneLine(name));

export function Page({
  title,
  kind,
  children,
}: WithChildren & { readonly title: string; readonly kind?: ComponentChildren }) {
  useEffect(() => {
    document.title = `${title} · Anwansi`;
  }, [title]);
  return (
    <>
      <div class="page-title">
        {kind && <p class="hint">{kind}</p>}
        <h1>
          <bdi>{title}</bdi>
        </h1>
      </div>
      {children}
    </>
  );
}

export function Card({
  title,
  aside,
  children,
}: WithChildren & { readonly title: string; readonly aside?: ComponentChildren }) {
  return (
    <section aria-label={title}>
      <div class="card-title">
        <h2>{title}</h2>
        {aside}
      </div>
      {children}
    </section>
  );
}

/** Rows whose value is null or undefined are left out. */
export function Facts({ of }: { readonly of: Readonly<Record<string, ComponentChildren>> }) {
  const rows = Object.entries(of).filter(([, value]) => value != null);
  return (
    <dl>
      {rows.flatMap(([name, value]) => [
        <dt key={`${name}:`}>{name}</dt>,
        <dd key={name}>{value}</dd>,
      ])}
    </dl>
  );
}

type GridProps = {
  readonly label: string;
  readonly columns: readonly string[];
  readonly rows: readonly (readonly ComponentChildren[])[];
  /** The columns that hold numbers. */
  readonly figures?: readonly string[];
  /** On a phone, each cell has its own line. Otherwise a row's labeled cells flow like text. */
  readonly isTall?: boolean;
  readonly empty: string;
};

export function Grid({ label, columns, rows, figures = [], isTall = false, empty }: GridProps) {
  if (rows.length === 0) return <p class="hint">{empty}</p>;
  const classOf = (at: number) => (figures.includes(columns[at]!) ? 'figure' : undefined);
  return (
    <section
      class={isTall ? 'listing tall' : 'listing'}
      // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it.
      tabIndex={0}
      aria-label={`List of ${label}`}
    >
      <table>
        <thead>
          <tr>
            {columns.map((name, at) => (
              <th key={at} scope="col" class={classOf(at)}>
                {name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((cells, row) => (
            <tr key={row}>
              {cells.map((cell, at) => (
                <td key={at} class={classOf(at)} data-label={columns[at]}>
                  {cell}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

/** The number of entries that a long list shows at first. */
export const shownCount = 50;

type LongGridProps<T> = Pick<GridProps, 'label' | 'columns' | 'empty'> & {
  readonly items: readonly T[];
  readonly cellsOf: (item: T) => readonly ComponentChildren[];
  readonly firstCount?: number;
};

export function LongGrid<T>({
  items,
  cellsOf,
  firstCount = shownCount,
  ...grid
}: LongGridProps<T>) {
  const [wanted, setWanted] = useState(0);
  const count = Math.max(wanted, firstCount);
  return (
    <>
      <Grid {...grid} isTall rows={items.slice(0, count).map(cellsOf)} />
      {items.length > count && (
        <p class="pager">
          <span class="hint">
            {figure(count)} of {figure(items.length)}
          </span>
          <button type="button" onClick={() => setWanted(4 * count)}>
            Show more
          </button>
        </p>
      )}
    </>
  );
}

/** A hash or a key, shortened, with a button that copies all of it. */
export function Id({
  id,
  href,
  name,
}: {
  readonly id: string;
  readonly href?: string;
  readonly name?: string | undefined;
}) {
  const short = id.startsWith('baf') ? `${id.slice(0, 16)}…` : `${id.slice(0, 12)}…`;
  const label = (
    <>
      {name !== undefined && (
        <bdi class={name.length <= 'dev0'.length ? 'short' : undefined}>{nameText(name)} </bdi>
      )}
      <code title={id}>{short}</code>
    </>
  );
  return (
    <span class="id">
      {href === undefined ? label : <a href={href}>{label}</a>}
      <button
        type="button"
        class="copy"
        aria-label={`Copy ${short}`}
        onClick={({ currentTarget }) => copyText(id, currentTarget)}
      />
    </span>
  );
}

/** The names in the reader's own trust file. If it is invalid, the workers report that. */
const ownNames = tryOrNull(() => {
  const names: readonly NameView[] = JSON.parse(access.trust ?? '{}').names ?? [];
  return new Map(names.map(({ key, name }) => [key, `${name}`]));
});

let devNames: ReadonlyMap<string, string> | undefined;

/** The keys of development accounts are the same on every network. As a signer, a key has another id. */
function devName(id: string): string | undefined {
  devNames ??= new Map(
    Array.from({ length: devAccountCount }, (_, at) => devAccount(at).publicKey).flatMap(
      (publicKey, at) =>
        [hex(publicKey), signerId({ kind: 'ed25519', publicKey })].map(
          (one) => [one, `dev${at}`] as const,
        ),
    ),
  );
  return devNames.get(id);
}

/** An end user who has signed a call, and needs no account. */
export function Signer({ id }: { readonly id: string }) {
  return <Id id={id} name={devName(id)} />;
}

export function useAccountName(id: string | undefined): string | undefined {
  const declared = useNetwork().names.find(({ key }) => key === id)?.name;
  if (isSchedule(id ?? '')) return scheduleText;
  return id === undefined ? id : (ownNames?.get(id) ?? declared ?? devName(id));
}

export function Account({ id }: { readonly id: string }) {
  return <Id id={id} href={links.account(id)} name={useAccountName(id)} />;
}

export function Accounts({ ids }: { readonly ids: readonly string[] }) {
  return (
    <span class="ids">
      {ids.map((id) => (
        <Account key={id} id={id} />
      ))}
    </span>
  );
}

export function Time({ ms }: { readonly ms: number }) {
  return <time dateTime={new Date(ms).toISOString()}>{dateText(ms)}</time>;
}

/** A key or a value up to this length, such as a date, is not broken across lines. */
const wordLengthMax = 28;

export function Text({ children }: { readonly children: string }) {
  return <bdi class={children.length > wordLengthMax ? 'long' : 'word'}>{children}</bdi>;
}

/** A cell of a row. */
export function Value({
  value,
  lengthMax = Infinity,
}: {
  readonly value: unknown;
  readonly lengthMax?: number;
}) {
  if (value === undefined) return null;
  if (typeof value === 'string' && /^[\da-f]{64}$/.test(value)) return <Id id={value} />;
  const text = oneLine(cutText(valueText(value), lengthMax));
  if (typeof value !== 'object') return <Text>{text}</Text>;
  // JSON has no spaces, so its lines would otherwise break within a word or a number.
  const pieces = text.split(/(?<=,)(?=["[{])/);
  return <code class="long">{pieces.flatMap((piece) => [piece, <wbr />])}</code>;
}

export const trustName =
  access.trust === null
    ? 'this node’s trust file'
    : oneLine(sessionStorage.getItem(storageKeys.trustName) ?? '');

export function Verified() {
  return (
    <p class="checked">
      <strong>Verified</strong> against {trustName}
    </p>
  );
}

type CheckedProps<T> = {
  readonly title: string;
  readonly from: Loading<T>;
  readonly children: (data: NonNullable<T>) => ComponentChildren;
};

function Mark({ of: { data, error, isFalse } }: { readonly of: Loading<unknown> }) {
  if (data !== undefined) return <Verified />;
  if (error === undefined) return <span class="badge waiting">Reported, verifying …</span>;
  return isFalse ? (
    <strong class="badge failed">False</strong>
  ) : (
    <span class="badge">Not verified</span>
  );
}

/** A card that shows what the node reports at once, and is marked when the verification has ended. */
export function Checked<T>({ title, from, children }: CheckedProps<T>) {
  const shown = from.data ?? from.reported;
  const hasFailed = from.error !== undefined;
  return (
    <Card title={title} aside={(shown !== undefined || from.isFalse) && <Mark of={from} />}>
      {hasFailed && <Failure of={from} />}
      {shown === undefined && !hasFailed && <p class="hint waiting">Verifying …</p>}
      {shown != null && <div class={from.isFalse ? 'false' : undefined}>{children(shown)}</div>}
    </Card>
  );
}

export function Pager({
  earlier,
  later,
  children,
}: WithChildren & {
  readonly earlier?: readonly [string, string] | false;
  readonly later?: readonly [string, string] | false;
}) {
  return (
    <p class="pager">
      <span class="hint">{children}</span>
      {[earlier, later].map(
        (link) =>
          link && (
            <a key={link[0]} class="button" href={link[1]}>
              {link[0]}
            </a>
          ),
      )}
    </p>
  );
}

/** Shows elements that the audit page's code has built. */
export function Mount({ nodes }: { readonly nodes: readonly HTMLElement[] }) {
  const place = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const links = nodes.flatMap((one) => [
      ...one.querySelectorAll<HTMLAnchorElement>('a[download]'),
    ]);
    place.current!.replaceChildren(...nodes);
    return () => {
      for (const { href } of links) URL.revokeObjectURL(href);
    };
  }, [nodes]);
  return <div ref={place} class="report" />;
}

/** Its type is one that a browser never opens as a page. */
export function Download({
  name,
  bytes,
  children,
}: WithChildren & { readonly name: string; readonly bytes: Uint8Array }) {
  const url = useMemo(
    () => URL.createObjectURL(new Blob([bytes as BlobPart], { type: 'application/octet-stream' })),
    [bytes],
  );
  useEffect(() => () => URL.revokeObjectURL(url), [url]);
  return (
    <a class="button" href={url} download={name}>
      {children}
    </a>
  );
}
