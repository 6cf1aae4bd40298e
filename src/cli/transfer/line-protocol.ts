/** Escapes names and values for InfluxDB's line protocol. */
import { CronosError } from "../../base/errors.ts";

export function escapeMeasurementName(name: string): string {
  return checkedName(name).replaceAll(/[, ]/g, "\\$&");
}

/** Escapes a tag key, tag value or field name. */
export function escapeLineProtocolKey(text: string): string {
  return checkedName(text).replaceAll(/[,= ]/g, "\\$&");
}

export function quoteStringField(text: string): string {
  return `"${text.replaceAll(/["\\]/g, "\\$&")}"`;
}

function checkedName(text: string): string {
  if (!/[\n\r]|\\$/.test(text)) return text;
  const reason = "names and tags cannot have line ends, or end with \\";
  throw new CronosError("INVALID_ARGUMENT", `${JSON.stringify(text)}: ${reason}`);
}

/** Like String(), but keeps the sign of -0. */
export function stringifyKeepingNegativeZero(value: unknown): string {
  return Object.is(value, -0) ? "-0" : String(value);
}
