/**
 * Streams the changes of a bucket as they become durable, until the client disconnects.
 *
 *   SSE      change      id: token, data: the change
 *            heartbeat   ": still here"
 *            end         event: end, data: {} or {"error": …}
 *   NDJSON   change      {"token": …, "kind": …} "\n"
 *            heartbeat   an empty line
 *            failure     {"error": …} "\n"
 *
 * The feed is read only as fast as the client reads the response; unread changes stay in the
 * database.
 */
import { Readable } from "node:stream";
import { isCronosError } from "../../../base/errors.ts";
import type { Steps } from "../../../base/steps.ts";
import { ExtendedJsonPrinter } from "../../../bson/extended-json.ts";
import type { BsonValue } from "../../../bson/types.ts";
import type { ChangeFeed, DocumentChange } from "../../../engine/documents/documents-api.ts";
import { decodeDocumentInSteps, encodeAnyDocumentInSteps } from "../../../mql/large-values.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import type { SchedulerClock } from "../../../ports/scheduler.ts";
import { toHttpError } from "../http-errors.ts";
import type { RouteResult } from "../route.ts";
import { ndjsonContentType } from "./document-stream.ts";
import type { DocumentFormat } from "./document-stream.ts";

/** The maximum number of changes read in one step. */
const STEP_CHANGES = 100;
const HEARTBEAT_MS = 15_000;

export function streamChanges(
  feed: ChangeFeed,
  form: DocumentFormat,
  clock: SchedulerClock,
): RouteResult {
  let isOver = false;
  const end = (): void => {
    isOver = true;
    feed.close();
  };
  const body = Readable.from(texts(feed, form, { clock, isOver: () => isOver }), {
    objectMode: false,
  });
  body.once("close", end);
  const contentType = form.isNdjson ? ndjsonContentType : "text/event-stream";
  return { status: 200, body, contentType, finish: end };
}

async function* texts(
  feed: ChangeFeed,
  { isNdjson, style }: DocumentFormat,
  { clock, isOver }: { readonly clock: SchedulerClock; readonly isOver: () => boolean },
): AsyncGenerator<string | Buffer> {
  // Confirm immediately that the watch has started, and send its first resume token.
  yield isNdjson ? `{"token":"${feed.token}"}\n` : `: watching\nid: ${feed.token}\n\n`;
  let failure: unknown;
  try {
    while (!feed.isEnded) {
      const changes = await feed.next(STEP_CHANGES, HEARTBEAT_MS);
      if (changes.length === 0) yield isNdjson ? "\n" : ": still here\n\n";
      else yield await runInSlices(printChanges(changes, { isNdjson, style }), clock);
    }
  } catch (error) {
    const isClosing = isOver() && isCronosError(error, "CLOSED");
    if (!isClosing) failure = error;
  }
  const last = failure === undefined ? {} : toHttpError(failure).body;
  if (!isNdjson) yield `event: end\ndata: ${JSON.stringify(last)}\n\n`;
  else if (failure !== undefined) yield `${JSON.stringify(last)}\n`;
}

function* printChanges(
  changes: readonly DocumentChange[],
  { isNdjson, style }: DocumentFormat,
): Steps<string | Buffer> {
  const printer = new ExtendedJsonPrinter(style);
  for (const change of changes) {
    const { token } = change;
    const fields = yield* fieldsOf(change);
    const shown = isNdjson ? new Map([["token", token], ...fields]) : fields;
    if (!isNdjson) printer.add(`id: ${token}\ndata: `);
    yield* printer.addDocuments([yield* encodeAnyDocumentInSteps(shown)]);
    printer.add(isNdjson ? "\n" : "\n\n");
  }
  return printer.finish();
}

function* fieldsOf(change: DocumentChange): Steps<ReadonlyMap<string, BsonValue>> {
  const { kind, id, document, description, time, to } = change;
  const fields: readonly (readonly [string, BsonValue | undefined])[] = [
    ["kind", kind],
    ["id", id],
    ["time", BigInt(time)],
    ["document", document && (yield* decodeDocumentInSteps(document))],
    ["updatedFields", description?.updatedFields],
    ["removedFields", description?.removedFields],
    ["renamedTo", to?.bucket],
  ];
  return new Map(fields.filter((field): field is [string, BsonValue] => field[1] !== undefined));
}
