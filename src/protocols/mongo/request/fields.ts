/**
 * Arguments of a command, or the fields of a document among them, with the types that are expected.
 * What is null counts as missing, as in MongoDB.
 */
import { toDouble } from "../../../bson/arithmetic.ts";
import { isArray, isDocument, isNumeric, typeName } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { CronosError } from "../../../base/errors.ts";
import { mqlError } from "../../../mql/mql-error.ts";

export class Fields {
  /** What they belong to, for errors: "find", "update.updates". */
  readonly owner: string;
  readonly #read: (name: string) => BsonValue | undefined;

  constructor(owner: string, read: (name: string) => BsonValue | undefined) {
    this.owner = owner;
    this.#read = read;
  }

  static of(owner: string, document: BsonDocument): Fields {
    return new Fields(owner, (name) => document.get(name));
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

  /** Numbers are accepted, too, as MongoDB does. */
  flag(name: string): boolean | undefined {
    const value = this.value(name);
    if (value === undefined || typeof value === "boolean") return value;
    const number = numberOf(value);
    if (number !== undefined) return number !== 0;
    throw this.#mismatch(name, "[bool, long, int, decimal, double]");
  }

  /** A whole number; fractions are cut off. */
  number(name: string): number | undefined {
    const value = this.value(name);
    if (value === undefined) return undefined;
    const number = numberOf(value);
    if (number === undefined || Number.isNaN(number)) {
      throw this.#mismatch(name, "[long, int, decimal, double]");
    }
    const most = Number.MAX_SAFE_INTEGER;
    return Math.max(-most, Math.min(Math.trunc(number), most));
  }

  /** A whole number that is not negative. */
  count(name: string): number | undefined {
    const number = this.number(name);
    if (number === undefined || number >= 0) return number;
    const text = `BSON field '${name}' value must be >= 0, actual value '${number}'`;
    throw mqlError(51024, text);
  }

  /** What an index is called, or its key. */
  hint(name = "hint"): string | BsonDocument | undefined {
    const value = this.value(name);
    if (value === undefined || typeof value === "string" || isDocument(value)) return value;
    throw this.#mismatch(name, "[string, object]");
  }

  /** Throws if there is none. */
  neededDocument(name: string): BsonDocument {
    return this.document(name) ?? this.missing(name);
  }

  missing(name: string): never {
    throw mqlError(40414, `BSON field '${this.owner}.${name}' is missing but a required field`);
  }

  /** Throws for a field that is not one of these. */
  checkName(name: string, allowed: readonly string[]): void {
    if (allowed.includes(name)) return;
    throw mqlError(40415, `BSON field '${this.owner}.${name}' is an unknown field.`);
  }

  /** `expected` is a type, or several in brackets. */
  #mismatch(name: string, expected: string): CronosError {
    const type = typeName(this.#read(name));
    const field = `${this.owner}.${name}`;
    const types = `expected type${expected.startsWith("[") ? "s" : ""} '${expected}'`;
    const text = `BSON field '${field}' is the wrong type '${type}', ${types}`;
    return mqlError("TypeMismatch", text);
  }
}

/** A number of any type as JavaScript has it; undefined: it is none. */
export function numberOf(value: BsonValue | undefined): number | undefined {
  return isNumeric(value) ? toDouble(value) : undefined;
}
