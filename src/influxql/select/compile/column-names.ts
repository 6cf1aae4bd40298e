/** Names the columns of a result. Duplicate names get the suffixes `_1`, `_2` and so on. */
import type { Expression, Field } from "../../ast.ts";
import { childExpressions } from "../../walk.ts";

/** Returns the name of a selected column: its alias, or a name derived from its expression. */
export function selectedColumnName(field: Field): string {
  return field.alias === "" ? expressionName(field.expression) : field.alias;
}

function expressionName(expression: Expression): string {
  switch (expression.kind) {
    case "reference":
    case "call":
    case "distinct":
      return expression.name;
    case "parens":
      return expressionName(expression.inner);
    case "binary":
      return namesInside(expression).join("_");
    default:
      return "";
  }
}

function namesInside(expression: Expression): string[] {
  if (expression.kind === "reference" || expression.kind === "call") return [expression.name];
  return childExpressions(expression).flatMap(namesInside);
}

/**
 * Returns the names of all columns. Aliases are kept as they are, and other names are made unique.
 */
export function columnNames(fields: readonly Field[]): string[] {
  const used = new Map<string, number>();
  for (const { alias } of fields) if (alias !== "") used.set(alias, 1);
  return fields.map((field) => {
    if (field.alias !== "") return field.alias;
    const name = selectedColumnName(field);
    const free = freeName(name, used);
    used.set(free, (used.get(free) ?? 0) + 1);
    return free;
  });
}

function freeName(name: string, used: Map<string, number>): string {
  const count = used.get(name);
  if (count === undefined) return name;
  for (let number = count; ; number++) {
    const candidate = `${name}_${number}`;
    if (used.has(candidate)) continue;
    used.set(name, number + 1);
    return candidate;
  }
}
