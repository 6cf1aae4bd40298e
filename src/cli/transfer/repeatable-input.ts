/**
 * Provides input that can be read several times with the same result. A pipe is copied to a
 * temporary file. If a file is still growing, each pass reads only its initial length.
 */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { readSourceBytes, gunzipIfNeeded } from "./source-bytes.ts";
import { TemporaryFile } from "./temporary-file.ts";

const PART_BYTES = 256 * 1024;

export interface RepeatableInput {
  read(): AsyncIterable<Buffer>;
  close(): void;
}

/**
 * Opens a file, or standard input for `-`, for several passes. `onRead` receives the progress of
 * each pass, from 0 to 1.
 */
export async function openRepeatableInput(
  file: string,
  onRead: (share: number) => void,
): Promise<RepeatableInput> {
  // If stat() fails, readSourceBytes() reports the error.
  const found = file === "-" ? undefined : await stat(file).catch(() => undefined);
  if (found === undefined || !found.isFile() || found.size === 0) {
    return spooled(readSourceBytes(file), onRead);
  }
  const { size } = found;
  async function* read(): AsyncGenerator<Buffer, void, undefined> {
    const source = createReadStream(file, { highWaterMark: PART_BYTES, end: size - 1 });
    for await (const part of gunzipIfNeeded(source, file)) {
      onRead(source.bytesRead / size);
      yield part;
    }
  }
  return { read, close: () => {} };
}

async function spooled(
  parts: AsyncIterable<Buffer>,
  onRead: (share: number) => void,
): Promise<RepeatableInput> {
  const copy = new TemporaryFile();
  // Keep the last bytes in memory, so that short input needs no file and no writable directory.
  let tail: Buffer = Buffer.alloc(0);
  try {
    for await (const part of parts) {
      tail = Buffer.concat([tail, part]);
      if (tail.length < PART_BYTES) continue;
      copy.append(tail);
      tail = Buffer.alloc(0);
    }
  } catch (error) {
    copy.close();
    throw error;
  }
  async function* read(): AsyncGenerator<Buffer, void, undefined> {
    let done = 0;
    for (const part of copy.read(0, copy.size, PART_BYTES)) {
      onRead((done += part.length) / copy.size);
      yield part;
    }
    if (tail.length > 0) yield tail;
  }
  return { read, close: () => copy.close() };
}
