/**
 * The body of a log record: mutations one after another, to be applied in this order.
 *
 *   body      = mutation*
 *   mutation  = 01 key value        put
 *             | 02 key              delete
 *             | 03 key key          delete start <= key < end
 *             | 04 key              delete start <= key, to the last
 *   key       = varint length, bytes
 *   value     = varint length, bytes
 *   varint    = unsigned LEB128 of at most 32 bits: 7 bits a byte, low ones first, high bit: more
 *
 * Invariant: every varint is in its shortest form, so equal mutations are equal bytes.
 * Not here: encoding, which is done in place by mutation-arena.ts.
 */
import { CronosError } from "../base/errors.ts";
import type { Key } from "../base/key.ts";
import { StepMeter } from "../base/steps.ts";
import type { Steps } from "../base/steps.ts";

/** The first byte of a mutation. New ones may be added; the old ones keep their meaning. */
export const mutationOpcodes = {
  put: 1,
  delete: 2,
  deleteRange: 3,
  deleteToLast: 4,
} as const;

/** Receives the mutations of a body in order. */
export interface MutationVisitor {
  /** `value` is a view of the body. */
  put(key: Key, value: Buffer): void;
  delete(key: Key): void;
  /** Deletes the keys with start <= key < end. Without `end`, the range extends to the last key. */
  deleteRange(start: Key, end: Key | undefined): void;
}

/** Calls `visitor` for each mutation of `body`; throws CORRUPTION at the first malformed one. */
export function decodeMutations(body: Uint8Array, visitor: MutationVisitor): void {
  const reader = new MutationReader(body);
  while (!reader.isAtEnd) decodeMutation(reader, visitor);
}

export function* decodeMutationsInSteps(body: Uint8Array, visitor: MutationVisitor): Steps<void> {
  const reader = new MutationReader(body);
  const meter = new StepMeter();
  while (!reader.isAtEnd) {
    decodeMutation(reader, visitor);
    if (meter.add(0)) yield;
  }
}

function decodeMutation(reader: MutationReader, visitor: MutationVisitor): void {
  const op = reader.byte();
  switch (op) {
    case mutationOpcodes.put:
      visitor.put(reader.key(), reader.bytes());
      break;
    case mutationOpcodes.delete:
      visitor.delete(reader.key());
      break;
    case mutationOpcodes.deleteRange:
      visitor.deleteRange(reader.key(), reader.key());
      break;
    case mutationOpcodes.deleteToLast:
      visitor.deleteRange(reader.key(), undefined);
      break;
    default:
      throw reader.corruption(`unknown mutation ${op}`);
  }
}

class MutationReader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(body: Uint8Array) {
    this.#bytes = Buffer.from(body.buffer, body.byteOffset, body.byteLength);
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  byte(): number {
    const byte = this.#bytes[this.#at];
    if (byte === undefined) throw this.corruption("the body ends inside a mutation");
    this.#at++;
    return byte;
  }

  key(): Key {
    const start = this.#skipField();
    return this.#bytes.toString("latin1", start, this.#at);
  }

  bytes(): Buffer {
    const start = this.#skipField();
    return this.#bytes.subarray(start, this.#at);
  }

  corruption(problem: string): CronosError {
    return new CronosError(
      "CORRUPTION",
      `Record body cannot be read at byte ${this.#at} of ${this.#bytes.length}: ${problem}`,
      { details: { bodyOffset: this.#at } },
    );
  }

  /** Skips a length-prefixed field and returns the offset of its contents. */
  #skipField(): number {
    const length = this.#varint();
    const start = this.#at;
    if (length > this.#bytes.length - start) {
      throw this.corruption(`${length} bytes expected, ${this.#bytes.length - start} left`);
    }
    this.#at = start + length;
    return start;
  }

  #varint(): number {
    let byte = this.byte();
    if (byte < 0x80) return byte;
    let value = byte & 0x7f;
    for (let shift = 7; shift <= 28; shift += 7) {
      byte = this.byte();
      value += (byte & 0x7f) * 2 ** shift;
      if (byte >= 0x80) continue;
      if (byte === 0 || value > 0xffffffff) break;
      return value;
    }
    throw this.corruption("a length is malformed");
  }
}
