/** Reads the measurements of all databases from their rows. */
import { readKeyU16, readKeyU32 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { FieldType } from "../columns/field-type.ts";
import {
  decodeJsonBytes,
  fieldPrefix,
  measurementPrefix,
  prefixUpperBound,
} from "./catalog-rows.ts";
import type { FieldRow, MeasurementRow } from "./catalog-rows.ts";
import { Measurement } from "./measurement.ts";

/** Returns the measurements with their fields, by id. */
export function* readMeasurements(view: ReadView): Steps<Map<number, Measurement>> {
  const measurements = new Map<number, Measurement>();
  const rowsOf = (prefix: Key) => view.range(prefix, prefixUpperBound(prefix));
  yield* forEachInSteps(rowsOf(measurementPrefix), ([key, value]) => {
    const { id, name, pending, ...about } = decodeJsonBytes<MeasurementRow>(value);
    const databaseId = readKeyU32(key, measurementPrefix.length);
    const measurement = new Measurement({ id, databaseId, name }, about);
    measurement.pending = pending;
    measurements.set(id, measurement);
    return value.length;
  });
  yield* forEachInSteps(rowsOf(fieldPrefix), ([key, value]) => {
    const row = decodeJsonBytes<FieldRow>(value);
    const measurement = measurements.get(readKeyU32(key, fieldPrefix.length));
    const id = readKeyU16(key, fieldPrefix.length + 4);
    measurement?.setField({ ...row, id, type: row.type as FieldType });
    return value.length;
  });
  return measurements;
}
