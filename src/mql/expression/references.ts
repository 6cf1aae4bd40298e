/**
 * Compiles references to fields ("$field") and variables ("$$variable"), including dotted paths.
 */
import { BsonDate } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { LARGE_VALUE_BYTES, decodeDocumentInSteps } from "../large-values.ts";
import { isDecoded, toDecodedDocument } from "../mql-document.ts";
import { mqlError } from "../mql-error.ts";
import { interruptIfOverBudget, finishOperatorInterruptibly } from "../pauses.ts";
import { parseFieldPath } from "../pipeline/field-path.ts";
import type { Expression } from "./expression.ts";
import { FieldPathReader } from "./field-path-reader.ts";
import { constantExpression } from "./operator.ts";
import type { ExpressionScope, ValueOrMissing } from "./scope.ts";

const noFields: ReadonlySet<string> = new Set();

/** An expression that returns the whole document, decoded. */
export const wholeDocumentExpression: Expression = {
  evaluate(document) {
    interruptIfOverBudget();
    const isLarge = !isDecoded(document) && document.length > LARGE_VALUE_BYTES;
    return isLarge
      ? finishOperatorInterruptibly(decodeDocumentInSteps(document))
      : toDecodedDocument(document);
  },
  isConstant: false,
  fields: undefined,
};

/** Compiles a field or variable reference. `text` must begin with "$". */
export function compileFieldOrVariableRef(text: string, scope: ExpressionScope): Expression {
  if (text === "$") throw mqlError(16872, "'$' by itself is not a valid FieldPath");
  if (!text.startsWith("$$")) return fieldReference(parseFieldPath(text.slice(1)), scope);
  const [name = "", ...path] = text.slice(2).split(".");
  checkVariableName(name);
  if (path.length > 0) parseFieldPath(path.join("."));
  if (scope.has(name)) return variableReference(name, path);
  const known = scope.query.variables;
  if (known?.has(name) === true) return constantExpression(valueIn(known.get(name), path));
  return systemVariable(name, path, scope);
}

function fieldReference(path: readonly string[], scope: ExpressionScope): Expression {
  // Field paths are relative to $$CURRENT, which $let can rebind.
  if (scope.has("CURRENT")) return variableReference("CURRENT", path);
  const reader = new FieldPathReader(path);
  return {
    evaluate: (document) => reader.read(document),
    lengthIn: path.length === 1 ? (document) => reader.lengthIn(document) : undefined,
    isConstant: false,
    fields: new Set(path.slice(0, 1)),
  };
}

function variableReference(name: string, path: readonly string[]): Expression {
  const reader = path.length === 0 ? undefined : new FieldPathReader(path);
  return {
    evaluate(_document, variables) {
      const value = variables?.get(name);
      return reader === undefined ? value : reader.readIn(value);
    },
    isConstant: false,
    isImmediate: reader === undefined,
    fields: noFields,
  };
}

function valueIn(value: ValueOrMissing, path: readonly string[]): ValueOrMissing {
  return path.length === 0 ? value : new FieldPathReader(path).readIn(value);
}

function systemVariable(name: string, path: readonly string[], scope: ExpressionScope): Expression {
  if (name === "ROOT" || name === "CURRENT") {
    if (path.length > 0) return fieldReferenceOfRoot(path);
    return wholeDocumentExpression;
  }
  return constantExpression(valueIn(systemValue(name, scope), path));
}

function fieldReferenceOfRoot(path: readonly string[]): Expression {
  const reader = new FieldPathReader(path);
  const fields = new Set(path.slice(0, 1));
  return { evaluate: (document) => reader.read(document), isConstant: false, fields };
}

function systemValue(name: string, { query }: ExpressionScope): BsonValue | undefined {
  if (name === "NOW") return new BsonDate(query.now);
  if (name === "REMOVE") return undefined;
  if (name === "CLUSTER_TIME") {
    if (query.clusterTime !== undefined) return query.clusterTime;
    throw mqlError(51144, "Builtin variable '$$CLUSTER_TIME' is not available");
  }
  throw mqlError(17276, `Use of undefined variable: ${name}`);
}

function checkVariableName(name: string): void {
  if (name === "") throw mqlError("FailedToParse", "empty variable names are not allowed");
  if (!/^[A-Za-z\u{80}-\u{10ffff}]/u.test(name)) {
    const text = "starts with an invalid character for a user variable name";
    throw mqlError("FailedToParse", `'${name}' ${text}`);
  }
  checkVariableEnd(name);
}

function checkVariableEnd(name: string): void {
  const wrong = /[^A-Za-z0-9_\u{80}-\u{10ffff}]/u.exec(name);
  if (wrong === null) return;
  const text = "contains an invalid character for a variable name";
  throw mqlError("FailedToParse", `'${name}' ${text}: '${wrong[0]}'`);
}

/** Throws if `name` is not valid for a user-defined variable. */
export function checkUserVariableName(name: string): void {
  if (name === "") throw mqlError("FailedToParse", "empty variable names are not allowed");
  if (name === "CURRENT") return;
  if (!/^[a-z\u{80}-\u{10ffff}]/u.test(name)) {
    const text = "starts with an invalid character for a user variable name";
    throw mqlError("FailedToParse", `'${name}' ${text}`);
  }
  checkVariableEnd(name);
}
