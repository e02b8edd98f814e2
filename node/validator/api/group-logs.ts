/** Reads and compresses the logs of groups for the API. Anyone can ask for them, so both are limited. */
import { promisify } from 'node:util';
import { constants, gzip } from 'node:zlib';
import { hex } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { recent } from '../../../protocol/lru.ts';
import {
  type GroupLog,
  groupLogCodec,
  logBytesMax,
} from '../../../protocol/table/encoding/orders.ts';
import { bytesType } from '../../api-schema/schemas.ts';
import { abortable } from '../../base/async.ts';
import { places } from './body.ts';
import type { ApiDeps } from './dependencies.ts';
import { acceptsGzip, bytesResponse } from './route.ts';

/** A log has at most 10 MiB, and rarely more than one. */
const keptLogCount = 8;
/** One read serves many requests, so it has its own timeout. */
const readMsMax = 10_000;
/** A read outlives its requests, so it counts until it has ended. */
const readCountMax = 16;

type BlobReader = (table: Uint8Array, cid: Uint8Array, signal: AbortSignal) => Promise<Uint8Array>;

/**
 * The writers of one group all ask for its log at the same time, and share one read. The returned function
 * takes the number of the group's record, and resolves to null if the blob is not a log.
 */
export function groupLogReader(node: ApiDeps['node'], readBlob: BlobReader) {
  const logs = recent<Promise<GroupLog | null>>(keptLogCount);
  const reads = new Map<string, Promise<GroupLog | null>>();
  const readSlots = places(readCountMax, 'reads of logs');
  const load = async (table: Uint8Array, number: number, cid: Uint8Array) => {
    // The journal does not have a group that has just ended.
    const isJournaled = number < (node.tables.journal.next(table) ?? Infinity);
    const kept = isJournaled ? await node.tables.journal.input(table, number) : null;
    return tryDecode(
      groupLogCodec,
      kept ?? (await readBlob(table, cid, AbortSignal.timeout(readMsMax))),
    );
  };
  return (
    table: Uint8Array,
    number: number,
    cid: Uint8Array,
    signal: AbortSignal,
  ): Promise<GroupLog | null> => {
    const name = hex(cid);
    const known = logs.get(name) ?? reads.get(name);
    if (known) return abortable(known, signal);
    const log = readSlots(() => load(table, number, cid));
    reads.set(name, log);
    // A read that fails must not evict a log.
    void log
      .then(() => logs.set(name, log))
      .catch(() => undefined)
      .finally(() => reads.delete(name));
    return abortable(log, signal);
  };
}

/** A group's log also lists the orders that it left waiting, so a follower would pay several times for each. */
export function batchResponder(): (bytes: Uint8Array, request: Request) => Promise<Response> {
  // Compression shares its threads with the disk, so only one large log at a time is compressed.
  let isBusy = false;
  return async (bytes, request) => {
    const isLarge = bytes.length > logBytesMax.plain;
    if (!acceptsGzip(request) || bytes.length > logBytesMax.withOutcomes || (isLarge && isBusy))
      return bytesResponse(bytes, bytesType);
    if (isLarge) isBusy = true;
    try {
      const packed = await promisify(gzip)(bytes, isLarge ? { level: constants.Z_BEST_SPEED } : {});
      const headers = { 'content-encoding': 'gzip', vary: 'accept-encoding' };
      return bytesResponse(new Uint8Array(packed), bytesType, headers);
    } finally {
      if (isLarge) isBusy = false;
    }
  };
}
