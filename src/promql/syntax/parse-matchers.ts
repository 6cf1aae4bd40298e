/** Parses the name and matchers of a selector, and lists of label names. */
import { createLabelMatcher } from "../label-matcher.ts";
import { METRIC_NAME } from "../labels.ts";
import type { LabelMatcher } from "../labels.ts";
import { stringOf } from "./scan.ts";
import { syntaxError, withPosition } from "./syntax-error.ts";
import type { TokenCursor } from "./token-cursor.ts";

export function parseMatchers(cursor: TokenCursor): LabelMatcher[] {
  const start = cursor.peek();
  if (start.kind !== "word" && start.text !== "{") throw cursor.unexpected("a selector");
  const name = start.kind === "word" ? cursor.next().text : undefined;
  const matchers = cursor.peek().text === "{" ? cursor.list("{}", () => parseMatcher(cursor)) : [];
  if (name === undefined) {
    if (matchers.some((matcher) => !matcher.matches(""))) return matchers;
    throw syntaxError(start, "a selector needs a name or a matcher that rejects the empty value");
  }
  if (matchers.some((matcher) => matcher.name === METRIC_NAME)) {
    throw syntaxError(start, "the metric name is set both before and inside the braces");
  }
  return [nameMatcher(name), ...matchers];
}

function nameMatcher(value: string): LabelMatcher {
  return createLabelMatcher({ name: METRIC_NAME, operator: "=", value });
}

function parseMatcher(cursor: TokenCursor): LabelMatcher {
  const isQuoted = cursor.peek().kind === "string";
  const name = parseLabelName(cursor);
  const operator = cursor.accept("=", "!=", "=~", "!~");
  if (operator === undefined) {
    if (isQuoted) return nameMatcher(name);
    throw cursor.unexpected("=, !=, =~ or !~");
  }
  if (cursor.peek().kind !== "string") throw cursor.unexpected("a quoted label value");
  const token = cursor.next();
  const value = stringOf(token);
  return withPosition(token, () => createLabelMatcher({ name, operator, value }, cursor.patterns));
}

export function parseLabelNames(cursor: TokenCursor): Set<string> {
  return new Set(cursor.list("()", () => parseLabelName(cursor)));
}

function parseLabelName(cursor: TokenCursor): string {
  const { kind, text } = cursor.peek();
  if (kind === "word" && !text.includes(":")) return cursor.next().text;
  if (kind === "string" && text.length > 2) return stringOf(cursor.next());
  throw cursor.unexpected("a label name");
}
