/** Validates the collection names in stage arguments. */
import { isDocument, typeNameOfValue } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import type { CollectionName } from "./pipeline.ts";

const NAMESPACE_BYTES_MAX = 255;

/** Throws InvalidNamespace for a name that no collection can have. */
export function checkStageCollectionName(
  { database = "", collection }: CollectionName,
  stage: string,
): void {
  const isValid =
    collection !== "" &&
    !collection.startsWith(".") &&
    !/[\0$]/.test(collection) &&
    !/[\0/\\. "$]/.test(database) &&
    Buffer.byteLength(`${database}.${collection}`) <= NAMESPACE_BYTES_MAX;
  if (isValid) return;
  const name = database === "" ? collection : `${database}.${collection}`;
  throw mqlError("InvalidNamespace", `invalid ${stage} namespace: ${name}`);
}

/** Parses a namespace of the form {db, coll}. */
export function parseNamespaceDocument(value: BsonValue, field: string): Partial<CollectionName> {
  if (!isDocument(value)) return {};
  let result: Partial<CollectionName> = {};
  for (const [name, each] of value) {
    if (name !== "db" && name !== "coll") {
      throw mqlError(40415, `BSON field '${field}.${name}' is an unknown field.`);
    }
    if (typeof each !== "string") {
      const text = `BSON field '${field}.${name}' is the wrong type '${typeNameOfValue(each)}'`;
      throw mqlError("TypeMismatch", `${text}, expected type 'string'`);
    }
    result = { ...result, [name === "db" ? "database" : "collection"]: each };
  }
  return result;
}
