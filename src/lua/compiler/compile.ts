/** Compiles Lua source to a tree of JavaScript closures. No JavaScript source is generated. */
import type * as ast from "luaparse";
import { must } from "../../base/assert.ts";
import { chargeAllocation } from "../runtime/meter.ts";
import { Closure } from "../runtime/values.ts";
import type {
  UpvalueCell,
  FunctionPrototype,
  CallResults,
  Table,
  Value,
} from "../runtime/values.ts";
import { compileAssignment, compileLocalStatement, declareLocals } from "./assignments.ts";
import {
  ifStatement,
  breakStatement,
  conditionalBreak,
  expressionStatement,
  endlessLoop,
  genericForStatement,
  noopStatement,
  numericForStatement,
  returnStatement,
  blockStatement,
} from "./control.ts";
import type { IfClause, CompiledStatement } from "./control.ts";
import {
  compileCall,
  compileExpressionList,
  compileSingleValue,
  constantExpression,
  fixedLengthExpressionList,
  isCall,
  isMultiValue,
} from "./expressions.ts";
import { parse } from "./parse.ts";
import { LexicalScope, VariableUsage } from "./scope.ts";
import type { CompiledExpression, LocalVariable, CompilationUnit } from "./scope.ts";

const CLOSURE_BYTES = 100;
const UPVALUE_BYTES = 56;

/** `chunk` names the source in errors. `globals` must be read-only. Throws LuaError. */
export function compileLuaChunk(source: string, chunk: string, globals: Table): Closure {
  const usage = new VariableUsage();
  const unit: CompilationUnit = { ...parse(source, chunk), chunk, globals, usage, compileFunction };
  const pass = (): FunctionPrototype => {
    return compileBody(unit.tree.body, new LexicalScope(unit), {
      parameters: [],
      hasVarargs: true,
    });
  };
  // The first pass finds out which variables are captured or never reassigned. A second pass uses
  // that.
  const first = pass();
  usage.isComplete = true;
  return new Closure(usage.captured.size === 0 ? first : pass(), []);
}

function compileFunction(node: ast.FunctionDeclaration, outer: LexicalScope): CompiledExpression {
  const scope = new LexicalScope(outer.unit, outer);
  const code = compilePrototype(node, scope);
  const names = [...scope.upvalues.keys()];
  outer.unit.usage.outerNames.set(node, names);
  return instantiating(
    code,
    names.map((name) => {
      const variable = must(outer.resolve(name));
      return typeof variable === "number" ? ~variable : variable.slot;
    }),
  );
}

function compilePrototype(node: ast.FunctionDeclaration, scope: LexicalScope): FunctionPrototype {
  const isMethod = node.identifier?.type === "MemberExpression" && node.identifier.indexer === ":";
  const parameters = isMethod ? [scope.declare("self", node)] : [];
  for (const each of node.parameters) {
    if (each.type === "Identifier") parameters.push(scope.declare(each.name, each));
  }
  const hasVarargs = node.parameters.at(-1)?.type === "VarargLiteral";
  return compileBody(node.body, scope, { parameters, hasVarargs });
}

/**
 * Builds the code that creates a closure. Each entry of `sources` locates a captured variable in
 * the outer function: the index of a local or, if negative, the bitwise complement of an upvalue
 * index.
 */
function instantiating(code: FunctionPrototype, sources: readonly number[]): CompiledExpression {
  return ({ slots, upvalues }) => {
    chargeAllocation(CLOSURE_BYTES + UPVALUE_BYTES * sources.length);
    return new Closure(
      code,
      sources.map((at) => (at < 0 ? upvalues[~at] : slots[at]) as UpvalueCell),
    );
  };
}

function compileBody(
  nodes: readonly ast.Statement[],
  scope: LexicalScope,
  { parameters, hasVarargs }: { parameters: readonly LocalVariable[]; hasVarargs: boolean },
): FunctionPrototype {
  const prologue = parameters.filter(({ isCell }) => isCell).map(movingToCell);
  const body = block(scope, () => [...prologue, ...compileAll(nodes, scope)]);
  const { slots, nesting } = scope;
  return { parameters: parameters.length, hasVarargs, slots, nesting, body };
}

function movingToCell({ slot }: LocalVariable): CompiledStatement {
  return ({ slots }) => void (slots[slot] = { value: slots[slot] as Value });
}

function block(
  scope: LexicalScope,
  statements: () => readonly CompiledStatement[],
): CompiledStatement {
  return scope.block(() => blockStatement(statements(), scope.steps));
}

function compileAll(nodes: readonly ast.Statement[], scope: LexicalScope): CompiledStatement[] {
  return nodes.map((node) => {
    scope.enter(node);
    return scope.leave(compileStatement(node, scope));
  });
}

function compileStatement(node: ast.Statement, scope: LexicalScope): CompiledStatement {
  switch (node.type) {
    case "LocalStatement":
      return compileLocalStatement(node, scope);
    case "AssignmentStatement":
      return compileAssignment(node, scope);
    case "CallStatement":
      return expressionStatement(compileCall(node.expression, scope));
    case "FunctionDeclaration":
      return compileDeclaration(node, scope);
    case "ReturnStatement":
      return returnStatement(compileResults(node.arguments, scope));
    case "BreakStatement":
      return breakStatement;
    case "DoStatement":
      return block(scope, () => compileAll(node.body, scope));
    case "IfStatement":
      return ifStatement(node.clauses.map((clause) => compileClause(clause, scope)));
    case "WhileStatement":
    case "RepeatStatement":
      return endlessLoop(block(scope, () => compileIteration(node, scope)));
    case "ForNumericStatement":
    case "ForGenericStatement":
      return compileFor(node, scope);
    default:
      return scope.reject(node, "Lua 5.1 has no goto");
  }
}

function compileDeclaration(node: ast.FunctionDeclaration, scope: LexicalScope): CompiledStatement {
  const name = must(node.identifier ?? undefined);
  const assignment = { variables: [name], init: [node] };
  if (!node.isLocal || name.type !== "Identifier") return compileAssignment(assignment, scope);
  if (!isFixed(node, name, scope)) {
    return declaring(scope.declare(name.name, name), compileSingleValue(node, scope));
  }
  const fixed: UpvalueCell = { value: undefined };
  scope.declare(name.name, name, fixed);
  fixed.value = new Closure(compilePrototype(node, new LexicalScope(scope.unit, scope)), []);
  return noopStatement;
}

/**
 * Returns whether a local function can be created once and shared by all runs. This helps job queue
 * scripts, which define dozens of functions and call few. Sharing is unobservable if the function
 * is only ever called, never compared or stored.
 */
function isFixed(node: ast.FunctionDeclaration, own: ast.Identifier, scope: LexicalScope): boolean {
  const { isComplete, assigned, read, outerNames } = scope.unit.usage;
  if (!isComplete || assigned.has(own) || read.has(own)) return false;
  return must(outerNames.get(node)).every((name) => name === own.name || scope.find(name)?.fixed);
}

/**
 * Declares a local function. Its variable is created first, so that the function can call itself.
 */
function declaring(
  { slot, isCell }: LocalVariable,
  closure: CompiledExpression,
): CompiledStatement {
  if (!isCell) return (frame) => void (frame.slots[slot] = closure(frame));
  return (frame) => {
    const cell: UpvalueCell = { value: undefined };
    frame.slots[slot] = cell;
    cell.value = closure(frame);
    return undefined;
  };
}

function compileResults(
  nodes: readonly ast.Expression[],
  scope: LexicalScope,
): CompiledExpression<CallResults> {
  const [only] = nodes;
  if (only === undefined || nodes.length > 1) return compileExpressionList(nodes, scope);
  if (!isMultiValue(only, scope)) return compileSingleValue(only, scope);
  return isCall(only) ? compileCall(only, scope, true) : compileExpressionList(nodes, scope);
}

function compileClause(node: ast.IfStatement["clauses"][number], scope: LexicalScope): IfClause {
  return {
    condition:
      node.type === "ElseClause"
        ? constantExpression(true)
        : compileSingleValue(node.condition, scope),
    body: block(scope, () => compileAll(node.body, scope)),
  };
}

/** The condition of `repeat` sees the variables of the body. */
function compileIteration(
  node: ast.WhileStatement | ast.RepeatStatement,
  scope: LexicalScope,
): CompiledStatement[] {
  const { type, condition, body } = node;
  return type === "WhileStatement"
    ? [conditionalBreak(compileSingleValue(condition, scope), false), ...compileAll(body, scope)]
    : [...compileAll(body, scope), conditionalBreak(compileSingleValue(condition, scope), true)];
}

function compileFor(node: ast.ForNumericStatement | ast.ForGenericStatement, scope: LexicalScope) {
  const isNumeric = node.type === "ForNumericStatement";
  const bound = (part: ast.Expression | null) =>
    part ? compileSingleValue(part, scope) : constantExpression(1);
  const header = isNumeric
    ? fixedLengthExpressionList([node.start, node.end, node.step].map(bound))
    : compileExpressionList(node.iterators, scope);
  const names = isNumeric ? [node.variable] : node.variables;
  const site = scope.site(must(names[0]));
  return scope.block(() => {
    const variables = declareLocals(names, scope);
    const body = block(scope, () => compileAll(node.body, scope));
    return (isNumeric ? numericForStatement : genericForStatement)({
      header,
      variables,
      body,
      site,
    });
  });
}
