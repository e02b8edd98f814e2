/** Runs a development network in this process, optionally with delayed messages. */

import { randomBytes } from 'node:crypto';
import { wait } from '../../node/base/async.ts';
import type { Network } from '../../node/base/interfaces.ts';
import type { ChildPool } from '../../node/sandbox/executor/pool.ts';
import { startEmbedded } from '../../node/validator/runtime/dev-network.ts';
import type { AnwansiNode } from '../../node/validator/runtime/node.ts';
import { defaultRules } from '../../protocol/versions.ts';

export type MeasuredNetwork = {
  readonly nodes: readonly AnwansiNode[];
  readonly executor: ChildPool;
  readonly scratch: string;
  readonly stop: () => Promise<void>;
};

export type MeasuredOptions = {
  readonly seats: number;
  /** Milliseconds that anything takes from one node to another, on top of what it takes anyway. */
  readonly oneWayMs?: number;
  /** Seats that say nothing. */
  readonly silent?: number;
};

export function startMeasured({
  seats,
  oneWayMs = 0,
  silent = 0,
}: MeasuredOptions): Promise<MeasuredNetwork> {
  return startEmbedded({
    seats,
    rules: defaultRules,
    faulty: silent,
    fault: silent > 0 ? 'silent' : null,
    nonce: randomBytes(32),
    readable: [],
    wrap: (inner) => (oneWayMs === 0 ? inner : delayed(inner, oneWayMs)),
  });
}

/** Delays every message by `oneWayMs`, without changing their order. */
function delayed(inner: Network, oneWayMs: number): Network {
  return {
    ...inner,
    publish: (topic, bytes) => void setTimeout(() => inner.publish(topic, bytes), oneWayMs),
    request: async (peer, protocol, body, signal) => {
      await wait(2 * oneWayMs);
      return inner.request(peer, protocol, body, signal);
    },
  };
}
