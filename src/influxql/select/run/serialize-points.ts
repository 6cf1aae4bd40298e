/** Converts points to and from the plain data that a shard sends to a query. */
import type { Column } from "../../../models/series/columns/column.ts";
import type { PointBatch } from "../../../models/series/columns/series-scan.ts";
import type { SerializedPoints } from "../../shard-point-reader.ts";
import type { Tags } from "../../select-data-source.ts";
import { bindingForCopiedPoints, QueryPointBatch, pickColumnRows } from "../plan/points.ts";
import type { InputColumnBinding } from "../plan/points.ts";

/** Serializes all points of a batch, or only the given rows, which must be ascending. */
export function serializePoints(points: QueryPointBatch, rows?: Uint32Array): SerializedPoints {
  const { startHour, offsets, binding } = points;
  const columns = binding.slots.map((_, slot) => {
    const column = points.column(slot);
    return column && rows ? pickColumnRows(column, rows) : column;
  });
  const picked = rows && Float64Array.from(rows, (row) => offsets[row] ?? 0);
  return { startHour, offsets: picked ?? offsets, columns };
}

export function deserializePoints(
  sent: SerializedPoints,
  binding: InputColumnBinding,
  tags: Tags,
): QueryPointBatch {
  return new QueryPointBatch(new ReceivedBatch(sent), bindingForCopiedPoints(binding), tags);
}

class ReceivedBatch implements PointBatch {
  readonly startHour: number;
  readonly count: number;
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly #sent: SerializedPoints;

  constructor(sent: SerializedPoints) {
    const { startHour, offsets } = sent;
    this.#sent = sent;
    this.startHour = startHour;
    this.count = offsets.length;
    this.firstOffset = offsets[0] ?? 0;
    this.lastOffset = offsets.at(-1) ?? 0;
  }

  offsets(): Float64Array {
    return this.#sent.offsets;
  }

  column(slot: number): Column | undefined {
    return this.#sent.columns[slot];
  }

  summary(): undefined {
    return undefined;
  }
}
