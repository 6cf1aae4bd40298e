/**
 * Streams the output of a job or run as Server-Sent Events, only as fast as the client reads.
 *
 *   chunk   id: cursor, data: {"cursor": …, "step": …, "attempt": …, "chunk": …}
 *   end     event: end, data: {} or {"error": …}
 *
 * A shutdown or an outage closes the response without `end`, so that the client reconnects.
 */
import { Readable } from "node:stream";
import { isCronosError } from "../../../base/errors.ts";
import { invalidFieldError } from "../../../base/invalid-argument.ts";
import { authorizeOperation } from "../../../engine/operations/authorize.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { fromJson } from "../../../jobs/json-values.ts";
import type { StoredChunk } from "../../../models/events/runs/output-streams.ts";
import type { OutputPage, ReadOutputRequest } from "../../../models/events/runs/run-reader.ts";
import { toHttpError } from "../http-errors.ts";
import type { AnyRequest, HttpBackend, RouteResult } from "../route.ts";
import { callerOf } from "./authorize-workflow.ts";

const HEARTBEAT_MS = 15_000;

type ReadPage = (after: number | undefined, waitMs: number) => Promise<OutputPage>;

export async function streamOutput(
  source: ReadOutputRequest,
  { lastEventId, waitSignal }: Pick<AnyRequest, "lastEventId" | "waitSignal">,
  backend: HttpBackend,
): Promise<RouteResult> {
  if (!/^\d{0,14}$/.test(lastEventId))
    throw invalidFieldError("Last-Event-ID", lastEventId, "the cursor of a chunk");
  const signal = waitSignal();
  const read: ReadPage = async (after, waitMs) => {
    signal.throwIfAborted();
    const page = await backend.events.readOutput({ ...source, after }, { waitMs, signal });
    // The user's permissions may have changed during the wait.
    authorizeOperation(callerOf(backend), eventOperations.readOutput, [source]);
    return page;
  };
  const after = lastEventId === "" ? source.after : Number(lastEventId);
  // Read the first page now, so that an invalid request gets an error status.
  const body = Readable.from(texts(await read(after, 0), after, read), { objectMode: false });
  return { status: 200, body, contentType: "text/event-stream" };
}

async function* texts(
  first: OutputPage,
  start: number | undefined,
  read: ReadPage,
): AsyncGenerator<string> {
  let after = start;
  let end = {};
  try {
    for (let page = first; page.chunks.length > 0 || !page.isFinished;) {
      yield page.chunks.map(textOf).join("") || ": still here\n\n";
      after = page.chunks.at(-1)?.number ?? after;
      page = await read(after, HEARTBEAT_MS);
    }
  } catch (error) {
    if (isCronosError(error) && (error.kind === "retry" || error.code === "CLOSED")) return;
    end = toHttpError(error).body;
  }
  yield `event: end\ndata: ${JSON.stringify(end)}\n\n`;
}

function textOf({ number, step, restarts, attempt, chunk }: StoredChunk): string {
  const data = { cursor: String(number), step, restarts, attempt, chunk: fromJson(chunk) };
  return `id: ${number}\ndata: ${JSON.stringify(data)}\n\n`;
}
