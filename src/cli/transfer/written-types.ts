/** The types in which the fields of a measurement were written: see SHOW FIELD TYPES. */
import { isCronosError } from "../../base/errors.ts";
import { ask, quotedName } from "./series-schema.ts";
import type { FieldKind, MeasurementPlace } from "./series-schema.ts";
import type { ServerLink } from "./server-link.ts";

/** Seconds since 1970: `from` is included, `to` is not. */
export interface TypeSpan {
  readonly kind: FieldKind;
  readonly policy: string;
  readonly from: number;
  readonly to: number;
}

export interface WrittenField {
  /** The type of SET TYPE. */
  setKind: FieldKind | undefined;
  readonly spans: TypeSpan[];
}

export type WrittenTypes = ReadonlyMap<string, WrittenField>;

/** Undefined: the server lacks the statement, as InfluxDB does. */
export async function writtenTypes(
  link: ServerLink,
  { database, measurement }: MeasurementPlace,
): Promise<WrittenTypes | undefined> {
  const fields = new Map<string, WrittenField>();
  try {
    const [table] = await ask(link, `SHOW FIELD TYPES FROM ${quotedName(measurement)}`, database);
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
