/** Reads and validates the arguments of stages that have a fixed set of options. */
import { isArray, isDocument, typeNameOfValue } from "../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";

/**
 * `path` names the options document in error messages. It is the stage name, optionally followed by
 * a field.
 */
export class StageOptionReader {
  readonly #path: string;
  readonly #given: BsonDocument;

  constructor(path: string, given: BsonDocument, names: readonly string[]) {
    this.#path = path;
    this.#given = given;
    for (const name of given.keys()) {
      if (!names.includes(name)) {
        throw mqlError(40415, `BSON field '${path}.${name}' is an unknown field.`);
      }
    }
  }

  get(name: string): BsonValue | undefined {
    return this.#given.get(name);
  }

  required(name: string): BsonValue {
    const value = this.#given.get(name);
    if (value !== undefined) return value;
    throw mqlError(40414, `BSON field '${this.#path}.${name}' is missing but a required field`);
  }

  text(name: string): string {
    const value = this.required(name);
    if (typeof value === "string") return value;
    throw this.#wrongType(name, value, "string");
  }

  document(name: string): BsonDocument {
    const value = this.required(name);
    if (isDocument(value)) return value;
    throw this.#wrongType(name, value, "object");
  }

  /** Returns an option that is an array of strings, or undefined if it is absent. */
  texts(name: string): readonly string[] | undefined {
    const value: BsonValue | undefined = this.#given.get(name);
    if (value === undefined) return undefined;
    if (!isArray(value)) throw this.#wrongType(name, value, "array");
    return this.#textsOf(name, value);
  }

  #textsOf(name: string, values: BsonArray): readonly string[] {
    return values.map((each, at) => {
      if (typeof each === "string") return each;
      throw this.#wrongType(`${name}.${at}`, each, "string");
    });
  }

  #wrongType(name: string, value: BsonValue, expected: string): Error {
    const text = `BSON field '${this.#path}.${name}' is the wrong type '${typeNameOfValue(value)}'`;
    return mqlError("TypeMismatch", `${text}, expected type '${expected}'`);
  }
}
