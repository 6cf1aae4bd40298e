/**
 * Counts and indexes strings by code point, because JavaScript strings are indexed by UTF-16 code
 * unit.
 */
import { countCpuWork } from "../../base/work-meter.ts";

const surrogate = /[\ud800-\udfff]/;

/** Returns whether every code point is a single UTF-16 code unit. */
export function hasNoSurrogates(text: string): boolean {
  return !surrogate.test(text);
}

export function countCodePoints(text: string): number {
  if (hasNoSurrogates(text)) return text.length;
  countCpuWork(text.length >> 4);
  let count = 0;
  for (let at = 0; at < text.length; count++) {
    at += (text.codePointAt(at) as number) > 0xffff ? 2 : 1;
  }
  return count;
}

/**
 * Returns the UTF-16 offset of the code point with index `point`, or the string's length if the
 * index is out of range.
 */
export function offsetOfCodePoint(text: string, point: number): number {
  if (hasNoSurrogates(text)) return Math.min(point, text.length);
  let offset = 0;
  for (let left = point; left > 0 && offset < text.length; left--) {
    offset += (text.codePointAt(offset) as number) > 0xffff ? 2 : 1;
  }
  return offset;
}
