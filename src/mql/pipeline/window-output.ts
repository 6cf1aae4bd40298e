/** The functions of $setWindowFields: those of a whole partition, and accumulators over windows. */
import { must } from "../../base/assert.ts";
import { isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { compileAccumulator } from "../expression/accumulators.ts";
import { compileExpression } from "../expression/compile-expression.ts";
import type { Partition, WindowFunction } from "../expression/window-function.ts";
import { compileWindowFunction } from "../expression/window-functions.ts";
import { mongoCodeOf, mqlError } from "../mql-error.ts";
import { slidingFor } from "./sliding-values.ts";
import { wholePartition, windowRule } from "./window-bounds.ts";
import type { WindowPlace, WindowRule } from "./window-bounds.ts";
import { AccumulatedValues, EndValues } from "./window-values.ts";
import type { WindowAccumulator, WindowValues } from "./window-values.ts";

export interface WindowOutput {
  /** Fields at the top that it reads; undefined: perhaps all. */
  readonly fields: ReadonlySet<string> | undefined;
  readonly rule: WindowRule;
  /** `partition` has the windows of the rule. */
  run(partition: Partition): WindowValues;
}

/** Accumulators that are none of windows. */
const groupOnly: ReadonlySet<string> = new Set(["$accumulator", "$mergeObjects"]);

export function windowOutput(name: string, spec: BsonValue, place: WindowPlace): WindowOutput {
  if (!isDocument(spec)) {
    throw mqlError("FailedToParse", `The field '${name}' must be an object`);
  }
  const [operator, argument] = functionOf(spec);
  const window = spec.get("window");
  const rule = window === undefined ? wholePartition : windowRule(window, place);
  const own = compileWindowFunction(operator, argument, place.context);
  if (own !== undefined) {
    checkArguments(operator, spec);
    own.checkUse({ sortFields: place.sortBy.length, hasWindow: window !== undefined });
    return { fields: own.fields, rule, run: (partition) => wholeValues(own, partition) };
  }
  if (groupOnly.has(operator)) throw unknownFunction(operator);
  const accumulator = accumulatorOf(operator, argument, place);
  checkArguments(operator, spec);
  if (operator === "$first" || operator === "$last") {
    const input = compileExpression(argument, place.context);
    const end = operator;
    return { fields: input.fields, rule, run: (partition) => new EndValues(end, input, partition) };
  }
  return {
    fields: accumulator.sliding?.input.fields,
    rule,
    run: (partition) => new AccumulatedValues(accumulator, partition),
  };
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
  { context }: WindowPlace,
): WindowAccumulator {
  try {
    const rule = compileAccumulator(operator, argument, context);
    const [name, input] = operator === "$count" ? ["$sum", 1] : [operator, argument];
    const create = () => slidingFor(name, context.collation?.compareText);
    if (create() === undefined) return { rule, sliding: undefined };
    return {
      rule,
      sliding: { create: () => must(create()), input: compileExpression(input, context) },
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

function wholeValues(own: WindowFunction, partition: Partition): WindowValues {
  const values = own.evaluate(partition)[Symbol.iterator]();
  let work = 0;
  return {
    valueAt() {
      work++;
      return values.next().value as BsonValue | undefined;
    },
    takeWork() {
      const done = work;
      work = 0;
      return done;
    },
  };
}
