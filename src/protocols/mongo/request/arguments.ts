/**
 * Gives access to the arguments of a command. They are decoded on demand, and documents to be
 * stored are passed on as raw bytes.
 */
import { ElementCursor, readValue } from "../../../bson/read.ts";
import type { RawValue } from "../../../bson/read.ts";
import { bsonTypes, typeNameOfCode } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { RequestMessage } from "../wire/message.ts";
import { FieldReader } from "./fields.ts";

/**
 * Arguments of at least this size are cached after decoding, because both the permission check and
 * the command read them.
 */
const LARGE_BYTES = 4096;

/** The generic arguments, which every command accepts. */
const genericArguments: ReadonlySet<string> = new Set([
  "$db",
  "$readPreference",
  "$clusterTime",
  "$client",
  "$queryOptions",
  "$audit",
  "lsid",
  "txnNumber",
  "startTransaction",
  "autocommit",
  "readConcern",
  "writeConcern",
  "maxTimeMS",
  "comment",
  "apiVersion",
  "apiStrict",
  "apiDeprecationErrors",
  "rawData",
]);

export class CommandArguments extends FieldReader {
  /** The command's name, as the client spelled it. */
  readonly name: string;
  /** The command's database, which is a namespace of the engine. */
  readonly database: string;
  readonly #fields: ReadonlyMap<string, RawValue>;
  readonly #sequences: RequestMessage["sequences"];
  readonly #bodyBytes: number;

  constructor({
    body,
    sequences,
    database,
  }: Pick<RequestMessage, "body" | "sequences" | "database">) {
    const fields = new Map<string, RawValue>();
    const elements = new ElementCursor(body);
    while (elements.next()) fields.set(elements.name, elements.toRawValue());
    const [name = ""] = fields.keys();
    let large: Map<string, BsonValue> | undefined;
    super(name, (field) => {
      const found = fields.get(field);
      if (found === undefined) return undefined;
      if (found.end - found.at < LARGE_BYTES) return readValue(found);
      large ??= new Map();
      if (!large.has(field)) large.set(field, readValue(found));
      return large.get(field);
    });
    this.name = name;
    this.#fields = fields;
    this.#sequences = sequences;
    this.#bodyBytes = body.length;
    for (const sequence of sequences.keys()) {
      if (!fields.has(sequence)) continue;
      throw mqlError("FailedToParse", `Argument ${sequence} is given twice`);
    }
    this.database = this.text("$db") ?? database ?? this.missing("$db");
  }

  /** Returns the arguments of a nested command, such as the command given to explain. */
  static nested(command: BsonDocument, database: string): CommandArguments {
    return new CommandArguments({ body: encodeDocument(command), sequences: new Map(), database });
  }

  /** The command's body as a document, without its document sequences. */
  get all(): BsonDocument {
    return new Map([...this.#fields].map(([name, value]) => [name, readValue(value)]));
  }

  /** The command-specific arguments, without the command's name and the generic arguments. */
  get specific(): BsonDocument {
    return new Map(
      [...this.all].filter(([name]) => name !== this.name && !genericArguments.has(name)),
    );
  }

  /** The total size of the body and the document sequences. */
  get bytes(): number {
    let bytes = this.#bodyBytes;
    for (const documents of this.#sequences.values()) {
      for (const document of documents) bytes += document.length;
    }
    return bytes;
  }

  /** Returns whether an argument is present, even if it is null. */
  has(name: string): boolean {
    return this.#fields.has(name) || this.#sequences.has(name);
  }

  /** Throws if an argument is neither generic nor in `allowed`. */
  checkArguments(allowed: readonly string[]): void {
    for (const name of this.#fields.keys()) {
      if (name !== this.name && !genericArguments.has(name)) this.checkName(name, allowed);
    }
    for (const name of this.#sequences.keys()) this.checkName(name, allowed);
  }

  /** Returns the raw documents of an array argument, from the body or from a document sequence. */
  documents(name: string): readonly Buffer[] {
    const sequence = this.#sequences.get(name);
    if (sequence !== undefined) return sequence;
    const field = this.#fields.get(name);
    if (field === undefined) return this.missing(name);
    if (field.type !== bsonTypes.array) throw this.#wrongType(name, field.type, "array");
    const documents: Buffer[] = [];
    const elements = new ElementCursor(field.bytes, field.at);
    while (elements.next()) {
      const { type, bytes, at, end } = elements;
      if (type !== bsonTypes.document) {
        throw this.#wrongType(`${name}.${documents.length}`, type, "object");
      }
      documents.push(bytes.subarray(at, end));
    }
    return documents;
  }

  #wrongType(name: string, type: number, expected: string): Error {
    const field = `${this.owner}.${name}`;
    const found = typeNameOfCode(type);
    const text = `BSON field '${field}' is the wrong type '${found}', expected type '${expected}'`;
    return mqlError("TypeMismatch", text);
  }
}

/** Returns the collection that a command names, if any, without validating the name. */
export function targetCollectionName(args: CommandArguments): string | undefined {
  const named = args.value(args.name === "getMore" ? "collection" : args.name);
  return typeof named === "string" ? named : undefined;
}
