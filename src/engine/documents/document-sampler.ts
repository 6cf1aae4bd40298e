/**
 * Supplies the input of a pipeline that starts with $sample, from a cached SampleTable of the bucket.
 * The first sample builds the table, and so does the first one after many writes.
 *
 * The tables reflect the durable state. A follower has none, because it is not notified of each
 * write.
 */
import type { Key } from "../../base/key.ts";
import { readBucketTotals } from "../../models/documents/bucket-totals.ts";
import type { BucketReadContext } from "../../models/documents/plan/read-entries.ts";
import { isSmallSample, SampleTable } from "../../models/documents/plan/sample-table.ts";
import type { Pausable } from "../../mql/steps.ts";
import type { Random } from "../../ports/random.ts";
import type { Shard } from "../../shard/shard.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";

/** The memory limit for all tables. The table of a large bucket with ObjectIds takes 1.4 MB. */
const BYTES_MAX = 16 * 1024 * 1024;
/** A build is abandoned after this many inserts. */
const BACKLOG_MAX = 50_000;

interface Entry {
  /** The last log record of the state from which the table is built. */
  readonly index: number;
  /** Undefined while the table is being built. */
  table: SampleTable | undefined;
  /** The id keys that were inserted during the build. */
  readonly backlog: Key[];
}

export class DocumentSampler {
  readonly #shard: Shard;
  readonly #random: Random;
  /** The entries by bucket id, least recently used first. */
  readonly #entries = new Map<number, Entry>();
  #isOn = false;

  constructor({ shard, random }: { readonly shard: Shard; readonly random: Random }) {
    this.#shard = shard;
    this.#random = random;
  }

  /** Enables the tables. From then on, inserted() must be called for every insert. */
  start(): void {
    this.#isOn = true;
  }

  clear(): void {
    this.#entries.clear();
  }

  /** Must be called when the inserts have become durable. */
  inserted(bucketId: number, idKeys: readonly Key[]): void {
    const entry = this.#entries.get(bucketId);
    if (entry === undefined) return;
    const { table, backlog } = entry;
    // Dropping the table keeps a bulk load from paying for a table that would be rebuilt anyway.
    if (backlog.length + idKeys.length > BACKLOG_MAX) this.#entries.delete(bucketId);
    else if (table === undefined) for (const idKey of idKeys) backlog.push(idKey);
    else for (const idKey of idKeys) table.inserted(idKey);
  }

  /** Returns the id keys of `size` random documents, or undefined if the bucket must be scanned. */
  *draw(
    context: SessionCallContext,
    reading: BucketReadContext,
    size: number,
  ): Pausable<ReadonlySet<Key> | undefined> {
    // A table has no slots for the session's own writes until they are durable.
    if (!this.#isOn || !context.isAutocommit || context.pending) return undefined;
    const { view, bucketId } = reading;
    const { documents } = readBucketTotals(view, bucketId);
    if (!isSmallSample(size, documents)) return undefined;
    let entry = this.#entries.get(bucketId);
    if (entry !== undefined && context.readsBefore(entry.index)) return undefined;
    if (entry === undefined || entry.table?.isEfficientFor(documents) === false) {
      entry = yield* this.#build(bucketId);
    }
    // An older snapshot may have documents that were deleted before the build, and have no slot.
    if (entry.table === undefined || context.readsBefore(entry.index)) return undefined;
    this.#keep(bucketId, entry);
    return yield* entry.table.draw({ size, documents, random: this.#random }, reading);
  }

  *#build(bucketId: number): Pausable<Entry> {
    const entry: Entry = { index: this.#shard.durableIndex, table: undefined, backlog: [] };
    const snapshot = this.#shard.snapshot();
    this.#entries.set(bucketId, entry);
    const isCurrent = (): boolean => this.#entries.get(bucketId) === entry;
    try {
      const table = yield* SampleTable.build(snapshot, bucketId);
      if (!isCurrent()) return entry;
      for (const idKey of entry.backlog.splice(0)) table.inserted(idKey);
      entry.table = table;
      return entry;
    } finally {
      snapshot.release();
      if (entry.table === undefined && isCurrent()) this.#entries.delete(bucketId);
      else this.#evict();
    }
  }

  /** Marks an entry as the most recently used. */
  #keep(bucketId: number, entry: Entry): void {
    if (this.#entries.delete(bucketId)) this.#entries.set(bucketId, entry);
  }

  #evict(): void {
    let bytes = 0;
    for (const [bucketId, { table }] of [...this.#entries].toReversed()) {
      bytes += table?.bytes ?? 0;
      if (bytes > BYTES_MAX) this.#entries.delete(bucketId);
    }
  }
}
