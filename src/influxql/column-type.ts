/** Type of a column as far as it is known; times are of type "time", unknown columns all null. */
export type ColumnType =
  | "time"
  | "float"
  | "integer"
  | "unsigned"
  | "string"
  | "boolean"
  | "tag"
  | "unknown";

export function isWholeType(type: ColumnType | undefined): type is "integer" | "unsigned" {
  return type === "integer" || type === "unsigned";
}
