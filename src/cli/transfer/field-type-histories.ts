/** Reads the types in which a measurement's fields were written, using SHOW FIELD TYPES. */
import { isCronosError } from "../../base/errors.ts";
import { runInfluxQuery, quoteInfluxIdentifier } from "./series-schema.ts";
import type { FieldKind, MeasurementRef } from "./series-schema.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";

/** A field's type in a half-open range of Unix seconds. */
export interface FieldTypePeriod {
  readonly kind: FieldKind;
  readonly policy: string;
  readonly from: number;
  readonly to: number;
}

export interface FieldTypeHistory {
  /** The type that was declared with SET TYPE, if any. */
  setKind: FieldKind | undefined;
  readonly spans: FieldTypePeriod[];
}

export type FieldTypeHistories = ReadonlyMap<string, FieldTypeHistory>;

/**
 * Returns the types of each field, or undefined if the server, like InfluxDB, lacks SHOW FIELD
 * TYPES.
 */
export async function fetchFieldTypeHistories(
  link: TransferHttpClient,
  { database, measurement }: MeasurementRef,
): Promise<FieldTypeHistories | undefined> {
  const fields = new Map<string, FieldTypeHistory>();
  try {
    const [table] = await runInfluxQuery(
      link,
      `SHOW FIELD TYPES FROM ${quoteInfluxIdentifier(measurement)}`,
      database,
    );
    for (const [name, type, policy, start, end] of table?.values ?? []) {
      const field = fields.get(String(name)) ?? { setKind: undefined, spans: [] };
      fields.set(String(name), field);
      const kind = type as FieldKind;
      if (typeof policy !== "string") field.setKind = kind;
      else field.spans.push({ kind, policy, from: secondOf(start), to: secondOf(end) });
    }
  } catch (error) {
    if (isCronosError(error, "INVALID_ARGUMENT")) return undefined;
    throw error;
  }
  return fields;
}

function secondOf(time: unknown): number {
  return Date.parse(String(time)) / 1000;
}
