/**
 * Gives typed access to the fields of a document request, whether they come from the URL or from
 * the body. Values are extended JSON. Errors name the field: "Invalid body.limit -1: expected …".
 */
import type { CronosError } from "../../../base/errors.ts";
import { invalidFieldError, describeValidNames } from "../../../base/invalid-argument.ts";
import { decodeUserText } from "../../../base/plain-text.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import {
  parseExtendedJson,
  printExtendedValue,
  parseExtendedDocumentInSteps,
} from "../../../bson/extended-json.ts";
import { Double, isArray, isDocument } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";

/** The maximum of an integer field. Larger numbers cannot be represented exactly. */
const COUNT_MAX = Number.MAX_SAFE_INTEGER;

/** Example values for error messages. Fields that are not listed use an example filter. */
const examples: Readonly<Record<string, string>> = {
  sort: '{"age": -1}',
  projection: '{"name": 1}',
  key: '{"age": 1}',
  collation: '{"locale": "en"}',
  update: '{"$set": {"age": 5}}',
  pipeline: '[{"$match": {"age": 5}}]',
  arrayFilters: '[{"item.age": 5}]',
};

export class RequestFieldReader {
  readonly #location: string;
  readonly #fields: ReadonlyMap<string, BsonValue>;

  constructor(location: string, fields: ReadonlyMap<string, BsonValue>) {
    this.#location = location;
    this.#fields = fields;
  }

  /**
   * Reads the query parameters of a URL. A parameter named in `json` is parsed as extended JSON if
   * it starts with a brace or bracket.
   */
  static fromQuery(query: object, json: ReadonlySet<string>): RequestFieldReader {
    const fields = new Map<string, BsonValue>();
    for (const [name, value] of Object.entries(query) as [string, BsonValue][]) {
      const isJson = json.has(name) && typeof value === "string" && /^\s*[{[]/.test(value);
      const what = `query.${name}`;
      fields.set(name, isJson ? parseExtendedJson(value, { what, isQuery: true }) : value);
    }
    return new RequestFieldReader("query", fields);
  }

  /** Parses a body, and rejects fields that are not in `known`. An empty body has no fields. */
  static fromBody(body: Buffer, known: readonly string[]): RequestFieldReader {
    return finishSteps(RequestFieldReader.fromBodyInSteps(body, known));
  }

  static *fromBodyInSteps(body: Buffer, known: readonly string[]): Steps<RequestFieldReader> {
    if (body.length === 0) return new RequestFieldReader("body", new Map());
    const text = decodeUserText(body, "Body");
    const fields = yield* parseExtendedDocumentInSteps(text, { what: "Body", isQuery: true });
    for (const name of fields.keys()) {
      if (!known.includes(name))
        throw invalidFieldError(`body.${name}`, undefined, describeValidNames(name, known));
    }
    return new RequestFieldReader("body", fields);
  }

  has(name: string): boolean {
    return this.#fields.has(name);
  }

  value(name: string): BsonValue | undefined {
    return this.#fields.get(name);
  }

  document(name: string): BsonDocument | undefined {
    const value = this.value(name);
    if (value === undefined || isDocument(value)) return value;
    throw this.#refusal(name, `a JSON object such as ${examples[name] ?? '{"age": 5}'}`);
  }

  array(name: string): BsonArray | undefined {
    const value = this.value(name);
    if (value === undefined || isArray(value)) return value;
    const example = examples[name];
    throw this.#refusal(name, `a JSON array${example === undefined ? "" : ` such as ${example}`}`);
  }

  text(name: string): string | undefined {
    const value = this.value(name);
    if (value === undefined || typeof value === "string") return value;
    throw this.#refusal(name, "a string");
  }

  flag(name: string): boolean | undefined {
    const value = this.value(name);
    if (value === undefined || typeof value === "boolean") return value;
    throw this.#refusal(name, "true or false");
  }

  /** Returns a field that must be an integer of at least `min`. */
  count(name: string, min = 0): number | undefined {
    const value = this.value(name);
    if (value === undefined) return undefined;
    const number = value instanceof Double ? value.value : Number(value);
    const isNumber = ["number", "bigint"].includes(typeof value) || value instanceof Double;
    if (isNumber && Number.isInteger(number) && number >= min && number <= COUNT_MAX) return number;
    throw this.#refusal(name, `a whole number, ${min} or more`);
  }

  /** Returns `value`, or throws INVALID_ARGUMENT if the required field is missing. */
  required<T>(name: string, value: T | undefined): T {
    if (value !== undefined) return value;
    throw invalidFieldError(`${this.#location}.${name}`, undefined, "a value, it is required");
  }

  #refusal(name: string, expected: string): CronosError {
    return invalidFieldError(
      `${this.#location}.${name}`,
      toDisplayValue(this.value(name)),
      expected,
    );
  }
}

/** Converts a value back to JSON for an error message. */
function toDisplayValue(value: BsonValue | undefined): unknown {
  if (value === undefined || typeof value === "string") return value;
  return JSON.parse(printExtendedValue(value)) as unknown;
}
