/**
 * Autocompletion for the query editor. It suggests measurements after FROM, tag values after a tag
 * comparison, and otherwise fields, tags, functions and keywords.
 */
import type { Completion, CompletionContext, CompletionResult } from "@codemirror/autocomplete";
import { urlParam } from "../../state/address.ts";
import { quoteLiteral } from "../../text/quoting.ts";
import { listMeasurementKeys, listMeasurements, listTagValues, quoteIfNeeded } from "./names.ts";
import { isPromql, influxqlFunctions, influxqlKeywords, tokensOf } from "./statement.ts";

const words: readonly Completion[] = [
  ...influxqlKeywords.map((label) => ({ label, boost: -2 })),
  ...influxqlFunctions.map((label) => ({
    label,
    apply: `${label}(`,
    detail: "function",
    boost: -1,
  })),
  { label: "$range", detail: "the chosen time range" },
  { label: "$step", detail: "an interval that fits the chart" },
];

function unquoted(name = ""): string {
  return name.replace(/^"|"$/g, "").replaceAll(/\\(.)/g, "$1");
}

export async function completeInfluxql(
  context: CompletionContext,
): Promise<CompletionResult | null> {
  const { from, text } = context.matchBefore(/["']?[\w$]*/) ?? { from: context.pos, text: "" };
  if (text === "" && !context.explicit) return null;
  // The first word could still become a verb of InfluxQL.
  if (isPromql(context.state.sliceDoc(0, from))) return null;
  const place = { database: urlParam("db") };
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
    apply: quoteIfNeeded(name),
    detail,
  });
  // Ignore failed schema lookups, so that keywords are still suggested.
  const none = (): never[] => [];
  if (isFrom(last)) {
    return {
      from,
      options: (await listMeasurements(place, unquoted(text)).catch(none)).map((name) =>
        named(name, "measurement"),
      ),
    };
  }
  if (text.startsWith("'")) {
    const values =
      last?.text === "=" && measurement
        ? await listTagValues(place, measurement, unquoted(beforeLast?.text)).catch(none)
        : [];
    return {
      from,
      options: values.map((value) => ({ label: quoteLiteral(value) })),
      validFor: /^'\w*$/,
    };
  }
  const keys = measurement === "" ? [] : await listMeasurementKeys(place, measurement).catch(none);
  return {
    from,
    options: [...keys.map(({ name, type }) => named(name, type)), ...words],
    validFor: /^"?[\w$]+$/,
  };
}
