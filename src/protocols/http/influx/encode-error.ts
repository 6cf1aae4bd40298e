/**
 * Encodes the error of a whole request in the format that the client accepts, as InfluxDB 1.x does.
 */
import type { ResponseMediaType } from "./accepted-type.ts";
import { encodeCsvError } from "./encode-csv.ts";
import { encodeMsgpackError } from "./encode-msgpack.ts";
import { stringifyLikeGo } from "./go-json.ts";

export function encodeErrorBody(
  text: string,
  type: ResponseMediaType,
  detail?: string,
): { readonly type: ResponseMediaType; readonly body: string | Buffer } {
  switch (type) {
    case "application/json":
      return { type, body: `${stringifyLikeGo({ error: text, detail })}\n` };
    case "text/csv":
      return { type, body: encodeCsvError(text) };
    case "application/x-msgpack":
      return { type, body: encodeMsgpackError(text) };
  }
}
