/** A collection may be larger than memory, so the elements that one command returns are limited. */
import { CronosError } from "../../base/errors.ts";
import { StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { processMemory } from "../../ports/memory-gauge.ts";

const RESULT_BYTES_MAX = 512 * 1024 * 1024;
/** The approximate heap overhead of one element's object. */
const ELEMENT_OVERHEAD_BYTES = 128;
/** A smaller result is not what exhausts the memory. */
const CHECKED_BYTES_MIN = 24 * 1024 * 1024;
const CHECK_INTERVAL_BYTES = 4 * 1024 * 1024;
/** The reply takes this many times the result's size, while its buffer grows and is copied. */
const REPLY_COPIES = 3;

export class ResultSizeLimiter {
  readonly #bytesMax: number;
  #bytes = 0;
  #checkAt = CHECKED_BYTES_MIN;

  constructor(bytesMax = RESULT_BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  /**
   * Counts one element of `bytes` bytes. Throws TOO_LARGE if the result exceeds the limit, or if
   * its reply would get a server killed.
   */
  add(bytes: number): void {
    this.#bytes += bytes + ELEMENT_OVERHEAD_BYTES;
    if (this.#bytes > this.#bytesMax) refuse(`more than ${this.#bytesMax} bytes of memory`);
    if (this.#bytes < this.#checkAt) return;
    this.#checkAt = this.#bytes + CHECK_INTERVAL_BYTES;
    if (processMemory.wouldExhaust(REPLY_COPIES * this.#bytes, "bufferBytes"))
      refuse(`more memory than the server has left, with ${this.#bytes} bytes so far`);
  }
}

function refuse(need: string): never {
  throw new CronosError("TOO_LARGE", `Result needs ${need}: request a smaller range or count`);
}

/** Collects a result within the limit. An undefined item stands for work that found nothing. */
export function* collectInSteps<T>(
  items: Iterable<T | undefined>,
  bytesOf: (item: T) => number,
): Steps<T[]> {
  const limit = new ResultSizeLimiter();
  const meter = new StepMeter();
  const list: T[] = [];
  for (const item of items) {
    const bytes = item === undefined ? 0 : bytesOf(item);
    if (item !== undefined) {
      limit.add(bytes);
      list.push(item);
    }
    if (meter.add(bytes)) yield;
  }
  return list;
}
