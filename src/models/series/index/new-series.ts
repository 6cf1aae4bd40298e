/**
 * Series that the running operation makes. Their rows are written when all of them are known: tags
 * in blocks of some series, and a segment for each tag key with all of its values.
 */
import type { Key } from "../../../base/key.ts";
import { keyU32 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { IndexWriter } from "../columns/index-bytes.ts";
import { cutName, segmentsOf, tagsKey } from "./index-rows.ts";
import type { Tag } from "./series-tags.ts";
import { readSeriesId } from "./stored-tags.ts";
import { BLOCK_SERIES_MAX, readTagBlock, writeTagBlock } from "./tag-block.ts";
import type { TaggedSeries } from "./tag-block.ts";
import { TagSegmentWriter } from "./tag-segment.ts";

/** A series that does not exist yet. */
export interface UnknownSeries {
  readonly measurementId: number;
  /** Binary, sorted by their keys. */
  readonly tags: readonly Tag[];
  /** Of measurement and tags. */
  readonly hash: number;
}

/** What is added to the index for a measurement. */
interface Addition {
  /** Whether it had series before. */
  readonly isOld: boolean;
  readonly series: TaggedSeries[];
}

/** Where the segments are put. */
export interface NewSegments {
  readonly number: number;
  /** Called for each tag that got a segment, with the start of the keys of its segments. */
  readonly onSegment: (prefix: Key) => void;
}

export class NewSeries {
  readonly #additions = new Map<number, Addition>();
  readonly #writer = new IndexWriter();
  /** All of them, by id less the first one's. */
  #tags: (readonly Tag[])[] = [];
  #firstId = 0;

  /** Ids come ascending, without gaps. */
  add({ measurementId, tags }: UnknownSeries, id: number, isOld: boolean): void {
    if (this.#tags.length === 0) this.#firstId = id;
    this.#tags.push(tags);
    let addition = this.#additions.get(measurementId);
    if (addition === undefined) {
      this.#additions.set(measurementId, (addition = { isOld, series: [] }));
    }
    addition.series.push({ id, tags });
  }

  /** The tags of a series whose rows are not written yet. */
  tagsOf(id: number): readonly Tag[] | undefined {
    return this.#tags[id - this.#firstId];
  }

  /** Writes their rows. */
  flush(tx: Transaction, segments: NewSegments): void {
    for (const [measurementId, { isOld, series }] of this.#additions) {
      this.#writeTags(tx, measurementId, isOld ? withLastBlock(tx, measurementId, series) : series);
      for (const [key, values] of valuesOf(series)) {
        const prefix = segmentsOf(measurementId, key);
        writeSegment(
          tx,
          new TagSegmentWriter(prefix + keyU32(segments.number), cutName(key)),
          values,
        );
        segments.onSegment(prefix);
      }
    }
    this.clear();
  }

  /** Forgets them. */
  clear(): void {
    this.#additions.clear();
    this.#tags = [];
  }

  #writeTags(tx: Transaction, measurementId: number, series: readonly TaggedSeries[]): void {
    const writer = this.#writer;
    for (let place = 0; place < series.length;) {
      const key = tagsKey(measurementId, (series[place] as TaggedSeries).id);
      place = writeTagBlock(writer, series, place);
      tx.put(key, writer.written());
    }
  }
}

/** Series that are few join those of the last block, if it has room: else each had a row. */
function withLastBlock(
  tx: Transaction,
  measurementId: number,
  series: readonly TaggedSeries[],
): readonly TaggedSeries[] {
  const room = BLOCK_SERIES_MAX - series.length;
  const firstId = series[0]?.id ?? 0;
  if (room <= 0) return series;
  const start = tagsKey(measurementId, 0);
  const [row] = tx.range(start, tagsKey(measurementId, firstId), { reverse: true, limit: 1 });
  const last = row === undefined ? [] : readTagBlock(readSeriesId(row[0]), row[1]);
  return last.length > room ? series : [...last, ...series];
}

/** The series of a value. Many values have one: that costs no array. */
type Ids = number | number[];

/** By tag key, then value; the empty key and value have all of them. */
function valuesOf(series: readonly TaggedSeries[]): ReadonlyMap<string, ReadonlyMap<string, Ids>> {
  const all = series.map(({ id }) => id);
  const byKey = new Map([["", new Map<string, Ids>([["", all]])]]);
  let last: readonly Tag[] = [];
  // Where the tag at a place is that of the series before, the list is known.
  const lists: (number[] | undefined)[] = [];
  for (const { id, tags } of series) {
    for (let place = 0; place < tags.length; place++) {
      const tag = tags[place] as Tag;
      const list = lists[place];
      if (list !== undefined && isSameTag(last[place], tag)) list.push(id);
      else lists[place] = addTo(byKey, tag, id);
    }
    last = tags;
  }
  return byKey;
}

function isSameTag(a: Tag | undefined, b: Tag): boolean {
  return a === b || (a !== undefined && a[1] === b[1] && a[0] === b[0]);
}

/** Returns the list of the value, if it has more than one series. */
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
