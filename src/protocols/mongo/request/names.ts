/** Validates the names of databases and collections. */
import { typeNameOfValue } from "../../../bson/types.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { FieldReader } from "./fields.ts";

const DATABASE_BYTES_MAX = 63;
const NAMESPACE_BYTES_MAX = 255;
const SHOWN_MAX = 100;

/** Throws InvalidNamespace for a name that no database may have. */
export function checkDatabaseName(name: string): void {
  const bytes = Buffer.byteLength(name);
  if (bytes > 0 && bytes <= DATABASE_BYTES_MAX && !/[/\\. "$\0]/.test(name)) return;
  throw mqlError("InvalidNamespace", `Invalid namespace specified: ${name.slice(0, SHOWN_MAX)}`);
}

/** Throws InvalidNamespace for a name that no collection of the database may have. */
export function checkCollectionName(database: string, name: string): void {
  const bytes = Buffer.byteLength(name);
  const isTooLong = bytes + Buffer.byteLength(database) >= NAMESPACE_BYTES_MAX;
  const isWrong = /^\.|\.$|\0/.test(name) || (name.includes("$") && !name.startsWith("system."));
  if (bytes > 0 && !isTooLong && !isWrong) return;
  const shown = name.slice(0, SHOWN_MAX);
  if (isTooLong) {
    const text = `Fully qualified namespace is too long: ${database}.${shown}…`;
    throw mqlError("InvalidNamespace", `${text} Max: ${NAMESPACE_BYTES_MAX} bytes`);
  }
  if (shown === "") throw mqlError("InvalidNamespace", `Invalid namespace specified: ${database}.`);
  throw mqlError("InvalidNamespace", `Invalid collection name specified '${database}.${shown}'`);
}

/** Splits "database.collection" at its first dot, and validates both names. */
export function splitNamespace(text: string): readonly [database: string, collection: string] {
  const dot = text.indexOf(".");
  const database = dot < 0 ? text : text.slice(0, dot);
  const collection = dot < 0 ? "" : text.slice(dot + 1);
  checkDatabaseName(database);
  checkCollectionName(database, collection);
  return [database, collection];
}

/** Returns the validated collection name from the command's first field. */
export function requireCollectionName(
  args: FieldReader & { readonly name: string; readonly database: string },
): string {
  const name = args.value(args.name);
  if (typeof name !== "string") {
    const type = typeNameOfValue(name);
    throw mqlError("InvalidNamespace", `collection name has invalid type ${type}`);
  }
  checkCollectionName(args.database, name);
  return name;
}
