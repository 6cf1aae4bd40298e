/**
 * Looking ahead, which RE2 cannot do, where it is a condition of its own: at the beginning of a
 * text, as in ^(?!admin)(?=.*\d).+, and for texts without something, as in ^((?!spam).)*$.
 */
import { BsonRegex } from "../../bson/types.ts";

export interface LookAhead {
  /** What must be found, or must not be. */
  readonly condition: BsonRegex;
  readonly isNegative: boolean;
  /** What must be found besides. */
  readonly rest: BsonRegex;
}

const without = /^\^\((?:\?:)?(?=\(\?!)/;

/** Undefined: the pattern has to be compiled as it is. */
export function splitLookAhead({ pattern, options }: BsonRegex): LookAhead | undefined {
  // With several lines there are several beginnings.
  if (options.includes("m")) return undefined;
  const isAnywhere = without.exec(pattern);
  const start = isAnywhere === null ? 1 : isAnywhere[0].length;
  const sign = pattern.startsWith("^") ? pattern.slice(start, start + 3) : "";
  if (sign !== "(?!" && sign !== "(?=") return undefined;
  const end = endOfPart(pattern, start + 3);
  const inner = pattern.slice(start + 3, end);
  const after = pattern.slice(end + 1);
  if (isAnywhere !== null && after !== ".)*$") return undefined;
  // An alternative would begin at the beginning, too, without the condition.
  if (pattern[end] !== ")" || (isAnywhere === null && hasAlternative(after))) return undefined;
  return {
    condition: new BsonRegex(isAnywhere === null ? `^(?:${inner})` : inner, options),
    isNegative: sign === "(?!",
    rest: new BsonRegex(isAnywhere === null ? `^${after}` : "^.*$", options),
  };
}

function hasAlternative(pattern: string): boolean {
  return endOfPart(pattern, 0, "|") < pattern.length;
}

/** Where a parenthesis or another sign is that belongs to no group within; or the end. */
function endOfPart(pattern: string, start: number, wanted = ")"): number {
  let depth = 0;
  let isClass = false;
  for (let at = start; at < pattern.length; at++) {
    const sign = pattern[at];
    if (pattern.startsWith("\\Q", at)) at = endOfQuotation(pattern, at);
    else if (sign === "\\") at++;
    else if (isClass) isClass = sign !== "]";
    else if (sign === wanted && depth === 0) return at;
    else if (sign === "[") isClass = true;
    else if (sign === "(") depth++;
    else if (sign === ")") depth--;
  }
  return pattern.length;
}

/** Where the last sign of \Q…\E is. */
function endOfQuotation(pattern: string, start: number): number {
  const end = pattern.indexOf("\\E", start + 2);
  return end < 0 ? pattern.length : end + 1;
}
