/** The values of templates, and how Go's fmt package prints them. */
import { abbreviateValue } from "../../../base/invalid-argument.ts";

export type TemplateValue =
  | string
  | number
  | boolean
  | TemplateValue[]
  | Map<string, TemplateValue>;

/** The maximum length of a template, of its result, and of every string in between. */
export const TEMPLATE_CHARS_MAX = 16_384;

/** A mistake in a template, as opposed to a failure of one of its queries. */
export class TemplateError extends Error {}

export function checkTextLength(length: number): void {
  if (length > TEMPLATE_CHARS_MAX)
    throw new TemplateError(`text is longer than ${TEMPLATE_CHARS_MAX} characters`);
}

export function toText(value: TemplateValue | undefined): string {
  if (typeof value === "number") return formatGeneral(value);
  if (typeof value !== "object") return String(value ?? "");
  let text = "";
  for (const [key, item] of value.entries()) {
    text += typeof key === "string" ? ` ${key}:${toText(item)}` : ` ${toText(item)}`;
    checkTextLength(text.length);
  }
  return `${Array.isArray(value) ? "" : "map"}[${text.slice(1)}]`;
}

export function toNumber(value: TemplateValue | undefined): number {
  if (typeof value === "number") return value;
  const text = toText(value);
  const number = Number(text.replace(/Inf$/, "Infinity"));
  if (text !== "" && (text === "NaN" || !Number.isNaN(number))) return number;
  throw new TemplateError(`${abbreviateValue(text)} is not a number`);
}

export function isTruthy(value: TemplateValue | undefined): boolean {
  if (typeof value !== "object") return Boolean(value) || Number.isNaN(value);
  return (Array.isArray(value) ? value.length : value.size) > 0;
}

/** A missing label is empty, as in Prometheus. */
export function memberOf(value: TemplateValue | undefined, key: TemplateValue): TemplateValue {
  if (typeof value === "object" && !Array.isArray(value)) return value.get(toText(key)) ?? "";
  const item = Array.isArray(value) && typeof key === "number" ? value[key] : undefined;
  if (item !== undefined) return item;
  throw new TemplateError(`${abbreviateValue(toText(value))} has no member ${toText(key)}`);
}

/** Formats a number like %g, with the shortest exact digits by default. */
export function formatGeneral(value: number, digits?: number): string {
  if (!Number.isFinite(value)) return Number.isNaN(value) ? "NaN" : value > 0 ? "+Inf" : "-Inf";
  const rounded = digits === undefined ? value : Number(value.toPrecision(digits || 1));
  const scientific = rounded.toExponential();
  const exponent = Number(scientific.split("e")[1]);
  return exponent < -4 || exponent >= (digits ?? 6) ? padExponent(scientific) : String(rounded);
}

function padExponent(text: string): string {
  return text.replace(/(?<=e[+-])\d$/, "0$&");
}

export function sprintf(format: string, values: readonly TemplateValue[]): string {
  let next = 0;
  let length = 0;
  const directive = /%([-+0]{0,3})(\d{0,3})(?:\.(\d{0,2}))?(.)/g;
  return format.replaceAll(directive, (...[, flags = "", width, digits, verb = ""]: string[]) => {
    if (verb === "%") return verb;
    const value = values[next++];
    if (value === undefined) return `%!${verb}(MISSING)`;
    let text = formatVerb(verb, value, digits === undefined ? undefined : Number(digits));
    if (flags.includes("+") && typeof value === "number") text = text.replace(/^\d/, "+$&");
    checkTextLength((length += text.length + Number(width)));
    if (flags.includes("-")) return text.padEnd(Number(width));
    if (!flags.includes("0")) return text.padStart(Number(width));
    const sign = /^[+-]/.exec(text)?.[0] ?? "";
    return sign + text.slice(sign.length).padStart(Number(width) - sign.length, "0");
  });
}

function formatVerb(verb: string, value: TemplateValue, digits: number | undefined): string {
  if (verb === "q") return JSON.stringify(toText(value));
  if (!"svtdfeg".includes(verb)) return `%!${verb}(${toText(value)})`;
  if (typeof value !== "number") return toText(value).slice(0, verb === "s" ? digits : undefined);
  if (!Number.isFinite(value)) return formatGeneral(value);
  if (verb === "d") return value.toFixed(0);
  if (verb === "f") return value.toFixed(digits ?? 6);
  if (verb === "e") return padExponent(value.toExponential(digits ?? 6));
  return formatGeneral(value, digits);
}
