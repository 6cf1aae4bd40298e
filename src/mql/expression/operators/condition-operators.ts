/** Implements the comparison, boolean and conditional operators, as well as $let and $literal. */
import {
  isArray,
  isDocument,
  isNumeric,
  typeNameOfValue,
  undefinedValue,
} from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { isZero } from "../../../bson/arithmetic.ts";
import { mqlError } from "../../mql-error.ts";
import type { Expression } from "../expression.ts";
import {
  defineBinaryOperator,
  createCompositeExpression,
  constantExpression,
  fieldsReadBy,
  compileOperands,
  parseParameters,
  defineUnaryOperator,
} from "../operator.ts";
import type { OperatorCallContext, OperatorCompiler, OperatorTable } from "../operator.ts";
import { checkUserVariableName } from "../references.ts";
import { isNullish } from "../scope.ts";
import type { ValueOrMissing } from "../scope.ts";
import { checkValueSize } from "../expression-limits.ts";

export const conditionOperators: OperatorTable = {
  $eq: comparison((order) => order === 0),
  $ne: comparison((order) => order !== 0),
  $lt: comparison((order) => order < 0),
  $lte: comparison((order) => order <= 0),
  $gt: comparison((order) => order > 0),
  $gte: comparison((order) => order >= 0),
  $cmp: comparison((order) => Math.sign(order)),
  $and: junction(false),
  $or: junction(true),
  $not: defineUnaryOperator((value) => !isTruthy(value)),
  $cond: compileCond,
  $ifNull: compileIfNull,
  $switch: compileSwitch,
  $let: compileLet,
  $literal: (argument) => constantExpression(argument),
  $const: (argument) => constantExpression(argument),
};

/** Converts a value to a boolean. Everything except false, missing, null and zero is true. */
export function isTruthy(value: ValueOrMissing): boolean {
  if (typeof value === "boolean") return value;
  if (value === undefined || value === null || value === undefinedValue) return false;
  return !isNumeric(value) || !isZero(value);
}

function comparison(answer: (order: number) => boolean | number): OperatorCompiler {
  return defineBinaryOperator((a, b, { scope }) => answer(scope.compare(a, b)));
}

/** Declares $and or $or. Evaluation stops at the first operand whose truth value is `decisive`. */
function junction(decisive: boolean): OperatorCompiler {
  return (argument, call) => {
    const operands = compileOperands(argument, call);
    return createCompositeExpression(operands, (document, variables) => {
      for (const operand of operands) {
        if (isTruthy(operand.evaluate(document, variables)) === decisive) return decisive;
      }
      return !decisive;
    });
  };
}

function compileCond(argument: BsonValue, call: OperatorCallContext): Expression {
  const operands = isDocument(argument)
    ? condOperands(argument, call)
    : compileOperands(argument, call, { min: 3, max: 3 });
  const [condition, then, otherwise] = operands as [Expression, Expression, Expression];
  return createCompositeExpression(operands, (document, variables) => {
    const chosen = isTruthy(condition.evaluate(document, variables)) ? then : otherwise;
    return chosen.evaluate(document, variables);
  });
}

function condOperands(
  argument: ReadonlyMap<string, BsonValue>,
  call: OperatorCallContext,
): Expression[] {
  // An operator document counts as a single operand, so this throws the error for a wrong operand
  // count.
  const [first = ""] = argument.keys();
  if (first.startsWith("$")) return compileOperands(argument, call, { min: 3, max: 3 });
  for (const name of argument.keys()) {
    if (name === "if" || name === "then" || name === "else") continue;
    throw mqlError(17083, `Unrecognized parameter to $cond: ${name}`);
  }
  return [part("if", 17080), part("then", 17081), part("else", 17082)];

  function part(name: string, code: number): Expression {
    const value = argument.get(name);
    if (value === undefined) throw mqlError(code, `Missing '${name}' parameter to $cond`);
    return call.scope.compile(value);
  }
}

function compileIfNull(argument: BsonValue, call: OperatorCallContext): Expression {
  const operands = compileOperands(argument, call);
  if (operands.length < 2) {
    const text = `$ifNull needs at least two arguments, had: ${operands.length}`;
    throw mqlError(1257300, text);
  }
  const last = operands.at(-1) as Expression;
  return createCompositeExpression(operands, (document, variables) => {
    for (const operand of operands) {
      const value = operand.evaluate(document, variables);
      if (operand === last || !isNullish(value)) return value;
    }
    return null;
  });
}

interface Branch {
  readonly condition: Expression;
  readonly result: Expression;
}

function compileSwitch(argument: BsonValue, { scope }: OperatorCallContext): Expression {
  if (!isDocument(argument)) {
    throw mqlError(
      40060,
      `$switch requires an object as an argument, found: ${typeNameOfValue(argument)}`,
    );
  }
  for (const name of argument.keys()) {
    if (name === "branches" || name === "default") continue;
    throw mqlError(40067, `$switch found an unknown argument: ${name}`);
  }
  const list = argument.get("branches") ?? [];
  if (!isArray(list)) {
    const text = "$switch expected an array for 'branches'";
    throw mqlError(40061, `${text}, found: ${typeNameOfValue(list)}`);
  }
  if (list.length === 0) throw mqlError(40068, "$switch requires at least one branch.");
  const branches = list.map((branch): Branch => {
    const [condition, then] = branchParts(branch);
    return { condition: scope.compile(condition), result: scope.compile(then) };
  });
  const given = argument.get("default");
  const otherwise = given === undefined ? undefined : scope.compile(given);
  const parts = branches.flatMap(({ condition, result }) => [condition, result]);
  if (otherwise !== undefined) parts.push(otherwise);
  return createCompositeExpression(parts, (document, variables) => {
    for (const { condition, result } of branches) {
      if (isTruthy(condition.evaluate(document, variables))) {
        return result.evaluate(document, variables);
      }
    }
    if (otherwise !== undefined) return otherwise.evaluate(document, variables);
    const text = "$switch could not find a matching branch for an input";
    throw mqlError(40066, `${text}, and no default was specified.`);
  });
}

function branchParts(branch: BsonValue): readonly [BsonValue, BsonValue] {
  if (!isDocument(branch)) {
    throw mqlError(
      40062,
      `$switch expected each branch to be an object, found: ${typeNameOfValue(branch)}`,
    );
  }
  for (const name of branch.keys()) {
    if (name === "case" || name === "then") continue;
    throw mqlError(40063, `$switch found an unknown argument to a branch: ${name}`);
  }
  const condition = branch.get("case");
  const then = branch.get("then");
  if (condition === undefined) {
    throw mqlError(40064, "$switch requires each branch have a 'case' expression");
  }
  if (then === undefined) {
    throw mqlError(40065, "$switch requires each branch have a 'then' expression.");
  }
  return [condition, then];
}

function compileLet(argument: BsonValue, call: OperatorCallContext): Expression {
  const codes = { notDocument: 16874, unknown: 16875, missing: [16876, 16877] };
  const given = parseParameters(argument, call, { required: ["vars", "in"], codes, isOld: true });
  const vars = given.get("vars") as BsonValue;
  if (!isDocument(vars)) {
    const text = "invalid parameter: expected an object (vars)";
    throw mqlError(10065, text);
  }
  const values = [...vars].map(([name, value]) => {
    checkUserVariableName(name);
    const own = call.scope.compile(value);
    // The size check is wrapped as an operand, so that it is not repeated after each interruption
    // in the `in` expression.
    const checked = call.scope.operand({
      isConstant: false,
      fields: own.fields,
      evaluate: (document, variables) => checkValueSize(own.evaluate(document, variables), "$let"),
    });
    return [name, checked] as const;
  });
  const inner = call.scope.with([...vars.keys()]).compile(given.get("in") as BsonValue);
  const parts = [inner, ...values.map(([, expression]) => expression)];
  return {
    isConstant: false,
    fields: fieldsReadBy(parts),
    evaluate(document, variables) {
      const all = new Map(variables);
      for (const [name, expression] of values) {
        all.set(name, expression.evaluate(document, variables));
      }
      return inner.evaluate(document, all);
    },
  };
}
