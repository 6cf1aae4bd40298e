/**
 * Finds the boundaries of the items of a JSON array without parsing them, so that a large array can
 * be parsed item by item while other requests are served.
 */
import type { Steps } from "../../../base/steps.ts";

/** The byte range of an array item. `end` is exclusive. */
export interface JsonItemRange {
  readonly start: number;
  readonly end: number;
}

const STEP_BYTES = 128 * 1024;

const marks = {
  quote: 0x22,
  comma: 0x2c,
  openBracket: 0x5b,
  backslash: 0x5c,
  closeBracket: 0x5d,
  openBrace: 0x7b,
  closeBrace: 0x7d,
} as const;

/** Returns the ranges of the items, or undefined unless `json` is exactly one complete array. */
export function* findArrayItems(json: Buffer): Steps<readonly JsonItemRange[] | undefined> {
  let at = skipBlanks(json, 0);
  if (json[at] !== marks.openBracket) return undefined;
  const items: JsonItemRange[] = [];
  let depth = 1;
  let isInString = false;
  let start = ++at;
  for (let pauseAt = STEP_BYTES; at < json.length && depth > 0; at++) {
    if (at >= pauseAt) {
      pauseAt = at + STEP_BYTES;
      yield;
    }
    if (isInString) {
      if (json[at] === marks.backslash) at++;
      else isInString = json[at] !== marks.quote;
      continue;
    }
    switch (json[at]) {
      case marks.quote:
        isInString = true;
        break;
      case marks.openBracket:
      case marks.openBrace:
        depth++;
        break;
      case marks.closeBracket:
      case marks.closeBrace:
        depth--;
        break;
      case marks.comma:
        if (depth > 1) break;
        items.push({ start, end: at });
        start = at + 1;
        break;
      default:
        break;
    }
  }
  if (depth > 0 || skipBlanks(json, at) < json.length) return undefined;
  const isEmpty = items.length === 0 && skipBlanks(json, start) === at - 1;
  if (!isEmpty) items.push({ start, end: at - 1 });
  return items;
}

function skipBlanks(json: Buffer, from: number): number {
  let at = from;
  while (at < json.length && [0x20, 0x09, 0x0a, 0x0d].includes(json[at] as number)) at++;
  return at;
}
