/**
 * Finds the row that defines an id, for rows whose key is a name, such as namespaces and buckets.
 * The index is only in memory, and is loaded in steps. A lookup that misses before the last step
 * continues the loading at once, unless the id is still in the row that had it before a reload. After
 * a large write no lookup does that, because the ids of its rows are known. A staged commit reads
 * them in steps beforehand. The same holds after lost writes, because the entries that a write
 * replaces are kept until it is durable.
 *
 * Invariant: each id that a row at the tip defines leads to that row. After lost writes, an id that
 * no row defines may still lead to the key of its lost row.
 */
import { Fifo } from "../base/fifo.ts";
import type { LogIndex } from "../base/ids.ts";
import { keyAfterPrefix } from "../base/key.ts";
import type { Key } from "../base/key.ts";
import { tryOrUndefined } from "../base/or-undefined.ts";
import { asOneStep, StepMeter } from "../base/steps.ts";
import type { Steps } from "../base/steps.ts";
import type { Clock } from "../ports/clock.ts";
import { runInSlices } from "../ports/run-slice.ts";
import type { ReadView } from "../store/base-tree.ts";
import { TombstoneLimitedScan } from "../store/tombstone-limited-scan.ts";
import type { DerivedState, Rebuild } from "./shard-options.ts";
import type { StagedWrites } from "./staged-writes.ts";

const LOADED_ROWS_PER_STEP = 128;
/** The definition of a bucket with many indexes has several kilobytes to decode. */
const LOADED_BYTES_PER_STEP = 32 * 1024;
/** If more rows change at once, the index is loaded again in steps. */
export const UPDATED_ROWS_MAX = 10_000;
/** A staged commit causes a reload from this size on, if it changes RELOADED_SHARE of the index. */
export const RELOADING_ROWS_MIN = 1_000;
/** Updating the index for this share of its rows takes about as long as loading all of them. */
const RELOADED_SHARE = 1 / 8;
/** Limits the memory if large writes keep interrupting the reload. Each adds two maps. */
const FORMER_MAPS_MAX = 16;

/**
 * Describes a table whose rows define ids. Two rows may define the same id only for a while, as in a
 * copy that has missed a rename. The id then leads to either.
 */
export interface IdTable {
  readonly prefix: Key;
  idsOf(row: Uint8Array): readonly number[];
}

export interface IndexedShard {
  readonly tip: ReadView;
  readonly durableIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly nextIndex: LogIndex;
  readonly isClosed: boolean;
}

type KeysById = ReadonlyMap<number, Key>;

/** The entries that a rollback of record `index` would restore. `maps` is undefined if they are unknown. */
interface ReplacedEntries {
  readonly index: LogIndex;
  readonly maps: readonly KeysById[] | undefined;
}

export class RowIdIndex implements DerivedState {
  readonly rowPrefix: Key;
  readonly rowsEnd: Key;
  readonly #table: IdTable;
  readonly #shard: IndexedShard;
  readonly #clock: Clock;
  #keys = new Map<number, Key>();
  /**
   * Until a reload is complete, the previous indexes and the ids of the large writes that have caused
   * the reload. Each entry must be checked.
   */
  #former: readonly KeysById[] = [];
  /** Whether `#former` and `#keys` together have all ids, so that a miss needs no scan. */
  #isFormerComplete = false;
  /** The limits of the log on records that are not durable also bound this queue. */
  #replaced = new Fifo<ReplacedEntries>();
  readonly #stagedIds = new WeakMap<StagedWrites, KeysById>();
  /** The ids that were found in several rows. */
  readonly #ambiguous = new Set<number>();
  /** The rows that were replicated or lost, each with the newest record that has written it. */
  readonly #outdated = new Map<Key, LogIndex>();
  /** The newest record whose writes did not fit into `#outdated`. */
  #overflowIndex: LogIndex | undefined;
  /** The key at which loading continues, or undefined when it is complete. */
  #loadFrom: Key | undefined;
  #loading: Promise<void> | undefined;

  constructor(table: IdTable, shard: IndexedShard, clock: Clock) {
    this.#table = table;
    this.#shard = shard;
    this.#clock = clock;
    this.rowPrefix = this.#loadFrom = table.prefix;
    this.rowsEnd = keyAfterPrefix(table.prefix) as Key;
    // Earlier writes may not be durable yet.
    this.#replaced.push({ index: shard.lastIndex, maps: undefined });
  }

  get isLoaded(): boolean {
    return this.#loadFrom === undefined;
  }

  /** If more staged rows change, they are passed to readStaged() and prepareLargeUpdate(). */
  get stagedRowsMax(): number {
    const rows = Math.max(RELOADING_ROWS_MIN, this.#keys.size * RELOADED_SHARE);
    return this.isLoaded ? Math.min(UPDATED_ROWS_MAX, rows) : UPDATED_ROWS_MAX;
  }

  hasRead(staged: StagedWrites): boolean {
    return this.#stagedIds.has(staged);
  }

  keyOf(id: number): Key | undefined {
    let mustScan = !this.#isFormerComplete;
    for (const former of this.#former) {
      const key = former.get(id);
      const ids = key === undefined ? [] : tryOrUndefined(() => this.#idsAt(key));
      // The scan reports the damaged row.
      if (ids === undefined) mustScan = true;
      else if (ids.includes(id)) return key;
    }
    if (mustScan)
      while (this.#loadFrom !== undefined && !this.#keys.has(id)) this.#loadStep(this.#loadFrom);
    return this.#keys.get(id);
  }

  /**
   * Loads the index in slices. It never rejects, so that a damaged row cannot prevent a start. The
   * lookups that need such a row report the error.
   */
  load(): Promise<void> {
    if (this.#loadFrom === undefined) return Promise.resolve();
    return (this.#loading ??= runInSlices(this.#loadInSteps(), this.#clock)
      .catch(() => {})
      .finally(() => (this.#loading = undefined)));
  }

  /**
   * Is called before the rows at `keys` change. Returns the function to call when the tip has the
   * changes. Neither throws, because the writes can no longer be undone.
   */
  prepareUpdate(keys: readonly Key[]): () => void {
    if (keys.length > UPDATED_ROWS_MAX) return () => this.#reloadAfterWriteOf(keys);
    const before = keys.map((key) => tryOrUndefined(() => this.#idsAt(key)));
    return () => {
      const replaced = new Map<number, Key>();
      const isKnown = before.every((ids, at) => ids && addIds(replaced, keys[at] as Key, ids));
      if (!isKnown || replaced.size > 0) this.#keepUntilDurable(isKnown ? [replaced] : undefined);
      try {
        for (const [at, key] of keys.entries()) this.#update(key, before[at] ?? []);
      } catch {
        this.reload();
      }
    };
  }

  /** Reads the ids that staged writes define, for prepareLargeUpdate(). */
  *readStaged(staged: StagedWrites): Steps<void> {
    // Otherwise a series of large commits would keep interrupting the reload.
    if (this.#former.length >= FORMER_MAPS_MAX / 2) yield* this.#loadInSteps();
    const keys = new Map<number, Key>();
    const meter = new StepMeter();
    const cursor = staged.index.openCursor(false);
    cursor.seek({ start: this.rowPrefix, end: this.rowsEnd });
    for (; cursor.key !== undefined; cursor.advance()) {
      const { key, value } = cursor;
      const ids = value ? tryOrUndefined(() => this.#table.idsOf(value)) : [];
      // Only a scan handles a damaged row, or an id of several rows.
      if (ids === undefined || !addIds(keys, key, ids)) return cursor.close();
      if (meter.add(value?.length ?? 0)) yield;
    }
    cursor.close();
    this.#stagedIds.set(staged, keys);
  }

  /** Works like prepareUpdate() for many staged writes, and the other `keys`. */
  prepareLargeUpdate(staged: StagedWrites, keys: readonly Key[]): () => void {
    const added = this.#stagedIds.get(staged);
    const update = this.prepareUpdate(keys);
    return () => {
      this.#startAgain(added && [added]);
      update();
      void this.load();
    };
  }

  reload(): void {
    this.#reload(undefined);
  }

  #reload(added: readonly KeysById[] | undefined): void {
    this.#startAgain(added);
    void this.load();
  }

  /** The rows have just been written, so reading them is much cheaper than a scan of the table. */
  #reloadAfterWriteOf(keys: readonly Key[]): void {
    const added = new Map<number, Key>();
    const isUnambiguous = tryOrUndefined(() =>
      keys.every((key) => addIds(added, key, this.#idsAt(key))),
    );
    this.#reload(isUnambiguous === true ? [added] : undefined);
  }

  /** `added` has the ids of all rows that have changed, if they are known. */
  #startAgain(added?: readonly KeysById[]): void {
    const hadAllIds = (this.isLoaded || this.#isFormerComplete) && this.#ambiguous.size === 0;
    const keepsAllIds = added !== undefined && hadAllIds && this.#former.length < FORMER_MAPS_MAX;
    const present = [...this.#former, this.#keys];
    this.#keepUntilDurable(hadAllIds ? present : undefined);
    if (keepsAllIds) this.#former = [...new Set([...present, ...added])];
    else if (this.#former.length === 0) this.#former = [this.#keys];
    this.#isFormerComplete = keepsAllIds;
    this.#keys = new Map();
    this.#ambiguous.clear();
    this.#loadFrom = this.rowPrefix;
  }

  #keepUntilDurable(maps: ReplacedEntries["maps"]): void {
    this.#forgetDurable();
    this.#replaced.push({ index: this.#shard.nextIndex, maps });
  }

  #forgetDurable(): void {
    while ((this.#replaced.peek()?.index ?? Infinity) <= this.#shard.durableIndex)
      this.#replaced.shift();
  }

  /** Returns the entries that the lost writes have replaced, if all are known. */
  #takeRestored(): readonly KeysById[] | undefined {
    this.#forgetDurable();
    const restored: KeysById[] = [];
    for (let entry; (entry = this.#replaced.shift()) !== undefined;) {
      if (entry.maps === undefined) return undefined;
      for (const map of entry.maps) restored.push(map);
    }
    return restored;
  }

  readonly onWrite = (start: Key, end: Key | undefined, index: LogIndex): void => {
    if (start !== end) this.#keepUntilDurable(undefined);
    if (start === end && this.#outdated.size < UPDATED_ROWS_MAX) this.#outdated.set(start, index);
    else this.#overflowIndex = index;
  };

  rebuild(): void {
    this.#prepareCatchUp(this.#takeRestored())();
    this.#replaced = new Fifo();
  }

  /** A follower's tip still has the old rows here, which name the ids to remove. */
  prepareRebuild(): Steps<Rebuild> {
    return asOneStep(() => this.#prepareCatchUp());
  }

  #prepareCatchUp(restored?: readonly KeysById[]): () => void {
    const hasOverflow = this.#overflowIndex !== undefined;
    const keys = [...this.#outdated.keys()];
    const update = hasOverflow ? () => this.#reload(restored) : this.prepareUpdate(keys);
    return () => {
      update();
      // A follower may have reported a part of a record that its tip does not have yet.
      const { durableIndex } = this.#shard;
      for (const [key, index] of this.#outdated)
        if (index <= durableIndex) this.#outdated.delete(key);
      if ((this.#overflowIndex ?? 0) <= durableIndex) this.#overflowIndex = undefined;
    };
  }

  #update(key: Key, oldIds: readonly number[]): void {
    // Only a scan finds the other row that defines such an id.
    if (oldIds.some((id) => this.#ambiguous.has(id))) return this.reload();
    // A rename may have reported the new key first.
    for (const id of oldIds) if (this.#keys.get(id) === key) this.#keys.delete(id);
    for (const id of this.#idsAt(key)) this.#set(id, key);
  }

  #set(id: number, key: Key): void {
    const other = this.#keys.get(id) ?? key;
    if (other !== key && this.#idsAt(other).includes(id)) this.#ambiguous.add(id);
    this.#keys.set(id, key);
  }

  #idsAt(key: Key): readonly number[] {
    const row = this.#shard.tip.get(key);
    return row === undefined ? [] : this.#table.idsOf(row);
  }

  /** It stops at a damaged row. */
  *#loadInSteps(): Steps<void> {
    while (this.#loadFrom !== undefined && !this.#shard.isClosed) {
      try {
        this.#loadStep(this.#loadFrom);
      } catch {
        return;
      }
      yield;
    }
    this.#forgetDurable();
  }

  #loadStep(from: Key): void {
    const limit = LOADED_ROWS_PER_STEP;
    let count = 0;
    let bytes = 0;
    // A reload usually follows a large change, which may have deleted all rows.
    const scan = new TombstoneLimitedScan(from, this.rowsEnd);
    for (const [key, row] of scan.rows(this.#shard.tip, limit)) {
      for (const id of this.#table.idsOf(row)) this.#set(id, key);
      this.#loadFrom = `${key}\0`;
      count++;
      bytes += row.length;
      if (bytes >= LOADED_BYTES_PER_STEP) return;
    }
    if (count < limit) this.#loadFrom = scan.next;
    if (this.#loadFrom === undefined) this.#former = [];
  }
}

/** Returns false if another row has one of the ids. */
function addIds(keys: Map<number, Key>, key: Key, ids: readonly number[]): boolean {
  if (ids.some((id) => (keys.get(id) ?? key) !== key)) return false;
  for (const id of ids) keys.set(id, key);
  return true;
}
