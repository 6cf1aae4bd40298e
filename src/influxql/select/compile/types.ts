/** Infers the types of expressions, and reports type errors with the messages of InfluxDB 1.x. */
import type { BinaryExpression, Call, Expression, Reference } from "../../ast.ts";
import type { ColumnType } from "../../column-type.ts";
import { functionTraitsOf } from "../../functions/function-traits.ts";
import { isMathFunction, preservesIntegerType } from "../../functions/math.ts";
import { printExpression } from "../../print-expression.ts";
import { QueryError } from "./query-error.ts";
import { isIntegerType } from "../../column-type.ts";

/** Returns the type that a referenced column has in the sources. */
export type ReferenceTypeResolver = (reference: Reference) => ColumnType;

/** Returns the type that a reference is cast to, or undefined if it has no such cast. */
export function castTargetType(reference: Reference): ColumnType | undefined {
  switch (reference.cast) {
    case "float":
    case "integer":
    case "string":
    case "boolean":
    case "tag":
    case "unsigned":
      return reference.cast;
    default:
      return undefined;
  }
}

/** The types from highest to lowest precedence, which applies when sources disagree. */
const ranks: readonly ColumnType[] = [
  "float",
  "integer",
  "unsigned",
  "string",
  "boolean",
  "tag",
  "unknown",
];

export function higherPrecedenceType(a: ColumnType, b: ColumnType): ColumnType {
  return ranks.indexOf(a) <= ranks.indexOf(b) ? a : b;
}

/** Returns the type of an expression. Throws if its operands have incompatible types. */
export function inferExpressionType(
  expression: Expression,
  typeOfReference: ReferenceTypeResolver,
): ColumnType {
  switch (expression.kind) {
    case "reference":
      return typeOfReference(expression);
    case "call":
      return callType(expression, typeOfReference);
    case "parens":
      return inferExpressionType(expression.inner, typeOfReference);
    case "binary":
      return binaryType(expression, typeOfReference);
    case "integer":
    case "unsigned":
      return expression.kind;
    case "number":
      return "float";
    case "string":
      return "string";
    case "boolean":
      return "boolean";
    default:
      return "unknown";
  }
}

function callType(call: Call, typeOfReference: ReferenceTypeResolver): ColumnType {
  const first = call.args[0];
  const type = first === undefined ? "unknown" : inferExpressionType(first, typeOfReference);
  for (const arg of call.args.slice(1)) inferExpressionType(arg, typeOfReference);
  if (type === "unknown") return "unknown";
  const { name } = call;
  if (isMathFunction(name)) {
    return isIntegerType(type) && preservesIntegerType(name) ? type : "float";
  }
  const { type: own } = functionTraitsOf(call);
  return own === "argument" ? type : own;
}

function binaryType(binary: BinaryExpression, typeOfReference: ReferenceTypeResolver): ColumnType {
  const left = inferExpressionType(binary.left, typeOfReference);
  const right = inferExpressionType(binary.right, typeOfReference);
  if (left === "unknown" || right === "unknown") return left === "unknown" ? right : left;
  const { operator } = binary;
  const isBits = operator === "&" || operator === "|" || operator === "^";
  if (left === "boolean" && isBits) return "boolean";
  if (left === "integer" && right === "integer") return operator === "/" ? "float" : "integer";
  if (isIntegerType(left) && isIntegerType(right)) {
    if (left !== right) checkMixedSigns(binary, left, typeOfReference);
    return "unsigned";
  }
  const isNumeric = (type: ColumnType): boolean => isIntegerType(type) || type === "float";
  if (isNumeric(left) && isNumeric(right) && !isBits) return "float";
  const types = `${left} and ${right}`;
  throw new QueryError(
    `type error: ${typedText(binary, typeOfReference)}: incompatible types: ${types}`,
  );
}

/** Throws if a signed operand that is not a literal is combined with an unsigned operand. */
function checkMixedSigns(
  binary: BinaryExpression,
  left: ColumnType,
  typeOfReference: ReferenceTypeResolver,
): void {
  const { operator } = binary;
  const [signed, unsigned] =
    left === "integer" ? [binary.left, binary.right] : [binary.right, binary.left];
  if (signed.kind === "integer") return;
  const reason =
    unsigned.kind === "unsigned"
      ? "with an integer and unsigned literal"
      : "between an integer and unsigned, an explicit cast is required";
  const text = typedText(binary, typeOfReference);
  throw new QueryError(`type error: ${text}: cannot use ${operator} ${reason}`);
}

function typedText(expression: Expression, typeOfReference: ReferenceTypeResolver): string {
  switch (expression.kind) {
    case "reference":
      return `${expression.name}::${typeOfReference(expression)}`;
    case "binary": {
      const left = typedText(expression.left, typeOfReference);
      return `${left} ${expression.operator} ${typedText(expression.right, typeOfReference)}`;
    }
    case "parens":
      return `(${typedText(expression.inner, typeOfReference)})`;
    case "call": {
      const args = expression.args.map((arg) => typedText(arg, typeOfReference));
      return `${expression.name}(${args.join(", ")})`;
    }
    default:
      return printExpression(expression);
  }
}
