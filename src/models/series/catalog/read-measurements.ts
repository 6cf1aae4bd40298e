/** Reads the measurements from their rows. */
import { readKeyU16, readKeyU32 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { FieldType } from "../columns/field-type.ts";
import {
  decodeJsonBytes,
  fieldPrefix,
  measurementFieldsPrefix,
  measurementPrefix,
  prefixUpperBound,
} from "./catalog-rows.ts";
import type { FieldRow, MeasurementRow } from "./catalog-rows.ts";
import { Measurement } from "./measurement.ts";
import type { Field } from "./measurement.ts";

/** Returns the measurements with their fields, by id. */
export function* readMeasurements(view: ReadView): Steps<Map<number, Measurement>> {
  const measurements = new Map<number, Measurement>();
  const rowsOf = (prefix: Key) => view.range(prefix, prefixUpperBound(prefix));
  yield* forEachInSteps(rowsOf(measurementPrefix), ([key, value]) => {
    const measurement = decodeMeasurement(key, value);
    measurements.set(measurement.id, measurement);
    return value.length;
  });
  yield* forEachInSteps(rowsOf(fieldPrefix), ([key, value]) => {
    measurements.get(readKeyU32(key, fieldPrefix.length))?.setField(decodeField(key, value));
    return value.length;
  });
  return measurements;
}

/** Returns the measurement with this row key and its fields, or undefined if it does not exist. */
export function readMeasurement(view: ReadView, rowKey: Key): Measurement | undefined {
  const row = view.get(rowKey);
  if (row === undefined) return undefined;
  const measurement = decodeMeasurement(rowKey, row);
  const prefix = measurementFieldsPrefix(measurement.id);
  for (const [key, value] of view.range(prefix, prefixUpperBound(prefix)))
    measurement.setField(decodeField(key, value));
  return measurement;
}

function decodeMeasurement(key: Key, value: Uint8Array): Measurement {
  const { id, name, pending, ...about } = decodeJsonBytes<MeasurementRow>(value);
  const databaseId = readKeyU32(key, measurementPrefix.length);
  const measurement = new Measurement({ id, databaseId, name }, about);
  measurement.pending = pending;
  return measurement;
}

function decodeField(key: Key, value: Uint8Array): Field {
  const row = decodeJsonBytes<FieldRow>(value);
  return { ...row, id: readKeyU16(key, fieldPrefix.length + 4), type: row.type as FieldType };
}
