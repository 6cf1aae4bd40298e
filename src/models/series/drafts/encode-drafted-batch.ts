/** Gives the points of a draft their final series ids, and encodes their chunk. */
import type { SeriesByteWriter } from "../columns/series-bytes.ts";
import { PROVISIONAL_ID_BASE } from "../lines/ingest-models.ts";
import type { WriteBatch } from "../lines/write-batch.ts";
import { encodeChunk } from "../points/chunk.ts";

/** The first new series gets the id `shift` + 1. `drafted` is not changed. */
export function encodeDraftedBatch(
  drafted: WriteBatch,
  shift: number,
  writer: SeriesByteWriter,
): WriteBatch {
  // Spread copies get varying hidden classes, which would deoptimize the loops of the commit.
  const batch = {
    policyId: drafted.policyId,
    windowHours: drafted.windowHours,
    rows: drafted.rows,
    measurementIds: drafted.measurementIds,
    seconds: drafted.seconds,
    nanos: drafted.nanos,
    fieldStart: drafted.fieldStart,
    fieldIds: drafted.fieldIds,
    fieldTypes: drafted.fieldTypes,
    values: drafted.values,
    texts: drafted.texts,
    bigs: drafted.bigs,
    seriesIds: finalIds(drafted, shift),
    chunk: Buffer.alloc(0),
  };
  batch.chunk = Buffer.from(encodeChunk(writer, batch));
  return batch;
}

function finalIds({ seriesIds, rows }: WriteBatch, shift: number): Uint32Array {
  const ids = seriesIds.slice(0, rows);
  for (let row = 0; row < rows; row++) {
    const id = ids[row] as number;
    if (id > PROVISIONAL_ID_BASE) ids[row] = id - PROVISIONAL_ID_BASE + shift;
  }
  return ids;
}
