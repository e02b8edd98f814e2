/**
 * Names the tickets of writes, and stops a write while an equal batch of another request is unfinished.
 *
 * A *ticket* is stored before a batch is sent, and is deleted once its outcome has been reported. The ticket
 * of a write with an id is named after the id, and any other after its batch. The same request continues
 * from its ticket. A different request cannot tell whether it is meant as a retry, so it is refused.
 */
import { hex } from '../../../../protocol/bytes.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { bytesOfLines } from '../../../../protocol/table/row.ts';
import { cidView } from '../../../api-schema/table-views.ts';
import { quoted, TableError } from '../../../verifier/tables/error.ts';
import type { ProvedRecord } from '../read/read.ts';
import type { TableSession } from '../session.ts';
import type { BatchTicket, TicketTerms } from '../write-types.ts';
import type { WriteFate } from './fate.ts';
import { followBatch } from './follow.ts';

declare module '../../../verifier/tables/error.ts' {
  interface TableErrorDetail {
    /** The ticket of an earlier write that is in the way. */
    readonly ticket?: BatchTicket;
  }
}

/**
 * Stores the ticket of a batch before the batch is sent, so that it is not applied twice after an
 * interruption. `name` identifies the batch or its id. The caller deletes the ticket after acting on the result.
 */
export type TicketKeeper = {
  readonly get: (name: string) => BatchTicket | undefined | Promise<BatchTicket | undefined>;
  readonly set: (name: string, ticket: BatchTicket) => unknown;
  /**
   * The tickets that interrupted calls have left, whose `batch` is this name. Without this function, a
   * call that has no id misses an equal batch that was sent with one.
   */
  readonly abandoned?: ((batch: string) => Promise<readonly BatchTicket[]>) | undefined;
};

const nameOf = (parts: readonly unknown[]): string =>
  cidView(blobCid(bytesOfLines([JSON.stringify(parts)])));

type BatchContent = {
  readonly table: Uint8Array;
  readonly cid: Uint8Array | null;
  readonly each: string | null;
  readonly isEdit: boolean;
};

/** The tickets of earlier releases have this name too, so it never changes. */
export function batchName(account: Uint8Array, { table, cid, each, isEdit }: BatchContent): string {
  return nameOf([hex(table), hex(account), cid && hex(cid), each, isEdit]);
}

export function idName(account: Uint8Array, table: Uint8Array, id: string): string {
  return `id-${nameOf([hex(table), hex(account), id])}`;
}

type TermOptions = {
  readonly [Name in keyof TicketTerms]?: string | number | bigint | boolean | undefined;
};

export function ticketTerms(options: TermOptions): TicketTerms {
  const text = (value: TermOptions['id']): string | null => value?.toString() ?? null;
  return {
    id: text(options.id),
    expected: text(options.expected),
    program: text(options.program),
    entry: text(options.entry),
    fuel: text(options.fuel),
    rounds: text(options.rounds),
    budget: text(options.budget),
    inPieces: text(options.inPieces || undefined),
  };
}

/** The tickets of earlier releases record some of the terms or none, and only those can differ. */
function differences(earlier: Partial<TicketTerms>, terms: TicketTerms): readonly string[] {
  const shown = (value: string | null | undefined): string =>
    value == null ? 'none' : quoted(value);
  return (Object.keys(earlier) as (keyof TicketTerms)[])
    .filter((name) => earlier[name] !== terms[name])
    .map((name) => `${name} was ${shown(earlier[name])}, and is now ${shown(terms[name])}`);
}

type TicketRequest = {
  readonly batch: string;
  readonly terms: TicketTerms;
  /** The ticket under the name of this request. */
  readonly own: BatchTicket | undefined;
  readonly fate: WriteFate;
};

/** @throws TableError TABLE_BATCH_UNFINISHED, TABLE_ID_REUSED */
export async function checkNoOtherRequest(
  session: TableSession,
  tickets: TicketKeeper,
  { batch, terms, own, fate }: TicketRequest,
): Promise<void> {
  const hasId = terms.id !== null;
  if (hasId && own?.batch !== undefined && own.batch !== batch) {
    const { text, isApplied } = await fateOf(session, own);
    const message = `the id ${quoted(terms.id!)} was used for other messages, in an interrupted write that ${text}`;
    if (isApplied) fate.ruleOutOtherCalls();
    throw new TableError('TABLE_ID_REUSED', message, { ticket: own });
  }
  const equal = (await tickets.abandoned?.(batch)) ?? [hasId ? await tickets.get(batch) : own];
  for (const ticket of equal) {
    // Writes with different ids are independent, and those with the same id have one outcome.
    if (ticket === undefined || (hasId && ticket.terms?.id != null)) continue;
    // A batch in pieces can be stuck without another program or limit, which then applies to the rest.
    const { program, fuel, rounds } = terms;
    const changeable = ticket.piece && { program, fuel, rounds };
    const found = differences({ id: null, ...ticket.terms, ...changeable }, terms);
    const isOwn = found.length === 0 && ticket.tag === own?.tag;
    if (isOwn) continue;
    const { text, isApplied } = await fateOf(session, ticket);
    if (isApplied === false && !hasId && equal.length === 1) fate.ruleOutOtherCalls();
    throw unfinishedError(ticket, found, text);
  }
}

/** A ticket of release 0.4 does not say which version was expected, but its record shows where it began. */
export function checkSameVersion(
  ticket: BatchTicket,
  proved: ProvedRecord,
  expected: number | undefined,
): void {
  const { version } = proved.record;
  if (expected === undefined || expected === version) return;
  const difference = `it began at version ${version}, and this request expects ${expected}`;
  throw unfinishedError(ticket, [difference], provedFate(proved).text);
}

/** `isApplied` is null if that is unknown. `text` continues a sentence about the earlier write. */
type EarlierFate = { readonly text: string; readonly isApplied: boolean | null };

function provedFate(proved: ProvedRecord | null): EarlierFate {
  if (proved === null) return { text: 'was never applied', isApplied: false };
  const { outcome, version } = proved.record;
  return outcome.kind === 'done'
    ? { text: `was applied in version ${version + 1}`, isApplied: true }
    : { text: `failed with ${outcome.failure.code}, and had no effect`, isApplied: false };
}

async function fateOf(session: TableSession, ticket: BatchTicket): Promise<EarlierFate> {
  try {
    return provedFate(await followBatch(session, ticket));
  } catch (error) {
    if (!(error instanceof TableError)) throw error;
    return { text: `has an unknown outcome (${error.message})`, isApplied: null };
  }
}

function unfinishedError(
  ticket: BatchTicket,
  differences: readonly string[],
  text: string,
): TableError {
  const message =
    `an interrupted write of an equal batch ${text}. ` +
    `This request differs (${differences.join('; ') || 'it has another ticket'}), so it was not sent`;
  return new TableError('TABLE_BATCH_UNFINISHED', message, { ticket });
}
