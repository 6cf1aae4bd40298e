/**
 * Lets callers wait until the value of an ordered-map key changes.
 *
 * A watch stores the durable value at the time it starts. While any watch exists, new durable
 * records are scanned, and a record that writes a watched row triggers a comparison. A change that
 * is reverted before the comparison may go unnoticed.
 */
import { CronosError, isCronosError, toCronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import { getOrCreate } from "../../base/maps.ts";
import type { LogRecord } from "../../log/log.ts";
import { sameBytes } from "../../shard/read-refresh.ts";
import type { Shard } from "../../shard/shard.ts";

/** The maximum number of concurrent watches. */
const WATCHES_MAX = 100_000;

interface Watch {
  readonly value: Uint8Array | undefined;
  readonly end: (error: CronosError | undefined) => void;
}

/** A handle to an active watch. */
export interface ZMapWatch {
  /** Resolves when the value has changed; rejects when the database closes. */
  readonly changed: Promise<void>;
  /** Cancels the watch, so that `changed` never settles. It is a no-op once the watch has ended. */
  cancel(): void;
}

export class ZMapWatchRegistry {
  readonly #shard: Shard;
  readonly #watches = new Map<Key, Set<Watch>>();
  #count = 0;
  #records: AsyncIterableIterator<LogRecord> | undefined;

  constructor(shard: Shard) {
    this.#shard = shard;
  }

  /** The number of active watches. */
  get count(): number {
    return this.#count;
  }

  /**
   * Watches a row for changes to its durable value. Throws OVERLOADED if there are too many
   * watches.
   */
  watch(row: Key): ZMapWatch {
    if (this.#count >= WATCHES_MAX) {
      throw new CronosError("OVERLOADED", `Watches must be at most ${WATCHES_MAX}`, {
        details: { word: "TOO_MANY_WATCHES" },
      });
    }
    let settle: Watch["end"];
    const changed = new Promise<void>((resolve, reject) => {
      settle = (error) => (error === undefined ? resolve() : reject(error));
    });
    const watch: Watch = {
      value: this.#shard.current.get(row),
      end: (error) => {
        this.#remove(row, watch);
        settle(error);
      },
    };
    getOrCreate(this.#watches, row, () => new Set()).add(watch);
    this.#count++;
    if (this.#records === undefined) void this.#follow();
    return { changed, cancel: () => this.#remove(row, watch) };
  }

  /** Fires the watches on the selected rows as if those rows had changed. */
  wake(isMeant: (row: Key) => boolean): void {
    for (const [row, watches] of this.#watches) {
      if (isMeant(row)) for (const watch of watches) watch.end(undefined);
    }
  }

  /** Reads records as they become durable, until no watch is left. */
  async #follow(): Promise<void> {
    const records = this.#shard.observe(logIndex(this.#shard.durableIndex + 1));
    this.#records = records;
    let failure = new CronosError("CLOSED", "Database is closed");
    let fellBehind = false;
    try {
      for await (const record of records) await this.#checkRecord(record);
    } catch (error) {
      fellBehind = isCronosError(error, "OUT_OF_RANGE");
      failure = toCronosError(error);
    }
    if (this.#records === records) this.#records = undefined;
    if (this.#count === 0 || this.#records !== undefined) return;
    if (fellBehind) {
      // The trimmed records could have changed any row, so compare them all.
      for (const row of this.#watches.keys()) this.#compare(row);
      if (this.#count > 0) void this.#follow();
      return;
    }
    for (const watches of this.#watches.values()) {
      for (const watch of watches) watch.end(failure);
    }
  }

  async #checkRecord(record: LogRecord): Promise<void> {
    const touched = new Set<Key>();
    const note = (key: Key): void => {
      if (this.#watches.has(key)) touched.add(key);
    };
    await this.#shard.visitRecord(record, {
      put: note,
      delete: note,
      deleteRange: (start, end) => {
        for (const key of this.#watches.keys()) {
          if (key >= start && (end === undefined || key < end)) touched.add(key);
        }
      },
    });
    for (const key of touched) this.#compare(key);
  }

  #compare(row: Key): void {
    const value = this.#shard.durable.get(row);
    for (const watch of this.#watches.get(row) ?? []) {
      if (!sameBytes(value, watch.value)) watch.end(undefined);
    }
  }

  #remove(row: Key, watch: Watch): void {
    const watches = this.#watches.get(row);
    if (watches?.delete(watch) !== true) return;
    if (watches.size === 0) this.#watches.delete(row);
    this.#count--;
    if (this.#count > 0) return;
    const records = this.#records;
    this.#records = undefined;
    void records?.return?.();
  }
}
