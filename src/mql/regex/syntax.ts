/** Defines the syntax tree of regular expressions and the error for invalid patterns. */
import { mqlError } from "../mql-error.ts";
import type { CharSet } from "./char-set.ts";

export type Assertion =
  | "textStart"
  | "lineStart"
  | "textEnd"
  /** Matches at the end of the subject, or before a final line feed. */
  | "lastLineEnd"
  | "lineEnd"
  | "boundary"
  | "notBoundary";

export type Greediness = "greedy" | "lazy" | "possessive";

export interface LookaroundNode {
  readonly kind: "look";
  readonly body: PatternNode;
  readonly isBehind: boolean;
  readonly isNegative: boolean;
}

export interface RepeatNode {
  readonly kind: "repeat";
  readonly body: PatternNode;
  readonly min: number;
  readonly max: number;
  readonly greed: Greediness;
}

export interface BackreferenceNode {
  readonly kind: "reference";
  /**
   * The number or name of the group. Names are resolved after the whole pattern has been parsed.
   */
  readonly group: number | string;
  readonly ignoresCase: boolean;
}

export type PatternNode =
  /**
   * One character of a set. `text` is that character if it was written as a literal without case
   * variants.
   */
  | { readonly kind: "char"; readonly set: CharSet; readonly text?: string | undefined }
  | { readonly kind: "sequence" | "choice"; readonly parts: readonly PatternNode[] }
  | { readonly kind: "group"; readonly body: PatternNode; readonly group: number }
  | { readonly kind: "atomic"; readonly body: PatternNode }
  | { readonly kind: "assert"; readonly assertion: Assertion }
  /** \K: the match is reported from here. */
  | { readonly kind: "keep" }
  | LookaroundNode
  | RepeatNode
  | BackreferenceNode;

export interface ParsedPattern {
  readonly root: PatternNode;
  readonly groupCount: number;
  readonly names: ReadonlyMap<string, number>;
  readonly hasReferences: boolean;
  /** The set of word characters, which \b uses. */
  readonly word: CharSet;
}

export function invalidPatternError(reason: string): Error {
  return mqlError(51091, `Regular expression is invalid: ${reason}`, {
    details: { operator: "$regex" },
  });
}

export function childrenOf(node: PatternNode): readonly PatternNode[] {
  if ("parts" in node) return node.parts;
  return "body" in node ? [node.body] : [];
}

export function someNode(node: PatternNode, test: (node: PatternNode) => boolean): boolean {
  return test(node) || childrenOf(node).some((child) => someNode(child, test));
}
