/**
 * Reads the documents of a geo index in order of distance, for $near and $geoNear.
 *
 * This is a best-first search. One heap holds cells, keyed by their minimum possible distance, and
 * documents, keyed by their actual distance. A document at the top is the next result. A cell at
 * the top is replaced by its documents if they are few, and otherwise by its children. The work
 * thus depends on the number of results rather than the density of the data, and the heap holds
 * only the frontier of the search.
 */
import { Heap } from "../../../base/heap.ts";
import type { Key } from "../../../base/key.ts";
import type { CellId, DistanceBounds } from "../../../mql/filter/geo/geo-cell-grid.ts";
import type { NearCondition } from "../../../mql/filter/geo/near-distance.ts";
import { loadS2GeometryLibrary } from "../../../mql/filter/search-packages.ts";
import { computeYieldingIfSlow } from "../../../mql/pauses.ts";
import type { PausableIterable } from "../../../mql/steps.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { rangeWithStops } from "../../../store/tombstone-limited-scan.ts";
import { readDocumentByIdKey } from "../bucket-writer.ts";
import { idKeyOffsetInIndexEntry } from "../rows.ts";
import type { RowRange } from "../rows.ts";
import { cellSubtreeRange, isLeafCell, cellKeyRange, MULTI_CELL_MARKER } from "./geo-keys.ts";
import type { GeoField } from "./geo-keys.ts";

/** A cell with more entries than this is split into its children. */
const CELL_ENTRIES_MAX = 16;

export interface GeoNearSearch {
  readonly field: GeoField;
  /** The row key prefixes to search. The cell id follows each prefix. */
  readonly heads: readonly Key[];
  readonly near: NearCondition;
  readonly reach: (cell: CellId) => DistanceBounds;
}

export interface NearScanContext {
  readonly view: ReadView;
  readonly bucketId: number;
  /**
   * Yields the document if it matches. A slow filter first yields undefined, to let the event loop
   * run.
   */
  readonly examine: (idKey: Key) => PausableIterable<Buffer>;
  readonly distanceOf: (document: Buffer) => number | undefined;
  readonly counts: { keys: number };
}

/** A heap item: either a cell with its key prefix, or a document with its id key. */
interface Item {
  readonly distance: number;
  readonly key: Key;
  readonly cell: CellId | undefined;
}

export function nearestDocuments(
  search: GeoNearSearch,
  scan: NearScanContext,
): PausableIterable<Buffer> {
  return new NearReader(search, scan).documents();
}

class NearReader {
  readonly #search: GeoNearSearch;
  readonly #scan: NearScanContext;
  readonly #heap = new Heap<Item>(isBefore);
  /** The id keys already visited. Only documents with several cells are tracked. */
  readonly #seen = new Set<Key>();

  constructor(search: GeoNearSearch, scan: NearScanContext) {
    this.#search = search;
    this.#scan = scan;
  }

  *documents(): PausableIterable<Buffer> {
    const { heads, field } = this.#search;
    const { view, bucketId } = this.#scan;
    for (const head of heads) for (const cell of field.space.roots) this.#addCell(head, cell);
    for (let item = this.#heap.pop(); item !== undefined; item = this.#heap.pop()) {
      if (item.cell !== undefined) {
        yield* this.#open(item.key, item.cell);
        continue;
      }
      yield readDocumentByIdKey(view, bucketId, item.key);
    }
  }

  #addCell(head: Key, cell: CellId): void {
    const { reach, near } = this.#search;
    const { least, most } = reach(cell);
    if (least <= near.most && most >= near.least) {
      this.#heap.push({ distance: least, key: head, cell });
    }
  }

  *#open(head: Key, cell: CellId): PausableIterable<never> {
    const { cellid } = loadS2GeometryLibrary();
    const read = ({ start, end }: RowRange, limit = Number.POSITIVE_INFINITY) =>
      rangeWithStops(this.#scan.view, { start: head + start, end: head + end }, { limit });
    const first: Row[] = [];
    for (const entry of read(cellSubtreeRange(cell), CELL_ENTRIES_MAX + 1)) {
      if (entry === undefined) yield undefined;
      else first.push(entry);
    }
    let rows: Iterable<Row | undefined> = first;
    if (first.length > CELL_ENTRIES_MAX) {
      if (!isLeafCell(cell)) for (const child of cellid.children(cell)) this.#addCell(head, child);
      rows = read(cellKeyRange(cell));
    }
    for (const entry of rows) {
      if (entry !== undefined) {
        this.#scan.counts.keys++;
        yield* this.#addDocument(entry[0], idKeyOffsetInIndexEntry(...entry));
      }
      yield undefined;
    }
    yield undefined;
  }

  *#addDocument(row: Key, idAt: number): PausableIterable<never> {
    const { examine, distanceOf } = this.#scan;
    const key = row.slice(idAt);
    if (row[idAt - 1] === MULTI_CELL_MARKER) {
      if (this.#seen.has(key)) return;
      this.#seen.add(key);
    }
    for (const document of examine(key)) {
      const distance = document && (yield* computeYieldingIfSlow(distanceOf, document));
      if (distance === undefined) yield undefined;
      else this.#heap.push({ distance, key, cell: undefined });
    }
  }
}

/** Orders by distance. On a tie, cells come first, so equidistant documents are in id order. */
function isBefore(a: Item, b: Item): boolean {
  if (a.distance !== b.distance) return a.distance < b.distance;
  if ((a.cell === undefined) !== (b.cell === undefined)) return a.cell !== undefined;
  return a.key < b.key;
}
