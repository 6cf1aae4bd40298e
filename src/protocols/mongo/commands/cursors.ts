/** Implements getMore and killCursors. */
import { cursorOwnerProcess } from "../cursors/cursors.ts";
import { isCronosError } from "../../../base/errors.ts";
import { bsonDocumentFromFields, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import type { MaybePromise } from "../../../engine/documents/documents-api.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { checkNeeds } from "../access.ts";
import type { CommandCall, CommandDefinitions } from "../command.ts";
import type { CursorBatch, CursorWaitOptions } from "../cursors/batch-source.ts";
import { ChangeStream } from "../cursors/change-stream.ts";
import type { OpenCursor } from "../cursors/cursors.ts";
import { checkCollectionExists } from "../cursors/collection-identity.ts";
import { cursorReply } from "../request/reply.ts";
import type { CommandReply } from "../request/reply.ts";
import { toChangeStreamError, conflictToSnapshotTooOld } from "../request/failure.ts";
import { readMaxTimeMs } from "../request/query-options.ts";

function getMore(call: CommandCall): MaybePromise<CommandReply> {
  const { args, client } = call;
  const { cursors } = client.server;
  const id = args.value("getMore");
  if (typeof id !== "bigint") {
    const wrong = `BSON field 'getMore.getMore' is the wrong type '${typeNameOfValue(id)}'`;
    throw mqlError("TypeMismatch", `${wrong}, expected type 'long'`);
  }
  const batchSize = args.count("batchSize") ?? 0;
  const collection = args.text("collection") ?? args.missing("collection");
  const cursor = cursors.use(id, client.account);
  const { ns, source, waitMs } = cursor;
  let wait: CursorWaitOptions | undefined;
  try {
    const requestedNamespace = `${args.database}.${collection}`;
    if (requestedNamespace !== ns) {
      const text = `Requested getMore on namespace '${requestedNamespace}', but cursor belongs to a different`;
      throw mqlError("Unauthorized", `${text} namespace ${ns}`);
    }
    wait = waitMs === undefined ? undefined : client.wait(readMaxTimeMs(args) ?? waitMs);
  } catch (error) {
    cursors.release(cursor);
    throw error;
  }
  let batch: MaybePromise<CursorBatch>;
  try {
    checkNeeds(call, "getMore", cursor.needs);
    if (cursor.collection !== undefined) {
      checkCollectionExists(client.server.documents, call.context, cursor.collection);
    }
    const count = batchSize === 0 ? Number.POSITIVE_INFINITY : batchSize;
    batch = call.context.interruptions.claiming(() => source.next(count, wait));
  } catch (error) {
    return fail(call, cursor, error);
  }
  if (!(batch instanceof Promise)) return finish(call, cursor, batch);
  return batch.then(
    (found) => {
      try {
        checkNeeds(call, "getMore", cursor.needs);
      } catch (error) {
        return fail(call, cursor, error);
      }
      return finish(call, cursor, found);
    },
    (error: unknown) => fail(call, cursor, error),
  );
}

function finish({ client }: CommandCall, cursor: OpenCursor, batch: CursorBatch): CommandReply {
  const { cursors } = client.server;
  client.cancelWait = undefined;
  cursors.release(cursor);
  if (batch.isLast) cursors.end(cursor.id);
  const { documents, resumeToken } = batch;
  const id = batch.isLast ? 0n : cursor.id;
  return cursorReply({ ns: cursor.ns, id, documents, isFirst: false, resumeToken });
}

/** Closes a failed cursor, and throws its error in the form that drivers expect. */
function fail(
  { client }: CommandCall,
  { id, source, isSnapshot, isKilled }: OpenCursor,
  error: unknown,
): never {
  client.cancelWait = undefined;
  client.server.cursors.end(id);
  // CLOSED would be reported as a shutdown, after which a driver closes its whole pool.
  if (isKilled && isCronosError(error, "CLOSED"))
    throw mqlError("CursorKilled", `cursor id ${id} was killed`, { kind: "NOT_FOUND" });
  if (source instanceof ChangeStream) throw toChangeStreamError(error);
  // OVERLOADED becomes CursorKilled, because drivers would retry it only to find the cursor closed.
  if (!isCronosError(error, "OVERLOADED"))
    throw isSnapshot ? conflictToSnapshotTooOld(error) : error;
  throw mqlError("CursorKilled", error.message, { kind: "OVERLOADED" });
}

function killCursors({ args, client }: CommandCall): CommandReply {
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
  return bsonDocumentFromFields({
    cursorsKilled: killed,
    cursorsNotFound: missing,
    cursorsAlive: [],
    cursorsUnknown: [],
  });
}

function processOfCursor(id: unknown): number | undefined {
  return typeof id === "bigint" ? cursorOwnerProcess(id) : undefined;
}

export const cursorCommands: CommandDefinitions = {
  getMore: {
    processOf: (args) => processOfCursor(args.value("getMore")),
    takes: ["collection", "batchSize", "term", "lastKnownCommittedOpTime", "readConcern"],
    // It needs the permissions of the command that opened the cursor.
    operations: "user",
    inTransaction: true,
    run: getMore,
  },
  killCursors: {
    processOf: (args) => processOfCursor(args.array("cursors")?.[0]),
    takes: ["cursors"],
    operations: "user",
    inTransaction: true,
    run: killCursors,
  },
};
