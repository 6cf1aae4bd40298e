/** Divides the rows of a batch among shards. */
import { fieldTypeCodes } from "../columns/field-type.ts";
import type { WriteBatch } from "./write-batch.ts";

/**
 * Copies the rows into one batch per shard, preserving their order. Rows for which `shardOf`
 * returns undefined are omitted.
 */
export function splitBatchByShard(
  batch: WriteBatch,
  shardOf: (seriesId: number) => number | undefined,
): Map<number, WriteBatch> {
  const rows: number[][] = [];
  for (let row = 0; row < batch.rows; row++) {
    const shard = shardOf(batch.seriesIds[row] as number);
    if (shard !== undefined) (rows[shard] ??= []).push(row);
  }
  return new Map(rows.flatMap((own, shard) => [[shard, partOf(batch, own)] as const]));
}

function partOf(batch: WriteBatch, rows: readonly number[]): WriteBatch {
  const { policyId, windowHours, fieldStart: starts } = batch;
  const count = rows.length;
  const fieldStart = new Uint32Array(count + 1);
  const measurementIds = new Uint32Array(count);
  const seriesIds = new Uint32Array(count);
  const seconds = new Float64Array(count);
  const nanos = new Float64Array(count);
  for (let at = 0; at < count; at++) {
    const row = rows[at] as number;
    const size = (starts[row + 1] as number) - (starts[row] as number);
    fieldStart[at + 1] = (fieldStart[at] as number) + size;
    measurementIds[at] = batch.measurementIds[row] as number;
    seriesIds[at] = batch.seriesIds[row] as number;
    seconds[at] = batch.seconds[row] as number;
    nanos[at] = batch.nanos[row] as number;
  }
  const rowColumns = { measurementIds, seriesIds, seconds, nanos, fieldStart };
  const fields = fieldsOf(batch, rows, fieldStart[count] as number);
  return { policyId, windowHours, rows: count, ...rowColumns, ...fields };
}

function fieldsOf(batch: WriteBatch, rows: readonly number[], count: number) {
  const { fieldStart, fieldIds: ids, fieldTypes: types, values: all } = batch;
  const fieldIds = new Uint16Array(count);
  const fieldTypes = new Uint8Array(count);
  const values = new Float64Array(count);
  const texts: string[] = [];
  const bigs = new Map<number, bigint>();
  let to = 0;
  for (const row of rows) {
    const end = fieldStart[row + 1] as number;
    for (let from = fieldStart[row] as number; from < end; from++, to++) {
      const value = all[from] as number;
      const type = types[from] as number;
      fieldIds[to] = ids[from] as number;
      fieldTypes[to] = type;
      values[to] =
        type === fieldTypeCodes.string ? texts.push(batch.texts[value] as string) - 1 : value;
      if (value !== value) bigs.set(to, batch.bigs.get(from) as bigint);
    }
  }
  return { fieldIds, fieldTypes, values, texts, bigs };
}
