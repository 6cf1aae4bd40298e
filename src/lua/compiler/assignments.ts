/** Compiles assignments and declarations of local variables. */
import type * as ast from "luaparse";
import { createFieldAssigner } from "../runtime/operators.ts";
import type { UpvalueCell } from "../runtime/values.ts";
import { noopStatement, assignVariables } from "./control.ts";
import type { CompiledStatement, VariableSetter } from "./control.ts";
import {
  compileTableKey,
  compileExpressionList,
  compileSingleValue,
  constantExpression,
  resolveConstantValue,
} from "./expressions.ts";
import type { CompiledExpression, LocalVariable, LexicalScope } from "./scope.ts";

type Assignment = Pick<ast.AssignmentStatement, "variables" | "init">;

interface FieldTarget {
  readonly base: CompiledExpression;
  readonly key: CompiledExpression;
  readonly assign: ReturnType<typeof createFieldAssigner>;
}

/**
 * Returns a function that initializes a local. Each run creates a new cell, so earlier closures
 * keep theirs.
 */
export function createLocalInitializer({ slot, isCell }: LocalVariable): VariableSetter {
  if (isCell) return (frame, value) => void (frame.slots[slot] = { value });
  return (frame, value) => void (frame.slots[slot] = value);
}

export function declareLocals(
  names: readonly ast.Identifier[],
  scope: LexicalScope,
): VariableSetter[] {
  return names.map((node) => createLocalInitializer(scope.declare(node.name, node)));
}

export function compileLocalStatement(
  { variables, init }: Pick<ast.LocalStatement, "variables" | "init">,
  scope: LexicalScope,
): CompiledStatement {
  if (variables.length === 1 && init.length === 1) {
    return compileOneLocal(variables[0] as ast.Identifier, init[0] as ast.Expression, scope);
  }
  const values = compileExpressionList(init, scope);
  const stores = declareLocals(variables, scope);
  return (frame) => void assignVariables(frame, stores, values(frame));
}

function compileOneLocal(
  node: ast.Identifier,
  init: ast.Expression,
  scope: LexicalScope,
): CompiledStatement {
  const { isComplete, assigned } = scope.unit.usage;
  const known = isComplete && !assigned.has(node) ? resolveConstantValue(init, scope) : undefined;
  if (known !== undefined) {
    scope.declare(node.name, node, { value: known });
    return noopStatement;
  }
  const value = compileSingleValue(init, scope);
  const { slot, isCell } = scope.declare(node.name, node);
  if (isCell) return (frame) => void (frame.slots[slot] = { value: value(frame) });
  return (frame) => void (frame.slots[slot] = value(frame));
}

export function compileAssignment(
  { variables, init }: Assignment,
  scope: LexicalScope,
): CompiledStatement {
  const targets: (VariableSetter | FieldTarget)[] = [];
  for (const variable of variables) {
    targets.push(compileTarget(variable, scope, init.at(-1) ?? variable));
  }
  if (targets.length === 1 && init.length === 1) {
    const target = targets[0] as VariableSetter | FieldTarget;
    const value = compileSingleValue(init[0] as ast.Expression, scope);
    if (typeof target === "function") return (frame) => void target(frame, value(frame));
    const { base, key, assign } = target;
    return (frame) => void assign(base(frame), key(frame), value(frame));
  }
  const list = compileExpressionList(init, scope);
  return (frame) => {
    // Evaluate all target tables and keys before assigning, so that in `i, t[i] = 1, 2` the key is
    // the old i.
    const stores = targets.map((target): VariableSetter => {
      if (typeof target === "function") return target;
      const base = target.base(frame);
      const key = target.key(frame);
      return (_frame, value) => target.assign(base, key, value);
    });
    const values = list(frame);
    for (let at = stores.length - 1; at >= 0; at--)
      (stores[at] as VariableSetter)(frame, values[at]);
    return undefined;
  };
}

/**
 * Compiles the target of an assignment. As in Lua, its errors name the line on which the `last`
 * value ends.
 */
function compileTarget(
  node: Assignment["variables"][number],
  scope: LexicalScope,
  last: ast.Node,
): VariableSetter | FieldTarget {
  scope.steps++;
  if (node.type !== "Identifier") {
    const assign = createFieldAssigner(scope.site(last, node.base));
    return {
      base: compileSingleValue(node.base, scope),
      key: compileTableKey(node, scope),
      assign,
    };
  }
  scope.note(node.name, "assigned");
  const variable = scope.resolve(node.name);
  if (variable === undefined) {
    const assign = createFieldAssigner(scope.site(last));
    return {
      base: constantExpression(scope.unit.globals),
      key: constantExpression(node.name),
      assign,
    };
  }
  if (typeof variable === "number") {
    const at = variable;
    return (frame, value) => void ((frame.upvalues[at] as UpvalueCell).value = value);
  }
  if (!variable.isCell) return createLocalInitializer(variable);
  const { slot } = variable;
  return (frame, value) => void ((frame.slots[slot] as UpvalueCell).value = value);
}
