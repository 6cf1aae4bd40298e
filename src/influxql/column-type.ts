/** The type of a result column. A column of type "unknown" contains only nulls. */
export type ColumnType =
  | "time"
  | "float"
  | "integer"
  | "unsigned"
  | "string"
  | "boolean"
  | "tag"
  | "unknown";

export function isIntegerType(type: ColumnType | undefined): type is "integer" | "unsigned" {
  return type === "integer" || type === "unsigned";
}
