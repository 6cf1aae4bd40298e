/** How much memory a stage holds. */
import { hasValues } from "../mql-document.ts";
import type { MqlDocument } from "../mql-document.ts";
import { mqlError } from "../mql-error.ts";
import type { QueryContext, SharedMemory, Spilling } from "../query-context.ts";
import { SharedPart } from "../shared-part.ts";
import type { Steps } from "../steps.ts";
import { bytesOfValue } from "../value-memory.ts";

/** What a stage of MongoDB holds before it uses the disk. */
export const STAGE_BYTES_MAX = 100 * 1024 * 1024;

/** What one sort or stage may hold. */
export function stageBytesMax(memory: SharedMemory | undefined): number {
  return memory?.stageBytesMax ?? STAGE_BYTES_MAX;
}

/** Undefined: nothing may go to the disk. */
export function spillingOf(memory: SharedMemory | undefined): Spilling | undefined {
  return memory?.spilling === "refused" ? undefined : memory?.spilling;
}

/** The error of a stage that holds more than `bytesMax`. */
export function exceededMemory(stage: string, bytesMax: number, isRefused = false): Error {
  let text =
    `Exceeded memory limit for ${stage}: it may hold ${bytesMax} bytes; ` +
    "query less at a time, or raise --query-max-memory";
  if (isRefused && stage === "$sort") {
    const reason = "but did not opt in to external sorting.";
    text = `Sort exceeded memory limit of ${bytesMax} bytes, ${reason}`;
  } else if (isRefused) {
    text =
      `Exceeded memory limit for ${stage}, but didn't allow external spilling; ` +
      "pass allowDiskUse:true to opt in";
  }
  return mqlError("QueryExceededMemoryLimitNoDiskUseAllowed", text, { kind: "TOO_LARGE" });
}

/** A Buffer object, without its bytes. */
const DOCUMENT_BYTES = 96;

/** Counts what one run of a stage holds, also for all queries together. */
export class HeldBytes {
  readonly #stage: string;
  readonly #part: SharedPart;
  readonly #bytesMax: number;
  readonly #isRefused: boolean;
  #bytes = 0;

  /** To be ended with end(). `canSpill`: the stage uses the disk for whatever can wait there. */
  constructor(stage: string, memory: SharedMemory | undefined, canSpill = false) {
    this.#stage = stage;
    this.#part = new SharedPart(memory);
    // What is left in memory then cannot be split, as one group: it may take the rest too.
    const isSpilling = canSpill && spillingOf(memory) !== undefined;
    this.#bytesMax = stageBytesMax(memory) * (isSpilling ? 2 : 1);
    this.#isRefused = canSpill && memory?.spilling === "refused";
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Throws when it becomes too much. A negative number is given back. */
  add(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes > this.#bytesMax) {
      throw exceededMemory(this.#stage, this.#bytesMax, this.#isRefused);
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
