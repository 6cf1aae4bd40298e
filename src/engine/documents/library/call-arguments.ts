/** Reads the arguments of a bucket call from a BSON document, and checks their types. */
import { invalidArgumentError } from "../../../base/invalid-argument.ts";
import { readDocument, readField } from "../../../bson/read.ts";
import { Double, isArray, isDocument } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import { formatValueForError } from "../../../mql/format-value-for-error.ts";
import type { BucketCall } from "./bucket-call-executor.ts";

const nothing: BsonDocument = new Map();

export class BucketCallArguments {
  readonly #operation: string;
  readonly #fields: BsonDocument;
  /** The prefix of field names in error messages, such as "options.". */
  readonly #pathPrefix: string;
  #options: BucketCallArguments | undefined;

  private constructor(operation: string, fields: BsonDocument, fieldPath = "") {
    this.#operation = operation;
    this.#fields = fields;
    this.#pathPrefix = fieldPath;
  }

  static read({ operation, args, timeLeftMs }: BucketCall): BucketCallArguments {
    const fields = readDocument(args);
    const given = new BucketCallArguments(operation, fields);
    if (timeLeftMs === undefined) return given;
    const options = new Map(given.options.#fields).set("maxTimeMs", timeLeftMs);
    return new BucketCallArguments(operation, new Map(fields).set("options", options));
  }

  /** Reads the option `maxTimeMs` without decoding the other arguments, which may be large. */
  static timeLimitOf({ operation, args }: BucketCall): number | undefined {
    const options = readField(args, "options");
    if (!isDocument(options)) return undefined;
    return new BucketCallArguments(operation, options, "options.").amount("maxTimeMs");
  }

  /** The fields of the optional `options` argument. */
  get options(): BucketCallArguments {
    if (this.#options === undefined) {
      const fields = this.document("options") ?? nothing;
      this.#options = new BucketCallArguments(this.#operation, fields, "options.");
    }
    return this.#options;
  }

  document(name: string): BsonDocument | undefined {
    const value = this.#fields.get(name);
    if (value === undefined || isDocument(value)) return value;
    throw this.#refusal(name, value, "a document");
  }

  array(name: string): BsonArray | undefined {
    const value = this.#fields.get(name);
    if (value === undefined || isArray(value)) return value;
    throw this.#refusal(name, value, "an array");
  }

  /** Reads a required update: operators, a replacement or a pipeline. */
  change(name: string): BsonDocument | BsonArray {
    const value = this.#fields.get(name);
    if (isDocument(value) || isArray(value)) return value;
    throw this.#refusal(name, value, "a document or an array");
  }

  text(name: string): string | undefined {
    const value = this.#fields.get(name);
    if (value === undefined || typeof value === "string") return value;
    throw this.#refusal(name, value, "text");
  }

  /** Reads a string or a document, such as the name or the key of an index. */
  textOrDocument(name: string): string | BsonDocument | undefined {
    const value = this.#fields.get(name);
    if (value === undefined || typeof value === "string" || isDocument(value)) return value;
    throw this.#refusal(name, value, "text or a document");
  }

  flag(name: string): boolean | undefined {
    const value = this.#fields.get(name);
    if (value === undefined || typeof value === "boolean") return value;
    throw this.#refusal(name, value, "true or false");
  }

  number(name: string): number | undefined {
    const value = this.#fields.get(name);
    if (value === undefined) return undefined;
    if (isNumber(value)) return value instanceof Double ? value.value : Number(value);
    throw this.#refusal(name, value, "a number");
  }

  /** Reads a non-negative integer. */
  amount(name: string): number | undefined {
    const value = this.#fields.get(name);
    if (value === undefined) return undefined;
    const number = value instanceof Double ? value.value : Number(value);
    if (isNumber(value) && Number.isSafeInteger(number) && number >= 0) return number;
    throw this.#refusal(name, value, "an integer, 0 or more");
  }

  #refusal(name: string, value: BsonValue | undefined, expected: string): Error {
    const shown = value === undefined ? undefined : formatValueForError(value);
    const fieldPath = `bucket.${this.#operation}() ${this.#pathPrefix}${name}`;
    return invalidArgumentError(fieldPath, shown, expected);
  }
}

function isNumber(value: BsonValue): boolean {
  return typeof value === "number" || typeof value === "bigint" || value instanceof Double;
}
