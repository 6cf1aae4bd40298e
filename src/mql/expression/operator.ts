/**
 * Helpers for declaring expression operators. Each family of operators has a table that maps names
 * to implementations. The helpers check and evaluate the arguments, and pass their values to a
 * callback:
 *
 *   { $abs: "$a" } or { $abs: ["$a"] }       defineUnaryOperator((value) => …)
 *   { $concat: ["$a", "$b", "c"] }           defineVariadicOperator((values) => …)
 *   { $trim: { input: "$a", chars: "x" } }   defineNamedArgsOperator({ required: ["input"], … })
 *
 * An operator that controls the evaluation of its arguments, such as a loop, implements
 * `OperatorCompiler` directly.
 */
import { isCronosError } from "../../base/errors.ts";
import { isArray, isDocument, typeNameOfValue } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import { runOutsideResumableCall, workBudgetExceeded } from "../pauses.ts";
import type { Expression, Variables } from "./expression.ts";
import type { MqlDocument } from "../mql-document.ts";
import type { ExpressionScope, ValueOrMissing } from "./scope.ts";

/** One use of an operator in an expression. */
export interface OperatorCallContext {
  /** The operator's name, including the "$". */
  readonly name: string;
  readonly scope: ExpressionScope;
}

/** A function that compiles one use of an operator. */
export type OperatorCompiler = (argument: BsonValue, call: OperatorCallContext) => Expression;

/** A table of operators by name, including the "$". */
export type OperatorTable = Readonly<Record<string, OperatorCompiler>>;

type Evaluate = (document: MqlDocument, variables: Variables | undefined) => ValueOrMissing;

/**
 * The work limit for folding one constant at compile time, when evaluation cannot yield to the
 * event loop.
 */
const FOLDING_WORK = 1_000;

const noFields: ReadonlySet<string> = new Set();
const noDocument: BsonDocument = new Map();

export function constantExpression(value: ValueOrMissing): Expression {
  return { evaluate: () => value, isConstant: true, isImmediate: true, fields: noFields };
}

/**
 * Returns the union of the fields that the expressions read, or undefined if one of them may read
 * any field.
 */
export function fieldsReadBy(parts: readonly Pick<Expression, "fields">[]): Expression["fields"] {
  const fields = new Set<string>();
  for (const part of parts) {
    if (part.fields === undefined) return undefined;
    for (const field of part.fields) fields.add(field);
  }
  return fields;
}

/**
 * Builds an expression from subexpressions. If all of them are constant, it is evaluated now,
 * unless that takes too long. Errors are deferred to run time, because the expression may never be
 * evaluated.
 */
export function createCompositeExpression(
  parts: readonly Expression[],
  evaluate: Evaluate,
): Expression {
  const isConstant = parts.every((part) => part.isConstant);
  if (!isConstant) return { evaluate, isConstant, fields: fieldsReadBy(parts) };
  try {
    const value = runOutsideResumableCall(() => evaluate(noDocument, undefined), FOLDING_WORK);
    if (value !== workBudgetExceeded) return constantExpression(value);
  } catch (error) {
    if (!isCronosError(error)) throw error;
  }
  return { evaluate, isConstant, fields: noFields };
}

interface Arity {
  readonly min: number;
  readonly max: number;
}

/**
 * Compiles the operands of an operator that takes a list. A single operand need not be wrapped in
 * an array.
 */
export function compileOperands(
  argument: BsonValue,
  call: OperatorCallContext,
  arity?: Arity,
): Expression[] {
  const operands = isArray(argument) ? argument : [argument];
  if (arity !== undefined) checkCount(operands.length, call.name, arity);
  return operands.map((operand) => call.scope.compile(operand));
}

function checkCount(count: number, name: string, { min, max }: Arity): void {
  if (count >= min && count <= max) return;
  if (min === max) {
    const text = `Expression ${name} takes exactly ${min} arguments. ${count} were passed in.`;
    throw mqlError(16020, text);
  }
  const range = `at least ${min} arguments, and at most ${max}`;
  throw mqlError(28667, `Expression ${name} takes ${range}, but ${count} were passed in.`);
}

export function defineUnaryOperator(
  apply: (value: ValueOrMissing, call: OperatorCallContext) => ValueOrMissing,
): OperatorCompiler {
  return (argument, call) => {
    const operands = compileOperands(argument, call, { min: 1, max: 1 });
    const [operand] = operands as [Expression];
    return createCompositeExpression(operands, (document, variables) => {
      return apply(operand.evaluate(document, variables), call);
    });
  };
}

export function defineBinaryOperator(
  apply: (a: ValueOrMissing, b: ValueOrMissing, call: OperatorCallContext) => ValueOrMissing,
): OperatorCompiler {
  return (argument, call) => {
    const operands = compileOperands(argument, call, { min: 2, max: 2 });
    const [left, right] = operands as [Expression, Expression];
    return createCompositeExpression(operands, (document, variables) => {
      const value = left.evaluate(document, variables);
      return apply(value, right.evaluate(document, variables), call);
    });
  };
}

export function defineVariadicOperator(
  apply: (values: readonly ValueOrMissing[], call: OperatorCallContext) => ValueOrMissing,
  arity?: Arity,
): OperatorCompiler {
  return (argument, call) => {
    const operands = compileOperands(argument, call, arity);
    return createCompositeExpression(operands, (document, variables) => {
      return apply(
        operands.map((operand) => operand.evaluate(document, variables)),
        call,
      );
    });
  };
}

/** The parameters of an operator that takes a document. */
export interface ParameterSpec<Name extends string> {
  readonly required: readonly Name[];
  readonly optional?: readonly Name[];
  /**
   * MongoDB's error codes for an argument that is not a document, an unknown parameter and a
   * missing parameter.
   */
  readonly codes?: ParameterCodes;
  /**
   * Whether errors use the wording of MongoDB's older operators, which say "parameter" instead of
   * "argument".
   */
  readonly isOld?: boolean;
}

interface ParameterCodes {
  readonly notDocument?: number;
  readonly unknown?: number;
  /** The error code for any missing parameter, or a code for each required parameter. */
  readonly missing?: number | readonly number[];
}

/**
 * The values of the supplied parameters. A supplied parameter can still evaluate to missing
 * (undefined).
 */
export type ParameterValues<Name extends string> = { readonly [Key in Name]?: ValueOrMissing };

/** Validates the parameter names and returns the supplied parameters. */
export function parseParameters<Name extends string>(
  argument: BsonValue,
  { name }: OperatorCallContext,
  { required, optional = [], codes = {}, isOld = false }: ParameterSpec<Name>,
): ReadonlyMap<Name, BsonValue> {
  if (!isDocument(argument)) {
    const text = isOld
      ? `${name} only supports an object as its argument`
      : `${name} requires an object as an argument, found: ${typeNameOfValue(argument)}`;
    throw mqlError(codes.notDocument ?? "FailedToParse", text);
  }
  const known: readonly string[] = [...required, ...optional];
  for (const each of argument.keys()) {
    if (known.includes(each)) continue;
    const text = isOld
      ? `Unrecognized parameter to ${name}: ${each}`
      : `${name} found an unknown argument: ${each}`;
    throw mqlError(codes.unknown ?? "FailedToParse", text);
  }
  for (const [at, each] of required.entries()) {
    if (argument.has(each)) continue;
    const { missing } = codes;
    const code = typeof missing === "object" ? missing[at] : missing;
    const text = isOld
      ? `Missing '${each}' parameter to ${name}`
      : `${name} requires '${each}' to be specified`;
    throw mqlError(code ?? "FailedToParse", text);
  }
  return argument as ReadonlyMap<Name, BsonValue>;
}

export function defineNamedArgsOperator<Name extends string>(
  parameters: ParameterSpec<Name>,
  apply: (given: ParameterValues<Name>, call: OperatorCallContext) => ValueOrMissing,
): OperatorCompiler {
  return (argument, call) => {
    const given = [...parseParameters(argument, call, parameters)];
    const names = given.map(([name]) => name);
    const operands = given.map(([, value]) => call.scope.compile(value));
    return createCompositeExpression(operands, (document, variables) => {
      const values: { [Key in Name]?: ValueOrMissing } = {};
      for (let at = 0; at < operands.length; at++) {
        values[names[at] as Name] = (operands[at] as Expression).evaluate(document, variables);
      }
      return apply(values, call);
    });
  };
}
