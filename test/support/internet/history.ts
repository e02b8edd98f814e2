/** Checks what clients were told against what the network did. */

export const operationKinds = ['transfer', 'batch', 'order', 'job', 'read'] as const;

export type Operation = {
  readonly id: number;
  readonly kind: (typeof operationKinds)[number];
  readonly node: number;
  /** Times on one monotonic clock. Only their order matters. */
  readonly startedAt: number;
  readonly endedAt: number;
  /** `failed` promises that there is no effect. `wrong` is a false result, or an error without a code. */
  readonly outcome: 'acknowledged' | 'failed' | 'unknown' | 'wrong';
  readonly reason?: string;
  /** The version of the table that a batch or an order made, and an order's place in that version. */
  readonly version?: number;
  readonly place?: number | undefined;
};

export type History = {
  readonly operations: readonly Operation[];
  /** How often each write took effect, by its id, according to the final state. */
  readonly effects: ReadonlyMap<number, number>;
  readonly totals: readonly { what: string; before: number; after: number }[];
};

const allowedEffects = { acknowledged: [1], failed: [0], unknown: [0, 1] };

export function violationsOf({ operations, effects, totals }: History): string[] {
  const violations = totals
    .filter(({ before, after }) => before !== after)
    .map(({ what, before, after }) => `the total of ${what} went from ${before} to ${after}`);
  for (const { id, kind, outcome, reason } of operations) {
    const count = effects.get(id) ?? 0;
    if (outcome === 'wrong') violations.push(`${kind} ${id} went wrong: ${reason}`);
    else if (kind !== 'read' && !allowedEffects[outcome].includes(count))
      violations.push(`${outcome} ${kind} ${id} took effect ${count} times`);
  }
  const batches = operations.filter(({ version }) => version !== undefined);
  for (const one of batches)
    for (const other of batches) {
      const mayShare =
        one.place !== undefined && other.place !== undefined && one.place !== other.place;
      if (one.id < other.id && one.version === other.version && !mayShare)
        violations.push(`batches ${one.id} and ${other.id} made the same version`);
      if (one.endedAt < other.startedAt && one.version! + Number(mayShare) > other.version!)
        violations.push(`batch ${other.id} was applied before the earlier batch ${one.id}`);
    }
  return violations;
}

/**
 * What has not been acknowledged yet, among the operations that started after `since`.
 * Progress takes a transfer through each of the nodes, and an operation of each kind through any of them.
 */
export function missingProgress(
  operations: readonly Operation[],
  nodes: readonly number[],
  since: number,
): string[] {
  const done = operations.filter(
    ({ outcome, startedAt }) => outcome === 'acknowledged' && startedAt > since,
  );
  return [
    ...operationKinds.filter((kind) => !done.some((one) => one.kind === kind)),
    ...nodes
      .filter((node) => !done.some((one) => one.kind === 'transfer' && one.node === node))
      .map((node) => `transfer through node ${node}`),
  ];
}
