/**
 * Escapes untrusted text for output. Terminal control characters and bidirectional controls are
 * written as escape sequences, and spreadsheet formulas are prefixed with an apostrophe. This also
 * applies to piped output, which often ends up on a terminal.
 */

const controls = /[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;
const shortEscapes: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/**
 * Matches the start of a formula. Spreadsheets skip leading spaces and quotes, and accept
 * full-width signs.
 */
const formula = /^[\s"]*[=+\-@＝＋－＠]/;
const negativeNumber = /^-\d+(?:\.\d+)?$/;

/** Escapes all control characters, so that the text is a single line. */
export function escapeTerminalLine(text: string): string {
  return text.replace(controls, escapeOf);
}

/** Escapes all control characters except newlines and tabs. */
export function escapeTerminalText(text: string): string {
  return text.replace(controls, (char) => (char === "\n" || char === "\t" ? char : escapeOf(char)));
}

/** Serializes a value as JSON with control characters escaped. A bigint keeps all its digits. */
export function toTerminalSafeJson(value: unknown): string {
  return jsonOf(value).replace(controls, unicodeEscapeOf);
}

/**
 * Escapes a cell of tab-separated output. Backslashes are doubled, so that the escaping is
 * reversible.
 */
export function tsvCell(text: string): string {
  return escapeFormula(escapeTerminalLine(text.replaceAll("\\", "\\\\")));
}

export function escapeFormula(text: string): string {
  return formula.test(text) && !negativeNumber.test(text) ? `'${text}` : text;
}

/** Formats binary data with the escapes that the shell accepts inside double quotes. */
export function escapeBytes(bytes: Buffer): string {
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
