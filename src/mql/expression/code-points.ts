/** Texts by their code points: positions in JavaScript are those of UTF-16. */
import { countWork } from "../../base/work-meter.ts";

const surrogate = /[\ud800-\udfff]/;

/** Whether each code point is one unit of UTF-16. */
export function hasShortPoints(text: string): boolean {
  return !surrogate.test(text);
}

export function countPoints(text: string): number {
  if (hasShortPoints(text)) return text.length;
  countWork(text.length >> 4);
  let count = 0;
  for (let at = 0; at < text.length; count++) {
    at += (text.codePointAt(at) as number) > 0xffff ? 2 : 1;
  }
  return count;
}

/** Where the code point of this number begins; the length of the text if it has fewer. */
export function offsetOfPoint(text: string, point: number): number {
  if (hasShortPoints(text)) return Math.min(point, text.length);
  let offset = 0;
  for (let left = point; left > 0 && offset < text.length; left--) {
    offset += (text.codePointAt(offset) as number) > 0xffff ? 2 : 1;
  }
  return offset;
}
