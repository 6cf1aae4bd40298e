/** Parses a streaming query. Errors name what a stream cannot do, and what to use instead. */
import type { Call, Expression, SelectStatement } from "../../../influxql/ast.ts";
import { functionTraitsOf } from "../../../influxql/functions/function-traits.ts";
import { isMathFunction } from "../../../influxql/functions/math.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import type { QueryParameters } from "../../../influxql/bind-parameters.ts";
import { compileSelect } from "../../../influxql/select/compile/compile.ts";
import type { CompiledSelect } from "../../../influxql/select/compile/compile.ts";
import { QueryError } from "../../../influxql/select/compile/query-error.ts";
import { windowContaining } from "../../../influxql/select/compile/windows.ts";
import { someSubexpression, childExpressions } from "../../../influxql/walk.ts";
import type { StreamWindow } from "./query-stream.ts";

export interface StreamStatement {
  readonly statement: SelectStatement;
  /**
   * Returns the GROUP BY time window that contains a time. It is undefined if the query has no
   * windows.
   */
  readonly windowOf: ((time: bigint) => StreamWindow) | undefined;
  /** Whether fill() adds rows for groups without points. */
  readonly isFilled: boolean;
  /**
   * The condition for skipping writes that cannot match. It is set only for a query without windows
   * whose sources are plain measurements.
   */
  readonly early: { readonly condition: Expression | undefined } | undefined;
}

/**
 * Parses and validates a stream's query, or throws INVALID_ARGUMENT. `now` is in Unix nanoseconds.
 */
export function parseStreamStatement(
  text: string,
  now: bigint,
  parameters: QueryParameters = {},
): StreamStatement {
  const [statement, ...others] = parseQuery(text, parameters);
  if (statement?.kind !== "select" || others.length > 0) {
    throw new QueryError("a stream requires exactly one SELECT statement");
  }
  if (statement.into !== undefined) {
    throw new QueryError("a stream cannot have INTO: use CREATE CONTINUOUS QUERY to store results");
  }
  const compiled = compileSelect(statement, now);
  const { interval } = compiled;
  if (interval === undefined) {
    const needs = clauseRequiringGroupByTime(compiled);
    if (needs !== undefined) throw new QueryError(`${needs} GROUP BY time(...) in a stream`);
    const isPlain = statement.sources.every(({ kind }) => kind === "measurement");
    const early = isPlain ? { condition: compiled.condition } : undefined;
    return { statement, windowOf: undefined, isFilled: false, early };
  }
  for (const { expression } of compiled.fields) checkWindows(expression);
  // Without an explicit fill(), only groups with points get rows.
  const saysFill = statement.fill !== undefined && statement.fill.mode !== "none";
  const isFilled = saysFill && !compiled.fields.some(({ expression }) => hasRows(expression));
  const windowAt = (time: bigint): StreamWindow => windowContaining(interval, time);
  return { statement, windowOf: windowAt, isFilled, early: undefined };
}

/**
 * Checks whether a statement can be evaluated point by point. Returns undefined if it can, and
 * otherwise the start of an error message, such as "JOIN needs".
 */
export function clauseRequiringGroupByTime(compiled: CompiledSelect): string | undefined {
  const { sources, limit, offset, slimit, soffset, orderBy } = compiled.statement;
  if (!isRawThroughout(compiled)) return "functions need";
  if (sources.some(({ kind }) => kind === "join")) return "JOIN needs";
  const isOrdered = limit + offset + slimit + soffset > 0 || orderBy.length > 0;
  return isOrdered ? "ORDER BY, LIMIT and OFFSET need" : undefined;
}

function isRawThroughout({ isRaw, subqueries }: CompiledSelect): boolean {
  return isRaw && [...subqueries.values()].every(isRawThroughout);
}

/**
 * Rejects functions that span several windows, because a stream computes each window separately.
 */
function checkWindows(expression: Expression): void {
  someSubexpression(expression, (part) => {
    if (part.kind !== "call" || isMathFunction(part.name)) return false;
    if (part.args.some((arg) => arg.kind === "call" && isAggregate(arg))) {
      throw new QueryError(`${part.name}() spans several windows: a stream cannot compute it`);
    }
    return false;
  });
}

/**
 * Returns true for a function that returns several rows, such as top(). As in a SELECT, its windows
 * are not filled.
 */
function hasRows(part: Expression): boolean {
  if (part.kind !== "call" || isMathFunction(part.name))
    return childExpressions(part).some(hasRows);
  return functionTraitsOf(part).returnsRows === true;
}

function isAggregate({ name }: Call): boolean {
  return !isMathFunction(name) && name !== "distinct";
}
