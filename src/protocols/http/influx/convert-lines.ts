/** Converts bodies in other formats to line protocol, yielding to the event loop regularly. */
import type { CancelSignal } from "../../../base/cancellation.ts";
import { CronosError } from "../../../base/errors.ts";
import { monotonicTime } from "../../../ports/machine-time.ts";
import { nextSlice, TIME_SLICE_MS } from "../../../ports/scheduler.ts";
import { machineClock } from "../../../ports/real-clock.ts";

/** The maximum size of a request's line protocol after decompression or conversion. */
export const LINE_PROTOCOL_BYTES_MAX = 100_000_000;

/** The number of characters to collect before encoding them into a buffer. */
const PIECE_CHARACTERS = 64 * 1024;

/**
 * A generator of lines without line feeds. About every millisecond it yields undefined, so that the
 * caller can yield to the event loop.
 */
export type LineGenerator = Generator<string | undefined, void, undefined>;

/** A LineGenerator that may also yield buffers of whole lines, with their line feeds. */
export type LinePieces = Generator<string | Buffer | undefined, void, undefined>;

/**
 * Calls `take` for each defined item, and yields to the event loop after each time slice. Rejects
 * if the signal is aborted.
 */
export async function forEachTimeSliced<T>(
  steps: Iterable<T | undefined>,
  take: (item: T) => void,
  signal?: CancelSignal,
): Promise<void> {
  let began = monotonicTime();
  for (const item of steps) {
    if (item !== undefined) take(item);
    if (monotonicTime() - began < TIME_SLICE_MS) continue;
    await nextSlice(machineClock);
    if (signal?.aborted === true) throw new CronosError("CLOSED", "The client has disconnected");
    began = monotonicTime();
  }
}

/**
 * Joins the generated lines into one buffer. Rejects with the generator's error or with TOO_LARGE.
 */
export async function collectLines(steps: LinePieces, signal?: CancelSignal): Promise<Buffer> {
  const pieces: Buffer[] = [];
  let text = "";
  let length = 0;
  const add = (piece: Buffer): void => {
    pieces.push(piece);
    length = length + piece.length;
    if (length > LINE_PROTOCOL_BYTES_MAX) throw linesTooLargeError();
  };
  const flush = (): void => {
    if (text !== "") add(Buffer.from(text));
    text = "";
  };
  const take = (line: string | Buffer): void => {
    if (typeof line !== "string") {
      flush();
      return add(line);
    }
    text += `${line}\n`;
    if (text.length >= PIECE_CHARACTERS) flush();
  };
  await forEachTimeSliced(steps, take, signal);
  flush();
  return Buffer.concat(pieces);
}

export function linesTooLargeError(): CronosError {
  const expected = `expected at most ${LINE_PROTOCOL_BYTES_MAX} bytes, send several requests`;
  return new CronosError("TOO_LARGE", `Points are too large as line protocol: ${expected}`);
}
