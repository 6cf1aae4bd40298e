/** Implements $regexMatch, $regexFind and $regexFindAll. */
import { isCronosError } from "../../../base/errors.ts";
import { countCpuWork } from "../../../base/work-meter.ts";
import { BsonRegex, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { mongoCodeOf, mqlError } from "../../mql-error.ts";
import { compilePattern } from "../../pattern.ts";
import type { CompiledRegex } from "../../pattern.ts";
import {
  interruptibleLoop,
  finishOperatorInterruptibly,
  trackRetainedBytes,
} from "../../pauses.ts";
import { RegexSubject } from "../../regex/subject.ts";
import type { PausableIterable, Pausable } from "../../steps.ts";
import { measureValueMemory } from "../../value-memory.ts";
import { parseParameters, createCompositeExpression } from "../operator.ts";
import type { OperatorCallContext, OperatorCompiler, OperatorTable } from "../operator.ts";
import { isNullish } from "../scope.ts";
import type { ValueOrMissing } from "../scope.ts";
import { checkElementCount } from "../expression-limits.ts";

/**
 * The CPU cost, in `cpuWorkMeter` units, of starting a search and building the document for its
 * match.
 */
const MATCH_WORK = 16;

export const regexOperators: OperatorTable = {
  $regexMatch: regexOperator(false, (text, pattern) =>
    finishOperatorInterruptibly(pattern.search(text)),
  ),
  $regexFind: regexOperator(null, (text, pattern) =>
    finishOperatorInterruptibly(firstMatch(text, pattern)),
  ),
  $regexFindAll: regexOperator([], (text, pattern) => {
    const all: BsonValue[] = [];
    const found = matches(text, pattern)[Symbol.iterator]();
    const visit = (): boolean => {
      const { done, value } = found.next();
      countCpuWork(MATCH_WORK);
      if (done === true || value === undefined) return done === true;
      checkElementCount(all.push(value), "$regexFindAll");
      trackRetainedBytes(measureValueMemory(value));
      return false;
    };
    return interruptibleLoop(Number.POSITIVE_INFINITY, visit, () => all);
  }),
};

/**
 * Declares a regex operator. `without` is its result if the input or the pattern is null or
 * missing.
 */
function regexOperator(
  without: ValueOrMissing,
  search: (text: RegexSubject, pattern: CompiledRegex) => ValueOrMissing,
): OperatorCompiler {
  return (argument, call) => {
    const given = parseParameters(argument, call, {
      required: ["input", "regex"],
      optional: ["options"],
      codes: { notDocument: 51103, unknown: 31024, missing: [31022, 31023] },
    });
    const [input, regex, options] = ["input", "regex", "options"].map((name) => {
      return call.scope.compile(given.get(name as "input") ?? null);
    }) as [Part, Part, Part];
    const patterns = new LastPatternCache();
    if (call.scope.query.isDefinition === true && regex.isConstant) {
      const constantOf = (part: Part) => part.evaluate(new Map(), undefined);
      patterns.of(constantOf(regex), options.isConstant ? constantOf(options) : null, call);
    }
    return createCompositeExpression([input, regex, options], (document, variables) => {
      const text = input.evaluate(document, variables);
      const own = regex.evaluate(document, variables);
      const pattern = patterns.of(own, options.evaluate(document, variables), call);
      if (!isNullish(text) && typeof text !== "string") {
        const message = `${call.name} needs 'input' to be of type string, found`;
        throw mqlError(51104, `${message}: ${typeNameOfValue(text)}`);
      }
      if (isNullish(text) || pattern === undefined) return without;
      call.scope.work.countCopies(text.length * 16);
      const subject = new RegexSubject(Buffer.from(text, "utf8"));
      const result = search(subject, pattern);
      call.scope.work.countCopies(subject.steps);
      return result;
    });
  };
}

type Part = ReturnType<OperatorCallContext["scope"]["compile"]>;

/** Caches the last compiled pattern, because the pattern is nearly always a constant. */
class LastPatternCache {
  #key = "";
  #pattern: CompiledRegex | undefined;

  of(
    regex: ValueOrMissing,
    options: ValueOrMissing,
    call: OperatorCallContext,
  ): CompiledRegex | undefined {
    const flags = flagsOf(regex, options, call);
    if (isNullish(regex)) return undefined;
    const text = regex instanceof BsonRegex ? regex.pattern : regex;
    if (typeof text !== "string") {
      const message = `${call.name} needs 'regex' to be of type string or regex, found`;
      throw mqlError(51105, `${message}: ${typeNameOfValue(regex)}`);
    }
    if (text.includes("\0")) {
      const message = "regular expression cannot contain an embedded null byte";
      throw mqlError(51109, `${call.name}: ${message}`);
    }
    const key = `${flags}/${text}`;
    if (this.#pattern === undefined || this.#key !== key) {
      call.scope.work.count(text.length);
      this.#pattern = patternOf(text, flags, call);
      this.#key = key;
    }
    return this.#pattern;
  }
}

/**
 * Compiles a pattern. An invalid pattern has a different error code in an expression than in a
 * filter.
 */
function patternOf(text: string, flags: string, { name }: OperatorCallContext): CompiledRegex {
  try {
    return compilePattern(new BsonRegex(text, flags));
  } catch (error) {
    if (!isCronosError(error) || mongoCodeOf(error) === INVALID_OPTION) throw error;
    throw mqlError(51111, `Invalid Regex in ${name}: ${error.message}`);
  }
}

const INVALID_OPTION = 51108;

function flagsOf(
  regex: ValueOrMissing,
  options: ValueOrMissing,
  { name }: OperatorCallContext,
): string {
  const own = regex instanceof BsonRegex ? regex.options : "";
  if (isNullish(options)) return own;
  if (typeof options !== "string") {
    const message = `${name} needs 'options' to be of type string, found`;
    throw mqlError(51106, `${message}: ${typeNameOfValue(options)}`);
  }
  if (options.includes("\0")) {
    const message = "regular expression options cannot contain an embedded null byte";
    throw mqlError(51110, `${name}: ${message}`);
  }
  const wrong = /[^imsxu]/.exec(options);
  if (wrong !== null) {
    throw mqlError(INVALID_OPTION, `${name} invalid flag in regex options: ${wrong[0]}`);
  }
  if (own === "") return options;
  const text = "found regex option(s) specified in both 'regex' and 'option' fields";
  throw mqlError(51107, `${name}: ${text}`);
}

function* firstMatch(text: RegexSubject, pattern: CompiledRegex): Pausable<ValueOrMissing> {
  for (const match of matches(text, pattern)) {
    if (match !== undefined) return match;
    yield undefined;
  }
  return null;
}

function* matches(text: RegexSubject, pattern: CompiledRegex): PausableIterable<BsonDocument> {
  const { bytes } = text;
  let offset = 0;
  let point = 0;
  for (const bounds of pattern.matchesIn(text)) {
    if (bounds === undefined) {
      yield undefined;
      continue;
    }
    const textOf = (group: number): string | null => {
      const [start = -1, end = -1] = [bounds[2 * group], bounds[2 * group + 1]];
      return end < 0 ? null : bytes.toString("utf8", start, end);
    };
    for (const start = bounds[0] ?? 0; offset < start; point++) offset = text.after(offset);
    const captures: BsonValue[] = [];
    for (let group = 1; group <= pattern.groupCount; group++) captures.push(textOf(group));
    yield new Map<string, BsonValue>([
      ["match", textOf(0)],
      ["idx", point],
      ["captures", captures],
    ]);
  }
}
