/** What a block did that the state does not record. Nodes index these events; no rule depends on them. */

/** A change that took effect, by the owner of a table, the administrator of a machine, or a motion. */
export type AdminEvent = {
  readonly kind: 'admin';
  /** The address of the table or machine; for a motion, the id of the network. */
  readonly subject: Uint8Array;
  /** The account or machine that made the change. */
  readonly actor: Uint8Array;
  readonly action: string;
  /** The arguments of the action, as JSON values. */
  readonly details: Readonly<Record<string, unknown>>;
};

/** A stage of a table's batch that affects its cost. The writer and the tag identify the batch. */
export type BatchEvent = {
  readonly table: Uint8Array;
  readonly writer: Uint8Array;
  readonly tag: bigint;
} & (
  | { readonly kind: 'batch-queued'; readonly fee: bigint }
  | { readonly kind: 'batch-job'; readonly job: Uint8Array }
  /** Negative if the writer got a part of the deposit back. */
  | { readonly kind: 'batch-deposit'; readonly tokens: bigint }
  | {
      readonly kind: 'order-ended';
      readonly fee: bigint;
      readonly work: bigint;
      readonly deposit: bigint;
    }
  | { readonly kind: 'batch-ended'; readonly number: number }
);

/** The job of a group of orders was ordered. */
type GroupEvent = {
  readonly kind: 'group-job';
  readonly table: Uint8Array;
  readonly job: Uint8Array;
};

/** The job of a scan of a version was ordered. */
type ScanEvent = Omit<GroupEvent, 'kind'> & { readonly kind: 'scan-job'; readonly version: number };

export type LedgerEvent = AdminEvent | BatchEvent | GroupEvent | ScanEvent;

export function logAdmin(
  { events }: { readonly events: LedgerEvent[] },
  subject: Uint8Array,
  actor: Uint8Array,
  action: string,
  details: AdminEvent['details'],
): void {
  events.push({ kind: 'admin', subject, actor, action, details });
}
