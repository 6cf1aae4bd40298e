/**
 * Implements the bulkWrite command, which mixes inserts, updates and deletes across collections.
 */
import { must } from "../../../base/assert.ts";
import { ElementCursor } from "../../../bson/read.ts";
import { bsonDocumentFromFields, bsonTypes } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import type {
  MaybePromise,
  RetryableWriteAttempt,
} from "../../../engine/documents/documents-api.ts";
import type { DocumentService } from "../../../engine/documents/document-service.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import type { SessionCallContext } from "../../../engine/sessions/call-context.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import type { CommandCall, CommandDefinitions, ScopedOperation } from "../command.ts";
import { replyWithCursor } from "../cursors/reply-with-cursor.ts";
import { ArrayBatchSource } from "../cursors/batch-source.ts";
import type { CommandReply } from "../request/reply.ts";
import { FieldReader } from "../request/fields.ts";
import { splitNamespace } from "../request/names.ts";
import { retryableStatementId } from "../request/retryable-statement.ts";
import { timeLeftOfCommand } from "../request/query-options.ts";
import { RawFieldReader } from "../request/raw-fields.ts";
import { runStatementsAsBatch } from "../request/batches.ts";
import { checkStatementCount, parseStatements } from "../request/statements.ts";
import { omitIfEmpty, readUpdateSpec, addConstantsToLetVariables } from "./writes.ts";

const kinds = ["insert", "update", "delete"] as const;
type Kind = (typeof kinds)[number];

const fieldsOf: Readonly<Record<Kind, readonly string[]>> = {
  insert: ["insert", "document"],
  update: "update filter updateMods multi upsert arrayFilters collation hint constants sort".split(
    " ",
  ),
  delete: ["delete", "filter", "multi", "collation", "hint"],
};

interface Target {
  readonly database: string;
  readonly collection: string;
}

interface Statement extends Target {
  readonly kind: Kind;
  readonly fields: RawFieldReader;
}

/** Returns the collections that the command lists in nsInfo. */
function targetsOf(call: CommandCall): readonly Target[] {
  return call.args.documents("nsInfo").map((bytes) => {
    const fields = new RawFieldReader("bulkWrite.nsInfo", bytes).checkAll(["ns", "collectionUUID"]);
    const [database, collection] = splitNamespace(fields.text("ns") ?? fields.missing("ns"));
    return { database, collection };
  });
}

function statementOf(bytes: Buffer, targets: readonly Target[]): Statement {
  const fields = new RawFieldReader("bulkWrite.ops", bytes);
  const kind = kinds.find((each) => each === fields.first);
  if (kind === undefined) {
    throw mqlError(40415, `BSON field 'bulkWrite.${fields.first}' is an unknown field.`);
  }
  fields.checkAll(fieldsOf[kind]);
  const target = targets[fields.count(kind) ?? -1];
  if (target === undefined) {
    throw mqlError("BadValue", "BulkWrite ops entry has an invalid nsInfo index.");
  }
  return { ...target, kind, fields };
}

const { insertMany, updateMany, deleteMany } = documentOperations;
const operationOf = { insert: insertMany, update: updateMany, delete: deleteMany };

/** Returns one operation for each distinct pair of statement kind and collection. */
function operationsIn(call: CommandCall): readonly ScopedOperation[] {
  const targets = targetsOf(call);
  const found = new Map<string, ScopedOperation>();
  const seen = new Set<string>();
  for (const bytes of call.args.documents("ops")) {
    // This loop cannot pause, so it parses only one of the statements that begin alike.
    const first = new ElementCursor(bytes);
    if (first.next() && first.type === bsonTypes.int32) {
      const beginning = bytes.toString("latin1", 4, first.end);
      if (seen.has(beginning)) continue;
      seen.add(beginning);
    }
    const { kind, database: namespace, collection: bucket } = statementOf(bytes, targets);
    const operation = operationOf[kind];
    found.set(`${kind} ${namespace}.${bucket}`, { namespace, bucket, operation });
  }
  return [...found.values()];
}

/** The result of a statement: its entry in the reply, and its contribution to the totals. */
interface Outcome {
  readonly shown: Readonly<Record<string, BsonValue | undefined>>;
  readonly counted: Partial<Record<keyof Counts, number>>;
  /** Whether an earlier attempt of this retryable write had already applied the statement. */
  readonly isRepeated?: boolean | undefined;
}

interface Counts {
  nInserted: number;
  nMatched: number;
  nModified: number;
  nUpserted: number;
  nDeleted: number;
}

interface StatementContext {
  readonly documents: DocumentService;
  readonly context: SessionCallContext;
  readonly args: CommandCall["args"];
  readonly once: RetryableWriteAttempt | undefined;
  readonly maxTimeMs: number | undefined;
}

function runStatement(outer: StatementContext, statement: Statement): MaybePromise<Outcome> {
  const statementContext = { ...outer, context: outer.context.inNamespace(statement.database) };
  if (statement.kind === "insert") return runInsert(statementContext, statement);
  return statement.kind === "update"
    ? runUpdate(statementContext, statement)
    : runDelete(statementContext, statement);
}

function runInsert(
  statementContext: StatementContext,
  statement: Statement,
): MaybePromise<Outcome> {
  const { documents, context, args, once, maxTimeMs } = statementContext;
  const { collection: bucket, fields } = statement;
  const bypassValidation = args.flag("bypassDocumentValidation");
  const request = { bucket, documents: [fields.bytes("document")], bypassValidation, once };
  const result = documents.insert(context, {
    ...request,
    pausesIfLarge: true,
    maxTimeMs,
  });
  return andThen(result, ({ failed, repeated }) => {
    const [failure] = failed;
    if (failure !== undefined) throw failure.error;
    return { shown: { n: 1 }, counted: { nInserted: 1 }, isRepeated: repeated !== undefined };
  });
}

function runUpdate(
  statementContext: StatementContext,
  statement: Statement,
): MaybePromise<Outcome> {
  const { documents, context, args, once, maxTimeMs } = statementContext;
  const { collection: bucket, fields } = statement;
  const update = readUpdateSpec(fields, "updateMods");
  const isMulti = fields.flag("multi") === true;
  const isUpsert = fields.flag("upsert");
  const result = documents.update(context, {
    bucket,
    pausesIfLarge: true,
    filter: fields.requiredDocument("filter"),
    update,
    isMulti,
    isUpsert,
    arrayFilters: fields.array("arrayFilters"),
    collation: fields.document("collation"),
    hint: fields.hint(),
    sort: fields.document("sort"),
    let: addConstantsToLetVariables(args.document("let"), fields.document("constants")),
    bypassValidation: args.flag("bypassDocumentValidation"),
    maxTimeMs,
    once,
  });
  return andThen(result, ({ matched, modified, upsertedId, isRepeated }) => {
    const isNew = upsertedId !== undefined;
    const upserted = isNew ? bsonDocumentFromFields({ _id: upsertedId }) : undefined;
    return {
      shown: { n: isNew ? 1 : matched, nModified: modified, upserted },
      counted: { nMatched: matched, nModified: modified, nUpserted: isNew ? 1 : 0 },
      isRepeated,
    };
  });
}

function runDelete(
  statementContext: StatementContext,
  statement: Statement,
): MaybePromise<Outcome> {
  const { documents, context, args, once, maxTimeMs } = statementContext;
  const { collection: bucket, fields } = statement;
  const result = documents.delete(context, {
    bucket,
    pausesIfLarge: true,
    filter: fields.requiredDocument("filter"),
    isMulti: fields.flag("multi") === true,
    collation: fields.document("collation"),
    hint: fields.hint(),
    let: args.document("let"),
    maxTimeMs,
    once,
  });
  return andThen(result, ({ deletedIds: { length }, isRepeated }) => {
    return { shown: { n: length }, counted: { nDeleted: length }, isRepeated };
  });
}

function bulkWrite(call: CommandCall): MaybePromise<CommandReply> {
  const targets = targetsOf(call);
  const encoded = call.args.documents("ops");
  const parsed = parseStatements(call, encoded, (bytes) => statementOf(bytes, targets));
  return andThen(parsed, (statements) => runAll(call, statements));
}

function runAll(call: CommandCall, statements: readonly Statement[]): MaybePromise<CommandReply> {
  const { args, context, client } = call;
  checkStatementCount(statements.length);
  for (const { kind } of statements) client.server.traffic.operations[kind]++;
  const { documents } = client.server;
  const repeated: number[] = [];
  const counts: Counts = { nInserted: 0, nMatched: 0, nModified: 0, nUpserted: 0, nDeleted: 0 };
  const outcomes = new Map<number, Buffer>();
  const show = (idx: number, fields: Outcome["shown"]): void => {
    outcomes.set(idx, encodeDocument(bsonDocumentFromFields(fields)));
  };
  const countsOfFailed = new Map<number, Outcome["shown"]>();
  const errors = runStatementsAsBatch(call, {
    count: statements.length,
    isOrdered: args.flag("ordered") !== false,
    run: (idx) => {
      const statement = statements[idx] as Statement;
      const isMulti = statement.fields.flag("multi") === true;
      const once = retryableStatementId(call, idx, isMulti ? "multi=true" : undefined);
      const own = { documents, context, args, once, maxTimeMs: timeLeftOfCommand(call) };
      return andThen(runStatement(own, statement), (outcome) => {
        for (const [name, count] of Object.entries(outcome.counted)) {
          counts[name as keyof Counts] += count;
        }
        if (outcome.isRepeated === true) repeated.push(idx);
        if (args.flag("errorsOnly") === true) return;
        show(idx, { ok: 1, idx, ...outcome.shown });
      });
    },
    onFailed: ({ matched, modified }, idx) => {
      const isUpdate = statements[idx]?.kind === "update";
      countsOfFailed.set(idx, { n: matched, nModified: isUpdate ? modified : undefined });
      if (isUpdate) {
        counts.nMatched += matched;
        counts.nModified += modified;
      } else counts.nDeleted += modified;
    },
  });
  return andThen(errors, (found) => {
    for (const error of found) {
      const { index: idx, ...rest } = Object.fromEntries(error);
      const shown = countsOfFailed.get(Number(idx));
      show(Number(idx), { ok: 0, idx, ...rest, ...shown });
    }
    const ordered = Array.from(Uint32Array.from(outcomes.keys()).sort(), (idx) =>
      must(outcomes.get(idx)),
    );
    const source = new ArrayBatchSource(ordered);
    const retriedStmtIds = omitIfEmpty(repeated);
    const others = bsonDocumentFromFields({ nErrors: found.length, ...counts, retriedStmtIds });
    const ns = "admin.$cmd.bulkWrite";
    return replyWithCursor(call, { ns, source, batchSize: size(args), others });
  });
}

function size(args: CommandCall["args"]): number {
  const cursor = args.document("cursor") ?? new Map<string, BsonValue>();
  return FieldReader.of("bulkWrite.cursor", cursor).count("batchSize") ?? Number.POSITIVE_INFINITY;
}

export const bulkWriteCommands: CommandDefinitions = {
  bulkWrite: {
    takes: [
      "ops",
      "nsInfo",
      "ordered",
      "errorsOnly",
      "cursor",
      "let",
      "bypassDocumentValidation",
      "bypassEmptyTsReplacement",
      "stmtId",
      "stmtIds",
    ],
    operations: operationsIn,
    inTransaction: true,
    isRetryable: true,
    run: bulkWrite,
  },
};
