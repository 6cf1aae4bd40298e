/**
 * Lets a transaction exceed its size limit by the writes that remove or move existing rows, which are
 * *exempt*. They use the part of a log record that is left beside an open batch and a full operation.
 *
 * Invariant: every refusal is TOO_LARGE, whatever is lacking, because many callers then continue in
 * smaller operations. See docs/design/shard.md.
 */
import type { ClusterCapabilities } from "../base/capabilities.ts";
import { CronosError } from "../base/errors.ts";
import type { Key } from "../base/key.ts";
import { MUTATION_OVERHEAD_BYTES_MAX } from "../log/mutation-arena.ts";
import type { MemoryPressure } from "../ports/memory-gauge.ts";
import type { DiskReserve } from "./disk-reserve.ts";

/** A deletion often rewrites a short row of counts too, such as that of a namespace's keys. */
const COUNTS_BYTES = 32;
/** Every follower and every restart must hold the rows of a record in a memtable. */
const WRITES_MAX = 4_000_000;
/** The heap that a write takes in a memtable. */
const WRITE_HEAP_BYTES = 100;
/** The memory and the disk are checked whenever a transaction has grown by this part of its limit. */
const CHECKED_PART = 1 / 32;

export interface RemovalAllowanceDependencies {
  /** The most that a transaction may write beyond its limit. */
  readonly bytesMax: number;
  readonly capabilities?: ClusterCapabilities | undefined;
  readonly pressure?: MemoryPressure | undefined;
  /** Whether the memtables stay within their limit, above which all writes would be refused. */
  readonly fitsMemtables?: (bytes: number, writes: number) => boolean;
  readonly disk?: Pick<DiskReserve, "checkRoomForRecord"> | undefined;
}

/** The size of a transaction that exceeds its limit. */
export interface ExcessiveSize {
  readonly bytes: number;
  readonly bytesMax: number;
  readonly writes: number;
}

export function exemptBytesOfDeletion(start: Key, end?: Key): number {
  return start.length + (end?.length ?? 0) + MUTATION_OVERHEAD_BYTES_MAX + COUNTS_BYTES;
}

export function exemptBytesOfMove(key: Key, value: Uint8Array): number {
  return key.length + value.length + MUTATION_OVERHEAD_BYTES_MAX;
}

/** The exempt writes of one transaction. */
export class RemovalAllowance {
  exemptBytes = 0;
  /** Whether the writes were checked when they were prepared, and can no longer be refused. */
  isPromised = false;
  readonly #deps: RemovalAllowanceDependencies;
  #checkedBytes = 0;

  constructor(deps: RemovalAllowanceDependencies = { bytesMax: 0 }) {
    this.#deps = deps;
  }

  /** The bytes by which the transaction may exceed its limit, if there is room. */
  get bytes(): number {
    return Math.min(this.exemptBytes, this.#deps.bytesMax);
  }

  reset(): void {
    this.exemptBytes = this.#checkedBytes = 0;
    this.isPromised = false;
  }

  /** Throws TOO_LARGE unless the exempt writes cover the excess, and there is room for them. */
  check(size: ExcessiveSize): void {
    const error = this.refusal(size);
    if (error !== undefined) throw error;
  }

  /** Returns the error that check() would throw. */
  refusal({ bytes, bytesMax, writes }: ExcessiveSize): CronosError | undefined {
    const allowed = bytesMax + this.bytes;
    // Use `!(a <= b)` rather than `a > b` to reject NaN too. A value without a length produces NaN,
    // and would corrupt the batch.
    if (!(bytes <= allowed)) {
      const isUsedUp = this.bytes > 0 && this.bytes < this.exemptBytes;
      return invalidWriteSizeError(bytes, isUsedUp ? allowed : bytesMax);
    }
    if (this.isPromised || bytes <= this.#checkedBytes) return undefined;
    const obstacle = this.#findObstacle(bytes, writes);
    if (obstacle !== undefined) return invalidWriteSizeError(bytes, bytesMax, obstacle);
    this.#checkedBytes = bytes + bytesMax * CHECKED_PART;
    return undefined;
  }

  #findObstacle(bytes: number, writes: number): string | undefined {
    const { capabilities, disk, pressure, fitsMemtables } = this.#deps;
    const node = capabilities?.nodeWithout("largeRecords");
    if (node !== undefined) return `node ${node} runs an earlier release`;
    if (writes > WRITES_MAX) return `it has more than ${WRITES_MAX} writes`;
    if (disk?.checkRoomForRecord(bytes) === false) return "the disk has no room for more";
    if (fitsMemtables?.(bytes, writes) === false) return "the memtables have no room for more";
    // Applying the writes cannot fail, and the log may copy the record once.
    const isExhausted =
      pressure?.wouldExhaust?.(writes * WRITE_HEAP_BYTES) === true ||
      pressure?.wouldExhaust?.(2 * bytes, "bufferBytes") === true;
    return isExhausted ? "the memory has no room for more" : undefined;
  }
}

/**
 * Returns the error for a write that brings a transaction to `bytes`, which is too large or NaN.
 * `obstacle` is the reason why its removals count.
 */
export function invalidWriteSizeError(
  bytes: number,
  bytesMax: number,
  obstacle?: string,
): CronosError {
  if (Number.isNaN(bytes)) {
    return new CronosError("INVALID_ARGUMENT", "Value must be bytes: it has no length");
  }
  const reason = obstacle === undefined ? "" : `, and its removals count because ${obstacle}`;
  return new CronosError(
    "TOO_LARGE",
    `Transaction must write at most ${bytesMax} bytes: it writes ${bytes} or more${reason}; ` +
      "change fewer keys, elements or documents at a time",
    { details: { bytes, bytesMax } },
  );
}
