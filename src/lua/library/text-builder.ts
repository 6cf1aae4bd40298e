/** Builds a string from parts, within the limits of the run. */
import { chargeAllocation, chargeSteps } from "../runtime/meter.ts";
import { STRING_OVERHEAD_BYTES } from "../runtime/operators.ts";

export class TextBuilder {
  length = 0;
  readonly #parts: string[] = [];

  add(part: string): void {
    chargeSteps(3);
    chargeAllocation(STRING_OVERHEAD_BYTES + part.length);
    this.length += part.length;
    this.#parts.push(part);
  }

  finish(): string {
    chargeAllocation(STRING_OVERHEAD_BYTES + this.length);
    return this.#parts.join("");
  }
}

/**
 * Returns a substring. Only a fixed overhead counts toward the memory limit, because V8 shares the
 * bytes with the original.
 */
export function substring(text: string, start: number, end: number): string {
  chargeAllocation(STRING_OVERHEAD_BYTES);
  return text.slice(start, end);
}

export function luaStringToBuffer(text: string): Buffer {
  chargeAllocation(10 * STRING_OVERHEAD_BYTES + text.length);
  return Buffer.from(text, "latin1");
}
