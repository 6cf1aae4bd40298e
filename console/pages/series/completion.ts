/**
 * Autocompletion for the query editor. It suggests measurements after FROM, tag values after a tag
 * comparison, and otherwise fields, tags, functions and keywords.
 */
import type { Completion, CompletionContext, CompletionResult } from "@codemirror/autocomplete";
import { param } from "../../state/address.ts";
import { literal } from "../../text/quoting.ts";
import { keysOf, measurements, tagValues, written } from "./names.ts";
import { functions, keywords, tokensOf } from "./statement.ts";

const words: readonly Completion[] = [
  ...keywords.map((label) => ({ label, boost: -2 })),
  ...functions.map((label) => ({ label, apply: `${label}(`, detail: "function", boost: -1 })),
  { label: "$range", detail: "the chosen time range" },
  { label: "$step", detail: "an interval that fits the chart" },
];

function unquoted(name = ""): string {
  return name.replace(/^"|"$/g, "").replaceAll(/\\(.)/g, "$1");
}

export async function complete(context: CompletionContext): Promise<CompletionResult | null> {
  const { from, text } = context.matchBefore(/["']?[\w$]*/) ?? { from: context.pos, text: "" };
  if (text === "" && !context.explicit) return null;
  const place = { database: param("db") };
  const tokens = tokensOf(context.state.doc.toString());
  const before = tokens.filter((token) => token.from < from);
  const beforeLast = before.at(-2);
  const last = before.at(-1);
  if (last !== undefined && last.from + last.text.length > from) return null;
  const isFrom = (token: typeof last): boolean => token?.text.toUpperCase() === "FROM";
  const measurement = unquoted(
    tokens.find((token, at) => isFrom(tokens[at - 1]) && token.text !== "(")?.text,
  );
  const named = (name: string, detail: string): Completion => ({
    label: text.startsWith('"') ? `"${name}"` : name,
    apply: written(name),
    detail,
  });
  // Ignore failed schema lookups, so that keywords are still suggested.
  const none = (): never[] => [];
  if (isFrom(last)) {
    return {
      from,
      options: (await measurements(place, unquoted(text)).catch(none)).map((name) =>
        named(name, "measurement"),
      ),
    };
  }
  if (text.startsWith("'")) {
    const values =
      last?.text === "=" && measurement
        ? await tagValues(place, measurement, unquoted(beforeLast?.text)).catch(none)
        : [];
    return {
      from,
      options: values.map((value) => ({ label: literal(value) })),
      validFor: /^'\w*$/,
    };
  }
  const keys = measurement === "" ? [] : await keysOf(place, measurement).catch(none);
  return {
    from,
    options: [...keys.map(({ name, type }) => named(name, type)), ...words],
    validFor: /^"?[\w$]+$/,
  };
}
