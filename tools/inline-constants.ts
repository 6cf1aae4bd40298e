/**
 * Finds a module's integer constants, so that the bundler can replace them with their values.
 *
 * The bundler turns each top-level `const` into a `var`. V8 then loads it and checks its type at
 * every use, which costs up to a tenth of the time of a GET.
 */
import type { Node, Program } from "oxc-parser";
import type { SourceEdit } from "./edit-source.ts";

export interface IntegerConstants {
  readonly values: ReadonlyMap<string, number>;
  /**
   * Edits that remove the declarations and keep the exports. The names are then global, so
   * esbuild's `define` option replaces them, except where an inner declaration shadows them.
   */
  readonly edits: readonly SourceEdit[];
}

const operators: Readonly<Record<string, (left: number, right: number) => number>> = {
  "+": (left, right) => left + right,
  "-": (left, right) => left - right,
  "*": (left, right) => left * right,
  "**": (left, right) => left ** right,
  "<<": (left, right) => left << right,
};

export function findIntegerConstants(program: Program): IntegerConstants {
  const values = new Map<string, number>();
  const edits: SourceEdit[] = [];
  const listed = namesInExportLists(program);
  for (const statement of program.body) {
    const isExported = statement.type === "ExportNamedDeclaration";
    const declaration = isExported ? statement.declaration : statement;
    if (declaration?.type !== "VariableDeclaration" || declaration.kind !== "const") continue;
    const [declarator, ...others] = declaration.declarations;
    if (declarator?.id.type !== "Identifier" || others.length > 0) continue;
    const { name } = declarator.id;
    const value = evaluate(declarator.init, values);
    if (value === undefined || listed.has(name)) continue;
    if (!Number.isSafeInteger(value) || Object.is(value, -0)) continue;
    values.set(name, value);
    const text = isExported ? `const ${name}_ = ${value}; export { ${name}_ as ${name} };` : "";
    edits.push({ start: statement.start, end: statement.end, text });
  }
  return { values, edits };
}

/** Returns the names in `export { … }` statements, which need their declarations. */
function namesInExportLists({ body }: Program): Set<string> {
  const specifiers = body.flatMap((statement) => {
    return statement.type === "ExportNamedDeclaration" ? statement.specifiers : [];
  });
  return new Set(specifiers.flatMap(({ local }) => ("name" in local ? local.name : [])));
}

/** Evaluates arithmetic on number literals and known constants. Anything else gives undefined. */
function evaluate(node: Node | null, known: ReadonlyMap<string, number>): number | undefined {
  if (node?.type === "Literal") return typeof node.value === "number" ? node.value : undefined;
  if (node?.type === "Identifier") return known.get(node.name);
  if (node?.type === "UnaryExpression" && node.operator === "-") {
    const value = evaluate(node.argument, known);
    return value === undefined ? undefined : -value;
  }
  if (node?.type !== "BinaryExpression") return undefined;
  const left = evaluate(node.left, known);
  const right = evaluate(node.right, known);
  if (left === undefined || right === undefined) return undefined;
  return operators[node.operator]?.(left, right);
}
