/**
 * Reads a dotted path with the semantics of expressions: a path through an array returns an array
 * of the values in its documents. In an encoded document, only the requested value is decoded.
 */
import { countCpuWork } from "../../base/work-meter.ts";
import { ElementCursor, findElement, readValue } from "../../bson/read.ts";
import type { RawValue } from "../../bson/read.ts";
import { bsonTypes, isArray, isDocument } from "../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import {
  mapElementsInterruptibly,
  isLargeRawValue,
  LARGE_VALUE_BYTES,
  decodeValueInSteps,
} from "../large-values.ts";
import type { MqlDocument } from "../mql-document.ts";
import {
  interruptIfOverBudget,
  finishOperatorInterruptibly,
  shouldYieldToEventLoop,
} from "../pauses.ts";
import type { Pausable } from "../steps.ts";
import type { ValueOrMissing } from "./scope.ts";

export class FieldPathReader {
  readonly #names: readonly string[];
  readonly #keys: readonly Buffer[];

  constructor(names: readonly string[]) {
    this.#names = names;
    this.#keys = names.map((name) => Buffer.from(name, "utf8"));
  }

  read(document: MqlDocument): ValueOrMissing {
    interruptIfOverBudget();
    if (!Buffer.isBuffer(document)) return this.#inDocument(document, 0);
    if (document.length > LARGE_VALUE_BYTES)
      return finishOperatorInterruptibly(this.#inLarge(document, 0, 0));
    return this.#inBytes(document, 0, 0);
  }

  readInSteps(document: Buffer): Pausable<ValueOrMissing> {
    return this.#inLarge(document, 0, 0);
  }

  /**
   * Counts the elements of a top-level array without decoding them. Returns undefined if the caller
   * must use read() instead.
   */
  lengthIn(document: MqlDocument): number | undefined {
    if (!Buffer.isBuffer(document) || document.length > LARGE_VALUE_BYTES) return undefined;
    const found = findElement(document, 0, this.#keys[0] as Buffer);
    if (found?.type !== bsonTypes.array) return undefined;
    const elements = new ElementCursor(document, found.at);
    let length = 0;
    while (elements.next()) length++;
    countCpuWork(length);
    return length;
  }

  /** Works like read(), but starts at any value, such as the value of a variable. */
  readIn(value: ValueOrMissing): ValueOrMissing {
    interruptIfOverBudget();
    if (isDocument(value)) return this.#inDocument(value, 0);
    return isArray(value) ? this.#inArray(value, 0) : undefined;
  }

  #inDocument(document: BsonDocument, depth: number): ValueOrMissing {
    const value = document.get(this.#names[depth] as string);
    if (depth === this.#names.length - 1) return value;
    if (isDocument(value)) return this.#inDocument(value, depth + 1);
    return isArray(value) ? this.#inArray(value, depth + 1) : undefined;
  }

  #inArray(array: BsonArray, depth: number): BsonArray {
    return mapElementsInterruptibly(array, (element) => {
      return isDocument(element) ? this.#inDocument(element, depth) : undefined;
    });
  }

  #inBytes(bytes: Buffer, at: number, depth: number): ValueOrMissing {
    const found = findElement(bytes, at, this.#keys[depth] as Buffer);
    if (found === undefined) return undefined;
    if (depth === this.#names.length - 1) return readValue(found);
    if (found.type === bsonTypes.document) return this.#inBytes(bytes, found.at, depth + 1);
    return found.type === bsonTypes.array ? this.#inRawArray(found, depth + 1) : undefined;
  }

  #inRawArray({ bytes, at }: RawValue, depth: number): BsonArray {
    const values: BsonValue[] = [];
    const elements = new ElementCursor(bytes, at);
    while (elements.next()) {
      countCpuWork(2);
      if (elements.type !== bsonTypes.document) continue;
      const value = this.#inBytes(bytes, elements.at, depth);
      if (value !== undefined) values.push(value);
    }
    return values;
  }

  /** Works like #inBytes(), but yields to the event loop. */
  *#inLarge(bytes: Buffer, at: number, depth: number): Pausable<ValueOrMissing> {
    const found = findElement(bytes, at, this.#keys[depth] as Buffer);
    // Count the skipped bytes as work, because findElement() may have scanned many small fields.
    countCpuWork(((found?.at ?? bytes.length) - at) >> 6);
    if (found === undefined || !isLargeRawValue(found)) return this.#inBytes(bytes, at, depth);
    if (depth === this.#names.length - 1) return yield* decodeValueInSteps(found);
    if (found.type === bsonTypes.document) return yield* this.#inLarge(bytes, found.at, depth + 1);
    const values: BsonValue[] = [];
    const elements = new ElementCursor(bytes, found.at);
    while (elements.next()) {
      if (shouldYieldToEventLoop()) yield undefined;
      if (elements.type !== bsonTypes.document) continue;
      const value = isLargeRawValue(elements)
        ? yield* this.#inLarge(bytes, elements.at, depth + 1)
        : this.#inBytes(bytes, elements.at, depth + 1);
      if (value !== undefined) values.push(value);
    }
    return values;
  }
}
