/**
 * Decides which names a client of remote read sees. Prometheus 2 rejects a whole response if a name
 * has a character such as a dot, so it gets underscores. Other clients get the stored names.
 */
import { tagKeyToLabelName } from "./label-tags.ts";

export interface NameScheme {
  readonly isEscaped: boolean;
  metricName(stored: string): string;
  labelName(tagKey: string): string;
}

const storedNames: NameScheme = {
  isEscaped: false,
  metricName: (stored) => stored,
  labelName: tagKeyToLabelName,
};

const escapedNames: NameScheme = {
  isEscaped: true,
  metricName: (stored) => stored.replaceAll(/[^\w:]|^(?=\d)/gu, "_"),
  labelName: (tagKey) => tagKeyToLabelName(tagKey).replaceAll(/\W|^(?=\d)/gu, "_"),
};

export function nameSchemeOf(userAgent: string): NameScheme {
  return /^Prometheus\/[12]\./.test(userAgent) ? escapedNames : storedNames;
}

/** Returns a regular expression that matches at least the names that are escaped to `names`. */
export function unescapedNamesPattern(names: readonly string[]): string {
  const patterns = names.map((name) => name.replaceAll(/[^a-zA-Z\d]/gu, "[^a-zA-Z0-9]"));
  // A leading underscore may have been put before a digit.
  return `^(?:${patterns.map((each) => each.replace(/^\[.*?\](?=\d)/, "$&?")).join("|")})$`;
}
