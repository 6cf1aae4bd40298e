/** Compiles expressions to closures over a frame. */
import type * as ast from "luaparse";
import { must } from "../../base/assert.ts";
import { callLuaValue } from "../runtime/calls.ts";
import { chargeAllocation } from "../runtime/meter.ts";
import { checkTableKey, getIndexedValue, lengthOf, negate } from "../runtime/operators.ts";
import type { SourceLocation } from "../runtime/state.ts";
import {
  Closure,
  firstResult,
  isTruthy,
  resultsToArray,
  Table,
  BYTES_PER_ARRAY_ELEMENT,
} from "../runtime/values.ts";
import type { UpvalueCell, CallResults, Value } from "../runtime/values.ts";
import { binaryOperatorCompilers } from "./binary-operators.ts";
import { nodeEndOffset, decodeStringLiteral } from "./parse.ts";
import type { CompiledExpression, LexicalScope } from "./scope.ts";

type Call = ast.CallExpression | ast.StringCallExpression | ast.TableCallExpression;

/** Compiles an expression, keeping only its first value. */
export function compileSingleValue(node: ast.Expression, scope: LexicalScope): CompiledExpression {
  if (node.type === "Identifier") scope.note(node.name, "read");
  return compileCallee(node, scope);
}

function compileCallee(node: ast.Expression, scope: LexicalScope): CompiledExpression {
  scope.enter(node);
  const known = resolveConstantValue(node, scope);
  return scope.leave(known === undefined ? compileNode(node, scope) : constantExpression(known));
}

function compileNode(node: ast.Expression, scope: LexicalScope): CompiledExpression {
  switch (node.type) {
    case "NilLiteral":
      return constantExpression(undefined);
    case "BooleanLiteral":
    case "NumericLiteral":
      return constantExpression(node.value);
    case "StringLiteral":
      return constantExpression(decodeStringLiteral(node.raw));
    case "VarargLiteral":
      return (frame) => frame.varargs[0];
    case "Identifier":
      return compileVariable(node, scope);
    case "MemberExpression":
    case "IndexExpression":
      return indexing(
        compileSingleValue(node.base, scope),
        compileTableKey(node, scope),
        scope.site(node, node.base),
      );
    case "FunctionDeclaration":
      return scope.unit.compileFunction(node, scope);
    case "TableConstructorExpression":
      return compileTable(node, scope);
    case "UnaryExpression":
      return compileUnary(node, scope);
    case "BinaryExpression":
    case "LogicalExpression":
      return must(binaryOperatorCompilers[node.operator])(
        compileSingleValue(node.left, scope),
        compileSingleValue(node.right, scope),
        scope.site(node, node.left, node.right),
      );
    default: {
      const results = compileCall(node, scope);
      return (frame) => firstResult(results(frame));
    }
  }
}

export function constantExpression(value: Value): CompiledExpression {
  const shared = typeof value === "string" ? interned(value) : value;
  return () => shared;
}

/** Interns a string by using it as a property name, so that V8 can compare it by address. */
function interned(text: string): string {
  return Object.keys({ __proto__: null, [text]: true })[0] as string;
}

/**
 * Resolves a read-only name such as `type` or `redis.call` at compile time. Returns undefined for
 * others.
 */
export function resolveConstantValue(node: ast.Expression, scope: LexicalScope): Value {
  if (node.type === "MemberExpression" && node.base.type === "Identifier") {
    const library = resolveConstantValue(node.base, scope);
    return library instanceof Table ? ifFixed(library.get(node.identifier.name)) : undefined;
  }
  if (node.type !== "Identifier") return undefined;
  const variable = scope.find(node.name);
  return variable ? variable.fixed?.value : ifFixed(scope.unit.globals.get(node.name));
}

/**
 * Returns the value unless it is a writable table, such as KEYS, which the host replaces for each
 * run.
 */
function ifFixed(value: Value): Value {
  return value instanceof Table && !value.isReadOnly ? undefined : value;
}

function compileVariable(node: ast.Identifier, scope: LexicalScope): CompiledExpression {
  const fixed = scope.find(node.name)?.fixed;
  // Read the value lazily, because a recursive function refers to itself before it is fully
  // compiled.
  if (fixed !== undefined) return () => fixed.value;
  const variable = scope.resolve(node.name);
  if (variable === undefined) {
    const { globals } = scope.unit;
    const name = interned(node.name);
    const site = scope.site(node);
    return () => getIndexedValue(globals, name, site);
  }
  const slot = typeof variable === "number" ? variable : variable.slot;
  if (typeof variable === "number") return (frame) => (frame.upvalues[slot] as UpvalueCell).value;
  if (variable.isCell) return (frame) => (frame.slots[slot] as UpvalueCell).value;
  return (frame) => frame.slots[slot] as Value;
}

export function compileTableKey(
  node: ast.MemberExpression | ast.IndexExpression,
  scope: LexicalScope,
): CompiledExpression {
  if (node.type === "MemberExpression") return constantExpression(node.identifier.name);
  return compileSingleValue(node.index, scope);
}

function indexing(
  base: CompiledExpression,
  key: CompiledExpression,
  site: SourceLocation,
): CompiledExpression {
  return (frame) => getIndexedValue(base(frame), key(frame), site);
}

function compileUnary(node: ast.UnaryExpression, scope: LexicalScope): CompiledExpression {
  const operand = compileSingleValue(node.argument, scope);
  if (node.operator === "not") return (frame) => !isTruthy(operand(frame));
  const site = scope.site(node, node.argument);
  if (node.operator === "#") return (frame) => lengthOf(operand(frame), site);
  return (frame) => {
    const value = operand(frame);
    return typeof value === "number" ? -value : negate(value, value, site);
  };
}

export function isCall(node: ast.Expression): node is Call {
  return node.type.endsWith("CallExpression");
}

/**
 * Returns whether an expression can yield several values: a call or `...` that is not in
 * parentheses. `parent` is the call that has the expression as an argument, if any.
 */
export function isMultiValue(node: ast.Expression, scope: LexicalScope, parent?: Call): boolean {
  if (!isCall(node) && node.type !== "VarargLiteral") return false;
  const closer = scope.unit.closers.get(nodeEndOffset(node));
  return closer === undefined || (parent !== undefined && closer === nodeEndOffset(parent));
}

function compileMultiValue(
  node: ast.Expression,
  scope: LexicalScope,
): CompiledExpression<CallResults> {
  scope.enter(node);
  return scope.leave(isCall(node) ? compileCall(node, scope) : (frame) => frame.varargs);
}

/** Compiles an expression list. Each evaluation returns a new array. */
export function compileExpressionList(
  nodes: readonly ast.Expression[],
  scope: LexicalScope,
  parent?: Call,
): CompiledExpression<Value[]> {
  const last = nodes.at(-1);
  if (last === undefined || !isMultiValue(last, scope, parent)) {
    return fixedLengthExpressionList(compileEach(nodes, scope));
  }
  const head = fixedLengthExpressionList(compileEach(nodes.slice(0, -1), scope));
  const rest = compileMultiValue(last, scope);
  return (frame) => appendResults(head(frame), rest(frame));
}

/** This is a separate function so that the compiled closures do not capture the syntax tree. */
function compileEach(nodes: readonly ast.Expression[], scope: LexicalScope): CompiledExpression[] {
  return nodes.map((node) => compileSingleValue(node, scope));
}

export function fixedLengthExpressionList(
  parts: readonly CompiledExpression[],
): CompiledExpression<Value[]> {
  const [a, b, c, d, more] = parts;
  if (a === undefined) return () => [];
  if (b === undefined) return (frame) => [a(frame)];
  if (c === undefined) return (frame) => [a(frame), b(frame)];
  if (d === undefined) return (frame) => [a(frame), b(frame), c(frame)];
  if (more === undefined) return (frame) => [a(frame), b(frame), c(frame), d(frame)];
  return (frame) => {
    chargeAllocation(BYTES_PER_ARRAY_ELEMENT * parts.length);
    const values = new Array<Value>(parts.length);
    for (let at = 0; at < parts.length; at++) values[at] = (parts[at] as CompiledExpression)(frame);
    return values;
  };
}

function appendResults(values: Value[], results: CallResults): Value[] {
  const more = resultsToArray(results);
  chargeAllocation(BYTES_PER_ARRAY_ELEMENT * more.length);
  for (const value of more) values.push(value);
  return values;
}

function argumentsOf(node: Call): readonly ast.Expression[] {
  if (node.type === "CallExpression") return node.arguments;
  return [node.type === "TableCallExpression" ? node.arguments : node.argument];
}

/**
 * Compiles a call. A tail call to a Lua function only sets `Frame.tailCallee`, for callClosure() to
 * run.
 */
export function compileCall(
  node: Call,
  scope: LexicalScope,
  isTail = false,
): CompiledExpression<CallResults> {
  const { base } = node;
  const site = scope.site(base, base);
  const list = compileExpressionList(argumentsOf(node), scope, node);
  if (base.type === "MemberExpression" && base.indexer === ":") {
    const receiver = compileSingleValue(base.base, scope);
    const name = interned(base.identifier.name);
    const lookup = scope.site(base, base.base);
    return (frame) => {
      const self = receiver(frame);
      const method = getIndexedValue(self, name, lookup);
      const args = [self, ...list(frame)];
      if (!isTail || !(method instanceof Closure)) return callLuaValue(method, args, site);
      frame.tailCallee = method;
      return args;
    };
  }
  const target = compileCallee(base, scope);
  return (frame) => {
    const callee = target(frame);
    const args = list(frame);
    if (!isTail || !(callee instanceof Closure)) return callLuaValue(callee, args, site);
    frame.tailCallee = callee;
    return args;
  };
}

interface Field {
  /** The field's key, or undefined for a positional field. */
  readonly key: CompiledExpression | undefined;
  readonly value: CompiledExpression<CallResults>;
}

function compileTable(
  node: ast.TableConstructorExpression,
  scope: LexicalScope,
): CompiledExpression {
  if (node.fields.every(({ type }) => type === "TableValue")) {
    const list = compileExpressionList(
      node.fields.map(({ value }) => value),
      scope,
    );
    return (frame) => new Table(list(frame));
  }
  const fields = compileFields(node, scope);
  const site = scope.site(node);
  return (frame) => {
    const items: Value[] = [];
    const entries: Value[] = [];
    chargeAllocation(2 * BYTES_PER_ARRAY_ELEMENT * fields.length);
    for (const { key, value } of fields) {
      if (key === undefined) appendResults(items, value(frame));
      else {
        entries.push(key(frame), value(frame) as Value);
        checkTableKey(entries.at(-2), site);
      }
    }
    const { length } = items;
    const table = new Table(items);
    for (let at = 0; at < entries.length; at += 2) {
      const key = entries[at];
      const isTaken = typeof key === "number" && Number.isInteger(key) && key > 0 && key <= length;
      if (!isTaken) table.set(key, entries[at + 1]);
    }
    return table;
  };
}

function compileFields({ fields }: ast.TableConstructorExpression, scope: LexicalScope): Field[] {
  return fields.map((field) => {
    if (field.type === "TableValue") {
      const hasSeveral = field === fields.at(-1) && isMultiValue(field.value, scope);
      const compile = hasSeveral ? compileMultiValue : compileSingleValue;
      return { key: undefined, value: compile(field.value, scope) };
    }
    const isNamed = field.type === "TableKeyString";
    const key = isNamed ? constantExpression(field.key.name) : compileSingleValue(field.key, scope);
    return { key, value: compileSingleValue(field.value, scope) };
  });
}
