/** A LevelDB database that a node can do without. If it is damaged, it is replaced by an empty one, or by its readable rows. */
import { existsSync } from 'node:fs';
import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ClassicLevel, type DatabaseOptions } from 'classic-level';
import { mark } from '../../../protocol/assert.ts';
import { makeFolder } from '../../base/folders.ts';
import { isCorrupt } from './error.ts';
import { defaultCheckedBytes } from './level.ts';
import { withVerifiedTables } from './level-tables.ts';

export type DisposableOptions<Bytes> = {
  /** Created at the first `open`. Its subfolders are never touched. */
  readonly directory: string;
  readonly level: DatabaseOptions<Bytes, Bytes>;
  /** For a large database that may be the only copy: damage loses only the unreadable rows. The owner checks each value. */
  readonly isSalvaged?: boolean | undefined;
  /** Called after the database was deleted or salvaged, to make the owner's other data agree with it. */
  readonly discarded: () => Promise<void>;
};

/** LevelDB rebuilds its list of files, including CURRENT, from the rows that it can read. */
async function salvage(directory: string): Promise<void> {
  await appendFile(join(directory, 'CURRENT'), '');
  const check = { toleratesRows: true, needsLog: false, bytesMax: Infinity };
  await withVerifiedTables(directory, check, () => ClassicLevel.repair(directory));
}

/** The caller runs `open`, `repairing` and `close` one at a time, and holds the lock of `store/`. */
export class DisposableDatabase<Bytes extends Uint8Array> {
  /** Null unless the database is open. A read that overlaps a repair fails. */
  current: ClassicLevel<Bytes, Bytes> | null = null;
  readonly #options: DisposableOptions<Bytes>;

  constructor(options: DisposableOptions<Bytes>) {
    this.#options = options;
  }

  /** Opens the database unless its folder does not exist. */
  async openExisting(): Promise<ClassicLevel<Bytes, Bytes> | null> {
    return existsSync(this.#options.directory) ? this.open() : null;
  }

  async open(): Promise<ClassicLevel<Bytes, Bytes>> {
    if (this.current !== null) return this.current;
    const { directory, level, isSalvaged = false } = this.#options;
    await makeFolder(directory, 0o700);
    const bytesMax = isSalvaged ? defaultCheckedBytes : Infinity;
    const check = { toleratesRows: isSalvaged, needsLog: false, bytesMax };
    this.current = await withVerifiedTables(directory, check, async () => {
      const database = new ClassicLevel<Bytes, Bytes>(directory, level);
      await database.open();
      return database;
    });
    return this.current;
  }

  /**
   * Runs `work`. If it finds damage, discards or salvages the database and runs it once more. Any other
   * failure, such as a full disk, deletes nothing.
   * @see spec/protocol/storage.md B40
   */
  async repairing<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      if (!isCorrupt(error)) throw error;
    }
    mark('B40');
    await this.close();
    const { directory, isSalvaged, discarded } = this.#options;
    await (isSalvaged ? salvage(directory) : ClassicLevel.destroy(directory));
    await discarded();
    return work();
  }

  async close(): Promise<void> {
    const database = this.current;
    this.current = null;
    await database?.close();
  }
}
