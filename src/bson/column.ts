/**
 * Decodes binary subtype 7, in which MongoDB compresses one field of a time series bucket. A column
 * is a sequence of parts, each of which starts with a control byte:
 *
 *   00         the end of the column, or of an interleaved part
 *   BSON type  a literal: an element with an empty name
 *   8n to Dn   n + 1 Simple-8b words with deltas from the last value. 9 to D give a double's scale
 *   F0 to F2   an interleaved part: a reference document, then a sequence of literals and deltas for
 *              each of its scalar fields. Each part is stored where its field first needs it
 */
import { DeltaDecoder } from "./column-deltas.ts";
import { ElementCursor, endOfValue, validateBsonDocument } from "./read.ts";
import type { RawValue } from "./read.ts";
import { invalidColumnError, unpackSimple8bWord } from "./simple8b.ts";
import { bsonTypes } from "./types.ts";
import { buildBsonDocument } from "./write.ts";

export const COLUMN_BINARY_SUBTYPE = 7;

const WORD_BYTES = 8;
/** The scales of the control bytes 8n to Dn. */
const scales = [undefined, 1, 10, 100, 10_000, 100_000_000];
/** The control bytes of interleaved parts. In the oldest form, nested arrays count as scalars. */
const interleaved = { oldDocuments: 0xf0, documents: 0xf1, arrays: 0xf2 } as const;
const ended = Symbol("ended");

/** A column's bytes, and the position of its next control byte. */
interface Input {
  readonly bytes: Buffer;
  at: number;
}

/** Yields the column's values, with undefined for a missing one. Throws if it is malformed. */
export function* decodeBsonColumn(bytes: Buffer): Generator<RawValue | undefined, void> {
  const input = { bytes, at: 0 };
  for (let last: RawValue | undefined; ;) {
    const sequence = new ValueSequence(input, last);
    for (let value = sequence.next(); value !== ended; value = sequence.next()) yield value;
    const control = bytes[input.at++];
    if (control === 0) break;
    const root = readReference(input, control);
    for (let value = root.next(); value !== ended; value = root.next()) yield (last = value);
    if (bytes[input.at++] !== 0 || !root.isDrained) {
      throw invalidColumnError("the fields of an interleaved part differ in length");
    }
  }
  if (input.at !== bytes.length) throw invalidColumnError("it has bytes after its end");
}

interface ValueSource {
  next(): RawValue | undefined | typeof ended;
  /** Whether no value is left of the parts that were already read. */
  readonly isDrained: boolean;
}

/** Reads literals and deltas until the next control byte is neither. */
class ValueSequence implements ValueSource {
  readonly #input: Input;
  #decoder: DeltaDecoder;
  #deltas: Iterator<bigint | undefined, void> = [].values();
  #lastDelta: bigint | undefined = 0n;

  constructor(input: Input, last: RawValue | undefined) {
    this.#input = input;
    this.#decoder = new DeltaDecoder(last);
  }

  get isDrained(): boolean {
    return this.#deltas.next().done === true;
  }

  next(): RawValue | undefined | typeof ended {
    const delta = this.#deltas.next();
    if (delta.done !== true) {
      this.#lastDelta = delta.value;
      return delta.value === undefined ? undefined : this.#decoder.apply(delta.value);
    }
    const input = this.#input;
    const control = input.bytes[input.at];
    if (control === undefined) throw invalidColumnError("it is cut short");
    if (control === 0 || (control >= interleaved.oldDocuments && control <= interleaved.arrays)) {
      return ended;
    }
    const scale = (control >> 4) - 8;
    if (scale < 0 || scale >= scales.length) {
      const literal = readLiteral(input, control);
      this.#decoder = new DeltaDecoder(literal);
      this.#lastDelta = 0n;
      return literal;
    }
    this.#decoder.setScale(scales[scale]);
    const start = input.at + 1;
    input.at = start + WORD_BYTES * ((control & 15) + 1);
    if (input.at > input.bytes.length) throw invalidColumnError("it is cut short");
    this.#deltas = this.#unpack(input.bytes.subarray(start, input.at));
    return this.next();
  }

  *#unpack(words: Buffer): Generator<bigint | undefined, void> {
    for (let at = 0; at < words.length; at += WORD_BYTES) {
      yield* unpackSimple8bWord(words.readBigUInt64LE(at), this.#lastDelta);
    }
  }
}

function readLiteral(input: Input, type: number): RawValue {
  const { bytes, at: start } = input;
  const at = start + 2;
  const end = bytes[start + 1] === 0 ? endOfValue(bytes, type, at) : Number.NaN;
  if (!(end >= at && end <= bytes.length)) throw invalidColumnError("a literal is malformed");
  validateBsonDocument(buildBsonDocument((writer) => writer.elements(bytes, start, end)));
  input.at = end;
  return { bytes, type, at, end };
}

function readReference(input: Input, control: number | undefined): ValueSource {
  const { bytes, at } = input;
  input.at = validateBsonDocument(bytes, at);
  let scalars = 0;
  const sourceOf = (value: RawValue): ValueSource => {
    const isArray = value.type === bsonTypes.array && control !== interleaved.oldDocuments;
    if (value.type !== bsonTypes.document && !isArray) {
      scalars++;
      return new ValueSequence(input, value);
    }
    const fields: (readonly [string, ValueSource])[] = [];
    for (const elements = new ElementCursor(bytes, value.at); elements.next();) {
      fields.push([elements.name, sourceOf(elements.toRawValue())]);
    }
    return new NestedValues(value.type, fields);
  };
  const type = control === interleaved.arrays ? bsonTypes.array : bsonTypes.document;
  const root = sourceOf({ bytes, type, at, end: input.at });
  if (scalars === 0) throw invalidColumnError("a reference document has no scalar field");
  return root;
}

/** Builds the documents or arrays of an interleaved part from the values of their fields. */
class NestedValues implements ValueSource {
  readonly #type: number;
  readonly #fields: readonly (readonly [name: string, source: ValueSource])[];

  constructor(type: number, fields: readonly (readonly [string, ValueSource])[]) {
    this.#type = type;
    this.#fields = fields;
  }

  get isDrained(): boolean {
    return this.#fields.every(([, source]) => source.isDrained);
  }

  next(): RawValue | undefined | typeof ended {
    const present: (readonly [string, RawValue])[] = [];
    for (const [name, source] of this.#fields) {
      const value = source.next();
      if (value === ended) return ended;
      if (value !== undefined) present.push([name, value]);
    }
    // A document whose fields are all missing is missing too, unless the reference has it empty.
    if (present.length === 0 && this.#fields.length > 0) return undefined;
    const bytes = buildBsonDocument((writer) => {
      for (const [name, value] of present) writer.rawField(name, value);
    });
    return { bytes, type: this.#type, at: 0, end: bytes.length };
  }
}
