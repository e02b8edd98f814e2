/**
 * Answers the reads of an order in a table's sandbox, from the validator's files.
 *
 * Chunks never change, so the sandbox needs no lock. It keeps the rows of a group from one order to the next,
 * and asks its parent only for what the orders in between have changed. It repairs nothing: if a chunk is
 * missing or damaged, the sandbox exits, and the parent runs the order again and answers the reads.
 */
import { hash } from 'node:crypto';
import { assert, present } from '../../../protocol/assert.ts';
import { installSha256 } from '../../../protocol/crypto/hash.ts';
import { recent } from '../../../protocol/lru.ts';
import { unpaced } from '../../../protocol/pace.ts';
import { OrderRows } from '../../../protocol/table/transact/rows.ts';
import type {
  RowChannel,
  RowWrite,
  SequenceResult,
} from '../../../protocol/table/transact/sequence.ts';
import { trieOf } from '../../../protocol/table/trie/node.ts';
import { TrieOverlay } from '../../../protocol/table/trie/overlay.ts';
import { TrieView } from '../../../protocol/table/trie/view.ts';
import type { VersionFiles } from '../../base/interfaces.ts';
import { type ChunkFiles, Chunks, decodeStubs, type Extent } from '../trie/chunks.ts';
import { TrieKernel } from '../trie/kernel.ts';
import { askParent } from './channel.ts';
import { readShared } from './child-files.ts';
import type { TransactTask } from './task.ts';

// Every read hashes its key.
const asText = (bytes: Uint8Array): string => hash('sha256', bytes, 'binary');
installSha256(Object.assign((bytes: Uint8Array) => hash('sha256', bytes, 'buffer'), { asText }));

type SentGroup = NonNullable<TransactTask['stored']>;

class ReadOnlyFiles implements ChunkFiles {
  readonly end = 0;
  readonly isDropped = false;
  segments: VersionFiles['segments'] = [];

  read({ offset, length }: Extent, into: Uint8Array, at = 0): boolean {
    const segment = this.segments.findLast(({ start }) => start <= offset);
    if (segment !== undefined)
      readShared(segment.path, offset - segment.start, into.subarray(at, at + length));
    return segment !== undefined;
  }

  append(): never {
    assert(false, 'a sandbox writes no chunk');
  }
}

/** The kernel caches chunks for as long as this object is kept. `changeCount` is how many changes the overlay has. */
type SandboxTable = {
  readonly files: ReadOnlyFiles;
  readonly chunks: Chunks;
  readonly kernel: TrieKernel;
  group: { readonly id: number; readonly overlay: TrieOverlay; changeCount: number } | null;
};

/** The tables whose orders can alternate in one sandbox without reading their groups' changes again. */
const tableCountMax = 4;
const tables = recent<SandboxTable>(tableCountMax);

function tableOf({ filesId, kernelPath }: SentGroup, separator: string | null): SandboxTable {
  const name = JSON.stringify([filesId, separator]);
  let table = tables.get(name);
  if (table === undefined) {
    const files = new ReadOnlyFiles();
    const chunks = new Chunks(files, separator);
    const kernel = new TrieKernel(files, separator, chunks, kernelPath);
    tables.set(name, (table = { files, chunks, kernel, group: null }));
  }
  return table;
}

/** The rows as the group's earlier orders have left them. */
function overlayOf(sent: SentGroup, separator: string | null, step: () => void): TrieOverlay {
  const table = tableOf(sent, separator);
  if (table.group?.id !== sent.groupId) {
    const { files, chunks, kernel } = table;
    files.segments = sent.segments;
    const view = new TrieView(separator, trieOf(decodeStubs(sent.buckets)), chunks.open, {
      find: (stub, path) => kernel.find(stub, path),
    });
    table.group = {
      id: sent.groupId,
      // Only fetching and writing need the root, which would take a hash for each bucket.
      overlay: new TrieOverlay(new Uint8Array(), null, view),
      changeCount: 0,
    };
  }
  const { group } = table;
  const { overlay } = group;
  assert(group.changeCount <= sent.changeCount, 'the orders of a group arrive in turn');
  while (group.changeCount < sent.changeCount) {
    const changes = askParent<readonly RowWrite[]>(['changes', group.changeCount]);
    for (const [key, value] of changes)
      overlay.set(present(overlay.rowAtHand(key), 'a row of a stored version'), value);
    group.changeCount += changes.length;
    step();
  }
  return overlay;
}

/** Stays set if a read was interrupted on a stack that was too full even to exit (X93). */
let isReading = false;

/** An interrupted read may leave anything in the kernel and the overlay, so the process does not survive it. */
function uninterrupted<T>(read: () => T): T {
  if (isReading) process.exit(1);
  isReading = true;
  try {
    const found = read();
    isReading = false;
    return found;
  } catch {
    return process.exit(1);
  }
}

export type FileRows = RowChannel & {
  /** Gives a result all writes of the order, each with the row that it has replaced. */
  readonly complete: (result: SequenceResult) => SequenceResult;
};

/** @param step - Called as a heartbeat. */
export function storedRows(sent: SentGroup, separator: string | null, step: () => void): FileRows {
  const overlay = uninterrupted(() => overlayOf(sent, separator, step));
  const rows = new OrderRows({ overlay, hintBytes: 0 });
  return {
    rows: (keys) => uninterrupted(() => rows.rows(keys)),
    range: (query, changes) => uninterrupted(() => rows.range(query, changes)),
    wait: () => assert(false, 'a stored version has all of its rows'),
    complete: (result) =>
      uninterrupted(() => {
        if (result.end !== 'done') return result;
        const values = unpaced(rows.valuesAtHandAfter(result.changes));
        const changes = Array.from(
          values,
          ([row, value]): RowWrite => [row.key, value, [row.value, row.depth]],
        );
        return { ...result, changes };
      }),
  };
}
