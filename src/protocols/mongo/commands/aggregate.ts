/**
 * Implements the aggregate command, including change streams and pipelines whose first stage
 * reports on the server.
 */
import { isArray, isDocument } from "../../../bson/types.ts";
import type { BsonArray, BsonValue } from "../../../bson/types.ts";
import { allowCollectionStatsRule } from "../../../engine/auth/roles.ts";
import type { AggregateRequest, MaybePromise } from "../../../engine/documents/documents-api.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import {
  commandTargetScope,
  declareCollectionOperation,
  extendFirstAccessRequest,
} from "../access.ts";
import type { CommandCall, CommandDefinitions, ScopedOperation } from "../command.ts";
import { replyWithCursor } from "../cursors/reply-with-cursor.ts";
import { QueryBatchSource } from "../cursors/batch-source.ts";
import type { CursorBatchSource } from "../cursors/batch-source.ts";
import type { CommandReply } from "../request/reply.ts";
import { aggregateArgumentNames, parseAggregateRequest } from "../request/aggregate-request.ts";
import { FieldReader } from "../request/fields.ts";
import { openChangeStream, CHANGE_STREAM_WAIT_MS } from "./change-streams.ts";
import { explainQuery } from "./explain.ts";
import { runStagesAfterFirst } from "./remaining-stages.ts";
import { serverInfoStages } from "./special-stages.ts";

/** The name of the first stage, with its argument. */
function firstStage(pipeline: BsonArray): readonly [name: string, argument: BsonValue] {
  const [first] = pipeline;
  const [stage] = isDocument(first) ? first : [];
  return stage ?? ["", null];
}

/** Rejects the read concern "linearizable" for a pipeline that ends with $out or $merge. */
function checkReadConcern({ args }: CommandCall, pipeline: BsonArray): void {
  if (args.document("readConcern")?.get("level") !== "linearizable") return;
  const last = pipeline.at(-1);
  const [stage = ""] = isDocument(last) ? last.keys() : [];
  if (stage !== "$out" && stage !== "$merge") return;
  const text = `${stage} cannot be used with a 'linearizable' read concern level`;
  throw mqlError("InvalidOptions", text);
}

function aggregate(call: CommandCall): MaybePromise<CommandReply> {
  const { args } = call;
  const request = parseAggregateRequest(args);
  checkReadConcern(call, request.pipeline);
  if (args.flag("explain") === true) return explainQuery(call, request);
  const cursor = args.document("cursor");
  if (cursor === undefined) {
    const text = "The 'cursor' option is required, except for aggregate with the explain argument";
    throw mqlError("FailedToParse", text);
  }
  const options = FieldReader.of("cursor", cursor);
  for (const name of cursor.keys()) options.checkName(name, ["batchSize"]);
  const { database } = args;
  const ns = `${database}.${request.bucket === "" ? "$cmd.aggregate" : request.bucket}`;
  const batchSize = options.count("batchSize");
  const source = sourceOf(call, batchSize === 0 ? { ...request, isLazy: true } : request);
  const isStream = firstStage(request.pipeline)[0] === "$changeStream";
  const waitMs = isStream ? CHANGE_STREAM_WAIT_MS : undefined;
  const bucket = isStream || request.bucket === "" ? undefined : request.bucket;
  return andThen(source, (found) => {
    return replyWithCursor(call, { ns, source: found, batchSize, waitMs, bucket });
  });
}

function sourceOf(call: CommandCall, request: AggregateRequest): MaybePromise<CursorBatchSource> {
  const { pipeline } = request;
  const [name, argument] = firstStage(pipeline);
  if (name === "$changeStream") return openChangeStream(call, request, argument);
  const special = serverInfoStages.get(name);
  if (special === undefined) {
    const { documents } = call.client.server;
    return andThen(documents.aggregate(call.context, request), (found) => {
      return new QueryBatchSource(found);
    });
  }
  return andThen(special(call, request.bucket, argument), (found) => {
    return runStagesAfterFirst(call, found, request);
  });
}

/** Stages that show no documents, and are allowed for roles that only monitor. */
const statistics: ReadonlySet<string> = new Set(["$collStats", "$indexStats", "$currentOp"]);

function operationsIn(call: CommandCall): readonly ScopedOperation[] {
  const pipeline = call.args.value("pipeline");
  const own = {
    ...commandTargetScope(call),
    operation: documentOperations.aggregate,
    args: [pipeline],
  };
  const isStatistics = isArray(pipeline) && statistics.has(firstStage(pipeline)[0]);
  return [
    isStatistics ? extendFirstAccessRequest(own, { rules: [allowCollectionStatsRule] }) : own,
  ];
}

export const aggregateCommands: CommandDefinitions = {
  aggregate: {
    takes: aggregateArgumentNames,
    operations: declareCollectionOperation(documentOperations.aggregate, operationsIn),
    inTransaction: true,
    readsSnapshots: true,
    run: aggregate,
  },
};
