/**
 * Streams a replay of any length. Events are pulled from the engine only as fast as the client
 * reads, so only one chunk is in memory.
 *
 *   NDJSON   event "\n" …                  a failure in mid-stream is a last line {"error": …}
 *   JSON     {"events":[ event "," … ]}    a failure in mid-stream aborts the connection
 */
import { Readable } from "node:stream";
import type { StoredEvent } from "../../engine/events/events-api.ts";
import { storedEventToJson } from "./event-json.ts";
import { toHttpError } from "./http-errors.ts";

/** The number of characters to buffer before writing to the socket. */
const chunkCharsMax = 64 * 1024;

/** The text that surrounds and separates the events of a replay. */
export interface ReplayFormat {
  readonly head: string;
  readonly separator: string;
  readonly tail: string;
  /** Formats a failure in mid-stream. If omitted, a failure closes the connection. */
  readonly failure?: (thrown: unknown) => string;
  /** Whether the replay is paced, in which case each event is sent without buffering. */
  readonly isPaced: boolean;
}

export const ndjsonReplayFormat = {
  head: "",
  separator: "\n",
  tail: "\n",
  failure: (thrown: unknown) => `${JSON.stringify(toHttpError(thrown).body)}\n`,
} as const satisfies Omit<ReplayFormat, "isPaced">;

export const jsonReplayFormat = {
  head: '{"events":[',
  separator: ",",
  tail: "]}",
} as const satisfies Omit<ReplayFormat, "isPaced">;

/**
 * Returns the replay as a text stream. Rejects if the engine throws before the first event, so that
 * an invalid request gets an error response instead of a broken stream.
 */
export async function createReplayStream(
  events: AsyncIterable<StoredEvent>,
  form: ReplayFormat,
): Promise<Readable> {
  const iterator = events[Symbol.asyncIterator]();
  const first = await iterator.next();
  const stream = Readable.from(replayChunks(iterator, first, form), { objectMode: false });
  // End the engine's iterator when the stream closes, or a slowly paced replay would keep waiting
  // for its next event.
  stream.once("close", () => void iterator.return?.());
  return stream;
}

async function* replayChunks(
  iterator: AsyncIterator<StoredEvent>,
  first: IteratorResult<StoredEvent, unknown>,
  form: ReplayFormat,
): AsyncGenerator<string> {
  let chunk = form.head;
  let separator = "";
  try {
    for (let step = first; step.done !== true; step = await iterator.next()) {
      chunk += separator + JSON.stringify(storedEventToJson(step.value));
      separator = form.separator;
      if (!form.isPaced && chunk.length < chunkCharsMax) continue;
      // Send the newline now, because the client does not process a line until it is complete.
      if (form.isPaced && separator === "\n") {
        chunk += separator;
        separator = "";
      }
      yield chunk;
      chunk = "";
    }
  } catch (thrown) {
    if (form.failure === undefined) throw thrown;
    yield chunk + separator + form.failure(thrown);
    return;
  }
  const isEmptyLines = form.tail === "\n" && separator === "";
  yield chunk + (isEmptyLines ? "" : form.tail);
}
