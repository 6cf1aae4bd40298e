/**
 * Compiles one output field of $setWindowFields, which is a window function or an accumulator over
 * a window.
 */
import { isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { compileAccumulator } from "../expression/accumulators.ts";
import type { Expression } from "../expression/expression.ts";
import type { WindowPartitionInputs } from "../expression/window-function.ts";
import { compileWindowFunction } from "../expression/window-functions.ts";
import { mongoCodeOf, mqlError } from "../mql-error.ts";
import type { PausableIterable } from "../steps.ts";
import { createSlidingAccumulator } from "./sliding-values.ts";
import { wholePartitionBounds, compileWindowBounds } from "./window-bounds-resolver.ts";
import type { WindowCompileContext, WindowBoundsResolver } from "./window-bounds-resolver.ts";
import { accumulateWindows, firstOrLastOfWindows } from "./window-values.ts";
import type { WindowAccumulator } from "./window-values.ts";

export interface WindowOutputField {
  /** The expressions that must be evaluated for each document. */
  readonly inputs: readonly Expression[];
  readonly rule: WindowBoundsResolver;
  /** Yields one result for each document. The partition's windows must come from `rule`. */
  run(partition: WindowPartitionInputs): PausableIterable<BsonValue>;
}

/** The accumulators that cannot be used as window functions. */
const groupOnly: ReadonlySet<string> = new Set(["$accumulator", "$mergeObjects"]);

export function compileWindowOutputField(
  name: string,
  spec: BsonValue,
  windowContext: WindowCompileContext,
): WindowOutputField {
  if (!isDocument(spec)) {
    throw mqlError("FailedToParse", `The field '${name}' must be an object`);
  }
  const [operator, argument] = functionOf(spec);
  const window = spec.get("window");
  const rule =
    window === undefined ? wholePartitionBounds : compileWindowBounds(window, windowContext);
  const own = compileWindowFunction(operator, argument, windowContext.context);
  if (own !== undefined) {
    checkArguments(operator, spec);
    own.checkUse({ sortFields: windowContext.sortBy.length, hasWindow: window !== undefined });
    return { inputs: own.inputs, rule, run: own.evaluate };
  }
  if (groupOnly.has(operator)) throw unknownFunction(operator);
  const accumulator = accumulatorOf(operator, argument, windowContext);
  checkArguments(operator, spec);
  const inputs = [accumulator.rule.input];
  if (operator === "$first" || operator === "$last") {
    return { inputs, rule, run: (partition) => firstOrLastOfWindows(operator, partition) };
  }
  return { inputs, rule, run: (partition) => accumulateWindows(accumulator, partition) };
}

function functionOf(spec: BsonDocument): readonly [string, BsonValue] {
  for (const entry of spec) if (entry[0].startsWith("$")) return entry;
  const [first] = spec.keys();
  const shown = first === undefined ? "" : `, ${first}`;
  throw mqlError("FailedToParse", `Expected a $-prefixed window function${shown}`);
}

function unknownFunction(operator: string): Error {
  return mqlError("FailedToParse", `Unrecognized window function, ${operator}`);
}

const UNKNOWN_GROUP_OPERATOR = 15952;

function accumulatorOf(
  operator: string,
  argument: BsonValue,
  { context }: WindowCompileContext,
): WindowAccumulator {
  try {
    const rule = compileAccumulator(operator, argument, context);
    const name = operator === "$count" ? "$sum" : operator;
    return {
      rule,
      createSliding: () => createSlidingAccumulator(name, context.collation?.compareText),
    };
  } catch (error) {
    throw mongoCodeOf(error) === UNKNOWN_GROUP_OPERATOR ? unknownFunction(operator) : error;
  }
}

function checkArguments(operator: string, spec: BsonDocument): void {
  for (const name of spec.keys()) {
    if (name === operator || name === "window") continue;
    throw mqlError("FailedToParse", `Window function found an unknown argument: ${name}`);
  }
}
