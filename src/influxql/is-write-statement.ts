/** Distinguishes statements that modify the database from read-only statements. */
import type { Statement } from "./ast.ts";

export function isWriteStatement(statement: Statement): boolean {
  if (statement.kind === "select") return statement.into !== undefined;
  return statement.kind !== "explain" && !statement.kind.startsWith("show ");
}
