/** The writes of one command, with one wait for the disk wherever their collections are. */
import type { BsonDocument } from "../../../bson/types.ts";
import type { MaybePromise } from "../../../engine/documents/documents-api.ts";
import type { Call } from "../command.ts";
import { runStatements } from "./statements.ts";
import type { Statements } from "./statements.ts";

/** Runs the writes of a command, which has `count` statements. */
export function batched<T>(call: Call, count: number, run: () => MaybePromise<T>): MaybePromise<T> {
  const isAcknowledged = call.args.document("writeConcern")?.get("w") !== 0;
  if (count === 1 && isAcknowledged) return run();
  return call.client.server.documents.batching(call.context, { run, isAcknowledged });
}

/** As runStatements(), with one wait for the disk. */
export function runBatch(call: Call, statements: Statements): MaybePromise<BsonDocument[]> {
  return batched(call, statements.count, () => runStatements(statements));
}
