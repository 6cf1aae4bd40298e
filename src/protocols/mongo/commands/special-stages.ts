/**
 * Implements the first pipeline stages that produce server information instead of reading a
 * collection.
 */
import { BsonDate, bsonDocumentFromFields, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { MaybePromise } from "../../../engine/documents/documents-api.ts";
import type { CommandCall } from "../command.ts";
import { FieldReader } from "../request/fields.ts";
import { collectionStatistics } from "./statistics.ts";
import { describeSession, sessionIdOf, sessionIdPrefix } from "../sessions/session-id.ts";
import { visibleIndexSpecs } from "./indexes.ts";
import { listCurrentOperations } from "./operations.ts";
import { listSearchIndexes } from "./search-indexes.ts";

/** A function that produces the output documents of a first stage. */
type Stage = (
  call: CommandCall,
  bucket: string,
  argument: BsonValue,
) => MaybePromise<readonly BsonDocument[]>;

async function collStats(
  call: CommandCall,
  bucket: string,
  argument: BsonValue,
): Promise<BsonDocument[]> {
  const { args, client } = call;
  const document = isDocument(argument) ? argument : new Map<string, BsonValue>();
  const fields = FieldReader.of("$collStats", document);
  for (const name of document.keys()) {
    fields.checkName(name, ["latencyStats", "storageStats", "count", "queryExecStats"]);
  }
  const storage = fields.document("storageStats");
  const scale = storage && FieldReader.of("$collStats.storageStats", storage).count("scale");
  const collectionStats = await collectionStatistics(call, bucket, Math.max(scale ?? 1, 1));
  return [
    bsonDocumentFromFields({
      ns: `${args.database}.${bucket}`,
      host: client.server.publicAddress ?? client.connection.reachedAt,
      localTime: new BsonDate(client.server.clock.now()),
      storageStats: storage === undefined ? undefined : collectionStats,
      count: fields.value("count") === undefined ? undefined : collectionStats.get("count"),
    }),
  ];
}

/** Runs $indexStats. Index usage is not tracked, so the access counts are 0. */
function indexStats(call: CommandCall, bucket: string): readonly BsonDocument[] {
  const { client, context } = call;
  const { documents, clock } = client.server;
  const info = documents.findBucket(context, bucket);
  if (info === undefined) return [];
  const accesses = bsonDocumentFromFields({ ops: 0n, since: new BsonDate(clock.now()) });
  const host = client.server.publicAddress ?? client.connection.reachedAt;
  return visibleIndexSpecs(call, info).map((spec) => {
    const name = spec.get("name");
    const key = spec.get("key");
    return bsonDocumentFromFields({ name, key, host, accesses, spec });
  });
}

/** Runs $listLocalSessions, which lists the caller's session and the sessions that have written. */
function localSessions(
  call: CommandCall,
  _bucket: string,
  argument: BsonValue,
): readonly BsonDocument[] {
  const { client, args } = call;
  const { clock, sessions } = client.server;
  const includesAllUsers = isDocument(argument) && argument.get("allUsers") === true;
  const own = sessionIdOf(client, args);
  const now = { wall: clock.now(), monotonic: clock.monotonic() };
  const uses = new Map(own === undefined ? [] : [[own, now.monotonic]]);
  for (const { id, lastMove } of sessions.all(includesAllUsers ? "" : sessionIdPrefix(client))) {
    uses.set(id, lastMove);
  }
  return [...uses].map(([id, lastUse]) =>
    bsonDocumentFromFields({
      _id: describeSession(id),
      lastUse: new BsonDate(Math.round(now.wall - (now.monotonic - lastUse))),
    }),
  );
}

function currentOp(call: CommandCall, _bucket: string, argument: BsonValue): ReturnType<Stage> {
  const withIdle = isDocument(argument) && argument.get("idleConnections") === true;
  return listCurrentOperations(call, { withIdle, withOtherUsers: true });
}

export const serverInfoStages: ReadonlyMap<string, Stage> = new Map<string, Stage>([
  ["$collStats", collStats],
  ["$indexStats", indexStats],
  ["$currentOp", currentOp],
  ["$listSearchIndexes", listSearchIndexes],
  ["$listSessions", () => []],
  ["$listLocalSessions", localSessions],
  ["$planCacheStats", () => []],
]);
