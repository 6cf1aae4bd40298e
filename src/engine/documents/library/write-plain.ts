/**
 * Plain JavaScript values as BSON, written straight into the bytes of a request. The request is one
 * document, with a field for each argument of the call:
 *
 *   encodeArguments("bucket.find()", { filter: { total: { $gt: 10 } }, limit: 5 })
 *
 * Fields that are undefined are left out of documents and updates. In conditions that would find
 * more than was meant, for all documents in the worst case, so there it is an error.
 */
import { isInt64 } from "../../../base/bigints.ts";
import { invalidArgument } from "../../../base/invalid-argument.ts";
import { CronosError } from "../../../base/errors.ts";
import { DEPTH_MAX } from "../../../bson/read.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { BsonWriter } from "../../../bson/write.ts";
import { knownValue, notKnown, tagOf } from "./known-values.ts";

/** Arguments, and fields of arguments, that are conditions or have some. */
const conditions: ReadonlySet<string> = new Set([
  "filter",
  "pipeline",
  "options.arrayFilters",
  "update.$pull",
]);

/** Undefined while it is used: a getter of a document may call the database, too. */
let free: ArgumentsWriter | undefined;

/** The arguments in BSON; `call` is what errors name. */
export function encodeArguments(call: string, args: object): Buffer {
  const writer = free ?? new ArgumentsWriter();
  free = undefined;
  try {
    return writer.write(call, args);
  } finally {
    free = writer;
  }
}

class ArgumentsWriter {
  readonly #writer = new BsonWriter();
  /** The documents and arrays that are being written, and the names within them. */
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
    const known = knownValue(value);
    if (known === value) this.#writer.field(name, known as BsonValue);
    else if (known === notKnown) this.#nested(name, value, tagOf(value));
    else if (known === undefined) throw this.#badObject(name, value);
    else if (isBson(known)) this.#writer.field(name, known);
    else this.#value(name, known);
  }

  #nested(name: string, value: object, tag: string): void {
    if (this.#open.includes(value)) {
      throw this.#refusal(name, undefined, "a value that does not contain itself");
    }
    if (this.#open.length > DEPTH_MAX) {
      throw this.#refusal(name, undefined, `at most ${DEPTH_MAX} levels`);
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

  /** Maps are for documents whose order matters and whose names are numbers. */
  #entries(map: ReadonlyMap<unknown, unknown>): void {
    for (const [name, value] of map) {
      if (typeof name !== "string") throw this.#refusal(undefined, name, "a Map with text as keys");
      this.#field(name, value);
    }
  }

  /** Others keep their places beside one that is undefined. */
  #array(name: string, array: readonly unknown[]): void {
    this.#writer.beginArray(name);
    for (let at = 0; at < array.length; at++) {
      const value = array[at];
      if (value !== undefined) this.#value(String(at), value);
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

  /** For a field of what is written now; undefined: for that itself. */
  #refusal(name: string | undefined, value: unknown, expected: string): CronosError {
    return invalidArgument(this.#place(name), value, expected);
  }

  /** For an object that would say nothing as JSON. */
  #badObject(name: string | undefined, value: object): CronosError {
    const place = this.#place(name);
    const kind = tagOf(value) === "Date" ? "an invalid Date" : `a ${tagOf(value)}`;
    return new CronosError("INVALID_ARGUMENT", `Invalid ${place} (${kind}): expected ${storable}`, {
      details: { field: place, value, expected: storable },
    });
  }

  #place(name: string | undefined): string {
    const names = name === undefined ? this.#names : [...this.#names, name];
    const path = names.map((each, level) => {
      if (Array.isArray(this.#open[level])) return `[${each}]`;
      return level === 0 ? each : `.${each}`;
    });
    return `${this.#call} ${path.join("")}`;
  }
}

const storable = "text, a number, a date, bytes, an array or a plain object";

/** Whether a value is an object of bson/types.ts; arrays and plain ones are to be looked at. */
function isBson(value: unknown): value is BsonValue {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype !== Object.prototype;
}
