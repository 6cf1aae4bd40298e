/** Builds the body of a query's response from its pieces, and compresses it. */
import { Readable } from "node:stream";
import { constants, createGzip } from "node:zlib";
import { gzipBuffer } from "./gzip-buffer.ts";
import type { InfluxRequest, InfluxResponse } from "./influx-route.ts";

const GZIP_CHUNK_BYTES = 64 * 1024;

/**
 * Returns a string if the response has only one chunk, and a stream otherwise. Most responses are
 * short, and a stream would cost more than producing them.
 */
export async function shortOrStream(pieces: AsyncGenerator<string>): Promise<string | Readable> {
  const first = await pieces.next();
  if (first.done === true) return "";
  const second = await pieces.next();
  if (second.done === true) return first.value;
  return Readable.from(joined([first.value, second.value], pieces));
}

/** Yields the items that were already taken from a generator, followed by its remaining items. */
export async function* joined<T>(
  taken: readonly T[],
  rest: AsyncGenerator<T, void>,
): AsyncGenerator<T> {
  try {
    yield* taken;
    yield* rest;
  } finally {
    await rest.return(undefined);
  }
}

/** Builds the response, compressed with gzip if the client accepts it. */
export function compressedResponse(
  { type, body }: { readonly type: string; readonly body: string | Buffer | Readable },
  request: InfluxRequest,
): InfluxResponse {
  const headers = { "content-type": type };
  if (!/\bgzip\b/i.test(String(request.headers["accept-encoding"] ?? ""))) {
    return { status: 200, headers, body };
  }
  if (!(body instanceof Readable) && body.length <= GZIP_CHUNK_BYTES) {
    const bytes = gzipBuffer(typeof body === "string" ? Buffer.from(body) : body);
    return { status: 200, headers: { ...headers, "content-encoding": "gzip" }, body: bytes };
  }
  const source = body instanceof Readable ? body : Readable.from([body]);
  // The fastest level is enough, because results are very repetitive.
  const gzip = createGzip({ level: constants.Z_BEST_SPEED, chunkSize: GZIP_CHUNK_BYTES });
  source.on("error", (error) => gzip.destroy(error));
  gzip.on("close", () => source.destroy());
  return {
    status: 200,
    headers: { ...headers, "content-encoding": "gzip" },
    body: source.pipe(gzip),
  };
}
