/**
 * Looks up the tags of a series by id in the tag blocks (tag-block.ts). The reader keeps its
 * position in the last block, so lookups with ascending ids read each row only once.
 */
import { readKeyU32 } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { tagBlockKey } from "./index-rows.ts";
import type { SeriesIds } from "./series-ids.ts";
import type { Tag } from "./series-tags.ts";
import { TagBlockReader } from "./tag-block.ts";

interface BlockPosition {
  /** The reference is weak because a snapshot retains memory. */
  readonly view: WeakRef<ReadView>;
  readonly measurementId: number;
  readonly block: TagBlockReader;
}

export class StoredTagReader {
  #position: BlockPosition | undefined;

  /**
   * Returns the tags as binary strings, or undefined if the series does not exist. The array is
   * valid only until the next call.
   */
  get(view: ReadView, measurementId: number, seriesId: number): readonly Tag[] | undefined {
    const position = this.#position;
    const isNear =
      position !== undefined &&
      position.measurementId === measurementId &&
      position.block.id <= seriesId &&
      position.view.deref() === view;
    if (isNear && position.block.seek(seriesId)) return position.block.tags;
    const block = blockWith(view, measurementId, seriesId);
    if (block?.seek(seriesId) !== true) return undefined;
    this.#position = { view: new WeakRef(view), measurementId, block };
    return block.tags;
  }

  /**
   * Yields the binary-string tags of all series of a measurement in id order, reusing the array.
   */
  *all(view: ReadView, measurementId: number): Iterable<readonly Tag[]> {
    const start = tagBlockKey(measurementId, 0);
    const end = tagBlockKey(measurementId + 1, 0);
    for (const [key, bytes] of view.range(start, end)) {
      const block = new TagBlockReader(firstSeriesIdFromBlockKey(key), bytes);
      while (block.next()) yield block.tags;
    }
  }

  /** Returns the ids of the measurement's series that are greater than `seriesId`. */
  idsAfter(view: ReadView, measurementId: number, seriesId: number): SeriesIds {
    const ids: number[] = [];
    const collect = (block: TagBlockReader | undefined): void => {
      while (block?.next() === true) if (block.id > seriesId) ids.push(block.id);
    };
    collect(blockWith(view, measurementId, seriesId));
    const start = tagBlockKey(measurementId, seriesId + 1);
    for (const [key, bytes] of view.range(start, tagBlockKey(measurementId + 1, 0))) {
      collect(new TagBlockReader(firstSeriesIdFromBlockKey(key), bytes));
    }
    return new Uint32Array(ids);
  }

  /** Discards the cached position. It must be called when rows change. */
  clear(): void {
    this.#position = undefined;
  }
}

/** Returns the block that would contain the series, if there is one. */
function blockWith(
  view: ReadView,
  measurementId: number,
  seriesId: number,
): TagBlockReader | undefined {
  const start = tagBlockKey(measurementId, 0);
  const end = tagBlockKey(measurementId, seriesId + 1);
  for (const [key, bytes] of view.range(start, end, { reverse: true, limit: 1 })) {
    return new TagBlockReader(firstSeriesIdFromBlockKey(key), bytes);
  }
  return undefined;
}

/** Extracts the id of the first series from the key of a tag block. */
export function firstSeriesIdFromBlockKey(key: string): number {
  return readKeyU32(key, key.length - 4);
}
