/**
 * Holds the RowIdIndexes of a shard, and updates them for each operation. It inspects the written
 * rows, so no write path can bypass an index.
 */
import type { Key } from "../base/key.ts";
import { getOrCreate } from "../base/maps.ts";
import type { Steps } from "../base/steps.ts";
import type { Clock } from "../ports/clock.ts";
import type { OperationTransaction } from "./operation.ts";
import { RowIdIndex, UPDATED_ROWS_MAX } from "./row-id-index.ts";
import type { IdTable, IndexedShard } from "./row-id-index.ts";
import type { DerivedState } from "./shard-options.ts";
import type { StagedWrites } from "./staged-writes.ts";
import type { WriteSink } from "./write-overlay.ts";

type Host = IndexedShard & { attach(derived: DerivedState): void };

export class RowIdIndexRegistry {
  readonly #shard: Host;
  readonly #clock: Clock;
  readonly #indexes = new Map<IdTable, RowIdIndex>();
  /** The indexes by the first byte of their rows, which rules out most writes quickly. */
  readonly #byFirstByte: (RowIdIndex[] | undefined)[] = Array.from({ length: 256 });
  #written: Map<RowIdIndex, Key[]> | undefined;

  constructor(shard: Host, clock: Clock) {
    this.#shard = shard;
    this.#clock = clock;
  }

  /** Returns the index of a table, and maintains it from now on. */
  of(table: IdTable): RowIdIndex {
    return getOrCreate(this.#indexes, table, () => {
      const index = new RowIdIndex(table, this.#shard, this.#clock);
      (this.#byFirstByte[table.prefix.charCodeAt(0)] ??= []).push(index);
      this.#shard.attach(index);
      return index;
    });
  }

  /** Lets the indexes answer lookups without a scan after the staged writes are applied. */
  *readStaged(staged: StagedWrites): Steps<void> {
    for (const index of this.#indexes.values())
      if (stagedKeysOf(index, staged, index.stagedRowsMax) === undefined)
        yield* index.readStaged(staged);
  }

  /** Returns the function to call after the operation is applied, if it writes indexed rows. */
  prepareUpdate(operation: OperationTransaction): (() => void) | undefined {
    if (this.#indexes.size === 0) return undefined;
    operation.peekUnstaged(this.#sink);
    const { staged } = operation;
    const written = this.#written;
    if (written === undefined && staged === undefined) return undefined;
    this.#written = undefined;
    const updates = Array.from(this.#indexes.values(), (index) => {
      const keys = written?.get(index) ?? [];
      if (staged === undefined) return index.prepareUpdate(keys);
      const stagedKeys = index.hasRead(staged)
        ? undefined
        : stagedKeysOf(index, staged, UPDATED_ROWS_MAX);
      if (stagedKeys === undefined) return index.prepareLargeUpdate(staged, keys);
      return index.prepareUpdate([...keys, ...stagedKeys]);
    });
    return () => updates.forEach((update) => update());
  }

  readonly #note = (key: Key): void => {
    const indexes = this.#byFirstByte[key.charCodeAt(0)];
    if (indexes === undefined) return;
    for (const index of indexes) if (key.startsWith(index.rowPrefix)) this.#keysOf(index).push(key);
  };

  /** Indexed rows are deleted one by one. A deleted range would only leave unused ids behind. */
  readonly #sink: WriteSink = { put: this.#note, delete: this.#note, deleteRange: () => {} };

  #keysOf(index: RowIdIndex): Key[] {
    return getOrCreate((this.#written ??= new Map<RowIdIndex, Key[]>()), index, () => []);
  }
}

/** Returns the staged keys of the index's table, or undefined if there are over `max`. */
function stagedKeysOf(index: RowIdIndex, staged: StagedWrites, max: number): Key[] | undefined {
  const keys: Key[] = [];
  const cursor = staged.index.openCursor(false);
  cursor.seek({ start: index.rowPrefix, end: index.rowsEnd });
  for (; cursor.key !== undefined; cursor.advance()) if (keys.push(cursor.key) > max) break;
  cursor.close();
  return keys.length > max ? undefined : keys;
}
