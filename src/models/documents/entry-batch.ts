/**
 * Index entries that are collected in any order and taken in the order of their keys. They are
 * packed into sorted runs outside the JavaScript heap, and the runs are merged as they are taken.
 * No call does more than a few milliseconds of work.
 *
 *   run   for each entry: length of the row key u16, length of its id key u16, the row key
 */
import { Heap } from "../../base/heap.ts";
import type { Key } from "../../base/key.ts";

/** Entries and bytes that are sorted at once. */
const RUN_ENTRIES = 4096;
const RUN_BYTES = 512 * 1024;
const LENGTHS_BYTES = 4;

export interface BatchEntry {
  readonly row: Key;
  readonly idBytes: number;
}

/** A run, with its first entry that is not taken yet. */
class Run {
  row: Key = "";
  idBytes = 0;
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
    this.advance();
  }

  /** False: there is no further entry. */
  advance(): boolean {
    const bytes = this.#bytes;
    if (this.#at === bytes.length) return false;
    const start = this.#at + LENGTHS_BYTES;
    this.idBytes = bytes.readUInt16LE(this.#at + 2);
    this.#at = start + bytes.readUInt16LE(this.#at);
    this.row = bytes.toString("latin1", start, this.#at);
    return true;
  }
}

export class EntryBatch {
  readonly #runs = new Heap<Run>((a, b) => a.row < b.row);
  #open: BatchEntry[] = [];
  #openBytes = 0;
  #bytes = 0;

  /** Of all entries that were added. */
  get bytes(): number {
    return this.#bytes + this.#openBytes;
  }

  add(row: Key, idBytes: number): void {
    this.#openBytes += LENGTHS_BYTES + row.length;
    const count = this.#open.push({ row, idBytes });
    if (count === RUN_ENTRIES || this.#openBytes >= RUN_BYTES) this.#pack();
  }

  /** Removes the entry with the smallest key; undefined: none is left. */
  take(): BatchEntry | undefined {
    if (this.#open.length > 0) this.#pack();
    const run = this.#runs.peek();
    if (run === undefined) return undefined;
    const entry = { row: run.row, idBytes: run.idBytes };
    if (run.advance()) this.#runs.replace(run);
    else this.#runs.pop();
    return entry;
  }

  #pack(): void {
    const bytes = Buffer.allocUnsafeSlow(this.#openBytes);
    let at = 0;
    for (const { row, idBytes } of this.#open.sort((a, b) => (a.row < b.row ? -1 : 1))) {
      at = bytes.writeUInt16LE(idBytes, bytes.writeUInt16LE(row.length, at));
      at += bytes.write(row, at, "latin1");
    }
    this.#runs.push(new Run(bytes));
    this.#bytes += this.#openBytes;
    this.#open = [];
    this.#openBytes = 0;
  }
}
