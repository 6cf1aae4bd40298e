/** Looks up accumulators by name and compiles them. */
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import type { QueryContext } from "../query-context.ts";
import type { CompiledAccumulator } from "./accumulator.ts";
import { compileTopOrBottom } from "./top-bottom-accumulators.ts";
import { compileExpression, createRootScope } from "./compile-expression.ts";
import { nAndInputParameterSpec, compileGroupElementLimit } from "./element-count.ts";
import { parseParameters } from "./operator.ts";
import { PercentileAccumulator, parsePercentileSpec } from "./percentile.ts";
import { accumulatorFactoriesWithN, accumulatorFactories } from "./value-accumulators.ts";
import type { ValueAccumulator } from "./value-accumulators.ts";

/** Throws an mqlError if the accumulator is unknown or its argument is invalid. */
export function compileAccumulator(
  name: string,
  argument: BsonValue,
  context: QueryContext,
): CompiledAccumulator {
  if (isArray(argument)) throw mqlError(40237, `The ${name} accumulator is a unary operator`);
  const { collation } = context;
  const create = accumulatorFactories.get(name);
  if (create !== undefined) return ruleOf(argument, context, () => create(collation));
  const createNumbered = accumulatorFactoriesWithN.get(name);
  if (createNumbered !== undefined) {
    const given = parseParameters(
      argument,
      { name, scope: createRootScope(context) },
      nAndInputParameterSpec,
    );
    const countOf = compileGroupElementLimit(
      compileExpression(given.get("n") as BsonValue, context),
    );
    const input = given.get("input") as BsonValue;
    return ruleOf(input, context, (key) => createNumbered(countOf(key), collation));
  }
  return otherRule(name, argument, context);
}

function otherRule(name: string, argument: BsonValue, context: QueryContext): CompiledAccumulator {
  switch (name) {
    case "$count":
      if (isDocument(argument) && argument.size === 0) {
        return compileAccumulator("$sum", 1, context);
      }
      throw mqlError("FailedToParse", "$count takes no arguments, i.e. $count:{}");
    case "$median":
    case "$percentile": {
      const rule = parsePercentileSpec(name, argument, createRootScope(context));
      return ruleOf(rule.input, context, () => new PercentileAccumulator(rule));
    }
    case "$top":
    case "$bottom":
    case "$topN":
    case "$bottomN":
      return compileTopOrBottom(name, argument, context);
    case "$accumulator": {
      const text = "$accumulator is not supported: the server runs no JavaScript";
      throw mqlError("CommandNotSupported", text);
    }
    default:
      throw mqlError(15952, `unknown group operator '${name}'`);
  }
}

/** Builds an accumulator whose input is the expression `argument`. */
function ruleOf(
  argument: BsonValue,
  context: QueryContext,
  create: (key: BsonValue | undefined) => ValueAccumulator,
): CompiledAccumulator {
  return { input: compileExpression(argument, context), create };
}
