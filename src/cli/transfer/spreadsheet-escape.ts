/**
 * Handles the leading apostrophe that marks a cell as text. Exports add it to strings that a
 * spreadsheet would run as a formula or convert to a value, and to strings that an import would
 * convert. Imports remove it from exactly those strings, so `'tis` keeps its apostrophe.
 *
 * The set of marked strings must not depend on the machine and may only grow, so that older exports
 * still import correctly.
 */
import { parseCellValue } from "./cell-values.ts";

/** Spreadsheets skip blanks before a formula, and also accept full-width signs. */
const formula = /^\s*[=+\-@＝＋－＠]|^[\t\r\n]/;

/** Matches spreadsheet error values and localized booleans. */
const constants = new RegExp(
  String.raw`^(?:#[\p{L}\d/_]+[!?]|#n/a|#nv|true|false|wahr|falsch|vrai|faux|verdadero|` +
    "verdadeiro|falso|vero|waar|onwaar|prawda|fałsz|sant|falskt|истина|ложь)$",
  "iu",
);

/** Month and weekday names. Spreadsheets accept any prefix of at least three letters. */
const calendarNames = `january february march april may june july august september october november
  december monday tuesday wednesday thursday friday saturday sunday januar jänner februar märz mrz
  mai juni juli oktober dezember janvier février mars avril juin juillet août septembre octobre
  novembre décembre enero febrero marzo abril mayo junio julio agosto septiembre octubre noviembre
  diciembre gennaio febbraio aprile maggio giugno luglio settembre ottobre dicembre janeiro
  fevereiro março maio junho julho setembro outubro novembro dezembro januari februari maart mrt mei
  augustus augusti maj desember styczeń luty marzec kwiecień czerwiec lipiec sierpień wrzesień
  październik listopad grudzień январь января февраль февраля марта апрель апреля май мая июнь июня
  июль июля августа сентябрь сентября октябрь октября ноябрь ноября декабрь декабря`;
const currencies = "usd eur gbp chf jpy cny cad aud sek nok dkk pln czk kr zł kč ft fr руб 円 元";

const valueWords: ReadonlySet<string> = new Set([
  ...calendarNames.split(/\s+/).flatMap((name) => {
    return Array.from({ length: name.length - 2 }, (_, more) => name.slice(0, 3 + more));
  }),
  ...`${currencies} am pm de utc gmt 年 月 日 時 分 秒 년 월 일`.split(" "),
]);

/** Letters that belong to a value only next to a digit or currency sign: 1E5, 5 p, 3rd, R$. */
const affixes = /(?<=\d\.?)(?:e|t|z|st|nd|rd|th| ?[ap](?:\.m)?)(?!\p{L})|^\p{L}{1,2}(?=\$)/gu;
const valueSigns = /^[\p{L}\p{Nd}\p{Sc}\s.,:/'’%‰()+\-−٫٬]*$/u;
/** A longer string that contains letters cannot be a date or an amount. */
const VALUE_CHARACTERS_MAX = 64;

/**
 * Returns true if a spreadsheet may read the text as a number, amount, date or time: 50%, (5), 3
 * May, SEPT2.
 */
function looksLikeValue(text: string): boolean {
  if (!/\p{Nd}/u.test(text)) return constants.test(text);
  if (text.length > VALUE_CHARACTERS_MAX) return valueSigns.test(text) && !/\p{L}/u.test(text);
  const folded = text.normalize("NFKC").toLowerCase();
  if (!valueSigns.test(folded)) return constants.test(text);
  const words = folded.replaceAll(affixes, " ").match(/\p{L}+/gu) ?? [];
  return words.every((word) => valueWords.has(word));
}

/** Whether the text needs an apostrophe in a table. */
export function needsSpreadsheetEscape(given: string): boolean {
  const text = given.replace(/^'+/, "");
  if (text === "" || formula.test(text) || looksLikeValue(text.trim())) return true;
  return parseCellValue(text) !== undefined || parseCellValue(text, { decimal: "," }) !== undefined;
}

export function escapeSpreadsheetText(text: string): string {
  return needsSpreadsheetEscape(text) ? `'${text}` : text;
}

/** Returns the cell without its marking apostrophe, or undefined if it is not marked. */
export function unescapeSpreadsheetText(cell: string): string | undefined {
  return cell.startsWith("'") && needsSpreadsheetEscape(cell) ? cell.slice(1) : undefined;
}
