/** Points as lines of InfluxDB's line protocol. */
import { CronosError } from "../../base/errors.ts";

export function escapedMeasurement(name: string): string {
  return checkedName(name).replaceAll(/[, ]/g, "\\$&");
}

/** The key or value of a tag, or the name of a field. */
export function escapedKey(text: string): string {
  return checkedName(text).replaceAll(/[,= ]/g, "\\$&");
}

export function quotedField(text: string): string {
  return `"${text.replaceAll(/["\\]/g, "\\$&")}"`;
}

function checkedName(text: string): string {
  if (!/[\n\r]|\\$/.test(text)) return text;
  const reason = "names and tags cannot have line ends, or end with \\";
  throw new CronosError("INVALID_ARGUMENT", `${JSON.stringify(text)}: ${reason}`);
}

/** As String(), which drops the sign of -0. */
export function signedText(value: unknown): string {
  return Object.is(value, -0) ? "-0" : String(value);
}
