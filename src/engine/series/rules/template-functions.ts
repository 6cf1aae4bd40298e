/** The functions of templates: Go's built-in functions, and those that Prometheus adds. */
import { RE2JS } from "re2js";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import {
  checkTextLength,
  formatGeneral,
  isTruthy,
  memberOf,
  sprintf,
  TemplateError,
  toNumber,
  toText,
} from "./template-values.ts";
import type { TemplateValue } from "./template-values.ts";

export type TemplateQuery = (text: string) => Promise<TemplateValue>;

type TemplateFunction = (
  args: readonly TemplateValue[],
  query: TemplateQuery,
) => TemplateValue | Promise<TemplateValue>;

const ofText = (convert: (text: string) => string): TemplateFunction => {
  return ([value]) => convert(toText(value));
};

const ofFinite = (format: (value: number) => string): TemplateFunction => {
  return ([given]) => {
    const value = toNumber(given);
    return Number.isFinite(value) ? format(value) : formatGeneral(value);
  };
};

export const templateFunctions: ReadonlyMap<string, TemplateFunction> = new Map(
  Object.entries<TemplateFunction>({
    and: (args) => args.find((each) => !isTruthy(each)) ?? args.at(-1) ?? "",
    or: (args) => args.find(isTruthy) ?? args.at(-1) ?? "",
    not: ([value]) => !isTruthy(value),
    eq: ([first, ...others]) => others.some((other) => other === first),
    ne: ([a, b]) => a !== b,
    lt: ([a, b]) => compare(a, b) < 0,
    le: ([a, b]) => compare(a, b) <= 0,
    gt: ([a, b]) => compare(a, b) > 0,
    ge: ([a, b]) => compare(a, b) >= 0,
    len: ([value]) => (typeof value === "object" ? [...value].length : toText(value).length),
    index: ([value = "", ...keys]) => keys.reduce<TemplateValue>(memberOf, value),
    print: (args) => sprintf("%v".repeat(args.length), args),
    printf: ([format, ...values]) => sprintf(toText(format), values),
    urlquery: ofText(escapeUrlQuery),
    urlQueryEscape: ofText(escapeUrlQuery),
    query: ([text], query) => query(toText(text)),
    first: ([samples]) => {
      if (Array.isArray(samples) && samples.length === 0)
        throw new TemplateError("first needs a query's result that is not empty");
      return memberOf(samples, 0);
    },
    label: ([name = "", sample]) => labelOf(sample, name),
    value: ([sample]) => memberOf(sample, "Value"),
    sortByLabel: ([name = "", samples]) => {
      if (!Array.isArray(samples)) throw new TemplateError("sortByLabel needs a query's result");
      return samples.toSorted((a, b) => compare(labelOf(a, name), labelOf(b, name)));
    },
    humanize: ofFinite(humanize),
    humanize1024: ofFinite((value) => scaleDown(value, 1024).replace(/[kMGTPEZY]$/, "$&i")),
    humanizeDuration: ofFinite(humanizeDuration),
    humanizePercentage: ([value]) => `${formatGeneral(toNumber(value) * 100, 4)}%`,
    humanizeTimestamp: ofFinite(humanizeTimestamp),
    title: ofText((text) => text.replaceAll(/(?<![\p{L}\w])\p{L}/gu, (c) => c.toUpperCase())),
    toUpper: ofText((text) => text.toUpperCase()),
    toLower: ofText((text) => text.toLowerCase()),
    stripPort: ofText((text) => text.replace(/^(?:\[(.*)\]|([^:]*)):\d*$/, "$1$2")),
    stripDomain: ofText((text) => text.replace(/^(?![\d.]+(?::|$))([^.:]*)\.[^:]*/, "$1")),
    safeHtml: ofText((text) => text),
    externalURL: () => "",
    match: ([pattern, text]) => compile(pattern).matcher(toText(text)).find(),
    reReplaceAll: ([pattern, to, text]) => replaceAll(compile(pattern), toText(to), toText(text)),
  }),
);

function compare(a: TemplateValue | undefined, b: TemplateValue | undefined): number {
  if (a === b) return 0;
  if (typeof a === "string" && typeof b === "string") return a < b ? -1 : 1;
  return toNumber(a) - toNumber(b);
}

function labelOf(sample: TemplateValue | undefined, name: TemplateValue): TemplateValue {
  return memberOf(memberOf(sample, "Labels"), name);
}

function escapeUrlQuery(text: string): string {
  return encodeURIComponent(text.toWellFormed()).replaceAll("%20", "+");
}

function scaleDown(given: number, base: number): string {
  let value = given;
  let steps = 0;
  for (; Math.abs(value) >= base && steps < 8; steps++) value /= base;
  return formatGeneral(value, 4) + "kMGTPEZY".charAt(steps - 1);
}

function humanize(given: number): string {
  if (given === 0 || Math.abs(given) >= 1) return scaleDown(given, 1000);
  let value = given;
  let steps = 0;
  for (; Math.abs(value) < 1 && steps < 8; steps++) value *= 1000;
  return formatGeneral(value, 4) + "munpfazy".charAt(steps - 1);
}

function humanizeDuration(value: number): string {
  const seconds = Math.floor(Math.abs(value));
  if (seconds < 60) return `${humanize(value)}s`;
  const days = Math.floor(seconds / 86_400);
  const hours = Math.floor(seconds / 3600) % 24;
  const text = `${days}d ${hours}h ${Math.floor(seconds / 60) % 60}m ${seconds % 60}s`;
  return (value < 0 ? "-" : "") + text.replace(/^(?:0[dh] )+/, "");
}

function humanizeTimestamp(seconds: number): string {
  const text = tryOrUndefined(() => new Date(seconds * 1000).toISOString());
  if (text === undefined) throw new TemplateError(`${seconds} is not a valid time`);
  return text.replace("T", " ").replace(/(?:\.000|0{0,2})Z$/, " +0000 UTC");
}

function compile(pattern: TemplateValue | undefined): RE2JS {
  const compiled = tryOrUndefined(() => RE2JS.compile(toText(pattern)));
  if (compiled !== undefined) return compiled;
  throw new TemplateError(`invalid regular expression ${toText(pattern)}`);
}

function replaceAll(pattern: RE2JS, replacement: string, text: string): string {
  const matcher = pattern.matcher(text);
  let result = "";
  let length = 0;
  let end: number | undefined;
  const expand = (reference: string): string => {
    if (reference === "$$") return "$";
    const name = reference.replaceAll(/\W/g, "");
    const group = tryOrUndefined(() => matcher.group(/^\d+$/.test(name) ? Number(name) : name));
    checkTextLength((length += group?.length || 1));
    return group ?? "";
  };
  while (matcher.find()) {
    // Go ignores an empty match directly after another match.
    if (matcher.end() === end) continue;
    result += text.slice(end, matcher.start());
    result += replacement.replaceAll(/\$(?:\$|\w+|\{\w+\})/g, expand);
    checkTextLength(result.length);
    end = matcher.end();
  }
  return result + text.slice(end);
}
