/** Converts bodies of other formats to line protocol, with turns for other clients in between. */
import type { CancelSignal } from "../../../base/cancellation.ts";
import { CronosError } from "../../../base/errors.ts";
import { monotonicTime, nextTurn } from "../../../ports/machine-time.ts";

/** Longest line protocol of one request, unpacked or converted. */
export const LINES_BYTES_MAX = 100_000_000;

const TURN_MS = 5;
/** Lines are kept as bytes in pieces of this many characters. */
const PIECE_CHARACTERS = 64 * 1024;

/** Lines without their ends; undefined is a place to pause, at least every millisecond or so. */
export type LineSteps = Generator<string | undefined, void, undefined>;

/** Calls `take` for each item that is not undefined. Rejects when the signal is aborted. */
export async function eachInTurns<T>(
  steps: Iterable<T | undefined>,
  take: (item: T) => void,
  signal?: CancelSignal,
): Promise<void> {
  let began = monotonicTime();
  for (const item of steps) {
    if (item !== undefined) take(item);
    if (monotonicTime() - began < TURN_MS) continue;
    await new Promise<void>((resolve) => nextTurn(resolve));
    if (signal?.aborted === true) throw new CronosError("CLOSED", "The client has disconnected");
    began = monotonicTime();
  }
}

/** Rejects with what the steps throw, and with TOO_LARGE. */
export async function convertLines(steps: LineSteps, signal?: CancelSignal): Promise<Buffer> {
  const pieces: Buffer[] = [];
  let text = "";
  let length = 0;
  const flush = (): void => {
    const piece = Buffer.from(text);
    pieces.push(piece);
    text = "";
    length = length + piece.length;
    if (length <= LINES_BYTES_MAX) return;
    const expected = `expected at most ${LINES_BYTES_MAX} bytes, send several requests`;
    throw new CronosError("TOO_LARGE", `Points are too large as line protocol: ${expected}`);
  };
  const take = (line: string): void => {
    text += `${line}\n`;
    if (text.length >= PIECE_CHARACTERS) flush();
  };
  await eachInTurns(steps, take, signal);
  flush();
  return Buffer.concat(pieces);
}
