/**
 * Reduces an error message to a pattern, so that errors with the same cause can be grouped. The
 * pattern is the first line, with `*` for the parts that vary between events. Status codes are
 * kept, since 404 and 503 are different causes.
 *
 *   SMTP 421 too many connections from 10.0.0.7   →   SMTP 421 too many connections from *
 */

/** The number of leading characters of an error message that determine its pattern. */
export const ERROR_PATTERN_CHARACTERS_MAX = 200;

const addresses = /\b[a-z][a-z\d+.-]{0,15}:\/\/[^\s"'<>]+|[\w.+-]{1,64}@[\w-]+(?:\.[\w-]+)+/gi;
/**
 * Matches words, including compounds such as 10.0.0.7:25, 2030-01-31T12:00:00Z, user-7 or a UUID.
 */
const words = /\w+(?:[.:/-]\w+)*/g;
const beforeStatus = /(?:^|\b(?:https?|smtp|status|code|error|answered|responded|with)\W{1,3})$/i;

export function normalizeErrorMessage(error: string): string {
  const [line = ""] = error
    .slice(0, ERROR_PATTERN_CHARACTERS_MAX)
    .trim()
    .split(/[\r\n]/, 1);
  const text = line.replaceAll(addresses, "*");
  return text.replaceAll(words, (word, at: number) => {
    if (!/\d/.test(word)) return word;
    return /^[1-5]\d\d$/.test(word) && beforeStatus.test(text.slice(0, at)) ? word : "*";
  });
}
