/** $map, $filter and $reduce: expressions that are evaluated for each element of an array. */
import { countCpuWork } from "../../../base/work-meter.ts";
import { isArray, isDocument, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import { interruptibleLoop } from "../../pauses.ts";
import { formatValueForError } from "../../format-value-for-error.ts";
import type { Expression, Variables } from "../expression.ts";
import { mentionsVariable } from "../mentions.ts";
import { fieldsReadBy, parseParameters } from "../operator.ts";
import type { OperatorCallContext, OperatorTable, ParameterSpec } from "../operator.ts";
import { checkUserVariableName, wholeDocumentExpression } from "../references.ts";
import { isNullish } from "../scope.ts";
import type { ExpressionScope, ValueOrMissing } from "../scope.ts";
import { toInt32IfExact } from "../integer-argument.ts";
import {
  checkElementCount,
  SizeLimitedArray,
  IncrementalValueSizeChecker,
} from "../expression-limits.ts";
import { concatArrays } from "./array-operators.ts";
import { isTruthy } from "./condition-operators.ts";

export const loopOperators: OperatorTable = {
  $map: compileMap,
  $filter: compileFilter,
  $reduce: compileReduce,
};

/**
 * The common structure of the loop operators: each reads an array and evaluates `body` for its
 * elements.
 */
interface Loop {
  readonly input: Expression;
  readonly body: Body;
  readonly others?: readonly Expression[];
  /** Runs the loop. It is not called if the input is null or missing. */
  run(round: LoopRun): ValueOrMissing;
}

/** The expression that is evaluated for each element. */
interface Body {
  readonly fields: Expression["fields"];
  /** Evaluates the body and counts one iteration against the work limit. */
  evaluate(document: MqlDocument, variables: Variables): ValueOrMissing;
}

function bodyOf(value: BsonValue, scope: ExpressionScope): Body {
  const { work } = scope;
  work.expectLoop();
  const before = work.nodes;
  const expression = scope.compile(value);
  const nodes = work.nodes - before;
  return {
    fields: expression.fields,
    evaluate(document, variables) {
      countCpuWork(nodes);
      work.count();
      return expression.evaluate(document, variables);
    },
  };
}

/** One evaluation of a loop. */
interface LoopRun {
  readonly array: ValueOrMissing;
  /** The current document. It is decoded once in advance if the body reads it. */
  readonly document: MqlDocument;
  /**
   * A copy of the variables, in which the loop sets its loop variables. Subexpressions do not
   * retain the map.
   */
  readonly variables: Map<string, ValueOrMissing>;
}

function loopExpression(
  { input, body, others = [], run }: Loop,
  scope: ExpressionScope,
): Expression {
  const decoded = scope.operand(wholeDocumentExpression);
  const readsDocument = body.fields === undefined || body.fields.size > 0;
  return {
    isConstant: false,
    fields: fieldsReadBy([input, body, ...others]),
    evaluate(document: MqlDocument, variables: Variables | undefined) {
      const array = input.evaluate(document, variables);
      if (isNullish(array)) return null;
      return run({
        array,
        document: readsDocument ? (decoded.evaluate(document) as BsonDocument) : document,
        // Copying a Map is slow even if it is empty.
        variables: variables?.size ? new Map(variables) : new Map(),
      });
    },
  };
}

/** Returns the name of the element variable: the value of `as`, or "this" by default. */
function elementName(given: ReadonlyMap<string, BsonValue>): string {
  const name = given.get("as");
  if (name === undefined) return "this";
  if (typeof name !== "string") {
    throw mqlError("TypeMismatch", `'as' must be a string, but is ${typeNameOfValue(name)}`);
  }
  checkUserVariableName(name);
  return name;
}

function compileMap(argument: BsonValue, call: OperatorCallContext): Expression {
  const parameters: ParameterSpec<"input" | "as" | "in"> = {
    required: ["input", "in"],
    optional: ["as"],
    codes: { notDocument: 16878, unknown: 16879, missing: [16880, 16882] },
    isOld: true,
  };
  const given = parseParameters(argument, call, parameters);
  const name = elementName(given);
  const { scope } = call;
  const body = bodyOf(given.get("in") as BsonValue, scope.with([name]));
  const input = scope.compile(given.get("input") as BsonValue);
  const run = ({ array, document, variables }: LoopRun): ValueOrMissing => {
    const elements = arrayFor("$map", array);
    const results = new SizeLimitedArray("$map");
    const visit = (at: number): void => {
      variables.set(name, elements[at]);
      results.push(body.evaluate(document, variables) ?? null);
    };
    return interruptibleLoop(elements.length, visit, () => results.values);
  };
  return loopExpression({ input, body, run }, scope);
}

function arrayFor(name: string, value: ValueOrMissing): BsonArray {
  if (isArray(value)) return value;
  const code = name === "$map" ? 16883 : 28651;
  throw mqlError(code, `input to ${name} must be an array not ${typeNameOfValue(value)}`);
}

function compileFilter(argument: BsonValue, call: OperatorCallContext): Expression {
  const parameters: ParameterSpec<"input" | "as" | "cond" | "limit"> = {
    required: ["input", "cond"],
    optional: ["as", "limit"],
    codes: { notDocument: 28646, unknown: 28647, missing: [28648, 28650] },
    isOld: true,
  };
  const given = parseParameters(argument, call, parameters);
  const name = elementName(given);
  const { scope } = call;
  const body = bodyOf(given.get("cond") as BsonValue, scope.with([name]));
  const limit = scope.compile(given.get("limit") ?? null);
  const input = scope.compile(given.get("input") as BsonValue);
  const run = ({ array, document, variables }: LoopRun): ValueOrMissing => {
    const found: BsonValue[] = [];
    const elements = arrayFor("$filter", array);
    const countMax = filterLimit(limit.evaluate(document, variables));
    const visit = (at: number): boolean => {
      const element = elements[at] as BsonValue;
      variables.set(name, element);
      return isTruthy(body.evaluate(document, variables)) && found.push(element) === countMax;
    };
    return interruptibleLoop(elements.length, visit, () => found);
  };
  return loopExpression({ input, body, others: [limit], run }, scope);
}

function filterLimit(value: ValueOrMissing): number {
  if (isNullish(value)) return Number.POSITIVE_INFINITY;
  const limit = toInt32IfExact(value);
  if (limit === undefined) {
    const text = "$filter: limit must be represented as a 32-bit integral value";
    throw mqlError(327391, `${text}: ${formatValueForError(value)}`);
  }
  if (limit > 0) return limit;
  throw mqlError(327392, `$filter: limit must be greater than 0: ${limit}`);
}

function compileReduce(argument: BsonValue, call: OperatorCallContext): Expression {
  const given = parseParameters(argument, call, {
    required: ["input", "initialValue", "in"],
    codes: { notDocument: 40075, unknown: 40076, missing: [40077, 40078, 40079] },
  });
  const { scope } = call;
  const initial = scope.compile(given.get("initialValue") as BsonValue);
  const step = given.get("in") as BsonValue;
  const appended = appendedBy(step);
  const body = bodyOf(appended ?? step, scope.with(["this", "value"]));
  const input = scope.compile(given.get("input") as BsonValue);
  const run = ({ array, document, variables }: LoopRun): ValueOrMissing => {
    if (!isArray(array)) {
      const text = "$reduce requires that 'input' be an array, found";
      throw mqlError(40080, `${text}: ${formatValueForError(array)}`);
    }
    let value = initial.evaluate(document, variables);
    const steps = new IncrementalValueSizeChecker("$reduce");
    const append = appended === undefined ? undefined : appender(scope);
    const visit = (at: number): void => {
      variables.set("this", array[at]);
      variables.set("value", value);
      const result = body.evaluate(document, variables);
      if (append === undefined) steps.check(result);
      value = append === undefined ? result : append(value, result as BsonArray);
    };
    return interruptibleLoop(array.length, visit, () => value);
  };
  return loopExpression({ input, body, others: [initial], run }, scope);
}

/**
 * Recognizes {$concatArrays: ["$$value", …]}, the usual way to flatten arrays, and returns the
 * operands after $$value. If they do not read $$value, the accumulated array can grow in place
 * instead of being copied. Returns undefined otherwise.
 */
function appendedBy(step: BsonValue): BsonArray | undefined {
  const operands = isDocument(step) && step.size === 1 ? step.get("$concatArrays") : undefined;
  if (!isArray(operands) || operands[0] !== "$$value") return undefined;
  const rest = operands.slice(1);
  return mentionsVariable(rest, ["value"]) ? undefined : rest;
}

/**
 * Returns an in-place version of $concatArrays for one run of $reduce. The function owns the array
 * that it returns.
 */
function appender(
  scope: ExpressionScope,
): (value: ValueOrMissing, parts: BsonArray) => ValueOrMissing {
  const all = new SizeLimitedArray("$reduce");
  return (value, parts) => {
    if (!isArray(value) || !parts.every(isArray)) {
      return concatArrays([value, ...parts], { name: "$concatArrays", scope });
    }
    for (const part of value === all.values ? parts : [value, ...parts]) {
      checkElementCount(all.values.length + part.length, "$concatArrays");
      countCpuWork(part.length);
      for (const element of part) all.push(element);
    }
    return all.values;
  };
}
