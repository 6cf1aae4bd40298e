/** Validates CREATE CONTINUOUS QUERY and stores its definition. */
import type { CreateContinuousQuery, SelectStatement, Source } from "../../../influxql/ast.ts";
import { printStatement } from "../../../influxql/print-statement.ts";
import { compileGroupByInterval } from "../../../influxql/select/compile/compile-interval.ts";
import { compileSelect } from "../../../influxql/select/compile/compile.ts";
import { QueryError } from "../../../influxql/select/compile/query-error.ts";
import type { SeriesDatabase } from "../../../models/series/catalog/catalog.ts";
import {
  databaseNotFoundError,
  policyNotFoundError,
  seriesError,
} from "../../../models/series/catalog/series-error.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { readsOwnResults } from "../standing/query-cycles.ts";
import type { SeriesModels } from "../state/series-models.ts";
import { clauseRequiringGroupByTime } from "../standing/stream-statement.ts";

export interface CreateContinuousQueryContext {
  readonly models: SeriesModels;
  /** The index of the log record that will contain this operation. */
  readonly record: number;
  /** The owner of the new definition. If omitted, it runs as the server. */
  readonly user?: string | undefined;
}

export function createContinuousQuery(
  tx: Transaction,
  statement: CreateContinuousQuery,
  { models, record, user }: CreateContinuousQueryContext,
): void {
  const { name } = statement;
  const database = models.catalog.database(statement.database);
  if (database === undefined) throw databaseNotFoundError(statement.database);
  const select = qualifiedSelect(statement.select, database);
  const copies = compileGroupByInterval(select, 0n) === undefined;
  checkTarget(select, models);
  const text = printStatement({ ...statement, select });
  const known = models.continuousQueries.get(database.id, name);
  if (known?.text === text) {
    // Repeating the statement transfers ownership, since the user could also have dropped and
    // recreated the query.
    if (known.user === user) return;
    const content = { ...known, user };
    models.continuousQueries.put(tx, { databaseId: database.id, name, content });
    return;
  }
  if (known !== undefined) {
    throw seriesError("ALREADY_EXISTS", "continuous query already exists");
  }
  if (copies) checkCopy(select, models);
  // A query starts copying rows, or checking for late points, at the log record that creates it.
  const begin = { seen: record - 1, ...(copies && { copies }) };
  const content = { text, ran: "", done: "", ...begin, user };
  models.continuousQueries.put(tx, { databaseId: database.id, name, content });
}

/**
 * Checks that a query without GROUP BY time can be evaluated point by point, and does not read its
 * own results.
 */
function checkCopy(select: SelectStatement, { statements }: SeriesModels): void {
  const needs = clauseRequiringGroupByTime(compileSelect(select, 0n));
  if (needs !== undefined) {
    throw new QueryError(`${needs} GROUP BY time(...) in a continuous query`);
  }
  if (!readsOwnResults(select, statements.queries(), ({ copies }) => copies)) return;
  throw new QueryError(
    "a continuous query without GROUP BY time(...) cannot write into what it reads",
  );
}

function checkTarget({ into }: SelectStatement, { catalog }: SeriesModels): void {
  if (into === undefined) return;
  const target = catalog.database(into.database);
  if (target === undefined) throw databaseNotFoundError(into.database);
  if (catalog.policy(target, into.policy) === undefined) {
    throw policyNotFoundError(`${into.database}.${into.policy}`);
  }
}

/** Fills in the default database and policy in every source and target of a statement. */
function qualifiedSelect(select: SelectStatement, database: SeriesDatabase): SelectStatement {
  const full = <T extends { readonly database: string; readonly policy: string }>(path: T): T => ({
    ...path,
    database: path.database === "" ? database.name : path.database,
    policy:
      path.policy === "" && (path.database === "" || path.database === database.name)
        ? database.defaultPolicy
        : path.policy,
  });
  const source = (each: Source): Source => {
    switch (each.kind) {
      case "measurement":
        return full(each);
      case "subquery":
        return { ...each, statement: qualifiedSelect(each.statement, database) };
      default:
        return { ...each, sources: each.sources.map(source) };
    }
  };
  const { into } = select;
  const sources = select.sources.map(source);
  return { ...select, sources, into: into === undefined ? undefined : full(into) };
}
