/** Builds JSON responses that mix BSON values with plain JSON values. */
import { printExtendedValue } from "../../../bson/extended-json.ts";
import type { BsonValue } from "../../../bson/types.ts";
import type { RouteResult } from "../route.ts";

export const jsonContentType = "application/json; charset=utf-8";

export interface DocumentResponseOptions {
  readonly status?: number;
  /** BSON values, which are printed as extended JSON in the requested style. */
  readonly values?: Readonly<Record<string, BsonValue | undefined>>;
  /** Further fields, which are printed as plain JSON. */
  readonly plain?: object;
  readonly isCanonical?: boolean;
}

export function documentResponse(parts: DocumentResponseOptions): RouteResult {
  const { status = 200, values = {}, plain = {}, isCanonical = false } = parts;
  const members = Object.entries(values).flatMap(([name, value]) => {
    return value === undefined ? [] : [`"${name}":${printExtendedValue(value, { isCanonical })}`];
  });
  const others = JSON.stringify(plain).slice(1, -1);
  if (others !== "") members.push(others);
  return { status, body: `{${members.join(",")}}`, contentType: jsonContentType };
}
