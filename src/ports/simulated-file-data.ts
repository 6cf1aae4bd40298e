/**
 * Holds the contents of one simulated file: the visible bytes, the durable bytes, and the changes
 * between them. simulated-disk.ts describes the fault model.
 */
import { assert } from "../base/assert.ts";
import type { Random } from "./random.ts";

/** The unit in which a disk writes atomically. */
const sectorBytes = 512;

/**
 * A change that is already visible to readers. A sync marks it "settled", and it moves to the
 * durable image once all earlier changes have. If it is "failed", some parts may be durable but the
 * rest never will be.
 */
export interface FileChange {
  readonly kind: "write" | "truncate";
  /** The offset of a write, or the new size for a truncate. */
  readonly position: number;
  readonly bytes: Buffer;
  state: "unsynced" | "settled" | "failed";
}

/** A byte array that grows. */
class GrowableBuffer {
  bytes = Buffer.alloc(0);
  size = 0;

  write(bytes: Uint8Array, position: number): void {
    this.#resize(Math.max(this.size, position + bytes.length));
    this.bytes.set(bytes, position);
  }

  truncate(size: number): void {
    if (size < this.size) this.bytes.fill(0, size, this.size);
    this.#resize(size);
  }

  #resize(size: number): void {
    if (size > this.bytes.length) {
      const grown = Buffer.alloc(Math.max(size, 2 * this.bytes.length, 4096));
      grown.set(this.bytes.subarray(0, this.size));
      this.bytes = grown;
    }
    this.size = size;
  }
}

export class SimulatedFileData {
  readonly #visible = new GrowableBuffer();
  #durable = new GrowableBuffer();
  /**
   * The pending changes, oldest first. The first is always unsynced, as synced ones move to
   * #durable.
   */
  #changes: FileChange[] = [];

  get size(): number {
    return this.#visible.size;
  }

  read(into: Uint8Array, position: number): number {
    const end = Math.min(this.#visible.size, position + into.length);
    if (end <= position) return 0;
    into.set(this.#visible.bytes.subarray(position, end));
    return end - position;
  }

  /** Writes to the visible image. The file keeps the buffer, so the caller must not modify it. */
  write(bytes: Buffer, position: number): FileChange {
    return this.#change({ kind: "write", position, bytes, state: "unsynced" });
  }

  truncate(size: number): FileChange {
    return this.#change({ kind: "truncate", position: size, bytes: noBytes, state: "unsynced" });
  }

  /** Returns the changes that a sync starting now would cover. */
  unsynced(): readonly FileChange[] {
    return this.#changes.filter(({ state }) => state === "unsynced");
  }

  /** Marks a change as synced so that it survives a power loss, unless it has already failed. */
  settle(change: FileChange): void {
    if (change.state === "unsynced") change.state = "settled";
    this.#applySettled();
  }

  #applySettled(): void {
    let count = 0;
    for (const earliest of this.#changes) {
      if (earliest.state !== "settled") break;
      apply(this.#durable, earliest);
      count++;
    }
    if (count > 0) this.#changes = this.#changes.slice(count);
  }

  /**
   * Simulates a failed sync. The changes stay visible, but only a random part of each write is
   * durable, and no later sync covers the rest. A truncate stays unsynced, because file systems
   * record it in their journal and stop writing altogether if that fails.
   */
  fail(changes: readonly FileChange[], random: Random): void {
    for (const change of changes) {
      if (change.kind === "write" && change.state === "unsynced") change.state = "failed";
    }
    this.#changes = this.#changes.flatMap((change) => {
      return change.state === "failed" ? pickSurvivingChanges(change, random) : [change];
    });
    this.#applySettled();
  }

  flipBit(offset: number, bit: number): void {
    assert(offset < this.#visible.size, "Bit to flip must be inside the file");
    flip(this.#visible.bytes, offset, bit);
    if (offset < this.#durable.size) flip(this.#durable.bytes, offset, bit);
    for (const { position, bytes } of this.#changes) {
      const at = offset - position;
      if (at >= 0 && at < bytes.length) flip(bytes, at, bit);
    }
  }

  /** Simulates a power loss: each unsynced change is randomly kept, torn or lost. */
  losePower(random: Random): void {
    for (const change of this.#changes) {
      if (change.state === "settled") apply(this.#durable, change);
      else applyMaybe(this.#durable, change, random);
    }
    this.#changes = [];
    this.#visible.truncate(0);
    this.#visible.write(this.#durable.bytes.subarray(0, this.#durable.size), 0);
  }

  #change(change: FileChange): FileChange {
    apply(this.#visible, change);
    this.#changes.push(change);
    return change;
  }
}

const noBytes = Buffer.alloc(0);

function apply(image: GrowableBuffer, change: FileChange): void {
  if (change.kind === "truncate") image.truncate(change.position);
  else if (change.bytes.length > 0) image.write(change.bytes, change.position);
}

function applyMaybe(image: GrowableBuffer, change: FileChange, random: Random): void {
  for (const part of pickSurvivingChanges(change, random)) apply(image, part);
  if (change.kind === "truncate") return;
  // The new file size may have become durable without the data, which then reads as zeros.
  const end = change.position + change.bytes.length;
  if (random.below(2) === 0 && end > image.size) image.write(noBytes, end);
}

/**
 * Randomly picks the part of an unsynced change that became durable: none, all, or some sectors.
 */
function pickSurvivingChanges(change: FileChange, random: Random): FileChange[] {
  const fate = random.below(3);
  if (fate === 0) return [];
  if (fate === 1 || change.kind === "truncate") return [{ ...change, state: "settled" }];
  const parts: FileChange[] = [];
  const end = change.position + change.bytes.length;
  for (let at = change.position; at < end;) {
    const sectorEnd = Math.min(end, (Math.floor(at / sectorBytes) + 1) * sectorBytes);
    const bytes = change.bytes.subarray(at - change.position, sectorEnd - change.position);
    const part: FileChange = { kind: "write", position: at, bytes, state: "settled" };
    if (random.below(2) === 0) parts.push(part);
    at = sectorEnd;
  }
  return parts;
}

function flip(bytes: Buffer, offset: number, bit: number): void {
  bytes.writeUInt8(bytes.readUInt8(offset) ^ (1 << bit), offset);
}
