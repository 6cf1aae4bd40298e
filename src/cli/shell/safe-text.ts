/**
 * Text that others have written, made harmless. What a terminal would obey, or what turns the
 * direction of a line round, is written as an escape; what a spreadsheet would run gets an
 * apostrophe. This holds in pipes as well: many of them end at a terminal.
 */

const controls = /[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;
const shortEscapes: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** Spreadsheets look behind blanks and quotes, and also take wide signs. */
const formula = /^[\s"]*[=+\-@＝＋－＠]/;
const negativeNumber = /^-\d+(?:\.\d+)?$/;

/** The text as one line. */
export function safeLine(text: string): string {
  return text.replace(controls, escapeOf);
}

/** The text with its line feeds and tabs. */
export function safeText(text: string): string {
  return text.replace(controls, (char) => (char === "\n" || char === "\t" ? char : escapeOf(char)));
}

/** JSON of the same value; a bigint has all its digits. */
export function safeJson(value: unknown): string {
  return jsonOf(value).replace(controls, unicodeEscapeOf);
}

/** A cell between tabs. Backslashes are doubled, so that the escapes can be undone. */
export function tabCell(text: string): string {
  return withoutFormula(safeLine(text.replaceAll("\\", "\\\\")));
}

export function withoutFormula(text: string): string {
  return formula.test(text) && !negativeNumber.test(text) ? `'${text}` : text;
}

/** Bytes that are no text, as they are typed between double quotes. */
export function bytesText(bytes: Buffer): string {
  return bytes.toString("latin1").replace(/[^ -[\]-~]/g, escapeOf);
}

function escapeOf(char: string): string {
  const code = char.charCodeAt(0);
  if (code > 0xff) return unicodeEscapeOf(char);
  return shortEscapes[char] ?? `\\x${code.toString(16).padStart(2, "0")}`;
}

function unicodeEscapeOf(char: string): string {
  return `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

function jsonOf(value: unknown): string {
  if (typeof value === "bigint") return String(value);
  if (typeof value !== "object" || value === null) return JSON.stringify(value ?? null);
  if (Array.isArray(value)) return `[${value.map(jsonOf).join(",")}]`;
  const members = Object.entries(value).filter(([, each]) => each !== undefined);
  return `{${members.map(([name, each]) => `${JSON.stringify(name)}:${jsonOf(each)}`).join(",")}}`;
}
