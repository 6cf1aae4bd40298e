/**
 * Measures and truncates text in terminal columns. The text must not contain control characters.
 */

const narrow = /^[ -~]*$/;
const invisible = /[\p{Mn}\p{Me}\p{Cf}]/u;
/** The double-width characters: East Asian blocks here, and emoji in `wideBeyond`. */
const wide =
  /[\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff00-\uff60\uffe0-\uffe6]/;
const wideBeyond = /[\p{Emoji_Presentation}\u{20000}-\u{3fffd}]/u;

export function displayWidth(text: string): number {
  if (narrow.test(text)) return text.length;
  let width = 0;
  for (const char of text) width += widthOfChar(char);
  return width;
}

/** Truncates the text to `widthMax` columns, ending it with "…" if it does not fit. */
export function truncateToWidth(text: string, widthMax: number): string {
  let width = 0;
  let fitting = 0;
  for (const char of text) {
    width += widthOfChar(char);
    if (width > widthMax) return `${text.slice(0, fitting)}…`;
    if (width < widthMax) fitting += char.length;
  }
  return text;
}

function widthOfChar(char: string): number {
  if (char < "\u0300") return 1;
  if (invisible.test(char)) return 0;
  return wide.test(char) || wideBeyond.test(char) ? 2 : 1;
}
