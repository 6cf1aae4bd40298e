/**
 * A command with its arguments. They are decoded when they are asked for; documents to be stored
 * are passed on as they came.
 */
import { Elements, readValue } from "../../../bson/read.ts";
import type { RawValue } from "../../../bson/read.ts";
import { bsonTypes, nameOfType } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { Message } from "../wire/message.ts";
import { Fields } from "./fields.ts";

/** Such an argument is decoded once, however often it is asked for: for rights, and to be done. */
const LARGE_BYTES = 4096;

/** Those that every command may have. */
const general: ReadonlySet<string> = new Set([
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

export class CommandArguments extends Fields {
  /** As the client wrote it. */
  readonly name: string;
  /** The namespace. */
  readonly database: string;
  readonly #fields: ReadonlyMap<string, RawValue>;
  readonly #sequences: Message["sequences"];
  readonly #bodyBytes: number;

  constructor({ body, sequences, database }: Pick<Message, "body" | "sequences" | "database">) {
    const fields = new Map<string, RawValue>();
    const elements = new Elements(body);
    while (elements.next()) fields.set(elements.name, elements.keep());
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

  /** Of a command within another one. */
  static within(command: BsonDocument, database: string): CommandArguments {
    return new CommandArguments({ body: encodeDocument(command), sequences: new Map(), database });
  }

  /** The command as a document, without the documents that were sent beside it. */
  get all(): BsonDocument {
    return new Map([...this.#fields].map(([name, value]) => [name, readValue(value)]));
  }

  /** Without its name and the arguments that every command may have. */
  get own(): BsonDocument {
    return new Map([...this.all].filter(([name]) => name !== this.name && !general.has(name)));
  }

  /** Of the command and the documents beside it. */
  get bytes(): number {
    let bytes = this.#bodyBytes;
    for (const documents of this.#sequences.values()) {
      for (const document of documents) bytes += document.length;
    }
    return bytes;
  }

  /** Whether there is something, even null. */
  has(name: string): boolean {
    return this.#fields.has(name) || this.#sequences.has(name);
  }

  /** Throws for an argument that neither this nor every command has. */
  checkArguments(allowed: readonly string[]): void {
    for (const name of this.#fields.keys()) {
      if (name !== this.name && !general.has(name)) this.checkName(name, allowed);
    }
    for (const name of this.#sequences.keys()) this.checkName(name, allowed);
  }

  /** The documents of an array, as they came: in the body or as a sequence. */
  documents(name: string): readonly Buffer[] {
    const sequence = this.#sequences.get(name);
    if (sequence !== undefined) return sequence;
    const field = this.#fields.get(name);
    if (field === undefined) return this.missing(name);
    if (field.type !== bsonTypes.array) throw this.#wrongType(name, field.type, "array");
    const documents: Buffer[] = [];
    const elements = new Elements(field.bytes, field.at);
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
    const found = nameOfType(type);
    const text = `BSON field '${field}' is the wrong type '${found}', expected type '${expected}'`;
    return mqlError("TypeMismatch", text);
  }
}

/** Undefined: the command names none. */
export function collectionOf(args: CommandArguments): string | undefined {
  const named = args.value(args.name === "getMore" ? "collection" : args.name);
  return typeof named === "string" ? named : undefined;
}
