/** Statically analyzes parsed patterns, so that the matchers can skip work. */
import { ASCII_END } from "./char-set.ts";
import type { CharSet } from "./char-set.ts";
import { childrenOf, someNode } from "./syntax.ts";
import type { LookaroundNode, PatternNode } from "./syntax.ts";

/** Returns whether a finite automaton can match the pattern. */
export function isMatchableByAutomaton(root: PatternNode): boolean {
  return !someNode(root, (node) => {
    if (node.kind === "repeat") return node.greed === "possessive";
    return node.kind === "look" || node.kind === "atomic" || node.kind === "reference";
  });
}

/** Returns whether the pattern can match only at the start of the subject. */
export function isAnchored(node: PatternNode): boolean {
  if (node.kind === "assert") return node.assertion === "textStart";
  if (node.kind === "choice") return node.parts.every(isAnchored);
  if (node.kind === "look" || node.kind === "repeat") return false;
  const [first] = childrenOf(node);
  return first !== undefined && isAnchored(first);
}

type Lengths = readonly [min: number, max: number];
const lengths = new WeakMap<PatternNode, Lengths>();
/**
 * Results are cached from this many visited nodes on. An entry for every node of 20,000 patterns
 * would make the map so large that resizing it holds the thread for up to a second.
 */
const CACHED_VISITS_MIN = 64;
let visits = 0;

/** Returns the minimum and maximum length of a match, in characters. */
export function matchLengthRange(node: PatternNode): Lengths {
  const before = visits++;
  const known = lengths.get(node) ?? measure(node);
  if (visits - before >= CACHED_VISITS_MIN) lengths.set(node, known);
  return known;
}

function measure(node: PatternNode): Lengths {
  if (node.kind === "char") return [1, 1];
  if (node.kind === "reference") return [0, Infinity];
  if (node.kind === "look") return [0, 0];
  const all = childrenOf(node).map(matchLengthRange);
  if (node.kind === "choice") {
    return all.reduce((a, b) => [Math.min(a[0], b[0]), Math.max(a[1], b[1])]);
  }
  const [min, max] = all.reduce((a, b) => [a[0] + b[0], a[1] + b[1]], [0, 0]);
  if (node.kind !== "repeat") return [min, max];
  // `|| 0` turns the NaN that results from Infinity * 0 into 0.
  return [min * node.min || 0, max * node.max || 0];
}

/**
 * Returns a table with 1 for each byte that can start a match. Returns undefined if a match can be
 * empty or start with a backreference.
 */
export function possibleFirstBytes(node: PatternNode): Uint8Array | undefined {
  if (matchLengthRange(node)[0] === 0) return undefined;
  const sets = new Set<CharSet | undefined>();
  collectFirst(node, sets);
  const table = new Uint8Array(256).fill(1, ASCII_END);
  for (const set of sets) {
    if (set === undefined) return undefined;
    const { ascii } = set;
    for (let byte = 0; byte < ASCII_END; byte++) table[byte] ||= ascii[byte] as number;
  }
  return table;
}

/**
 * Collects the character sets that can start a match. An undefined entry stands for any character.
 */
function collectFirst(node: PatternNode, sets: Set<CharSet | undefined>): void {
  if (node.kind === "char") sets.add(node.set);
  if (node.kind === "reference") sets.add(undefined);
  if (node.kind === "look") return;
  for (const child of childrenOf(node)) {
    collectFirst(child, sets);
    if (node.kind === "sequence" && matchLengthRange(child)[0] > 0) return;
  }
}

/** Returns the longest literal that a matching subject must contain, which may be "". */
export function requiredLiteral(node: PatternNode): string {
  if (node.kind === "char") return node.text ?? "";
  const isOptional = node.kind === "repeat" ? node.min === 0 : node.kind === "choice";
  if (isOptional || (node.kind === "look" && node.isNegative)) return "";
  let longest = "";
  let run = "";
  for (const child of childrenOf(node)) {
    run = child.kind === "char" && child.text !== undefined ? run + child.text : "";
    const text = run === "" ? requiredLiteral(child) : run;
    if (text.length >= longest.length) longest = text;
  }
  return longest;
}

/** A single character, optionally preceded by a lookaround (its guard), as in `(?!spam).`. */
export interface CharWithLookaround {
  readonly set: CharSet;
  readonly guard?: LookaroundNode;
}

export function asCharWithLookaround(node: PatternNode): CharWithLookaround | undefined {
  if (node.kind === "char") return { set: node.set };
  const [guard, char, ...rest] = node.kind === "sequence" ? node.parts : [];
  if (guard?.kind !== "look" || char?.kind !== "char" || rest.length > 0) return undefined;
  return isCaptureFree(guard) ? { set: char.set, guard } : undefined;
}

/** Returns whether a node's result depends only on the position, and the node captures nothing. */
export function isCaptureFree(node: PatternNode): boolean {
  return !someNode(node, ({ kind }) => kind === "group" || kind === "reference" || kind === "keep");
}

/**
 * If the pattern starts with an unbounded repetition such as .* or (\w+), returns the repeated
 * character set.
 */
export function leadingRepeatedCharSet(node: PatternNode): CharSet | undefined {
  if (node.kind === "repeat") {
    return node.body.kind === "char" && node.max === Infinity ? node.body.set : undefined;
  }
  const [first] = node.kind === "sequence" || node.kind === "group" ? childrenOf(node) : [];
  return first && leadingRepeatedCharSet(first);
}

/** Removes the capture groups from a pattern, for searches that only test for a match. */
export function withoutCaptureGroups(node: PatternNode): PatternNode {
  if (node.kind === "group") return withoutCaptureGroups(node.body);
  if ("parts" in node) return { ...node, parts: node.parts.map(withoutCaptureGroups) };
  return "body" in node ? { ...node, body: withoutCaptureGroups(node.body) } : node;
}
