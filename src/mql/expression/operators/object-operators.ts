/**
 * Implements $mergeObjects and the operators that get or set one field, whose name may contain "."
 * or "$".
 */
import { countCpuWork } from "../../../base/work-meter.ts";
import { isArray, isDocument, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import { interruptIfOverBudget, interruptibleLoop } from "../../pauses.ts";
import type { Expression } from "../expression.ts";
import { mergeDocumentFieldsInto } from "../merge-into.ts";
import { createCompositeExpression, parseParameters, defineVariadicOperator } from "../operator.ts";
import type { OperatorCallContext, OperatorTable } from "../operator.ts";
import { isNullish } from "../scope.ts";
import type { ValueOrMissing } from "../scope.ts";

export const objectOperators: OperatorTable = {
  $getField: compileGetField,
  $setField: (argument, call) => {
    const required = ["field", "value", "input"] as const;
    const codes = { notDocument: 4161100, unknown: 4161101, missing: [4161102, 4161103, 4161109] };
    return compileSetField(parseParameters(argument, call, { required, codes }), call);
  },
  $unsetField: (argument, call) => {
    const required = ["field", "input"] as const;
    const codes = { notDocument: 4161100, unknown: 4161101, missing: [4161102, 4161109] };
    const given = parseParameters(argument, call, { required, codes });
    return compileSetField(new Map([...given, ["value", "$$REMOVE"]]), call);
  },
  $mergeObjects: defineVariadicOperator((values) => {
    const result = new Map<string, BsonValue>();
    return interruptibleLoop(
      values.length,
      (at) => mergeDocumentFieldsInto(result, values[at]),
      () => result,
    );
  }),
};

function compileGetField(argument: BsonValue, call: OperatorCallContext): Expression {
  const parts = getFieldParts(argument, call);
  const name = constantName(parts.field, call.name, [5654600, 5654601, 5654602]);
  const input = call.scope.compile(parts.input);
  return createCompositeExpression([input], (document, variables) => {
    const value = input.evaluate(document, variables);
    if (isDocument(value)) return value.get(name);
    return value === null ? null : undefined;
  });
}

/**
 * Returns the `field` parameter, which must be a constant string. `codes` holds the error codes for
 * a field path, another expression and a non-string constant.
 */
function constantName(
  field: BsonValue,
  operator: string,
  codes: readonly [path: number, expression: number, value: number],
): string {
  if (typeof field === "string" && field.startsWith("$")) {
    const path = `'${field}' is a field path reference which is not allowed in this context.`;
    throw mqlError(codes[0], `${path} Did you mean {$literal: '${field}'}?`);
  }
  const [entry] = isDocument(field) && field.size === 1 ? field : [];
  const isLiteral = entry?.[0] === "$literal" || entry?.[0] === "$const";
  const value = isLiteral ? entry?.[1] : field;
  if (typeof value === "string") return value;
  if (!isLiteral && (isDocument(field) || isArray(field))) {
    const text = "requires 'field' to evaluate to a constant, but got a non-constant argument";
    throw mqlError(codes[1], `${operator} ${text}`);
  }
  const text = `${operator} requires 'field' to evaluate to type String, but got`;
  throw mqlError(codes[2], `${text} ${typeNameOfValue(value)}`);
}

/**
 * Parses the argument of $getField. In the short form, the argument names a field of the current
 * document.
 */
function getFieldParts(
  argument: BsonValue,
  call: OperatorCallContext,
): { readonly field: BsonValue; readonly input: BsonValue } {
  const [first = ""] = isDocument(argument) ? argument.keys() : ["$"];
  if (first.startsWith("$")) return { field: argument, input: "$$CURRENT" };
  const given = parseParameters(argument, call, {
    required: ["field", "input"],
    codes: { unknown: 3041701, missing: [3041702, 3041703] },
  });
  return { field: given.get("field") as BsonValue, input: given.get("input") as BsonValue };
}

function compileSetField(
  given: ReadonlyMap<string, BsonValue>,
  call: OperatorCallContext,
): Expression {
  const field = given.get("field") as BsonValue;
  const name = constantName(field, call.name, [4161108, 4161106, 4161107]);
  const input = call.scope.compile(given.get("input") as BsonValue);
  const value = call.scope.compile(given.get("value") as BsonValue);
  return createCompositeExpression([input, value], (document, variables) => {
    const source = input.evaluate(document, variables);
    if (isNullish(source)) return null;
    if (!isDocument(source)) {
      const text = `${call.name} requires 'input' to evaluate to type Object`;
      throw mqlError(4161105, `${text}, but got ${typeNameOfValue(source)}`);
    }
    return withValue(source, name, value.evaluate(document, variables));
  });
}

function withValue(document: BsonDocument, name: string, value: ValueOrMissing): BsonDocument {
  countCpuWork(2 * document.size);
  interruptIfOverBudget();
  const result = new Map(document);
  if (value === undefined) result.delete(name);
  else result.set(name, value);
  return result;
}
