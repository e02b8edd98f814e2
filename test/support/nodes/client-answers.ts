/**
 * Sample responses of a node that follows the API contract, and helpers to inspect a client's results.
 */

import type { JobView, Status } from '../../../node/api-schema/schemas.ts';
import { ApiError, type Client, ClientError } from '../../../node/client/http/http.ts';
import { nothingProved } from '../../../node/client/http/proved.ts';
import { transportKey, transportOf } from '../../../node/client/http/transport.ts';

/** The same client without what it has verified, so that a node can deceive it with old proofs. */
export function withoutMemory(node: Client): Client {
  return { ...node, ...{ [transportKey]: { ...transportOf(node), proved: nothingProved() } } };
}

export const digest = 'ab'.repeat(32);
export const status: Status = {
  protocol: 'anwansi/1',
  software: 'test',
  network: digest,
  rules: 7,
  transactionPrice: '0',
  leastFee: '0',
  entryPrice: '0',
  seats: 4,
  seat: null,
  final: { height: 3, hash: digest, time: '2026-01-01T00:00:00.000Z', timeMs: 1_767_225_600_000 },
  view: 4,
  sync: 'synced',
  reason: null,
  peers: 3,
  addresses: ['/ip4/127.0.0.1/tcp/26920'],
  heard: [0, 1, 2, 3],
  quorum: 3,
  clock: { aheadMs: 0, apart: [], text: null },
  warnings: [],
  tableSpace: { usedBytes: 0, limitBytes: 0, bytesPerDay: null, daysLeft: null, warning: null },
  openJobs: 0,
  backlogMs: 0,
  startedAt: '2026-01-01T00:00:00.000Z',
};
/** A view of the job at a height. */
export const job = (at: number, state: JobView['state'] = 'running'): JobView => ({
  id: digest,
  state,
  reason: null,
  awaits: null,
  submitter: null,
  items: 1,
  subtasks: 1,
  fee: '1',
  fuelItem: '16777216',
  mapFuel: null,
  includedHeight: 1,
  endedHeight: state === 'settled' ? at : null,
  provisional: null,
  at,
});
/** An error response that contains hostile text. */
export const problem = {
  type: 'urn:anwansi:code:API_JOB_UNKNOWN',
  title: 'Unknown.',
  status: 404,
  code: 'API_JOB_UNKNOWN',
  detail: 'no such \u001b[31mjob\u202e\nat all',
  remedy: 'Look again.',
  retryable: false,
};

/** The code of the error with which a promise rejects. */
export async function codeOf(promise: Promise<unknown>): Promise<string> {
  try {
    await promise;
    return 'nothing';
  } catch (error) {
    if (error instanceof ApiError || error instanceof ClientError) return error.code;
    throw error;
  }
}
/** Collects all items of an async iterable. */
export async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}

const noRoute = () =>
  Promise.reject(new ApiError({ ...problem, code: 'API_NOT_FOUND', status: 404 }, ''));
/** The methods of a client whose node proves nothing. */
export const noProofs = { stateProof: noRoute, expiryProof: noRoute };
