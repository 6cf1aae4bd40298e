/**
 * Buffers the series that the current operation creates, and writes their rows together at its end:
 * blocks of tags for several series each, and one segment per tag key with all of its values.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyU32 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { IndexByteWriter } from "../columns/index-bytes.ts";
import { overlongTagKeyOrEmpty, tagSegmentsPrefix, tagBlockKey } from "./index-rows.ts";
import type { Tag } from "./series-tags.ts";
import { firstSeriesIdFromBlockKey } from "./stored-tags.ts";
import { SERIES_PER_TAG_BLOCK_MAX, readTagBlock, writeTagBlock } from "./tag-block.ts";
import type { TaggedSeries } from "./tag-block.ts";
import { TagSegmentWriter } from "./tag-segment.ts";

/** A series that does not exist yet. */
export interface SeriesToCreate {
  readonly measurementId: number;
  /** The tags as binary strings, sorted by key. */
  readonly tags: readonly Tag[];
  /** The hash of the measurement id and the tags. */
  readonly hash: number;
}

/** The new series of one measurement. */
interface Addition {
  /** Whether the measurement already had series. */
  readonly isOld: boolean;
  readonly series: TaggedSeries[];
}

/** The segment number to use for the new segments, and a callback for each of them. */
export interface NewTagSegmentOptions {
  readonly number: number;
  /** Called with the segment key prefix of each tag that received a new segment. */
  readonly onSegment: (prefix: Key) => void;
}

export class NewSeriesBuffer {
  readonly #additions = new Map<number, Addition>();
  readonly #writer = new IndexByteWriter();
  /** The tags of all buffered series, indexed by series id minus `#firstId`. */
  #tags: (readonly Tag[])[] = [];
  #firstId = 0;

  /** Buffers a series. Ids must be consecutive and ascending. */
  add({ measurementId, tags }: SeriesToCreate, id: number, isOld: boolean): void {
    if (this.#tags.length === 0) this.#firstId = id;
    this.#tags.push(tags);
    let addition = this.#additions.get(measurementId);
    if (addition === undefined) {
      this.#additions.set(measurementId, (addition = { isOld, series: [] }));
    }
    addition.series.push({ id, tags });
  }

  /** Returns the tags of a series whose rows are not written yet. */
  tagsOf(id: number): readonly Tag[] | undefined {
    return this.#tags[id - this.#firstId];
  }

  /** Writes the rows of the buffered series and clears the buffer. */
  flush(tx: Transaction, segments: NewTagSegmentOptions): void {
    for (const [measurementId, { isOld, series }] of this.#additions) {
      this.#writeTags(tx, measurementId, isOld ? withLastBlock(tx, measurementId, series) : series);
      for (const [key, values] of valuesOf(series)) {
        const prefix = tagSegmentsPrefix(measurementId, key);
        writeSegment(
          tx,
          new TagSegmentWriter(prefix + encodeKeyU32(segments.number), overlongTagKeyOrEmpty(key)),
          values,
        );
        segments.onSegment(prefix);
      }
    }
    this.clear();
  }

  /** Discards the buffered series. */
  clear(): void {
    this.#additions.clear();
    this.#tags = [];
  }

  #writeTags(tx: Transaction, measurementId: number, series: readonly TaggedSeries[]): void {
    const writer = this.#writer;
    for (let index = 0; index < series.length;) {
      const key = tagBlockKey(measurementId, (series[index] as TaggedSeries).id);
      index = writeTagBlock(writer, series, index);
      tx.put(key, writer.written());
    }
  }
}

/**
 * Prepends the series of the last stored block if all fit in one block. Otherwise, series that are
 * created one at a time would each get a row.
 */
function withLastBlock(
  tx: Transaction,
  measurementId: number,
  series: readonly TaggedSeries[],
): readonly TaggedSeries[] {
  const remainingCapacity = SERIES_PER_TAG_BLOCK_MAX - series.length;
  const firstId = series[0]?.id ?? 0;
  if (remainingCapacity <= 0) return series;
  const start = tagBlockKey(measurementId, 0);
  const [row] = tx.range(start, tagBlockKey(measurementId, firstId), { reverse: true, limit: 1 });
  const last = row === undefined ? [] : readTagBlock(firstSeriesIdFromBlockKey(row[0]), row[1]);
  return last.length > remainingCapacity ? series : [...last, ...series];
}

/** The ids of the series with a tag value. A single id, which is common, needs no array. */
type Ids = number | number[];

/** Groups series ids by tag key and then value. The empty key and value list all series. */
function valuesOf(series: readonly TaggedSeries[]): ReadonlyMap<string, ReadonlyMap<string, Ids>> {
  const all = series.map(({ id }) => id);
  const byKey = new Map([["", new Map<string, Ids>([["", all]])]]);
  let last: readonly Tag[] = [];
  // Cache the id list for each tag position, since consecutive series often share tags.
  const lists: (number[] | undefined)[] = [];
  for (const { id, tags } of series) {
    for (let index = 0; index < tags.length; index++) {
      const tag = tags[index] as Tag;
      const list = lists[index];
      if (list !== undefined && isSameTag(last[index], tag)) list.push(id);
      else lists[index] = addTo(byKey, tag, id);
    }
    last = tags;
  }
  return byKey;
}

function isSameTag(a: Tag | undefined, b: Tag): boolean {
  return a === b || (a !== undefined && a[1] === b[1] && a[0] === b[0]);
}

/** Adds an id under a tag value, and returns the value's list if it now has several ids. */
function addTo(
  byKey: Map<string, Map<string, Ids>>,
  [key, value]: Tag,
  id: number,
): number[] | undefined {
  let values = byKey.get(key);
  if (values === undefined) byKey.set(key, (values = new Map()));
  const known = values.get(value);
  if (known === undefined) {
    values.set(value, id);
    return undefined;
  }
  if (typeof known !== "number") {
    known.push(id);
    return known;
  }
  const list = [known, id];
  values.set(value, list);
  return list;
}

function writeSegment(
  tx: Transaction,
  segment: TagSegmentWriter,
  values: ReadonlyMap<string, Ids>,
): void {
  for (const value of [...values.keys()].sort()) {
    const ids = values.get(value) as Ids;
    if (typeof ids === "number") segment.add(tx, value, ids);
    else for (const id of ids) segment.add(tx, value, id);
  }
  segment.finish(tx);
}
