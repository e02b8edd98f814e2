/** The dependencies of the API, and the events that it logs. */

import type { SignedName } from '../../../protocol/account/validator-name.ts';
import type { DutyView } from '../../api-schema/duty-view.ts';
import type { Finding, Peer } from '../../api-schema/schemas.ts';
import type { Executor } from '../../base/interfaces.ts';
import type { AddressDirectory } from '../network/peers/directory.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import type { GuardOptions } from './request-guard.ts';

/** Events for logs and metrics. They contain no secrets, and untrusted strings are truncated. */
export type ApiEvent =
  | {
      readonly kind: 'answered';
      readonly method: string;
      /** The path as it is documented, or `other`. */
      readonly route: string;
      readonly status: number;
      /** Stable code of a refusal; null for a success. */
      readonly code: string | null;
      readonly ms: number;
    }
  | { readonly kind: 'unexpected'; readonly route: string; readonly reason: unknown }
  | { readonly kind: 'submitted'; readonly job: string }
  /** An order was accepted, `ms` after its request arrived. */
  | { readonly kind: 'order'; readonly order: string; readonly ms: number }
  | { readonly kind: 'receipt'; readonly job: string; readonly bytes: number }
  | { readonly kind: 'streams'; readonly open: number }
  /** Connections that violated HTTP, or exceeded the limit. */
  | { readonly kind: 'connection-refused'; readonly reason: string }
  /** Number of similar events in the last second that were not logged individually. */
  | { readonly kind: 'suppressed'; readonly count: number };

export type ApiLog = (event: ApiEvent) => void;

/** A page of a list. @throws RangeError for an invalid cursor */
export type PageOf<T> = (
  cursor: string | null,
  limit: number,
) => Promise<{ readonly data: readonly T[]; readonly next: string | null }>;

export type ApiDeps = Omit<GuardOptions, 'openToLocal'> & {
  readonly node: AnwansiNode;
  readonly executor: Executor;
  /** A folder that the executor may read, for the programs that render results. */
  readonly scratch: string;
  /** Name and version of this software. */
  readonly software: string;
  readonly peers: () => readonly Peer[];
  /** Multiaddrs on which peers reach this node. */
  readonly addresses: () => readonly string[];
  /** Without it, there are no routes for address records. */
  readonly directory?: AddressDirectory;
  /** The name statements of validators. Default: none. */
  readonly names?: () => readonly SignedName[];
  /** The recent growth of all tables, in bytes per day; null if it is not known. */
  readonly tableGrowth?: () => number | null;
  readonly findings: () => Promise<readonly Finding[]>;
  readonly duties: PageOf<DutyView>;
  /** Returns a proof of a key's presence or absence in the last final state. */
  readonly stateProof: (key: Uint8Array) => Promise<Uint8Array>;
  readonly log: ApiLog;
};

/** Maximum number of similar events that are logged per second. */
const loggedCountMax = 5;
/** Maximum number of kinds of events that are counted separately. */
const kindCountMax = 64;

/**
 * A log that clients cannot flood: each second, a few similar problems are logged, and the rest are only
 * counted. Successes are always logged. Metrics are counted before this filter and are complete.
 */
export function boundedLog(write: ApiLog, now: () => number = Date.now): ApiLog {
  const logged = new Map<string, number>();
  let second = 0;
  let suppressed = 0;
  return (event) => {
    const kind = troubleOf(event);
    if (kind === null) return write(event);
    const at = Math.floor(now() / 1000);
    if (at !== second) {
      if (suppressed > 0) write({ kind: 'suppressed', count: suppressed });
      logged.clear();
      second = at;
      suppressed = 0;
    }
    const count = logged.get(kind) ?? 0;
    if (count >= loggedCountMax || (count === 0 && logged.size >= kindCountMax)) suppressed++;
    else {
      logged.set(kind, count + 1);
      write(event);
    }
  };
}

function troubleOf(event: ApiEvent): string | null {
  if (event.kind === 'unexpected') return `${event.kind} ${event.route}`;
  if (event.kind === 'connection-refused') return `${event.kind} ${event.reason}`;
  return event.kind === 'answered' && event.code !== null ? event.code : null;
}
