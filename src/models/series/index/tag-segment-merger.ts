/**
 * Merges tag segments in operations of bounded size. SEGMENTS_MERGED segments of similar size
 * become one, so a series is rewritten only a few times even among millions. Merges omit deleted
 * series. When a measurement has many tombstones, a purge merges all of its segments and then
 * removes the tombstones.
 *
 *   onSegment(), purge() ──▶ due ── step() … step() ──▶ merged: only the new segment is left
 *
 * An unfinished segment is marked in its row. If it is abandoned, because of a crash or because its
 * measurement was dropped, the next merge of its tag removes it.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyU32 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { MergedCursors } from "../../segments/merged-cursors.ts";
import { selectSegmentsToMerge } from "../../segments/segments-to-merge.ts";
import { readSeriesTombstones } from "./series-tombstones.ts";
import type { SeriesTombstones } from "./series-tombstones.ts";
import { readSegmentMeasurementId, prefixUpperBound } from "./index-rows.ts";
import type { SeriesIds } from "./series-ids.ts";
import { hasId } from "./series-ids.ts";
import type { TagValueBlockReader } from "./tag-value-block.ts";
import {
  openMergedSegmentCursor,
  readTagSegment,
  removeTagSegment,
  TagSegmentWriter,
  listIndexedTagKeys,
} from "./tag-segment.ts";
import type { TagSegment, TagSegmentCursor } from "./tag-segment.ts";

/** The number of similarly sized segments that are merged into one. */
const SEGMENTS_MERGED = 8;
/** The work budget of one step. Each id costs 1, and each entry an additional ENTRY_COST. */
const STEP_COST = 32 * 1024;
const ENTRY_COST = 4;
/** The maximum number of tags whose new segments are counted. */
const COUNTED_MAX = 50_000;

export interface TagSegmentMergerOptions {
  /** Returns a number for a new segment. */
  readonly nextSegment: (tx: Transaction) => number;
  /** Called in the operation that completes a purge, with the number of tombstones removed. */
  readonly onPurged: (tx: Transaction, measurementId: number, series: number) => void;
}

/** The state of a purge, which removes deleted series from all segments of a measurement. */
interface Purge {
  readonly measurementId: number;
  readonly gone: SeriesTombstones;
  /** The segment key prefixes of the tags that remain to be merged. */
  readonly prefixes: Key[];
}

export class TagSegmentMerger {
  readonly #options: TagSegmentMergerOptions;
  /** The number of segments that each tag has received since its last merge. */
  readonly #counts = new Map<Key, number>();
  /** The segment key prefixes of the tags that are due for a merge. */
  readonly #due = new Set<Key>();
  readonly #purges = new Set<number>();
  #purge: Purge | undefined;
  #merge: Merge | undefined;

  constructor(options: TagSegmentMergerOptions) {
    this.#options = options;
  }

  get isDue(): boolean {
    const isBusy = this.#merge !== undefined || this.#purge !== undefined;
    return isBusy || this.#due.size > 0 || this.#purges.size > 0;
  }

  /** Counts a new segment for the tag with the given segment key prefix. */
  onSegment(prefix: Key): void {
    const count = (this.#counts.get(prefix) ?? 0) + 1;
    this.#counts.delete(prefix);
    if (count >= SEGMENTS_MERGED) this.#due.add(prefix);
    else this.#counts.set(prefix, count);
    if (this.#counts.size <= COUNTED_MAX) return;
    for (const oldest of this.#counts.keys()) {
      this.#counts.delete(oldest);
      break;
    }
  }

  /** Schedules a check of whether a tag has enough segments to merge. */
  consider(prefix: Key): void {
    this.#due.add(prefix);
  }

  /**
   * Schedules a purge of a measurement's deleted series, unless one is running. Only `onPurged` can tell
   * whether enough tombstones remain for another.
   */
  purge(measurementId: number): void {
    if (this.#purge?.measurementId !== measurementId) this.#purges.add(measurementId);
  }

  /** Abandons the merges in progress after their rows were rolled back. */
  clear(): void {
    if (this.#purge !== undefined) this.#purges.add(this.#purge.measurementId);
    this.#merge = undefined;
    this.#purge = undefined;
  }

  /** Performs one step of the pending work in a dedicated operation. */
  step(tx: Transaction): void {
    tx.onUndone(() => this.clear());
    this.#merge ??= this.#next(tx);
    if (this.#merge?.step(tx) === true) this.#merge = undefined;
  }

  #next(tx: Transaction): Merge | undefined {
    for (const prefix of this.#due) {
      const segments = selectSegmentsToMerge(
        finishedSegments(tx, prefix),
        SEGMENTS_MERGED,
        ({ seriesCount }) => seriesCount,
      );
      // Leave the tag queued, because this merge may yield enough larger segments for another
      // merge.
      if (segments.length > 0) return this.#begin(tx, prefix, segments);
      this.#due.delete(prefix);
    }
    for (const measurementId of this.#purges) {
      if (this.#purge !== undefined) break;
      this.#purges.delete(measurementId);
      const prefixes = Array.from(listIndexedTagKeys(tx, measurementId), ({ prefix }) => prefix);
      this.#purge = { measurementId, gone: readSeriesTombstones(tx, measurementId), prefixes };
    }
    if (this.#purge === undefined) return undefined;
    const { measurementId, gone, prefixes } = this.#purge;
    const prefix = prefixes.pop();
    if (prefix !== undefined) return this.#begin(tx, prefix, finishedSegments(tx, prefix));
    for (const key of gone.keys) tx.delete(key);
    this.#purge = undefined;
    this.#options.onPurged(tx, measurementId, gone.ids.length);
    return undefined;
  }

  #begin(tx: Transaction, prefix: Key, segments: readonly TagSegment[]): Merge {
    const key = prefix + encodeKeyU32(this.#options.nextSegment(tx));
    return new Merge(tx, {
      key,
      segments,
      gone: readSeriesTombstones(tx, readSegmentMeasurementId(prefix)).ids,
    });
  }
}

/** A merge of several segments that is in progress. */
class Merge {
  readonly #segments: readonly TagSegment[];
  readonly #deletedIds: SeriesIds;
  readonly #entries: MergedCursors<TagSegmentCursor>;
  readonly #writer: TagSegmentWriter;
  #ids = new Uint32Array(16);

  constructor(
    tx: Transaction,
    parts: {
      readonly key: Key;
      readonly segments: readonly TagSegment[];
      readonly gone: SeriesIds;
    },
  ) {
    this.#segments = parts.segments;
    this.#deletedIds = parts.gone;
    this.#entries = openMergedSegmentCursor(tx, parts.segments);
    this.#writer = new TagSegmentWriter(parts.key, parts.segments[0]?.name ?? "");
    this.#writer.begin(tx);
  }

  /** Merges the next entries, and returns true when the merge is over. */
  step(tx: Transaction): boolean {
    // Abandon the merge if its output row is gone, for example because the measurement was dropped.
    if (tx.get(this.#writer.key) === undefined) return true;
    for (let cost = 0; cost < STEP_COST;) {
      const entry = this.#entries.first?.entry;
      if (entry === undefined) {
        this.#writer.finish(tx);
        for (const segment of this.#segments) removeTagSegment(tx, segment);
        return true;
      }
      this.#add(tx, entry);
      cost += ENTRY_COST + entry.count;
      this.#entries.advance(tx);
    }
    return false;
  }

  #add(tx: Transaction, entry: TagValueBlockReader): void {
    const { count, value } = entry;
    if (count > this.#ids.length) this.#ids = new Uint32Array(count);
    entry.copyIds(this.#ids, 0);
    for (let i = 0; i < count; i++) {
      const id = this.#ids[i] as number;
      if (this.#deletedIds.length === 0 || !hasId(this.#deletedIds, id))
        this.#writer.add(tx, value, id);
    }
  }
}

/** Returns the finished segments of a tag, and deletes abandoned ones. */
function finishedSegments(tx: Transaction, prefix: Key): readonly TagSegment[] {
  const rows = Array.from(tx.range(prefix, prefixUpperBound(prefix)), (row) =>
    readTagSegment(...row),
  );
  for (const segment of rows) if (!segment.isWhole) removeTagSegment(tx, segment);
  return rows.filter(({ isWhole }) => isWhole);
}
