/** Type of a column as far as it is known; times are of type "time", unknown columns all null. */
export type ColumnType = "time" | "float" | "integer" | "string" | "boolean" | "tag" | "unknown";
