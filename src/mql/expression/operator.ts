/**
 * How operators are declared: a table for each family of them has the name, and with the functions
 * below what the arguments are and what is computed from their values.
 *
 *   $abs: unary((value) => …)                   { $abs: "$a" } or { $abs: ["$a"] }
 *   $concat: variadic((values) => …)            { $concat: ["$a", "$b", "c"] }
 *   $trim: named({ required: ["input"], … })    { $trim: { input: "$a", chars: "x" } }
 *
 * What evaluates its arguments itself, such as loops, is an Operator of its own.
 */
import { isCronosError } from "../../base/errors.ts";
import { isArray, isDocument, typeName } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import { apart, unfinished } from "../pauses.ts";
import type { Expression, Variables } from "./expression.ts";
import type { MqlDocument } from "../mql-document.ts";
import type { Scope, Value } from "./scope.ts";

/** One use of an operator in an expression. */
export interface Call {
  /** With "$". */
  readonly name: string;
  readonly scope: Scope;
}

/** Compiles a call. */
export type Operator = (argument: BsonValue, call: Call) => Expression;

/** By name, with "$". */
export type Operators = Readonly<Record<string, Operator>>;

type Evaluate = (document: MqlDocument, variables: Variables | undefined) => Value;

/** Work for one constant while it is compiled, where nothing can pause. */
const FOLDING_WORK = 1_000;

const noFields: ReadonlySet<string> = new Set();
const noDocument: BsonDocument = new Map();

export function constant(value: Value): Expression {
  return { evaluate: () => value, isConstant: true, isImmediate: true, fields: noFields };
}

/** Fields that any of the expressions reads. */
export function fieldsOf(parts: readonly Pick<Expression, "fields">[]): Expression["fields"] {
  const fields = new Set<string>();
  for (const part of parts) {
    if (part.fields === undefined) return undefined;
    for (const field of part.fields) fields.add(field);
  }
  return fields;
}

/**
 * An expression made of others. If they are constant it is evaluated here, unless that takes long.
 * An error shows only when it is evaluated, as other documents may never come to it.
 */
export function combined(parts: readonly Expression[], evaluate: Evaluate): Expression {
  const isConstant = parts.every((part) => part.isConstant);
  if (!isConstant) return { evaluate, isConstant, fields: fieldsOf(parts) };
  try {
    const value = apart(() => evaluate(noDocument, undefined), FOLDING_WORK);
    if (value !== unfinished) return constant(value);
  } catch (error) {
    if (!isCronosError(error)) throw error;
  }
  return { evaluate, isConstant, fields: noFields };
}

interface Arity {
  readonly min: number;
  readonly max: number;
}

/** The arguments of an operator that takes a list; a single one needs no array. */
export function operandsOf(argument: BsonValue, call: Call, arity?: Arity): Expression[] {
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

export function unary(apply: (value: Value, call: Call) => Value): Operator {
  return (argument, call) => {
    const operands = operandsOf(argument, call, { min: 1, max: 1 });
    const [operand] = operands as [Expression];
    return combined(operands, (document, variables) => {
      return apply(operand.evaluate(document, variables), call);
    });
  };
}

export function binary(apply: (a: Value, b: Value, call: Call) => Value): Operator {
  return (argument, call) => {
    const operands = operandsOf(argument, call, { min: 2, max: 2 });
    const [left, right] = operands as [Expression, Expression];
    return combined(operands, (document, variables) => {
      const value = left.evaluate(document, variables);
      return apply(value, right.evaluate(document, variables), call);
    });
  };
}

export function variadic(
  apply: (values: readonly Value[], call: Call) => Value,
  arity?: Arity,
): Operator {
  return (argument, call) => {
    const operands = operandsOf(argument, call, arity);
    return combined(operands, (document, variables) => {
      return apply(
        operands.map((operand) => operand.evaluate(document, variables)),
        call,
      );
    });
  };
}

/** The parameters of an operator that takes a document. */
export interface Parameters<Name extends string> {
  readonly required: readonly Name[];
  readonly optional?: readonly Name[];
  /** MongoDB's codes for an argument that is no document, or has a wrong or missing parameter. */
  readonly codes?: ParameterCodes;
  /** MongoDB's older operators speak of parameters, the others of arguments. */
  readonly isOld?: boolean;
}

interface ParameterCodes {
  readonly notDocument?: number;
  readonly unknown?: number;
  /** One for all, or one for each required parameter. */
  readonly missing?: number | readonly number[];
}

/** Values of parameters that were given; one that is given may still be missing (undefined). */
export type Given<Name extends string> = { readonly [Key in Name]?: Value };

/** Checks the names of parameters and returns what was given. */
export function parametersOf<Name extends string>(
  argument: BsonValue,
  { name }: Call,
  { required, optional = [], codes = {}, isOld = false }: Parameters<Name>,
): ReadonlyMap<Name, BsonValue> {
  if (!isDocument(argument)) {
    const text = isOld
      ? `${name} only supports an object as its argument`
      : `${name} requires an object as an argument, found: ${typeName(argument)}`;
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

export function named<Name extends string>(
  parameters: Parameters<Name>,
  apply: (given: Given<Name>, call: Call) => Value,
): Operator {
  return (argument, call) => {
    const given = [...parametersOf(argument, call, parameters)];
    const names = given.map(([name]) => name);
    const operands = given.map(([, value]) => call.scope.compile(value));
    return combined(operands, (document, variables) => {
      const values: { [Key in Name]?: Value } = {};
      for (let at = 0; at < operands.length; at++) {
        values[names[at] as Name] = (operands[at] as Expression).evaluate(document, variables);
      }
      return apply(values, call);
    });
  };
}
