/**
 * Points can outlive the rows that define their ids: a flush stores them before the catalog, and
 * other shards flush at other times than the meta shard. If those rows are lost, a new policy,
 * measurement, field or series would get an id that stored points have, and show them.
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
import {
  isBlockKey,
  pointBlockPrefix,
  pointChunkRowPrefix,
  readBlockKey,
} from "../../models/series/catalog/rows.ts";
import { fieldTypeCodes } from "../../models/series/columns/field-type.ts";
import { tagsPrefix } from "../../models/series/index/index-rows.ts";
import { readLastSeriesId, skipSeriesIds } from "../../models/series/index/series-index.ts";
import { firstSeriesIdFromBlockKey } from "../../models/series/index/stored-tags.ts";
import { TagBlockReader } from "../../models/series/index/tag-block.ts";
import { REPLACEMENT_MARKER_ID } from "../../models/series/lines/replacement-marker.ts";
import { openStoredBlock } from "../../models/series/points/block-rows.ts";
import { decodeChunk } from "../../models/series/points/chunk.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";

const lostField: FieldRow = { name: "", type: fieldTypeCodes.float, isDropped: true };

/** The highest ids that the index of series and stored points use. */
export class UsedSeriesIds {
  readonly #last = { policy: 0, measurement: 0, series: 0 };
  /** The highest field id by measurement id. */
  readonly #lastFields = new Map<number, number>();
  /** The measurement id by series id, because blocks name only their series. 0 means none. */
  readonly #measurementIds: Uint32Array;

  /** Reads the index of series from the meta shard. */
  constructor(meta: ReadView) {
    this.#measurementIds = new Uint32Array(readLastSeriesId(meta) + 1);
    for (const [key, bytes] of rowsOf(meta, tagsPrefix)) {
      // The rows are sorted by measurement id.
      this.#last.measurement = readKeyU32(key, tagsPrefix.length);
      const block = new TagBlockReader(firstSeriesIdFromBlockKey(key), bytes);
      while (block.next()) this.#measurementIds[block.id] = this.#last.measurement;
    }
  }

  addPointsOf(shard: ReadView): void {
    for (const [, chunk] of rowsOf(shard, pointChunkRowPrefix)) {
      const { policyId, measurementIds, seriesIds, fieldStart, fieldIds } = decodeChunk(chunk);
      measurementIds.forEach((measurementId, row) => {
        const at = { policyId, measurementId, seriesId: seriesIds[row] ?? 0 };
        this.#add(at, fieldIds.subarray(fieldStart[row], fieldStart[row + 1]));
      });
    }
    for (const [key, bytes] of rowsOf(shard, pointBlockPrefix)) {
      if (!isBlockKey(key)) continue;
      const { policyId, seriesId } = readBlockKey(key);
      const at = { policyId, measurementId: this.#measurementIds[seriesId] ?? 0, seriesId };
      this.#add(at, openStoredBlock(key, bytes).source.fieldIds());
    }
  }

  /** Advances the meta shard's catalog and index past these ids. */
  reserve(tx: Transaction): void {
    const counters = readIdCounters(tx);
    const policy = Math.max(counters.policy, this.#last.policy + 1);
    const measurement = Math.max(counters.measurement, this.#last.measurement + 1);
    if (policy > counters.policy || measurement > counters.measurement)
      tx.put(catalogIdCountersKey, encodeJsonBytes({ ...counters, policy, measurement }));
    skipSeriesIds(tx, this.#last.series);
    for (const { id, fields } of finishSteps(readMeasurements(tx)).values()) {
      for (let field = fields.length; field <= (this.#lastFields.get(id) ?? -1); field++)
        tx.put(fieldKey(id, field), encodeJsonBytes(lostField));
    }
  }

  #add({ policyId, measurementId, seriesId }: PointOwner, fieldIds: Iterable<number>): void {
    const last = this.#last;
    last.policy = Math.max(last.policy, policyId);
    last.measurement = Math.max(last.measurement, measurementId);
    last.series = Math.max(last.series, seriesId);
    for (const field of fieldIds) {
      if (field !== REPLACEMENT_MARKER_ID && field > (this.#lastFields.get(measurementId) ?? -1))
        this.#lastFields.set(measurementId, field);
    }
  }
}

interface PointOwner {
  readonly policyId: number;
  readonly measurementId: number;
  readonly seriesId: number;
}

function rowsOf(view: ReadView, prefix: Key) {
  return view.range(prefix, prefixUpperBound(prefix));
}
