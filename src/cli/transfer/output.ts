/**
 * Writes an export to standard output, or to a file that is renamed into place when complete. A
 * slow reader applies backpressure to the export.
 */
import { once } from "node:events";
import { createWriteStream } from "node:fs";
import { rename, rm } from "node:fs/promises";
import type { Writable } from "node:stream";
import { finished } from "node:stream/promises";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { systemErrorCode } from "../../base/any-realm.ts";

const PART_CHARACTERS = 64 * 1024;

export type WriteText = (text: string) => Promise<void>;
type Write = (part: string | Buffer) => Promise<void>;

/** Calls `run` with a function that writes to `file`. `-` stands for standard output. */
export async function withOutputFileWriter(
  file: string,
  run: (write: Write) => Promise<void>,
): Promise<void> {
  if (file === "-") return writing(process.stdout, run);
  const partial = `${file}.part`;
  const stream = createWriteStream(partial, { flush: true });
  try {
    await once(stream, "open");
    // Also watch the stream, because a buffered write can fail later, for example on a full disk.
    await Promise.all([finished(stream), writing(stream, run).then(() => stream.end())]);
    await rename(partial, file);
  } catch (cause) {
    stream.destroy();
    await rm(partial, { force: true });
    const code = isCronosError(cause) ? undefined : systemErrorCode(cause);
    if (code === undefined) throw cause;
    throw new CronosError("INVALID_ARGUMENT", `Cannot write ${file}: ${code}`, { cause });
  }
}

async function writing(to: Writable, run: (write: Write) => Promise<void>): Promise<void> {
  let held = "";
  const send = async (part: string | Buffer): Promise<void> => {
    if (part.length > 0 && !to.write(part)) await once(to, "drain");
  };
  const flush = (): Promise<void> => {
    const text = held;
    held = "";
    return send(text);
  };
  await run(async (part) => {
    if (typeof part !== "string") return flush().then(() => send(part));
    held += part;
    if (held.length >= PART_CHARACTERS) await flush();
  });
  await flush();
}
