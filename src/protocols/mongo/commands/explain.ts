/** Implements the explain command, which reports a query's plan and execution statistics. */
import { BsonDate, bsonDocumentFromFields, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import type {
  ExplainRequest,
  ExplainResult,
  FindRequest,
  MaybePromise,
} from "../../../engine/documents/documents-api.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { invalidEnumValueError, mqlError } from "../../../mql/mql-error.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import type { CommandCall, CommandDefinitions } from "../command.ts";
import { parseAggregateRequest } from "../request/aggregate-request.ts";
import { toBsonInt32OrInt64 } from "../request/reply.ts";
import type { CommandReply } from "../request/reply.ts";
import { CommandArguments } from "../request/arguments.ts";
import { parseSkipAndLimit, parseCountRequest, parseFindRequest } from "../request/find-request.ts";
import { requireCollectionName } from "../request/names.ts";
import { reportedMongoVersion } from "./server-version.ts";

const verbosities = ["queryPlanner", "executionStats", "allPlansExecution"] as const;

/** Extracts the query from the command to be explained. */
function queryOf(args: CommandArguments): ExplainRequest {
  switch (args.name) {
    case "find":
      return parseFindRequest(args);
    case "aggregate":
      return parseAggregateRequest(args);
    case "count":
      return { ...parseCountRequest(args), ...parseSkipAndLimit(args), isCount: true };
    case "distinct":
      return { ...parseCountRequest(args), distinctPath: args.text("key") ?? args.missing("key") };
    case "findAndModify":
    case "findandmodify":
      return { ...parseCountRequest(args), sort: args.document("sort"), limit: 1 };
    case "update":
      return statementOf(args, "updates");
    case "delete":
      return statementOf(args, "deletes");
    default:
      throw mqlError("CommandNotFound", `Explain failed due to unknown command: ${args.name}`);
  }
}

/** Returns the query of an update or delete, which must have exactly one statement. */
function statementOf(args: CommandArguments, name: "updates" | "deletes"): FindRequest {
  const statements = args.array(name) ?? args.missing(name);
  const [first] = statements;
  if (statements.length !== 1 || !isDocument(first)) {
    throw mqlError("InvalidLength", `explained write batches must be of size 1, in ${name}`);
  }
  const filter = first.get("q");
  return { bucket: requireCollectionName(args), filter: isDocument(filter) ? filter : undefined };
}

function explain(call: CommandCall): MaybePromise<CommandReply> {
  const { args } = call;
  const command = args.document(args.name) ?? args.missing(args.name);
  const verbosity = args.text("verbosity") ?? "allPlansExecution";
  if (!(verbosities as readonly string[]).includes(verbosity)) {
    throw invalidEnumValueError("explain.verbosity", verbosity);
  }
  const query = queryOf(CommandArguments.nested(command, args.database));
  return explainQuery(call, query, { command, verbosity });
}

interface ExplainOptions {
  /** The original command, which the reply echoes. */
  readonly command?: BsonDocument;
  readonly verbosity?: string;
}

export function explainQuery(
  { args, client, context }: CommandCall,
  request: ExplainRequest,
  { command, verbosity = "queryPlanner" }: ExplainOptions = {},
): MaybePromise<CommandReply> {
  const isRun = verbosity !== "queryPlanner";
  const namespace = `${args.database}.${request.bucket}`;
  const filter = "filter" in request ? request.filter : undefined;
  const explanation = client.server.documents.explain(context, { ...request, isRun });
  return andThen(explanation, (found) =>
    bsonDocumentFromFields({
      explainVersion: "1",
      queryPlanner: bsonDocumentFromFields({
        namespace,
        parsedQuery: filter ?? new Map<string, BsonValue>(),
        indexFilterSet: false,
        winningPlan: found.winningPlan,
        rejectedPlans: found.rejectedPlans,
      }),
      executionStats: isRun ? executionStats(found, verbosity, request) : undefined,
      command,
      serverInfo: bsonDocumentFromFields({
        host: client.server.publicAddress ?? client.connection.reachedAt,
        version: reportedMongoVersion,
        localTime: new BsonDate(client.server.clock.now()),
      }),
    }),
  );
}

function executionStats(
  found: ExplainResult,
  verbosity: string,
  { isCount = false }: ExplainRequest,
): BsonDocument {
  const { documentsReturned = 0, durationMs = 0, keysExamined = 0, documentsExamined = 0 } = found;
  return bsonDocumentFromFields({
    executionSuccess: true,
    nReturned: isCount ? 0 : toBsonInt32OrInt64(documentsReturned),
    executionTimeMillis: Math.round(durationMs),
    totalKeysExamined: toBsonInt32OrInt64(keysExamined),
    totalDocsExamined: toBsonInt32OrInt64(documentsExamined),
    executionStages: isCount
      ? new Map([...found.winningPlan, ["nCounted", toBsonInt32OrInt64(documentsReturned)]])
      : found.winningPlan,
    // The list is empty because the planner compares plans by sampling their indexes, not by
    // running them.
    allPlansExecution: verbosity === "allPlansExecution" ? [] : undefined,
  });
}

export const explainCommands: CommandDefinitions = {
  explain: {
    takes: ["verbosity"],
    operations: (call) => {
      const { args } = call;
      const command = args.document(args.name) ?? args.missing(args.name);
      const { bucket } = queryOf(CommandArguments.nested(command, args.database));
      const operation = documentOperations.explain;
      return [{ namespace: args.database, bucket, operation, args: [command.get("pipeline")] }];
    },
    run: explain,
  },
};
