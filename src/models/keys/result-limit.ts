/** A collection may be larger than memory, so the elements that one command returns are limited. */
import { CronosError } from "../../base/errors.ts";
import { StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";

const RESULT_BYTES_MAX = 512 * 1024 * 1024;
/** The approximate heap overhead of one element's object. */
const ELEMENT_OVERHEAD_BYTES = 128;

export class ResultSizeLimiter {
  #bytes = 0;

  /** Counts one element of `bytes` bytes. Throws TOO_LARGE if the result exceeds the limit. */
  add(bytes: number): void {
    this.#bytes += bytes + ELEMENT_OVERHEAD_BYTES;
    if (this.#bytes <= RESULT_BYTES_MAX) return;
    const text = `Result needs more than ${RESULT_BYTES_MAX} bytes of memory`;
    throw new CronosError("TOO_LARGE", `${text}: request a smaller range or count`);
  }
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
