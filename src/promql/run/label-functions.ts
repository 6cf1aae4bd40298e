/** Evaluates label_replace() and label_join(). */
import { must } from "../../base/assert.ts";
import type { Call, CapturingPattern } from "../ast.ts";
import { labelValue, withLabel } from "../labels.ts";
import type { Labels } from "../labels.ts";
import { rejectingDuplicates } from "./fragments.ts";
import { evaluationError } from "./scope.ts";
import type { Scope, Sink } from "./scope.ts";

/** Nested calls could otherwise multiply the length of a value at each level. */
const LABEL_CHARS_MAX = 65_536;
/** The work of matching one character with capture groups, in samples. */
const MATCH_WORK = 32;

/** Returns the pieces of the new value, or undefined to leave the series unchanged. */
type Rewrite = (labels: Labels) => readonly string[] | undefined;

export function evaluateLabelFunction(call: Call, scope: Scope, sink: Sink): Promise<void> {
  const strings = call.args.flatMap((node) => (node.kind === "string" ? [node.value] : []));
  const [target = "", text = "", ...sources] = strings;
  const source = sources[0] ?? "";
  const rewrite = call.pattern ? replacer(call.pattern, text, source) : joiner(text, sources);
  const emit = rejectingDuplicates(call, scope, sink);
  return scope.stream(must(call.args[0]), async ({ labels, values, present }) => {
    const pieces = rewrite(labels);
    const length = pieces?.reduce((sum, piece) => sum + piece.length, 0) ?? 0;
    if (length > LABEL_CHARS_MAX) {
      const reason = `the new label has ${length} characters, expected at most ${LABEL_CHARS_MAX}`;
      throw evaluationError(call, reason);
    }
    await scope.pace(
      length + (pieces?.length ?? 0) + MATCH_WORK * labelValue(labels, source).length,
    );
    const rewritten = pieces === undefined ? labels : withLabel(labels, target, pieces.join(""));
    await emit({ labels: rewritten, values, present });
  });
}

function joiner(separator: string, sources: readonly string[]): Rewrite {
  return (labels) => sources.flatMap((name) => [separator, labelValue(labels, name)]).slice(1);
}

function replacer(pattern: CapturingPattern, template: string, source: string): Rewrite {
  const parts = parseTemplate(template, pattern);
  // Consecutive series often have the same value, such as their instance.
  let previous: string | undefined;
  let pieces: string[] | undefined;
  return (labels) => {
    const value = labelValue(labels, source);
    if (value === previous) return pieces;
    previous = value;
    const match = pattern.matcher(value);
    pieces = match.matches()
      ? parts.map((part) => (typeof part === "string" ? part : (match.group(part) ?? "")))
      : undefined;
    return pieces;
  };
}

/** Returns texts and group numbers. `$1`, `$name` and `${name}` are groups, and `$$` is `$`. */
function parseTemplate(template: string, pattern: CapturingPattern): (string | number)[] {
  const named = new Map(Object.entries(pattern.namedGroups()));
  return template.split(/\$(\$|[\p{L}\p{Nd}_]+|\{[\p{L}\p{Nd}_]+\})/u).map((part, at) => {
    if (at % 2 === 0 || part === "$") return part;
    const name = part.startsWith("{") ? part.slice(1, -1) : part;
    const group = /^(?:0|[1-9]\d*)$/.test(name) ? Number(name) : named.get(name);
    return group !== undefined && group <= pattern.groupCount() ? group : "";
  });
}
