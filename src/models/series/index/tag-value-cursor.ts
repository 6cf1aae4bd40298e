/** Iterates over the distinct values of a tag that belong to at least one live series. */
import type { ReadView } from "../../../store/base-tree.ts";
import type { MergedCursors } from "../../segments/merged-cursors.ts";
import type { SeriesIds } from "./series-ids.ts";
import { subtractIds, unionIds } from "./series-ids.ts";
import type { TagSegment, TagSegmentCursor } from "./tag-segment.ts";
import { openMergedSegmentCursor } from "./tag-segment.ts";

export class TagValueCursor {
  readonly #view: ReadView;
  readonly #entries: MergedCursors<TagSegmentCursor>;
  readonly #deletedIds: SeriesIds;
  #value: string | undefined;
  #ids: SeriesIds | undefined;

  /** The segments must not change in `view` during the iteration. */
  constructor(view: ReadView, segments: readonly TagSegment[], deletedIds: SeriesIds) {
    this.#view = view;
    this.#entries = openMergedSegmentCursor(view, segments);
    this.#deletedIds = deletedIds;
  }

  /** The current value, as a binary string. */
  get value(): string {
    return this.#value ?? "";
  }

  /** The ids of the series that have the current value. */
  get ids(): SeriesIds {
    return (this.#ids ??= this.#readIds());
  }

  /** The id of one series with the current value. This is cheaper than reading `ids`. */
  get firstId(): number {
    return this.#ids?.[0] ?? this.#entries.first?.entry.firstId ?? 0;
  }

  /** Advances to the next value. Returns false at the end. */
  next(): boolean {
    const entries = this.#entries;
    for (;;) {
      // Skip the entries of the current value, unless reading `ids` has already consumed them.
      if (this.#ids === undefined && this.#value !== undefined) {
        while (entries.first?.entry.value === this.#value) entries.advance(this.#view);
      }
      this.#ids = undefined;
      this.#value = entries.first?.entry.value;
      if (this.#value === undefined) return false;
      if (this.#deletedIds.length === 0 || this.ids.length > 0) return true;
    }
  }

  #readIds(): SeriesIds {
    const sets: SeriesIds[] = [];
    const entries = this.#entries;
    for (;;) {
      const entry = entries.first?.entry;
      if (entry === undefined || entry.value !== this.#value) break;
      const ids = new Uint32Array(entry.count);
      entry.copyIds(ids, 0);
      sets.push(ids);
      entries.advance(this.#view);
    }
    return subtractIds(unionIds(sets), this.#deletedIds);
  }
}
