/** Implements insert, update and delete. */
import { bsonDocumentFromFields, isArray, isDocument } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import type {
  DeleteRequest,
  InsertResult,
  MaybePromise,
  UpdateRequest,
} from "../../../engine/documents/documents-api.ts";
import { listStoppedAsFailed } from "../../../engine/documents/stopped-insert.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import { declareCollectionOperation } from "../access.ts";
import type { CommandCall, CommandDefinition, CommandDefinitions } from "../command.ts";
import type { CommandReply } from "../request/reply.ts";
import { limitErrInfoSize, limitRepeatedMessages } from "../request/failure.ts";
import type { FieldReader } from "../request/fields.ts";
import { requireCollectionName } from "../request/names.ts";
import { retryableStatementId } from "../request/retryable-statement.ts";
import { readMaxTimeMs, timeLeftOfCommand } from "../request/query-options.ts";
import { RawFieldReader } from "../request/raw-fields.ts";
import { runWritesAsBatch, runStatementsAsBatch } from "../request/batches.ts";
import {
  checkStatementCount,
  parseStatements,
  toWriteErrorOrRethrow,
} from "../request/statements.ts";
import { insertBuckets, withTimeseriesBuckets } from "../timeseries/bucket-commands.ts";

const writeArguments = ["ordered", "bypassDocumentValidation", "stmtId", "stmtIds"] as const;
/**
 * An option that mongorestore sends. It has no effect, because timestamps are always stored
 * unchanged.
 */
const timestamps = "bypassEmptyTsReplacement";

const insert: CommandDefinition = {
  takes: ["documents", timestamps, ...writeArguments],
  operations: declareCollectionOperation(documentOperations.insertMany),
  inTransaction: true,
  isRetryable: true,
  run(call) {
    const { args, context, client } = call;
    const bucket = requireCollectionName(args);
    const documents = args.documents("documents");
    checkStatementCount(documents.length);
    client.server.traffic.operations.insert += documents.length;
    const request = {
      bucket,
      documents,
      omitsIds: true,
      pausesIfLarge: true,
      reportsStop: true,
      isOrdered: args.flag("ordered"),
      bypassValidation: args.flag("bypassDocumentValidation"),
      maxTimeMs: timeLeftOfCommand(call),
      once: retryableStatementId(call, 0),
    };
    const result = runWritesAsBatch(call, 1, () =>
      client.server.documents.insert(context, request),
    );
    const answer = (outcome: InsertResult): CommandReply => {
      const { inserted, failed, repeated } = listStoppedAsFailed(outcome, request);
      const errors = failed.map(({ index, error }) => toWriteErrorOrRethrow(index, error));
      return buildWriteReply({ n: inserted, retriedStmtIds: repeated }, errors);
    };
    return andThen(result, answer);
  },
};

/** Returns undefined for an empty array, so that its field is omitted from the reply. */
export function omitIfEmpty(values: readonly number[]): readonly number[] | undefined {
  return values.length === 0 ? undefined : values;
}

function buildWriteReply(
  counts: Readonly<Record<string, BsonValue | undefined>>,
  errors: readonly BsonDocument[],
): BsonDocument {
  const writeErrors =
    errors.length === 0 ? undefined : limitRepeatedMessages(limitErrInfoSize(errors));
  return bsonDocumentFromFields({ ...counts, writeErrors });
}

const updateFields = [
  "q",
  "u",
  "c",
  "multi",
  "upsert",
  "arrayFilters",
  "collation",
  "hint",
  "sort",
] as const;

/** Reads an update specification: operators, a replacement document, or a pipeline. */
export function readUpdateSpec(fields: FieldReader, name: string): BsonDocument | BsonArray {
  const update = fields.value(name);
  if (isDocument(update) || isArray(update)) return update;
  if (update === undefined) return fields.missing(name);
  throw mqlError("FailedToParse", "Update argument must be either an object or an array");
}

/** Two fields are set when the statement begins, because a copy of each request would be slow. */
interface UpdateStatement extends UpdateRequest {
  once: UpdateRequest["once"];
  maxTimeMs: number | undefined;
}

function updateRequest(args: CommandCall["args"], bytes: Buffer, bucket: string): UpdateStatement {
  const fields = new RawFieldReader("update.updates", bytes).checkAll(updateFields);
  const update = readUpdateSpec(fields, "u");
  const isMulti = fields.flag("multi") === true;
  return {
    bucket,
    filter: fields.requiredDocument("q"),
    update,
    isMulti,
    isUpsert: fields.flag("upsert"),
    arrayFilters: fields.array("arrayFilters"),
    collation: fields.document("collation"),
    hint: fields.hint(),
    sort: fields.document("sort"),
    let: addConstantsToLetVariables(args.document("let"), fields.document("c")),
    maxTimeMs: readMaxTimeMs(args),
    bypassValidation: args.flag("bypassDocumentValidation"),
    once: undefined,
    pausesIfLarge: true,
  };
}

/**
 * Adds the constants of an update statement (`c`) to the `let` variables. Constants are values
 * rather than expressions, so they are wrapped in $literal.
 */
export function addConstantsToLetVariables(
  variables: BsonDocument | undefined,
  constants: BsonDocument | undefined,
): BsonDocument | undefined {
  if (constants === undefined) return variables;
  const all = new Map(variables);
  for (const [name, value] of constants) all.set(name, new Map([["$literal", value]]));
  return all;
}

const update: CommandDefinition = {
  statements: "updates",
  takes: ["updates", "let", timestamps, ...writeArguments],
  operations: declareCollectionOperation(documentOperations.updateMany),
  inTransaction: true,
  isRetryable: true,
  run(call) {
    const { args, client } = call;
    const bucket = requireCollectionName(args);
    const statements = args.documents("updates");
    checkStatementCount(statements.length);
    client.server.traffic.operations.update += statements.length;
    const parsed = parseStatements(call, statements, (bytes) => updateRequest(args, bytes, bucket));
    return andThen(parsed, (requests) => runUpdates(call, requests));
  },
};

function runUpdates(
  call: CommandCall,
  requests: readonly UpdateStatement[],
): MaybePromise<CommandReply> {
  const { args, context, client } = call;
  const { documents } = client.server;
  const upserted: BsonDocument[] = [];
  const repeated: number[] = [];
  let n = 0;
  let nModified = 0;
  const errors = runStatementsAsBatch(call, {
    count: requests.length,
    isOrdered: args.flag("ordered") !== false,
    run: (index) => {
      const request = requests[index] as UpdateStatement;
      request.once = retryableStatementId(call, index, request.isMulti ? "multi=true" : undefined);
      request.maxTimeMs = timeLeftOfCommand(call);
      return andThen(documents.update(context, request), (result) => {
        const { matched, modified, upsertedId, isRepeated } = result;
        if (isRepeated === true) repeated.push(index);
        n += matched + (upsertedId === undefined ? 0 : 1);
        nModified += modified;
        if (upsertedId !== undefined)
          upserted.push(bsonDocumentFromFields({ index, _id: upsertedId }));
      });
    },
    onFailed: ({ matched, modified }) => {
      n += matched;
      nModified += modified;
    },
  });
  return andThen(errors, (found): CommandReply => {
    const ids = upserted.length === 0 ? undefined : upserted;
    return buildWriteReply(
      { n, upserted: ids, nModified, retriedStmtIds: omitIfEmpty(repeated) },
      found,
    );
  });
}

const deleteFields = ["q", "limit", "collation", "hint"] as const;

function deleteRequest(args: CommandCall["args"], bytes: Buffer, bucket: string): DeleteRequest {
  const fields = new RawFieldReader("delete.deletes", bytes).checkAll(deleteFields);
  const limit = fields.number("limit") ?? fields.missing("limit");
  if (limit !== 0 && limit !== 1) {
    const text = `The limit field in delete objects must be 0 or 1. Got ${limit}`;
    throw mqlError("FailedToParse", text);
  }
  return {
    bucket,
    filter: fields.requiredDocument("q"),
    isMulti: limit === 0,
    collation: fields.document("collation"),
    hint: fields.hint(),
    let: args.document("let"),
    maxTimeMs: readMaxTimeMs(args),
  };
}

const remove: CommandDefinition = {
  statements: "deletes",
  takes: ["deletes", "let", ...writeArguments],
  operations: declareCollectionOperation(documentOperations.deleteMany),
  inTransaction: true,
  isRetryable: true,
  run(call) {
    const { args, client } = call;
    const bucket = requireCollectionName(args);
    const statements = args.documents("deletes");
    checkStatementCount(statements.length);
    client.server.traffic.operations.delete += statements.length;
    const parsed = parseStatements(call, statements, (bytes) => deleteRequest(args, bytes, bucket));
    return andThen(parsed, (requests) => runDeletes(call, requests));
  },
};

function runDeletes(
  call: CommandCall,
  requests: readonly DeleteRequest[],
): MaybePromise<CommandReply> {
  const { args, context, client } = call;
  const { documents } = client.server;
  const repeated: number[] = [];
  let n = 0;
  const errors = runStatementsAsBatch(call, {
    count: requests.length,
    isOrdered: args.flag("ordered") !== false,
    run: (index) => {
      const request = requests[index] as DeleteRequest;
      const once = retryableStatementId(call, index, request.isMulti ? "limit=0" : undefined);
      const maxTimeMs = timeLeftOfCommand(call);
      return andThen(
        documents.delete(context, { ...request, once, maxTimeMs, pausesIfLarge: true }),
        (result) => {
          n += result.deletedIds.length;
          if (result.isRepeated === true) repeated.push(index);
        },
      );
    },
    onFailed: ({ modified }) => {
      n += modified;
    },
  });
  return andThen(errors, (found): CommandReply => {
    return buildWriteReply({ n, retriedStmtIds: omitIfEmpty(repeated) }, found);
  });
}

/** Wraps a write command so that its reply has no result if the write concern is w: 0. */
function withoutResultForW0(command: CommandDefinition): CommandDefinition {
  return {
    ...command,
    run(call) {
      const answer = command.run(call);
      const isWanted = call.args.document("writeConcern")?.get("w") !== 0;
      return isWanted ? answer : andThen(answer, (): CommandReply => new Map());
    },
  };
}

export const writeCommands: CommandDefinitions = {
  insert: withoutResultForW0(withTimeseriesBuckets(insert, insertBuckets)),
  update: withoutResultForW0(update),
  delete: withoutResultForW0(remove),
};
