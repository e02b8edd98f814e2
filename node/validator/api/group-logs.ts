/** Reads the logs of groups for the API. The writers of one group all ask for its log at the same time. */
import { hex } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { recent } from '../../../protocol/lru.ts';
import { type GroupLog, groupLogCodec } from '../../../protocol/table/order-formats.ts';
import { abortable } from '../../base/async.ts';
import type { ApiParts } from './dependencies.ts';

/** A log has at most 10 MiB, and rarely more than one. */
const keptLogCount = 8;
/** One read serves many requests, so it has its own timeout. */
const readMsMax = 10_000;

type BlobReader = (table: Uint8Array, cid: Uint8Array, signal: AbortSignal) => Promise<Uint8Array>;

/** The returned function resolves to null if the blob is not a log. @param number - That of the group's record. */
export function groupLogReader(node: ApiParts['node'], readBlob: BlobReader) {
  const logs = recent<Promise<GroupLog | null> | null>(keptLogCount);
  const load = async (table: Uint8Array, number: number, cid: Uint8Array) => {
    const kept = await node.tables.journal.input(table, number);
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
    let log = logs.get(name);
    if (!log) {
      log = load(table, number, cid);
      logs.set(name, log);
      log.catch(() => logs.set(name, null));
    }
    return abortable(log, signal);
  };
}
