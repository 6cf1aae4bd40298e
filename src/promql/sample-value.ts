/** Converts sample values to and from the text that Prometheus uses in labels and results. */
import { formatPlainDecimal } from "../base/number-text.ts";

export function formatSampleValue(value: number): string {
  if (Number.isFinite(value)) return Object.is(value, -0) ? "-0" : formatPlainDecimal(value);
  if (Number.isNaN(value)) return "NaN";
  return value > 0 ? "+Inf" : "-Inf";
}

/** Parses a decimal number, an infinity or NaN. Returns undefined for any other text. */
export function parseSampleValue(text: string): number | undefined {
  if (/^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i.test(text)) return Number(text);
  if (/^[+-]?inf(?:inity)?$/i.test(text)) return text.startsWith("-") ? -Infinity : Infinity;
  return /^nan$/i.test(text) ? NaN : undefined;
}
