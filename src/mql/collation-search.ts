/**
 * Finds a sequence of collation units that compares as equal to a string, using only comparisons.
 *
 * The search starts from the string's outline, which is its sequence of units at a coarser
 * sensitivity. Every candidate covers a part of the outline. A prefix is viable only if the string
 * sorts between its lowest and highest continuation, so wrong candidates are rejected early.
 */
import type { StringComparator } from "../bson/compare.ts";
import { IGNORABLE_SEPARATOR } from "./collation-characters.ts";

export interface CollationUnitCandidate {
  readonly unit: string;
  /** The position in the outline after this unit. An accent does not advance the position. */
  readonly end: number;
}

/** The lowest and highest strings that can cover the rest of the outline. */
interface Bounds {
  readonly low: string;
  readonly high: string;
}

/** `candidates` has an element for each position in the outline, and one for its end. */
export function findCollationUnits(
  text: string,
  candidates: readonly (readonly CollationUnitCandidate[])[],
  compare: StringComparator,
): readonly string[] | undefined {
  const bounds = boundsOf(text, candidates, compare);
  const last = candidates.length - 1;
  // Remember the prefixes tried at each position, and skip equal ones. They have the same
  // continuations, so trying each would take exponential time.
  const tried = candidates.map((): string[] => []);
  const search = (start: string, at: number): readonly string[] | undefined => {
    const rest = bounds[at];
    if (rest === undefined) return undefined;
    if (compare(start + rest.low, text) > 0 || compare(start + rest.high, text) < 0) {
      return undefined;
    }
    if (at === last && compare(start, text) === 0) return [];
    if (tried[at]?.some((other) => compare(other, start) === 0) === true) return undefined;
    tried[at]?.push(start);
    // Letters are tried before accents, because there are hundreds of accents and most letters have
    // none.
    for (const { unit, end } of candidates[at]?.toReversed() ?? []) {
      const units = search(start + unit + IGNORABLE_SEPARATOR, end);
      if (units !== undefined) return [unit, ...units];
    }
    return undefined;
  };
  return search("", 0);
}

/**
 * Returns the bounds for each position, or undefined for a position from which the candidates
 * cannot reach the end.
 */
function boundsOf(
  text: string,
  candidates: readonly (readonly CollationUnitCandidate[])[],
  compare: StringComparator,
): readonly (Bounds | undefined)[] {
  const bounds: (Bounds | undefined)[] = [];
  const last = candidates.length - 1;
  for (let at = last; at >= 0; at--) {
    let low = at === last ? "" : undefined;
    let high = low;
    let highestAccent = "";
    for (const { unit, end } of candidates[at] ?? []) {
      if (end === at && compare(unit, highestAccent) > 0) highestAccent = unit;
      const rest = bounds[end];
      if (rest === undefined) continue;
      const lower = unit + IGNORABLE_SEPARATOR + rest.low;
      const higher = unit + IGNORABLE_SEPARATOR + rest.high;
      if (low === undefined || compare(lower, low) < 0) low = lower;
      if (high === undefined || compare(higher, high) > 0) high = higher;
    }
    if (low === undefined || high === undefined) continue;
    // The upper bound starts with more accents than the string can contain, because an accent
    // outweighs any letter at this level.
    bounds[at] = {
      low,
      high: (highestAccent + IGNORABLE_SEPARATOR).repeat(text.length + 1) + high,
    };
  }
  return bounds;
}
