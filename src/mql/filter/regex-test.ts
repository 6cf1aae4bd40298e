/**
 * Implements $regex in filters. Literal patterns, including anchored ones, are matched without the
 * regex engine.
 */
import { endOfValue, int32At } from "../../bson/read.ts";
import type { BsonRegex } from "../../bson/types.ts";
import { bsonTypes } from "../../bson/types.ts";
import { compilePattern, parseLiteralPattern } from "../pattern.ts";
import type { CompiledRegex, LiteralPattern } from "../pattern.ts";
import { RegexSubject } from "../regex/subject.ts";
import { hasBytesAt, isStringType, valueAt } from "./value-test.ts";
import type { ValueTest } from "./value-test.ts";

/**
 * Returns a test that matches strings by the pattern. A stored regular expression matches if it is
 * identical to `regex`.
 */
export function compileRegexTest(regex: BsonRegex, compiled = compilePattern(regex)): ValueTest {
  const text = textTest(regex, compiled);
  return (bytes, type, at) => {
    if (isStringType(type)) return text(bytes, type, at);
    if (type !== bsonTypes.regex) return false;
    const other = valueAt(bytes, type, at) as BsonRegex;
    return other.pattern === regex.pattern && other.options === regex.options;
  };
}

function textTest(regex: BsonRegex, compiled: CompiledRegex): ValueTest {
  const plain = parseLiteralPattern(regex);
  if (plain !== undefined) return plainTest(plain);
  return (bytes, type, at) => {
    return compiled.occursIn(new RegexSubject(bytes, at + 4, endOfValue(bytes, type, at) - 1));
  };
}

const LINE_BREAK = 0x0a;

function plainTest({ text, isAtStart, isAtEnd }: LiteralPattern): ValueTest {
  const wanted = Buffer.from(text, "utf8");
  const { length } = wanted;
  if (isAtEnd) {
    return (bytes, _type, at) => {
      const size = int32At(bytes, at) - 1;
      let start = size - length;
      // "$" also matches before a trailing line break.
      const hasBreak = size > 0 && bytes[at + 3 + size] === LINE_BREAK;
      for (let each = hasBreak ? 0 : 1; each < 2; each++, start--) {
        const isInside = isAtStart ? start === 0 : start >= 0;
        if (isInside && hasBytesAt(bytes, at + 4 + start, wanted)) return true;
      }
      return false;
    };
  }
  if (isAtStart) {
    return (bytes, _type, at) => int32At(bytes, at) > length && hasBytesAt(bytes, at + 4, wanted);
  }
  return containsTest(wanted);
}

/** Above this string length, the native search is worth its call overhead. */
const SHORT_BYTES = 64;

function containsTest(wanted: Buffer): ValueTest {
  const { length } = wanted;
  return (bytes, _type, at) => {
    const start = at + 4;
    const end = start + int32At(bytes, at) - 1;
    if (end - start > SHORT_BYTES) return bytes.subarray(start, end).includes(wanted);
    for (let each = start; each <= end - length; each++) {
      if (hasBytesAt(bytes, each, wanted)) return true;
    }
    return false;
  };
}
