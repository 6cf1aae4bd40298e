/**
 * A flush stores points and the index of series before their catalog. If the catalog's rows are then
 * lost, a new policy, measurement or field would get an id that stored points have, and show them.
 */
import { readKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { finishSteps } from "../../base/steps.ts";
import {
  catalogIdCountersKey,
  encodeJsonBytes,
  fieldKey,
  prefixUpperBound,
} from "../../models/series/catalog/catalog-rows.ts";
import type { FieldRow } from "../../models/series/catalog/catalog-rows.ts";
import { readIdCounters } from "../../models/series/catalog/catalog.ts";
import { readMeasurements } from "../../models/series/catalog/read-measurements.ts";
import { pointBlockPrefix, pointChunkRowPrefix } from "../../models/series/catalog/rows.ts";
import { fieldTypeCodes } from "../../models/series/columns/field-type.ts";
import { tagsPrefix } from "../../models/series/index/index-rows.ts";
import { REPLACEMENT_MARKER_ID } from "../../models/series/lines/replacement-marker.ts";
import { decodeChunk } from "../../models/series/points/chunk.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";

const lostField: FieldRow = { name: "", type: fieldTypeCodes.float, isDropped: true };

/** Advances the catalog past the ids that points and series use. */
export function reserveUsedSeriesIds(tx: Transaction): void {
  const { lastPolicy, lastFields } = readIdsOfChunks(tx);
  const counters = readIdCounters(tx);
  const policy = Math.max(counters.policy, lastPolicy + 1, lastIdAfter(tx, pointBlockPrefix) + 1);
  const measurement = Math.max(counters.measurement, lastIdAfter(tx, tagsPrefix) + 1);
  if (policy > counters.policy || measurement > counters.measurement)
    tx.put(catalogIdCountersKey, encodeJsonBytes({ ...counters, policy, measurement }));
  for (const { id, fields } of finishSteps(readMeasurements(tx)).values()) {
    for (let field = fields.length; field <= (lastFields.get(id) ?? -1); field++)
      tx.put(fieldKey(id, field), encodeJsonBytes(lostField));
  }
}

/** Returns the highest id that follows the prefix in a key, or 0. */
function lastIdAfter(view: ReadView, prefix: Key): number {
  const [row] = view.range(prefix, prefixUpperBound(prefix), { reverse: true, limit: 1 });
  return row === undefined ? 0 : readKeyU32(row[0], prefix.length);
}

/** Returns the highest policy id, and the highest field id of each measurement. */
function readIdsOfChunks(view: ReadView): { lastPolicy: number; lastFields: Map<number, number> } {
  let lastPolicy = 0;
  const lastFields = new Map<number, number>();
  for (const [, chunk] of view.range(pointChunkRowPrefix, prefixUpperBound(pointChunkRowPrefix))) {
    const { policyId, measurementIds, fieldStart, fieldIds } = decodeChunk(chunk);
    lastPolicy = Math.max(lastPolicy, policyId);
    measurementIds.forEach((id, row) => {
      for (const field of fieldIds.subarray(fieldStart[row], fieldStart[row + 1])) {
        if (field !== REPLACEMENT_MARKER_ID && field > (lastFields.get(id) ?? -1))
          lastFields.set(id, field);
      }
    });
  }
  return { lastPolicy, lastFields };
}
