/** Implements getMore and killCursors. */
import { isCronosError } from "../../../base/errors.ts";
import { documentOf, typeName } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import type { MaybePromise } from "../../../engine/documents/documents-api.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { Call, CommandRows } from "../command.ts";
import type { Batch, Wait } from "../cursors/batch-source.ts";
import { ChangeStream } from "../cursors/change-stream.ts";
import type { OpenCursor } from "../cursors/cursors.ts";
import { checkCollection } from "../cursors/read-collection.ts";
import { cursorAnswer } from "../request/answer.ts";
import type { Answer } from "../request/answer.ts";
import { ofChangeStream, ofSnapshot } from "../request/failure.ts";
import { maxTimeIn } from "../request/query-options.ts";

function getMore(call: Call): MaybePromise<Answer> {
  const { args, client } = call;
  const { cursors } = client.server;
  const id = args.value("getMore");
  if (typeof id !== "bigint") {
    const wrong = `BSON field 'getMore.getMore' is the wrong type '${typeName(id)}'`;
    throw mqlError("TypeMismatch", `${wrong}, expected type 'long'`);
  }
  const batchSize = args.count("batchSize") ?? 0;
  const collection = args.text("collection") ?? args.missing("collection");
  const cursor = cursors.use(id, client.account);
  const { ns, source, waitMs } = cursor;
  let wait: Wait | undefined;
  try {
    const asked = `${args.database}.${collection}`;
    if (asked !== ns) {
      const text = `Requested getMore on namespace '${asked}', but cursor belongs to a different`;
      throw mqlError("Unauthorized", `${text} namespace ${ns}`);
    }
    wait = waitMs === undefined ? undefined : client.wait(maxTimeIn(args) ?? waitMs);
  } catch (error) {
    cursors.release(cursor);
    throw error;
  }
  let batch: MaybePromise<Batch>;
  try {
    if (cursor.collection !== undefined) {
      checkCollection(client.server.documents, call.context, cursor.collection);
    }
    const count = batchSize === 0 ? Number.POSITIVE_INFINITY : batchSize;
    batch = call.context.interruptions.claiming(() => source.next(count, wait));
  } catch (error) {
    return fail(call, cursor, error);
  }
  if (!(batch instanceof Promise)) return finish(call, cursor, batch);
  return batch.then(
    (found) => finish(call, cursor, found),
    (error: unknown) => fail(call, cursor, error),
  );
}

function finish({ client }: Call, cursor: OpenCursor, batch: Batch): Answer {
  const { cursors } = client.server;
  client.cancelWait = undefined;
  cursors.release(cursor);
  if (batch.isLast) cursors.end(cursor.id);
  const { documents, resumeToken } = batch;
  const id = batch.isLast ? 0n : cursor.id;
  return cursorAnswer({ ns: cursor.ns, id, documents, isFirst: false, resumeToken });
}

/** Closes a failed cursor, and throws its error in the form that drivers expect. */
function fail({ client }: Call, { id, source, isSnapshot }: OpenCursor, error: unknown): never {
  client.cancelWait = undefined;
  client.server.cursors.end(id);
  if (source instanceof ChangeStream) throw ofChangeStream(error);
  // OVERLOADED becomes CursorKilled, because drivers would retry it only to find the cursor closed.
  if (!isCronosError(error, "OVERLOADED")) throw isSnapshot ? ofSnapshot(error) : error;
  throw mqlError("CursorKilled", error.message, { kind: "OVERLOADED" });
}

function killCursors({ args, client }: Call): Answer {
  const ids = args.array("cursors") ?? args.missing("cursors");
  const killed: BsonValue[] = [];
  const missing: BsonValue[] = [];
  for (const id of ids) {
    if (typeof id !== "bigint") {
      const text = "BSON field 'killCursors.cursors' must hold numbers of the type 'long'";
      throw mqlError("TypeMismatch", text);
    }
    (client.server.cursors.end(id, client.account) ? killed : missing).push(id);
  }
  return documentOf({
    cursorsKilled: killed,
    cursorsNotFound: missing,
    cursorsAlive: [],
    cursorsUnknown: [],
  });
}

export const cursorCommands: CommandRows = {
  getMore: {
    takes: ["collection", "batchSize", "term", "lastKnownCommittedOpTime", "readConcern"],
    // No permission check is needed, because only the user who opened a cursor can read it.
    operations: "user",
    inTransaction: true,
    run: getMore,
  },
  killCursors: {
    takes: ["cursors"],
    operations: "user",
    inTransaction: true,
    run: killCursors,
  },
};
