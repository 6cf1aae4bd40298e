/** Reads the numbers, strings and lengths of a Redis RDB file from a stream of chunks. */
import { CronosError } from "../../base/errors.ts";
import { Crc64 } from "../../models/keys/rdb/crc64.ts";
import {
  invalidDumpError,
  RdbInput,
  RDB_STRING_BYTES_MAX,
} from "../../models/keys/rdb/rdb-input.ts";
import type { RdbParseGenerator } from "../../models/keys/rdb/rdb-input.ts";
import { rdbElementByteSize } from "../../models/keys/rdb/value-elements.ts";
import type { RdbValueElement } from "../../models/keys/rdb/value-elements.ts";
import { KEY_PIECE_BYTES_MAX, KEY_PIECE_ELEMENTS_MAX } from "./redis-keys.ts";

export class RdbStreamReader {
  readonly #parts: AsyncIterator<Buffer>;
  readonly #crc = new Crc64();
  readonly #input = new RdbInput();
  #part: Buffer = Buffer.alloc(0);
  #at = 0;

  constructor(parts: AsyncIterable<Buffer>) {
    this.#parts = parts[Symbol.asyncIterator]();
  }

  async bytes(count: number): Promise<Buffer> {
    if (count > RDB_STRING_BYTES_MAX) throw invalidDumpError(`it has a text of ${count} bytes`);
    const held: Buffer[] = [];
    let missing = count;
    while (this.#part.length - this.#at < missing) {
      held.push(this.#part.subarray(this.#at));
      missing -= this.#part.length - this.#at;
      const { value, done } = await this.#parts.next();
      if (done === true) throw invalidDumpError("it ends too early");
      this.#crc.add(this.#part);
      this.#part = value;
      this.#at = 0;
    }
    const last = this.#part.subarray(this.#at, this.#at + missing);
    this.#at += missing;
    return held.length === 0 ? last : Buffer.concat([...held, last]);
  }

  /** Verifies the checksum at the end of the dump. Redis writes 0 if checksums are disabled. */
  async verify(): Promise<void> {
    this.#crc.add(this.#part.subarray(0, this.#at));
    const expected = this.#crc.bytes;
    const found = await this.bytes(8);
    if (found.equals(expected) || found.every((byte) => byte === 0)) return;
    throw invalidDumpError(
      "its checksum is wrong, so keys that were written may have wrong values",
    );
  }

  /**
   * Throws if data follows the dump, except for the 40-digit hex marker that `redis-cli --rdb -`
   * appends.
   */
  async checkEnd(): Promise<void> {
    let rest = this.#part.toString("latin1", this.#at, this.#at + 41);
    while (rest.length <= 40) {
      const { value, done } = await this.#parts.next();
      if (done === true) break;
      rest += value.toString("latin1", 0, 41);
    }
    if (/^[*#]/.test(rest)) throw appendOnlyFileError();
    if (!/^(?:[\da-f]{40})?$/.test(rest)) throw invalidDumpError("it has bytes after its end");
  }

  async byte(): Promise<number> {
    return (await this.bytes(1))[0] ?? 0;
  }

  /** Reads a length-encoded integer. */
  length(): Promise<number> {
    return this.#read(this.#input.length());
  }

  /** Reads a string, which may be compressed or encoded as an integer. */
  text(): Promise<Buffer> {
    return this.#read(this.#input.text());
  }

  /**
   * Yields the elements of a value in batches, bounded by KEY_PIECE_ELEMENTS_MAX and
   * KEY_PIECE_BYTES_MAX.
   */
  async *value(
    read: (input: RdbInput) => RdbParseGenerator<void, RdbValueElement>,
  ): AsyncGenerator<RdbValueElement[]> {
    const reading = read(this.#input);
    let parts: RdbValueElement[] = [];
    let bytes = 0;
    for (let step = reading.next(); step.done !== true;) {
      const { value } = step;
      if (typeof value === "number") {
        step = reading.next(await this.bytes(value));
        continue;
      }
      bytes += rdbElementByteSize(value);
      if (parts.push(value) === KEY_PIECE_ELEMENTS_MAX || bytes >= KEY_PIECE_BYTES_MAX) {
        yield parts;
        parts = [];
        bytes = 0;
      }
      step = reading.next();
    }
    if (parts.length > 0) yield parts;
  }

  async #read<T>(reading: RdbParseGenerator<T>): Promise<T> {
    let step = reading.next();
    while (step.done !== true) step = reading.next(await this.bytes(step.value));
    return step.value;
  }
}

export function appendOnlyFileError(): CronosError {
  const what = "The source is an append-only file, whose commands are not replayed";
  const how = "load it with redis-server --appendonly yes, and import from redis://host:6379";
  return new CronosError("INVALID_ARGUMENT", `${what}: ${how}`);
}
