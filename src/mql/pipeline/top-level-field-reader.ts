/** Locates several top-level fields of a document in one pass, without decoding them. */
import { endOfValue, int32At, readValue } from "../../bson/read.ts";
import type { RawValue } from "../../bson/read.ts";
import { bsonTypes, toBsonDouble } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { isDecoded } from "../mql-document.ts";
import type { MqlDocument } from "../mql-document.ts";

const MISSING = 0;

/**
 * One instance is reused for all documents. It returns the fields of the document last passed to
 * load().
 */
export class TopLevelFieldReader {
  readonly #names: readonly string[];
  readonly #keys: readonly Buffer[];
  readonly #types: number[];
  readonly #starts: number[];
  readonly #ends: number[];
  /** The current document if it is decoded, or undefined if it is BSON. */
  #document: BsonDocument | undefined;
  #bytes: Buffer = Buffer.alloc(0);

  /**
   * `names` lists the fields to locate. Other methods identify a field by its index in this list,
   * called `slot`.
   */
  constructor(names: readonly string[]) {
    this.#names = names;
    this.#keys = names.map((name) => Buffer.from(name, "utf8"));
    this.#types = names.map(() => MISSING);
    this.#starts = names.map(() => 0);
    this.#ends = names.map(() => 0);
  }

  load(document: MqlDocument): void {
    if (isDecoded(document)) this.#document = document;
    else {
      this.#document = undefined;
      this.#walk(document);
    }
  }

  #walk(bytes: Buffer): void {
    this.#bytes = bytes;
    const types = this.#types;
    types.fill(MISSING);
    let left = types.length;
    let at = 4;
    while (left > 0) {
      const type = bytes[at] as number;
      if (type === 0) return;
      const nameAt = at + 1;
      let nameEnd = nameAt;
      while (bytes[nameEnd] !== 0) nameEnd++;
      at = endOfValue(bytes, type, nameEnd + 1);
      const slot = this.#slotAt(bytes, nameAt, nameEnd);
      if (slot < 0) continue;
      types[slot] = type;
      this.#starts[slot] = nameEnd + 1;
      this.#ends[slot] = at;
      left--;
    }
  }

  /**
   * Returns the index of a field name among the wanted names, or -1 if the field is not wanted or
   * was already found.
   */
  #slotAt(bytes: Buffer, nameAt: number, nameEnd: number): number {
    const keys = this.#keys;
    for (let slot = 0; slot < keys.length; slot++) {
      const key = keys[slot] as Buffer;
      const { length } = key;
      if (length !== nameEnd - nameAt || this.#types[slot] !== MISSING) continue;
      let same = 0;
      while (same < length && key[same] === bytes[nameAt + same]) same++;
      if (same === length) return slot;
    }
    return -1;
  }

  /**
   * Returns the encoded value of the field with index `slot`, or undefined if it is missing or the
   * document is decoded.
   */
  raw(slot: number): RawValue | undefined {
    const type = this.#types[slot] as number;
    if (this.#document !== undefined || type === MISSING) return undefined;
    const at = this.#starts[slot] as number;
    const end = this.#ends[slot] as number;
    return { bytes: this.#bytes, type, at, end };
  }

  value(slot: number): BsonValue | undefined {
    if (this.#document !== undefined) return this.#document.get(this.#names[slot] as string);
    const type = this.#types[slot] as number;
    if (type === MISSING) return undefined;
    const bytes = this.#bytes;
    const at = this.#starts[slot] as number;
    if (type === bsonTypes.int32) return int32At(bytes, at);
    if (type === bsonTypes.double) return toBsonDouble(bytes.readDoubleLE(at));
    return readValue({ bytes, type, at, end: this.#ends[slot] as number });
  }
}
