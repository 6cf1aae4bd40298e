/** Describes why a target rejected the results of a continuous query, and suggests a fix. */
import type { IntoTarget } from "../../../influxql/ast.ts";
import { printStatement } from "../../../influxql/print-statement.ts";
import { fieldTypeNames } from "../../../models/series/columns/field-type.ts";

export interface IntoWriteRejection {
  readonly message: string;
  /** Whether the same results may be accepted later. */
  readonly canPass: boolean;
}

/** Classifies the error message of a write, and appends a hint if there is one. */
export function parseIntoWriteRejection(
  message: string,
  target: IntoTarget | undefined,
): IntoWriteRejection {
  const canPass = !message.startsWith("partial write: points beyond retention policy");
  return { message: message + helpFor(message, target), canPass };
}

/**
 * Returns a hint with the statement that resolves a field type conflict, or "" for other errors.
 */
function helpFor(message: string, target: IntoTarget | undefined): string {
  const conflict = /field type conflict: input field "(.*)" on measurement "(.*)" is type (\w+),/s;
  const [, field, name, named] = conflict.exec(message) ?? [];
  if (field === undefined || name === undefined || target === undefined) return "";
  const type = fieldTypeNames.find((each) => each === named);
  if (type === undefined) return "";
  const change = { kind: "set type", field, type } as const;
  const { database } = target;
  return `; to store it: ${printStatement({ kind: "alter measurement", database, name, change })}`;
}
