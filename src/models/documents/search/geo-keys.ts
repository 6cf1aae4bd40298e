/**
 * Computes the keys of a 2dsphere or 2d index: one for each cell that covers a document's geometry.
 *
 *   number of the geo field u8, group (entry-groups.ts), cell id u64, 01 if the document has
 *   several cells in this field and otherwise 00
 *
 * In a compound index, each cell is stored both in the document's group and in
 * `ALL_DOCUMENTS_GROUP_KEY`.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyU32, encodeKeyU8 } from "../../../base/key.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import { CELLS_PER_DOCUMENT_MAX } from "../../../mql/filter/geo/geo-cell-grid.ts";
import type { CellId, GeoCellGrid } from "../../../mql/filter/geo/geo-cell-grid.ts";
import { boxAround, parseGeoCondition } from "../../../mql/filter/geo/geo-test.ts";
import type { QueryArea } from "../../../mql/filter/geo/geo-test.ts";
import { countWorkAndCheckYield } from "../../../mql/filter/geo/geo-work.ts";
import { isNearCondition, parseNearCondition } from "../../../mql/filter/geo/near-distance.ts";
import { createGeoValueExtractor } from "../../../mql/filter/geo/nearest-location.ts";
import { PlanarCellGrid } from "../../../mql/filter/geo/planar-cell-grid.ts";
import { SphericalCellGrid } from "../../../mql/filter/geo/spherical-cell-grid.ts";
import { loadS2GeometryLibrary } from "../../../mql/filter/search-packages.ts";
import type { Pausable } from "../../../mql/steps.ts";
import type { Index } from "../bucket.ts";
import { GeoFieldValidator } from "../geo-field-validator.ts";
import type { RowRange } from "../rows.ts";
import { geoIndexesOf, coordinateRangeOf2dIndex } from "../search-definition.ts";
import { ALL_DOCUMENTS_GROUP_KEY, IndexPrefixFieldGrouper } from "./entry-groups.ts";
import type { SearchConditions } from "./entry-groups.ts";
import { createFieldsEqualPredicate } from "./same-fields.ts";

/**
 * The maximum number of line and polygon cells per document. They are much slower to compute than
 * points.
 */
const SHAPE_CELLS_MAX = 160;
const LEAF_LEVEL = 30;
/** The `cpuWorkMeter` units of computing and encoding the cell of a point. */
const CELL_KEY_WORK = 60;

export const MULTI_CELL_MARKER: Key = "\x01";
const ONE_CELL: Key = "\x00";

export interface GeoField {
  readonly path: string;
  readonly kind: "2d" | "2dsphere";
  readonly space: GeoCellGrid;
  readonly head: Key;
  readonly placesOf: ReturnType<typeof createGeoValueExtractor>;
}

export class GeoKeyExtractor {
  readonly fields: readonly GeoField[];
  readonly hasSameSource: (a: Buffer, b: Buffer) => boolean;
  readonly #groups: IndexPrefixFieldGrouper;
  readonly #checks: readonly GeoFieldValidator[];

  constructor(index: Index) {
    const fields = geoIndexesOf(index);
    this.fields = fields.map(({ path, kind }, at) => {
      const space =
        kind === "2d"
          ? new PlanarCellGrid(coordinateRangeOf2dIndex(index.others))
          : new SphericalCellGrid();
      return { path, kind, space, head: encodeKeyU8(at), placesOf: createGeoValueExtractor(path) };
    });
    const prefix = fields[0]?.prefix ?? [];
    this.#groups = new IndexPrefixFieldGrouper(prefix);
    this.#checks = GeoFieldValidator.of([index]);
    this.hasSameSource = createFieldsEqualPredicate([...prefix, ...fields.map(({ path }) => path)]);
  }

  keysOf(document: Buffer): readonly Key[] {
    return finishSteps(this.keysInSteps(document));
  }

  *keysInSteps(document: Buffer): Pausable<readonly Key[]> {
    const group = this.#groups.groupOf(document);
    const keys: Key[] = [];
    for (const field of this.fields) {
      const cells = yield* cellsOf(document, field);
      for (const cell of cells) {
        const end = cellKey(cell) + (cells.length > 1 ? MULTI_CELL_MARKER : ONE_CELL);
        keys.push(field.head + ALL_DOCUMENTS_GROUP_KEY + end);
        if (group !== ALL_DOCUMENTS_GROUP_KEY) keys.push(field.head + group + end);
      }
    }
    return keys;
  }

  check(document: Buffer, before?: Buffer): void {
    for (const each of this.#checks) each.check(document, before);
  }

  *prepareCheck(document: Buffer): Pausable<void> {
    for (const each of this.#checks) yield* each.prepare(document);
  }

  /** Returns the key prefixes that a search on this geo field must read. */
  prefixesFor({ head }: GeoField, conditions: SearchConditions): readonly Key[] {
    const groups = this.#groups.groupsFor(conditions) ?? [ALL_DOCUMENTS_GROUP_KEY];
    return groups.map((group) => head + group).sort();
  }

  /**
   * Returns the key ranges that cover a condition's area. nearest-documents.ts handles $near order.
   */
  rangesFor(conditions: SearchConditions): readonly RowRange[] | undefined {
    for (const node of conditions.conjuncts) {
      if (node.kind !== "geo") continue;
      const field = this.fields.find(({ path }) => path === node.path);
      const area = field && areaOf(node.shape);
      const cells = area && field?.space.covering(area);
      if (field === undefined || cells === undefined) continue;
      const ranges = overlappingRanges(cells, field.space);
      return this.prefixesFor(field, conditions).flatMap((head) => {
        return ranges.map(({ start, end }) => ({ start: head + start, end: head + end }));
      });
    }
    return undefined;
  }
}

function areaOf(shape: BsonDocument): QueryArea | undefined {
  if (!isNearCondition(shape)) return parseGeoCondition(shape).area;
  const { origin, most } = parseNearCondition(shape);
  if (!Number.isFinite(most)) return undefined;
  if (origin.kind === "plane") return boxAround(origin.center, most);
  return { kind: "cap", center: origin.center, radius: most / origin.unit };
}

function* cellsOf(document: Buffer, { space, placesOf }: GeoField): Pausable<readonly CellId[]> {
  const cells = new Set<CellId>();
  // Duplicate cells are counted, because they take as long to compute as new cells.
  let count = 0;
  let shapeCells = 0;
  for (const geometry of placesOf(document)) {
    const own = yield* space.cellsOf(geometry);
    if (countWorkAndCheckYield(1 + own.length * CELL_KEY_WORK)) yield;
    for (const cell of own) cells.add(cell);
    count += own.length;
    shapeCells += own.filter((cell) => !isLeafCell(cell)).length;
    if (count > CELLS_PER_DOCUMENT_MAX || shapeCells > SHAPE_CELLS_MAX) return space.roots;
  }
  return [...cells];
}

export function cellKey(cell: CellId): Key {
  return encodeKeyU32(Number(cell >> 32n)) + encodeKeyU32(Number(BigInt.asUintN(32, cell)));
}

/** Returns the key range of the cell itself, excluding its descendants. */
export function cellKeyRange(cell: CellId): RowRange {
  return { start: cellKey(cell), end: cellKey(cell + 1n) };
}

/** Returns the key range of a cell and all its descendants. */
export function cellSubtreeRange(cell: CellId): RowRange {
  const { cellid } = loadS2GeometryLibrary();
  return { start: cellKey(cellid.rangeMin(cell)), end: cellKey(cellid.rangeMax(cell) + 1n) };
}

export function isLeafCell(cell: CellId): boolean {
  return loadS2GeometryLibrary().cellid.level(cell) === LEAF_LEVEL;
}

/** Returns the merged key ranges of these cells, their descendants and their ancestors. */
function overlappingRanges(cells: readonly CellId[], space: GeoCellGrid): readonly RowRange[] {
  const { cellid } = loadS2GeometryLibrary();
  // If there is a single root cell, always include it, because it also indexes the geometries that
  // lie in no cell.
  const larger = new Set(space.roots.length === 1 ? space.roots : []);
  for (const cell of cells) {
    const last = Math.min(cellid.level(cell) - 1, space.shapeLevelMax);
    for (let level = 0; level <= last; level++) larger.add(cellid.parent(cell, level));
  }
  const ranges = [...Array.from(cells, cellSubtreeRange), ...Array.from(larger, cellKeyRange)];
  const joined: RowRange[] = [];
  for (const range of ranges.sort((a, b) => (a.start < b.start ? -1 : 1))) {
    const last = joined.at(-1);
    if (last === undefined || last.end < range.start) joined.push(range);
    else if (last.end < range.end) joined[joined.length - 1] = { ...last, end: range.end };
  }
  return joined;
}
