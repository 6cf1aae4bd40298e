/**
 * The subject of a regex search: UTF-8 text in a range of a buffer. Each invalid byte counts as one
 * character.
 */
import { countCpuWork } from "../../base/work-meter.ts";
import { mqlError } from "../mql-error.ts";
import { ASCII_END, LINE_FEED } from "./char-set.ts";
import type { CharSet } from "./char-set.ts";
import type { Assertion } from "./syntax.ts";

const REPLACEMENT = 0xfffd;
/** The number of steps between two yields to the event loop, which take about a millisecond. */
const SLICE_STEPS = 32_768;
const STEPS_PER_WORK = 4;

/** The kinds of neighbour that a position can have, as needed by assertions such as ^ and \b. */
export const AdjacentCharKind = {
  edge: 0,
  lineFeed: 1,
  word: 2,
  other: 3,
  lastLineFeed: 4,
} as const;

export function adjacentCharKindOf(point: number, word: CharSet): number {
  if (point === LINE_FEED) return AdjacentCharKind.lineFeed;
  return word.has(point) ? AdjacentCharKind.word : AdjacentCharKind.other;
}

export function assertionHolds(assertion: Assertion, before: number, after: number): boolean {
  switch (assertion) {
    case "textStart":
      return before === AdjacentCharKind.edge;
    case "lineStart":
      return (
        before === AdjacentCharKind.edge ||
        (before === AdjacentCharKind.lineFeed && after !== AdjacentCharKind.edge)
      );
    case "textEnd":
      return after === AdjacentCharKind.edge;
    case "lastLineEnd":
      return after === AdjacentCharKind.edge || after === AdjacentCharKind.lastLineFeed;
    case "lineEnd":
      return after !== AdjacentCharKind.word && after !== AdjacentCharKind.other;
    default:
      return (
        ((before === AdjacentCharKind.word) !== (after === AdjacentCharKind.word)) ===
        (assertion === "boundary")
      );
  }
}

export class RegexSubject {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
  /** The byte length of the character that pointAt() last read. */
  width = 1;
  /** The total number of steps of all searches in this subject. */
  steps = 0;
  /** The number of steps at which a search should yield to the event loop. */
  sliceEnd = SLICE_STEPS;

  constructor(bytes: Buffer, start = 0, end = bytes.length) {
    this.bytes = bytes;
    this.start = start;
    this.end = end;
  }

  /** Counts the steps since the last call as work, and begins a new slice. */
  endSlice(): undefined {
    countCpuWork((this.steps - this.sliceEnd + SLICE_STEPS) / STEPS_PER_WORK);
    this.sliceEnd = this.steps + SLICE_STEPS;
  }

  pointAt(at: number): number {
    const { bytes } = this;
    const lead = bytes[at] as number;
    this.width = 1;
    if (lead < ASCII_END) return lead;
    const width = lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
    if (lead < 0xc2 || lead > 0xf4 || at + width > this.end) return REPLACEMENT;
    let point = lead & (0xff >> (width + 1));
    for (let each = 1; each < width; each++) {
      const byte = bytes[at + each] as number;
      if (byte >> 6 !== 2) return REPLACEMENT;
      point = (point << 6) | (byte & 0x3f);
    }
    if (point < ASCII_END) return REPLACEMENT;
    this.width = width;
    return point;
  }

  /** The position of the next character. */
  after(at: number): number {
    this.pointAt(at);
    return at + this.width;
  }

  /** The position of the previous character. */
  before(at: number): number {
    let lead = at - 1;
    while (lead > this.start && lead > at - 4 && (this.bytes[lead] as number) >> 6 === 2) lead--;
    return lead === at - 1 || this.after(lead) === at ? lead : at - 1;
  }

  holds(assertion: Assertion, at: number, word: CharSet): boolean {
    const before =
      at === this.start
        ? AdjacentCharKind.edge
        : adjacentCharKindOf(this.pointAt(this.before(at)), word);
    const after =
      at === this.end ? AdjacentCharKind.edge : adjacentCharKindOf(this.pointAt(at), word);
    const isLast = after === AdjacentCharKind.lineFeed && at === this.end - 1;
    return assertionHolds(assertion, before, isLast ? AdjacentCharKind.lastLineFeed : after);
  }

  /** The error for a search that has used up `limit`, such as "100 steps". */
  exceeded(limit: string): Error {
    const text = `Regular expression needs more than ${limit}`;
    const advice = "anchor it, or simplify its nested repetitions and look-arounds";
    return mqlError(51156, `${text} for a text of ${this.end - this.start} bytes: ${advice}`, {
      kind: "TOO_LARGE",
      details: { operator: "$regex" },
    });
  }
}
