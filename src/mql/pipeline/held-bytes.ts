/** How much memory a stage holds. Nothing goes to the disk. */
import type { BsonValue } from "../../bson/types.ts";
import { Binary, isArray, isDocument } from "../../bson/types.ts";
import { hasValues } from "../mql-document.ts";
import type { MqlDocument } from "../mql-document.ts";
import { mqlError } from "../mql-error.ts";
import type { QueryContext, SharedMemory } from "../query-context.ts";
import { SharedPart } from "../shared-part.ts";
import type { Steps } from "../steps.ts";

/** What a stage of MongoDB holds before it uses the disk. */
export const STAGE_BYTES_MAX = 100 * 1024 * 1024;

/** What one sort or stage may hold. */
export function stageBytesMax(memory: SharedMemory | undefined): number {
  return memory?.stageBytesMax ?? STAGE_BYTES_MAX;
}

/** What a value costs besides its text or bytes: a pointer, a header, a place in a map. */
const VALUE_BYTES = 32;
const DOCUMENT_BYTES = 96;

/** Counts what one run of a stage holds, also for all queries together. */
export class HeldBytes {
  readonly #stage: string;
  readonly #part: SharedPart;
  readonly #bytesMax: number;
  #bytes = 0;

  /** To be ended with end(). */
  constructor(stage: string, memory: SharedMemory | undefined) {
    this.#stage = stage;
    this.#part = new SharedPart(memory);
    this.#bytesMax = stageBytesMax(memory);
  }

  /** Throws when it becomes too much. A negative number is given back. */
  add(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes > this.#bytesMax) {
      throw mqlError(
        "QueryExceededMemoryLimitNoDiskUseAllowed",
        `Exceeded memory limit for ${this.#stage}: it may hold ${this.#bytesMax} bytes; ` +
          "query less at a time, or raise --query-max-memory",
        { kind: "TOO_LARGE" },
      );
    }
    this.#part.set(this.#bytes);
  }

  end(): void {
    this.#part.end();
  }
}

/** Runs a stage with a count of what it holds, until it has ended or nobody reads on. */
export function* holding<T>(
  stage: string,
  { memory }: Pick<QueryContext, "memory">,
  run: (held: HeldBytes) => Steps<T>,
): Steps<T> {
  const held = new HeldBytes(stage, memory);
  try {
    yield* run(held);
  } finally {
    held.end();
  }
}

/** About how much memory a document takes. */
export function bytesOfDocument(document: MqlDocument): number {
  if (hasValues(document)) return bytesOfValue(document);
  return DOCUMENT_BYTES + document.length;
}

/** About how much memory a value takes. */
export function bytesOfValue(value: BsonValue | undefined): number {
  if (typeof value === "string") return VALUE_BYTES + value.length;
  if (isDocument(value)) {
    let bytes = DOCUMENT_BYTES;
    for (const [name, each] of value) bytes += name.length + bytesOfValue(each);
    return bytes;
  }
  if (isArray(value)) {
    let bytes = VALUE_BYTES;
    for (const each of value) bytes += bytesOfValue(each);
    return bytes;
  }
  return value instanceof Binary ? VALUE_BYTES + value.bytes.length : VALUE_BYTES;
}
