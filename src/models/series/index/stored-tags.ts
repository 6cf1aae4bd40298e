/**
 * Tags of series by their ids, read from the rows that have some series each (tag-block.ts). For
 * ascending ids each row is read once: the place in the last one is kept.
 */
import { readKeyU32 } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { tagsKey } from "./index-rows.ts";
import type { Tag } from "./series-tags.ts";
import { TagBlock } from "./tag-block.ts";

interface Place {
  /** Not held: a snapshot keeps memory. */
  readonly view: WeakRef<ReadView>;
  readonly measurementId: number;
  readonly block: TagBlock;
}

export class StoredTags {
  #place: Place | undefined;

  /** Binary, to be read before the next call; undefined: there is no such series. */
  get(view: ReadView, measurementId: number, seriesId: number): readonly Tag[] | undefined {
    const place = this.#place;
    const isNear =
      place !== undefined &&
      place.measurementId === measurementId &&
      place.block.id <= seriesId &&
      place.view.deref() === view;
    if (isNear && place.block.seek(seriesId)) return place.block.tags;
    const block = blockWith(view, measurementId, seriesId);
    if (block?.seek(seriesId) !== true) return undefined;
    this.#place = { view: new WeakRef(view), measurementId, block };
    return block.tags;
  }

  /** Those of all series of a measurement, by id; binary, to be read before the next. */
  *all(view: ReadView, measurementId: number): Iterable<readonly Tag[]> {
    const start = tagsKey(measurementId, 0);
    const end = tagsKey(measurementId + 1, 0);
    for (const [key, bytes] of view.range(start, end)) {
      const block = new TagBlock(readSeriesId(key), bytes);
      while (block.next()) yield block.tags;
    }
  }

  /** Rows were changed. */
  clear(): void {
    this.#place = undefined;
  }
}

/** The block that has the series, if there is one. */
function blockWith(view: ReadView, measurementId: number, seriesId: number): TagBlock | undefined {
  const start = tagsKey(measurementId, 0);
  const end = tagsKey(measurementId, seriesId + 1);
  for (const [key, bytes] of view.range(start, end, { reverse: true, limit: 1 })) {
    return new TagBlock(readSeriesId(key), bytes);
  }
  return undefined;
}

/** The first series of a row with tags. */
export function readSeriesId(key: string): number {
  return readKeyU32(key, key.length - 4);
}
