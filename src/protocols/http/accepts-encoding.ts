/** Returns whether the request's Accept-Encoding header allows `encoding`. */
import type { IncomingHttpHeaders } from "node:http";

export function acceptsEncoding(headers: IncomingHttpHeaders, encoding: string): boolean {
  return String(headers["accept-encoding"] ?? "")
    .split(",")
    .some((entry) => {
      const [name = "", weight = ""] = entry.toLowerCase().split(";");
      return name.trim() === encoding && !/^ *q *= *0(?:\.0*)? *$/.test(weight);
    });
}
