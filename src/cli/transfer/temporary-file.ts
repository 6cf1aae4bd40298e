/**
 * A file in the system's temporary directory for data that does not fit into memory. Its name is
 * removed as soon as it is open, so nothing is left behind when the process is killed.
 */
import { randomUUID } from "node:crypto";
import { closeSync, openSync, readSync, unlinkSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemErrorCode } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";

export class TemporaryFile {
  #descriptor: number | undefined;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  append(bytes: Buffer): void {
    try {
      const descriptor = this.#descriptor ?? this.#open();
      for (let at = 0; at < bytes.length;) {
        at += writeSync(descriptor, bytes, at, bytes.length - at, this.#size + at);
      }
      this.#size += bytes.length;
    } catch (cause) {
      const what = `Cannot write a temporary file in ${tmpdir()}: ${systemErrorCode(cause)}`;
      const text = `${what}; set TMPDIR to a directory with room for the input`;
      throw new CronosError("UNAVAILABLE", text, { cause });
    }
  }

  /** Yields the bytes from `start` to `end`, in chunks of at most `partBytes`. */
  *read(start: number, end: number, partBytes: number): Generator<Buffer, void, undefined> {
    for (let at = start; at < end && this.#descriptor !== undefined;) {
      const part = Buffer.allocUnsafe(Math.min(partBytes, end - at));
      const count = readSync(this.#descriptor, part, 0, part.length, at);
      if (count === 0) throw new CronosError("INTERNAL", "A temporary file is truncated");
      at += count;
      yield part.subarray(0, count);
    }
  }

  close(): void {
    if (this.#descriptor !== undefined) closeSync(this.#descriptor);
    this.#descriptor = undefined;
  }

  #open(): number {
    const path = join(tmpdir(), `cronosdb-${randomUUID()}`);
    this.#descriptor = openSync(path, "wx+", 0o600);
    unlinkSync(path);
    return this.#descriptor;
  }
}
