/** Implements findAndModify, which updates or deletes one document and returns it. */
import { CronosError, toCronosError } from "../../../base/errors.ts";
import { bsonDocumentFromFields } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import type {
  FindAndModifyRequest,
  FindAndModifyResult,
} from "../../../engine/documents/documents-api.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import { declareCollectionOperation } from "../access.ts";
import type { CommandDefinitions } from "../command.ts";
import { writeRawDocumentField } from "../request/reply.ts";
import type { CommandReply } from "../request/reply.ts";
import type { CommandArguments } from "../request/arguments.ts";
import { isInternalError } from "../request/failure.ts";
import { requireCollectionName } from "../request/names.ts";
import { retryableStatementId } from "../request/retryable-statement.ts";
import { readQueryOptions, timeLeftOfCommand } from "../request/query-options.ts";
import { readUpdateSpec } from "./writes.ts";

function requestOf(args: CommandArguments): FindAndModifyRequest {
  const isRemoval = args.flag("remove") === true;
  const hasUpdate = args.value("update") !== undefined;
  const isUpsert = args.flag("upsert");
  const returnsNew = args.flag("new");
  if (!isRemoval && !hasUpdate) fail("Either an update or remove=true must be specified");
  if (isRemoval && hasUpdate) fail("Cannot specify both an update and remove=true");
  if (isRemoval && isUpsert === true) {
    fail("Cannot specify both upsert=true and remove=true ");
  }
  if (isRemoval && returnsNew === true) {
    const text = "Cannot specify both new=true and remove=true";
    fail(`${text}; 'remove' always returns the deleted document`);
  }
  return {
    bucket: requireCollectionName(args),
    filter: args.document("query") ?? new Map<string, BsonValue>(),
    sort: args.document("sort"),
    projection: args.document("fields"),
    update: isRemoval ? undefined : readUpdateSpec(args, "update"),
    isUpsert,
    returnsNew,
    arrayFilters: args.array("arrayFilters"),
    bypassValidation: args.flag("bypassDocumentValidation"),
    ...readQueryOptions(args),
  };
}

function fail(text: string): never {
  throw mqlError("FailedToParse", text);
}

function findAndModifyReply(
  request: FindAndModifyRequest,
  result: FindAndModifyResult,
): CommandReply {
  const { matched, upsertedId, document, isRepeated } = result;
  const isUpdate = request.update !== undefined;
  const changed = bsonDocumentFromFields({
    n: upsertedId === undefined ? matched : 1,
    updatedExisting: isUpdate ? matched > 0 : undefined,
    upserted: upsertedId,
  });
  return (writer) => {
    writer.field("lastErrorObject", changed);
    if (document === undefined) writer.field("value", null);
    else writeRawDocumentField(writer, "value", document);
    if (isRepeated === true) writer.field("retriedStmtId", 0);
  };
}

/**
 * Adds MongoDB's message prefix to errors that concern the matched document rather than the
 * request.
 */
function withExecutorPrefix(error: unknown): unknown {
  if (isInternalError(error)) return error;
  const { code, message, details } = toCronosError(error);
  const isAboutDocument = /^(?:E11000|Performing an update|Document failed)/.test(message);
  if (!isAboutDocument) return error;
  const text = `Plan executor error during findAndModify :: caused by :: ${message}`;
  return new CronosError(code, text, { cause: error, details });
}

export const findAndModifyCommands: CommandDefinitions = {
  findAndModify: {
    aliases: ["findandmodify"],
    takes: [
      "query",
      "sort",
      "remove",
      "update",
      "new",
      "fields",
      "upsert",
      "arrayFilters",
      "bypassDocumentValidation",
      "bypassEmptyTsReplacement",
      "collation",
      "hint",
      "let",
      "stmtId",
    ],
    operations: declareCollectionOperation(documentOperations.findOneAndUpdate),
    inTransaction: true,
    isRetryable: true,
    run(call) {
      const { args, context, client } = call;
      const request = {
        ...requestOf(args),
        maxTimeMs: timeLeftOfCommand(call),
        once: retryableStatementId(call, 0),
        pausesIfLarge: true,
      };
      try {
        const result = client.server.documents.findAndModify(context, request);
        const answer = andThen(result, (found) => findAndModifyReply(request, found));
        if (!(answer instanceof Promise)) return answer;
        return answer.catch((error: unknown) => {
          throw withExecutorPrefix(error);
        });
      } catch (error) {
        throw withExecutorPrefix(error);
      }
    },
  },
};
