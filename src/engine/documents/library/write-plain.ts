/**
 * Encodes plain JavaScript values directly into a BSON request. The request is one document, with a
 * field for each argument of the call:
 *
 *   encodeArgumentsAsBson("bucket.find()", { filter: { total: { $gt: 10 } }, limit: 5 })
 *
 * Undefined fields are omitted from documents and updates. In a condition they are an error,
 * because omitting them would match more documents than intended, possibly all.
 */
import { isInt64 } from "../../../base/bigints.ts";
import { invalidArgumentError } from "../../../base/invalid-argument.ts";
import { CronosError } from "../../../base/errors.ts";
import { BSON_DEPTH_MAX } from "../../../bson/read.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { BsonWriter } from "../../../bson/write.ts";
import { bsonValueOfObject, notBsonValue, builtInTagOf } from "./known-values.ts";

/** The arguments and argument fields that contain conditions. */
const conditions: ReadonlySet<string> = new Set([
  "filter",
  "pipeline",
  "options.arrayFilters",
  "update.$pull",
]);

/**
 * The reusable writer. It is undefined while in use, because a document's getter may call the
 * database again.
 */
let idleWriter: ArgumentsWriter | undefined;

/** Encodes the arguments as BSON. `call` is the name of the call in error messages. */
export function encodeArgumentsAsBson(call: string, args: object): Buffer {
  const writer = idleWriter ?? new ArgumentsWriter();
  idleWriter = undefined;
  try {
    return writer.write(call, args);
  } finally {
    idleWriter = writer;
  }
}

class ArgumentsWriter {
  readonly #writer = new BsonWriter();
  /** The stack of documents and arrays that are being written. `#names` has their field names. */
  readonly #open: object[] = [];
  readonly #names: string[] = [];
  #call = "";
  #isCondition = false;

  write(call: string, args: object): Buffer {
    this.#call = call;
    this.#isCondition = false;
    this.#open.length = 0;
    this.#names.length = 0;
    try {
      this.#open.push(args);
      this.#fields(args);
      return this.#writer.finish();
    } catch (error) {
      this.#writer.reset();
      throw error;
    }
  }

  #fields(document: object): void {
    for (const name of Object.keys(document)) {
      this.#field(name, (document as Readonly<Record<string, unknown>>)[name]);
    }
  }

  #field(name: string, value: unknown): void {
    if (name.includes("\0")) throw this.#refusal(name, name, "a name without the character 0");
    if (value !== undefined) this.#value(name, value);
    else if (this.#isCondition) throw this.#refusal(name, value, "a value, or no such field");
  }

  #value(name: string, value: unknown): void {
    switch (typeof value) {
      case "string":
      case "number":
      case "boolean":
        this.#writer.field(name, value);
        return;
      case "bigint":
        if (!isInt64(value)) {
          throw this.#refusal(name, value, "an integer of 64 bits");
        }
        this.#writer.field(name, value);
        return;
      case "object":
        if (value === null) this.#writer.field(name, null);
        else this.#object(name, value);
        return;
      default:
        throw this.#refusal(name, value, storable);
    }
  }

  #object(name: string, value: object): void {
    const prototype: unknown = Object.getPrototypeOf(value);
    if (prototype === Object.prototype || prototype === null) this.#nested(name, value, "Object");
    else if (Array.isArray(value)) this.#nested(name, value, "Array");
    else this.#special(name, value);
  }

  #special(name: string, value: object): void {
    const known = bsonValueOfObject(value);
    if (known === value) this.#writer.field(name, known as BsonValue);
    else if (known === notBsonValue) this.#nested(name, value, builtInTagOf(value));
    else if (known === undefined) throw this.#badObject(name, value);
    else if (isBson(known)) this.#writer.field(name, known);
    else this.#value(name, known);
  }

  #nested(name: string, value: object, tag: string): void {
    if (this.#open.includes(value)) {
      throw this.#refusal(name, undefined, "a value that does not contain itself");
    }
    if (this.#open.length > BSON_DEPTH_MAX) {
      throw this.#refusal(name, undefined, `at most ${BSON_DEPTH_MAX} levels`);
    }
    const wasCondition = this.#isCondition;
    this.#isCondition ||= this.#beginsCondition(name);
    this.#open.push(value);
    this.#names.push(name);
    if (tag === "Array") this.#array(name, value as readonly unknown[]);
    else this.#document(name, value, tag);
    this.#names.pop();
    this.#open.pop();
    this.#isCondition = wasCondition;
  }

  #document(name: string, value: object, tag: string): void {
    this.#writer.beginDocument(name);
    if (tag === "Object") this.#fields(value);
    else if (tag === "Map") this.#entries(value as ReadonlyMap<unknown, unknown>);
    else throw this.#badObject(undefined, value);
    this.#writer.end();
  }

  /** Writes a Map as a document. Unlike an object, a Map keeps the order of numeric field names. */
  #entries(map: ReadonlyMap<unknown, unknown>): void {
    for (const [name, value] of map) {
      if (typeof name !== "string") throw this.#refusal(undefined, name, "a Map with text as keys");
      this.#field(name, value);
    }
  }

  /**
   * Writes an array. An undefined element becomes null, so that later elements keep their
   * positions.
   */
  #array(name: string, array: readonly unknown[]): void {
    this.#writer.beginArray(name);
    for (let at = 0; at < array.length; at++) {
      const value = array[at];
      // Converting the index to a string would take longer than writing a number.
      if (typeof value === "number" || typeof value === "string") this.#writer.item(at, value);
      else if (value !== undefined) this.#value(String(at), value);
      else if (this.#isCondition) throw this.#refusal(String(at), value, "a value");
      else this.#writer.field(String(at), null);
    }
    this.#writer.end();
  }

  #beginsCondition(name: string): boolean {
    const { length } = this.#names;
    if (length > 1) return false;
    return conditions.has(length === 0 ? name : `${this.#names[0]}.${name}`);
  }

  /**
   * Returns an error for a field of the current document, or for the document itself if `name` is
   * undefined.
   */
  #refusal(name: string | undefined, value: unknown, expected: string): CronosError {
    return invalidArgumentError(this.#pathOf(name), value, expected);
  }

  /**
   * Returns an error that names the object's class, because its JSON form would be uninformative.
   */
  #badObject(name: string | undefined, value: object): CronosError {
    const fieldPath = this.#pathOf(name);
    const kind = builtInTagOf(value) === "Date" ? "an invalid Date" : `a ${builtInTagOf(value)}`;
    return new CronosError(
      "INVALID_ARGUMENT",
      `Invalid ${fieldPath} (${kind}): expected ${storable}`,
      {
        details: { field: fieldPath, value, expected: storable },
      },
    );
  }

  #pathOf(name: string | undefined): string {
    const names = name === undefined ? this.#names : [...this.#names, name];
    const path = names.map((each, level) => {
      if (Array.isArray(this.#open[level])) return `[${each}]`;
      return level === 0 ? each : `.${each}`;
    });
    return `${this.#call} ${path.join("")}`;
  }
}

const storable = "text, a number, a date, bytes, an array or a plain object";

/**
 * Distinguishes the classes of bson/types.ts from primitives and plain objects, which need further
 * conversion.
 */
function isBson(value: unknown): value is BsonValue {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype !== Object.prototype;
}
