/**
 * Gives type-checked access to the arguments of a command, or to the fields of a document within
 * them. A null value counts as missing, as in MongoDB.
 */
import { toDouble } from "../../../bson/arithmetic.ts";
import { isArray, isDocument, isNumeric, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { CronosError } from "../../../base/errors.ts";
import { mqlError } from "../../../mql/mql-error.ts";

export class FieldReader {
  /** The path that error messages put before field names, such as "find" or "update.updates". */
  readonly owner: string;
  readonly #read: (name: string) => BsonValue | undefined;

  constructor(owner: string, read: (name: string) => BsonValue | undefined) {
    this.owner = owner;
    this.#read = read;
  }

  static of(owner: string, document: BsonDocument): FieldReader {
    return new FieldReader(owner, (name) => document.get(name));
  }

  value(name: string): BsonValue | undefined {
    return this.#read(name) ?? undefined;
  }

  document(name: string): BsonDocument | undefined {
    const value = this.value(name);
    if (value === undefined || isDocument(value)) return value;
    throw this.#mismatch(name, "object");
  }

  array(name: string): BsonArray | undefined {
    const value = this.value(name);
    if (value === undefined || isArray(value)) return value;
    throw this.#mismatch(name, "array");
  }

  text(name: string): string | undefined {
    const value = this.value(name);
    if (value === undefined || typeof value === "string") return value;
    throw this.#mismatch(name, "string");
  }

  /** Returns a boolean field. As in MongoDB, a number is accepted too. */
  flag(name: string): boolean | undefined {
    const value = this.value(name);
    if (value === undefined || typeof value === "boolean") return value;
    const number = bsonToNumber(value);
    if (number !== undefined) return number !== 0;
    throw this.#mismatch(name, "[bool, long, int, decimal, double]");
  }

  /** Returns a numeric field, truncated to a safe integer. */
  number(name: string): number | undefined {
    const value = this.value(name);
    if (value === undefined) return undefined;
    const number = bsonToNumber(value);
    if (number === undefined || Number.isNaN(number)) {
      throw this.#mismatch(name, "[long, int, decimal, double]");
    }
    const most = Number.MAX_SAFE_INTEGER;
    return Math.max(-most, Math.min(Math.trunc(number), most));
  }

  /** Returns a numeric field that must not be negative, truncated to an integer. */
  count(name: string): number | undefined {
    const number = this.number(name);
    if (number === undefined || number >= 0) return number;
    const text = `BSON field '${name}' value must be >= 0, actual value '${number}'`;
    throw mqlError(51024, text);
  }

  /** Returns an index hint, which is an index's name or key pattern. */
  hint(name = "hint"): string | BsonDocument | undefined {
    const value = this.value(name);
    if (value === undefined || typeof value === "string" || isDocument(value)) return value;
    throw this.#mismatch(name, "[string, object]");
  }

  /** Returns a document field, or throws if it is missing. */
  requiredDocument(name: string): BsonDocument {
    return this.document(name) ?? this.missing(name);
  }

  missing(name: string): never {
    throw mqlError(40414, `BSON field '${this.owner}.${name}' is missing but a required field`);
  }

  /** Throws MongoDB's unknown-field error if `name` is not in `allowed`. */
  checkName(name: string, allowed: readonly string[]): void {
    if (allowed.includes(name)) return;
    throw mqlError(40415, `BSON field '${this.owner}.${name}' is an unknown field.`);
  }

  /** Returns a TypeMismatch error. `expected` is one type name, or a list in brackets. */
  #mismatch(name: string, expected: string): CronosError {
    const type = typeNameOfValue(this.#read(name));
    const field = `${this.owner}.${name}`;
    const types = `expected type${expected.startsWith("[") ? "s" : ""} '${expected}'`;
    const text = `BSON field '${field}' is the wrong type '${type}', ${types}`;
    return mqlError("TypeMismatch", text);
  }
}

/** Converts any BSON number to a JavaScript number. Returns undefined for other values. */
export function bsonToNumber(value: BsonValue | undefined): number | undefined {
  return isNumeric(value) ? toDouble(value) : undefined;
}
