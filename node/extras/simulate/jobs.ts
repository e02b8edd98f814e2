/** Runs the jobs of `compute` and of tables in this process, each as one lane, on blobs in memory. */

import { AssertionError, unreachable } from '../../../protocol/assert.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import type { Job } from '../../../protocol/job/job.ts';
import { foldFuelOf } from '../../../protocol/job/paid-fuel.ts';
import type { ComputeTask } from '../../../protocol/ledger/tasks/store.ts';
import { textBytesMax } from '../../../protocol/machine/value.ts';
import { blobCid, listBlob, verifyListBlob } from '../../../protocol/merkle/blob.ts';
import { type Cid, formatCid, listCid } from '../../../protocol/merkle/cid.ts';
import type { TableReply, TableWork } from '../../../protocol/table/host.ts';
import { TrieView } from '../../../protocol/table/trie/view.ts';
import { LocalTries } from '../../program/local-tries.ts';
import {
  fold,
  type Item,
  mapItem,
  type OpenedProgram,
  render,
} from '../../sandbox/executor/program.ts';
import { demand } from './error.ts';
import { answerAll, type SimulatedJobProgram, type SimulatedProgram } from './program.ts';

/** A lane's value, `failed` if the program failed, or null if no seat could have run the lane. */
export type SimulatedLaneResult = Uint8Array | 'failed' | null;

export class SimulatedJobs {
  /** Items, batches, patches and lane values, by their content ids in hexadecimal. */
  readonly blobs = new Map<string, Uint8Array>();
  /** The patches that have made the versions of all tables, in order. */
  readonly patches: Uint8Array[] = [];
  readonly #tries = new LocalTries();
  readonly #programs = new Map<string, OpenedProgram>();

  constructor() {
    this.#tries.add(new TrieView(null, null));
  }

  /** Stores the version that a transition has made. */
  applyPatch(cid: Uint8Array): void {
    this.drive(this.#tries.applyPatch(cid));
    this.patches.push(cid);
  }

  put(bytes: Uint8Array, cid: Uint8Array = blobCid(bytes)): Uint8Array {
    this.blobs.set(hex(cid), bytes);
    return cid;
  }

  read(cid: Uint8Array): Uint8Array {
    const bytes = this.blobs.get(hex(cid));
    demand(bytes, 'the snapshot is damaged');
    return bytes;
  }

  addProgram(program: SimulatedJobProgram): string {
    demand(program?.opened, 'expected a program from await loadJob()');
    this.#programs.set(program.id, program.opened as OpenedProgram);
    return program.id;
  }

  addInput(items: readonly (string | Uint8Array)[]): { input: string; items: number } {
    const isItem = (item: unknown) => typeof item === 'string' || item instanceof Uint8Array;
    demand(
      Array.isArray(items) && items.length > 0 && items.every(isItem),
      'an input must be a non-empty array of strings or Uint8Arrays',
    );
    const cids = items.map((item) =>
      this.put(typeof item === 'string' ? utf8(item) : Uint8Array.from(item)),
    );
    return { input: formatCid(this.#putList(cids) as Cid), items: items.length };
  }

  compute(task: ComputeTask): SimulatedLaneResult {
    const { job } = task;
    const program = this.#programs.get(formatCid(job.program as Cid));
    if (program === undefined) return null;
    if (task.kind === 'finish') {
      const shown = render(program, job.parameters, this.read(task.values[0]!), job.fuelRender);
      return shown.ok && shown.value.length <= textBytesMax ? shown.value : 'failed';
    }
    const itemAt = this.#itemsOf(job);
    if (itemAt === null || (job.input.kind === 'generated' && !program.exports.generates))
      return null;
    let value: Uint8Array = new Uint8Array(0);
    for (let at = 0; at < job.input.items; at++) {
      const mapped = mapItem(program, job.parameters, itemAt(at), job.fuelItem);
      const folded = mapped.ok ? fold(program, [value, mapped.value], foldFuelOf(job)) : mapped;
      if (!folded.ok) return 'failed';
      value = folded.value;
    }
    return value;
  }

  /** Synchronous, because invariants read tables. */
  drive<T>(work: TableWork<T>, program?: SimulatedProgram): T {
    return answerAll(work, (request): TableReply => {
      switch (request.kind) {
        case 'read':
          return request.cids.map((cid) => this.read(cid));
        case 'write':
          return request.blobs.map((bytes) => this.put(bytes));
        case 'write-list':
          return [this.#putList(request.entries)];
        case 'call':
          demand(program, 'the snapshot has a table that the scenario does not declare');
          return program.call(request);
        case 'trie': {
          const view = request.view ?? this.#tries.get(request.root);
          demand(view, 'the snapshot is damaged');
          return view;
        }
        case 'made':
          this.#tries.derive(request.base, request.top);
          return undefined;
        case 'transact':
        case 'parts':
          throw new AssertionError('no simulation runs a transaction');
        case 'update':
        case 'pause':
          return undefined;
        default:
          return unreachable(request);
      }
    });
  }

  #putList(entries: readonly Uint8Array[]): Uint8Array {
    const { bytes, cid } = listBlob(entries);
    return this.put(bytes, cid);
  }

  #itemsOf({ input }: Job): ((index: number) => Item) | null {
    if (input.kind === 'generated') return BigInt;
    const root = listCid(input.root);
    const list = this.blobs.get(hex(root));
    const cids = list && verifyListBlob(root, list);
    return cids?.length === input.items ? (index) => this.read(cids[index]!) : null;
  }
}
