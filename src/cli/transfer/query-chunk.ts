/**
 * Parses a chunk of a query response, preserving the large integers that JSON.parse() would round.
 */
import type { SeriesTable } from "./series-schema.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";

interface QueryChunk {
  readonly error?: string;
  readonly results?: readonly {
    readonly error?: string;
    readonly series?: readonly SeriesTable[];
  }[];
}

const hasLargeInteger = /[,[]-?\d{16,}[,\]]/;
const stringOrLargeInteger = /"[^"\\]*(?:\\.[^"\\]*)*"|(?<=[,[])-?\d{16,}(?=[,\]])/g;

/** Returns the series in one line of a chunked response. Throws if the line contains an error. */
export function parseQueryChunk(text: string, link: TransferHttpClient): readonly SeriesTable[] {
  if (text === "") return [];
  const isLarge = hasLargeInteger.test(text);
  const chunk = (isLarge ? parseExactly(text) : JSON.parse(text)) as QueryChunk;
  const [result] = chunk.results ?? [];
  const error = chunk.error ?? result?.error;
  if (error !== undefined) throw link.toError(400, error);
  return result?.series ?? [];
}

/**
 * Wraps large integers as {"digits": "…"} while parsing. This is unambiguous because no other cell
 * is an object.
 */
function parseExactly(text: string): unknown {
  const marked = text.replaceAll(stringOrLargeInteger, (found) => {
    return found.startsWith('"') ? found : `{"digits":"${found}"}`;
  });
  return JSON.parse(marked, (key, value: unknown) => {
    const isMarked = /^\d+$/.test(key) && typeof value === "object" && value !== null;
    if (!isMarked || !("digits" in value)) return value;
    const whole = BigInt(String(value.digits));
    const isExact = whole >= -(2n ** 63n) && whole < 2n ** 64n;
    return isExact && !Number.isSafeInteger(Number(whole)) ? whole : Number(whole);
  });
}
