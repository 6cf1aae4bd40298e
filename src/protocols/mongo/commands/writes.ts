/** Implements insert, update and delete. */
import { documentOf, isArray, isDocument } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import type {
  DeleteRequest,
  InsertResult,
  UpdateRequest,
} from "../../../engine/documents/documents-api.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { andThen } from "../../../engine/documents/soon.ts";
import { onCollection } from "../access.ts";
import type { Call, CommandRow, CommandRows } from "../command.ts";
import type { Answer } from "../request/answer.ts";
import { withinRoom } from "../request/failure.ts";
import type { Fields } from "../request/fields.ts";
import { collectionIn } from "../request/names.ts";
import { statementOnce } from "../request/once.ts";
import { maxTimeIn } from "../request/query-options.ts";
import { RawFields } from "../request/raw-fields.ts";
import { batched, runBatch } from "../request/batches.ts";
import { checkCount, statementError } from "../request/statements.ts";

const writeArguments = ["ordered", "bypassDocumentValidation", "stmtId", "stmtIds"] as const;
/**
 * An option that mongorestore sends. It has no effect, because timestamps are always stored
 * unchanged.
 */
const timestamps = "bypassEmptyTsReplacement";

const insert: CommandRow = {
  takes: ["documents", timestamps, ...writeArguments],
  operations: onCollection(documentOperations.insertMany),
  inTransaction: true,
  isRetryable: true,
  run(call) {
    const { args, context, client } = call;
    const bucket = collectionIn(args);
    const documents = args.documents("documents");
    checkCount(documents.length);
    client.server.traffic.operations.insert += documents.length;
    const request = {
      bucket,
      documents,
      omitsIds: true,
      isOrdered: args.flag("ordered"),
      bypassValidation: args.flag("bypassDocumentValidation"),
      maxTimeMs: maxTimeIn(args),
      once: statementOnce(call, 0),
    };
    const result = batched(call, 1, () => client.server.documents.insert(context, request));
    const answer = ({ inserted, failed, repeated }: InsertResult): Answer => {
      const errors = failed.map(({ index, error }) => statementError(index, error));
      return writeAnswer({ n: inserted, retriedStmtIds: repeated }, errors);
    };
    return andThen(result, answer);
  },
};

/** Returns undefined for an empty array, so that its field is omitted from the reply. */
export function listed(values: readonly number[]): readonly number[] | undefined {
  return values.length === 0 ? undefined : values;
}

function writeAnswer(
  counts: Readonly<Record<string, BsonValue | undefined>>,
  errors: readonly BsonDocument[],
): BsonDocument {
  const writeErrors = errors.length === 0 ? undefined : withinRoom(errors);
  return documentOf({ ...counts, writeErrors });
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
export function updateIn(fields: Fields, name: string): BsonDocument | BsonArray {
  const update = fields.value(name);
  if (isDocument(update) || isArray(update)) return update;
  if (update === undefined) return fields.missing(name);
  throw mqlError("FailedToParse", "Update argument must be either an object or an array");
}

function updateRequest(args: Call["args"], bytes: Buffer): Omit<UpdateRequest, "bucket"> {
  const fields = new RawFields("update.updates", bytes).checkAll(updateFields);
  const update = updateIn(fields, "u");
  const isMulti = fields.flag("multi") === true;
  return {
    filter: fields.neededDocument("q"),
    update,
    isMulti,
    isUpsert: fields.flag("upsert"),
    arrayFilters: fields.array("arrayFilters"),
    collation: fields.document("collation"),
    hint: fields.hint(),
    sort: fields.document("sort"),
    let: withConstants(args.document("let"), fields.document("c")),
    maxTimeMs: maxTimeIn(args),
    bypassValidation: args.flag("bypassDocumentValidation"),
  };
}

/**
 * Adds the constants of an update statement (`c`) to the `let` variables. Constants are values
 * rather than expressions, so they are wrapped in $literal.
 */
export function withConstants(
  variables: BsonDocument | undefined,
  constants: BsonDocument | undefined,
): BsonDocument | undefined {
  if (constants === undefined) return variables;
  const all = new Map(variables);
  for (const [name, value] of constants) all.set(name, new Map([["$literal", value]]));
  return all;
}

const update: CommandRow = {
  takes: ["updates", "let", timestamps, ...writeArguments],
  operations: onCollection(documentOperations.updateMany),
  inTransaction: true,
  isRetryable: true,
  run(call) {
    const { args, context, client } = call;
    const bucket = collectionIn(args);
    const statements = args.documents("updates");
    checkCount(statements.length);
    client.server.traffic.operations.update += statements.length;
    const requests = statements.map((bytes) => updateRequest(args, bytes));
    const { documents } = client.server;
    const upserted: BsonDocument[] = [];
    const repeated: number[] = [];
    let n = 0;
    let nModified = 0;
    const errors = runBatch(call, {
      count: requests.length,
      isOrdered: args.flag("ordered") !== false,
      run: (index) => {
        const request = requests[index] as Omit<UpdateRequest, "bucket">;
        const once = statementOnce(call, index, request.isMulti ? "multi=true" : undefined);
        return andThen(documents.update(context, { bucket, ...request, once }), (result) => {
          const { matched, modified, upsertedId, isRepeated } = result;
          if (isRepeated === true) repeated.push(index);
          n += matched + (upsertedId === undefined ? 0 : 1);
          nModified += modified;
          if (upsertedId !== undefined) upserted.push(documentOf({ index, _id: upsertedId }));
        });
      },
    });
    return andThen(errors, (found): Answer => {
      const ids = upserted.length === 0 ? undefined : upserted;
      return writeAnswer({ n, upserted: ids, nModified, retriedStmtIds: listed(repeated) }, found);
    });
  },
};

const deleteFields = ["q", "limit", "collation", "hint"] as const;

function deleteRequest(args: Call["args"], bytes: Buffer): Omit<DeleteRequest, "bucket"> {
  const fields = new RawFields("delete.deletes", bytes).checkAll(deleteFields);
  const limit = fields.number("limit") ?? fields.missing("limit");
  if (limit !== 0 && limit !== 1) {
    const text = `The limit field in delete objects must be 0 or 1. Got ${limit}`;
    throw mqlError("FailedToParse", text);
  }
  return {
    filter: fields.neededDocument("q"),
    isMulti: limit === 0,
    collation: fields.document("collation"),
    hint: fields.hint(),
    let: args.document("let"),
    maxTimeMs: maxTimeIn(args),
  };
}

const remove: CommandRow = {
  takes: ["deletes", "let", ...writeArguments],
  operations: onCollection(documentOperations.deleteMany),
  inTransaction: true,
  isRetryable: true,
  run(call) {
    const { args, context, client } = call;
    const bucket = collectionIn(args);
    const statements = args.documents("deletes");
    checkCount(statements.length);
    client.server.traffic.operations.delete += statements.length;
    const requests = statements.map((bytes) => deleteRequest(args, bytes));
    const { documents } = client.server;
    const repeated: number[] = [];
    let n = 0;
    const errors = runBatch(call, {
      count: requests.length,
      isOrdered: args.flag("ordered") !== false,
      run: (index) => {
        const request = requests[index] as Omit<DeleteRequest, "bucket">;
        const once = statementOnce(call, index, request.isMulti ? "limit=0" : undefined);
        return andThen(documents.delete(context, { bucket, ...request, once }), (result) => {
          n += result.deletedIds.length;
          if (result.isRepeated === true) repeated.push(index);
        });
      },
    });
    return andThen(errors, (found): Answer => {
      return writeAnswer({ n, retriedStmtIds: listed(repeated) }, found);
    });
  },
};

/** Wraps a write command so that its reply has no result if the write concern is w: 0. */
function quiet(command: CommandRow): CommandRow {
  return {
    ...command,
    run(call) {
      const answer = command.run(call);
      const isWanted = call.args.document("writeConcern")?.get("w") !== 0;
      return isWanted ? answer : andThen(answer, (): Answer => new Map());
    },
  };
}

export const writeCommands: CommandRows = {
  insert: quiet(insert),
  update: quiet(update),
  delete: quiet(remove),
};
