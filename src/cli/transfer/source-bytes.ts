/** Reads the bytes of a file or of standard input, and decompresses gzip automatically. */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import type { Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { CronosError } from "../../base/errors.ts";
import { isError, systemErrorCode } from "../../base/any-realm.ts";

const PART_BYTES = 256 * 1024;

/**
 * Yields the bytes of `file`, where `-` is standard input. `onRead` receives the fraction read,
 * from 0 to 1. Throws NOT_FOUND or INVALID_ARGUMENT with the file's name.
 */
export async function* readSourceBytes(
  file: string,
  onRead?: (share: number) => void,
): AsyncGenerator<Buffer, void, undefined> {
  if (file === "-") return yield* gunzipIfNeeded(process.stdin, "Standard input");
  // If stat() fails, the read below reports the error.
  const size = await stat(file).then(
    (found) => found.size,
    () => 0,
  );
  const source = createReadStream(file, { highWaterMark: PART_BYTES });
  for await (const part of gunzipIfNeeded(source, file)) {
    if (size > 0) onRead?.(Math.min(1, source.bytesRead / size));
    yield part;
  }
}

export async function* gunzipIfNeeded(
  source: Readable,
  name: string,
): AsyncGenerator<Buffer, void, undefined> {
  try {
    const parts = source[Symbol.asyncIterator]() as AsyncIterator<Buffer>;
    const { value: first, done } = await parts.next();
    if (done === true) return;
    const rest = { [Symbol.asyncIterator]: () => parts };
    if (first[0] !== 0x1f || first[1] !== 0x8b) {
      yield first;
      yield* rest;
      return;
    }
    const unpacking = createGunzip({ chunkSize: PART_BYTES });
    const feed = async (): Promise<void> => {
      const put = (part: Buffer): Promise<void> => {
        return new Promise((resolve) => unpacking.write(part, () => resolve()));
      };
      await put(first);
      for await (const part of rest) await put(part);
      unpacking.end();
    };
    feed().catch((error: unknown) => unpacking.destroy(isError(error) ? error : undefined));
    for await (const part of unpacking) yield part as Buffer;
  } catch (cause) {
    throw readError(cause, name);
  } finally {
    source.destroy();
  }
}

function readError(cause: unknown, name: string): unknown {
  const code = systemErrorCode(cause);
  if (code === undefined) return cause;
  if (code === "ENOENT") return new CronosError("NOT_FOUND", `No file ${name}`, { cause });
  const reason = code.startsWith("Z_") ? "gzip data is damaged or cut" : code;
  return new CronosError("INVALID_ARGUMENT", `Cannot read ${name}: ${reason}`, { cause });
}
