/** Reads the fields of an encoded document, decoding each on demand. */
import { ElementCursor, readValue } from "../../../bson/read.ts";
import type { RawValue } from "../../../bson/read.ts";
import { bsonTypes } from "../../../bson/types.ts";
import { FieldReader } from "./fields.ts";

export class RawFieldReader extends FieldReader {
  readonly #fields: ReadonlyMap<string, RawValue>;

  constructor(owner: string, document: Buffer) {
    const fields = new Map<string, RawValue>();
    const elements = new ElementCursor(document);
    while (elements.next()) fields.set(elements.name, elements.toRawValue());
    super(owner, (name) => {
      const found = fields.get(name);
      return found === undefined ? undefined : readValue(found);
    });
    this.#fields = fields;
  }

  /** The name of the first field, or "" if the document is empty. */
  get first(): string {
    const [name = ""] = this.#fields.keys();
    return name;
  }

  /** Throws if the document has a field that is not in `allowed`. */
  checkAll(allowed: readonly string[]): this {
    for (const name of this.#fields.keys()) this.checkName(name, allowed);
    return this;
  }

  /**
   * Returns the raw bytes of a document field. Throws if the field is missing or has another type.
   */
  bytes(name: string): Buffer {
    const field = this.#fields.get(name);
    if (field?.type !== bsonTypes.document) {
      this.requiredDocument(name);
      return this.missing(name);
    }
    return field.bytes.subarray(field.at, field.end);
  }
}
