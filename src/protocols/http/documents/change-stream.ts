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
import { printExtendedJson } from "../../../bson/extended-json.ts";
import { readDocument } from "../../../bson/read.ts";
import type { BsonValue } from "../../../bson/types.ts";
import type { ChangeFeed, DocumentChange } from "../../../engine/documents/documents-api.ts";
import { toHttpError } from "../http-errors.ts";
import type { RouteResult } from "../route.ts";
import { ndjsonContentType } from "./document-stream.ts";
import type { DocumentFormat } from "./document-stream.ts";

/** The maximum number of changes read in one step. */
const STEP_CHANGES = 100;
const HEARTBEAT_MS = 15_000;

export function streamChanges(feed: ChangeFeed, form: DocumentFormat): RouteResult {
  let isOver = false;
  const end = (): void => {
    isOver = true;
    feed.close();
  };
  const body = Readable.from(
    texts(feed, form, () => isOver),
    { objectMode: false },
  );
  body.once("close", end);
  const contentType = form.isNdjson ? ndjsonContentType : "text/event-stream";
  return { status: 200, body, contentType, finish: end };
}

async function* texts(
  feed: ChangeFeed,
  { isNdjson, style }: DocumentFormat,
  isOver: () => boolean,
): AsyncGenerator<string> {
  // Confirm immediately that the watch has started, and send its first resume token.
  yield isNdjson ? `{"token":"${feed.token}"}\n` : `: watching\nid: ${feed.token}\n\n`;
  let failure: unknown;
  try {
    while (!feed.isEnded) {
      const changes = await feed.next(STEP_CHANGES, HEARTBEAT_MS);
      if (changes.length === 0) yield isNdjson ? "\n" : ": still here\n\n";
      else yield changes.map((change) => textOf(change, { isNdjson, style })).join("");
    }
  } catch (error) {
    const isClosing = isOver() && isCronosError(error, "CLOSED");
    if (!isClosing) failure = error;
  }
  const last = failure === undefined ? {} : toHttpError(failure).body;
  if (!isNdjson) yield `event: end\ndata: ${JSON.stringify(last)}\n\n`;
  else if (failure !== undefined) yield `${JSON.stringify(last)}\n`;
}

function textOf(change: DocumentChange, { isNdjson, style }: DocumentFormat): string {
  const { token } = change;
  const fields = fieldsOf(change);
  if (!isNdjson) return `id: ${token}\ndata: ${printExtendedJson(fields, style)}\n\n`;
  return `${printExtendedJson(new Map([["token", token], ...fields]), style)}\n`;
}

function fieldsOf(change: DocumentChange): ReadonlyMap<string, BsonValue> {
  const { kind, id, document, description, time, to } = change;
  const fields: readonly (readonly [string, BsonValue | undefined])[] = [
    ["kind", kind],
    ["id", id],
    ["time", BigInt(time)],
    ["document", document && readDocument(document)],
    ["updatedFields", description?.updatedFields],
    ["removedFields", description?.removedFields],
    ["renamedTo", to?.bucket],
  ];
  return new Map(fields.filter((field): field is [string, BsonValue] => field[1] !== undefined));
}
