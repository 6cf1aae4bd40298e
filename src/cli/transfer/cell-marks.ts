/**
 * The apostrophe that marks a cell as text. Exports write it before texts that a spreadsheet would
 * run as a formula or turn into a value, and before texts that an import would convert. Imports
 * remove it from exactly those texts, so `'tis` keeps its apostrophe.
 *
 * The rule must not depend on the machine, and must only grow: older exports are still imported.
 */
import { readCell } from "./cell-values.ts";

/** Spreadsheets skip blanks before a formula, and also accept full-width signs. */
const formula = /^\s*[=+\-@＝＋－＠]|^[\t\r\n]/;

/** Error values, and booleans in the languages of spreadsheets. */
const constants = new RegExp(
  String.raw`^(?:#[\p{L}\d/_]+[!?]|#n/a|#nv|true|false|wahr|falsch|vrai|faux|verdadero|` +
    "verdadeiro|falso|vero|waar|onwaar|prawda|fałsz|sant|falskt|истина|ложь)$",
  "iu",
);

/** Spreadsheets accept these names from their first three letters on. */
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
/** Longer texts with letters are no dates or amounts. */
const VALUE_CHARACTERS_MAX = 64;

/** Whether a spreadsheet may read it as a number, amount, date or time: 50%, (5), 3 May, SEPT2. */
function looksLikeValue(text: string): boolean {
  if (!/\p{Nd}/u.test(text)) return constants.test(text);
  if (text.length > VALUE_CHARACTERS_MAX) return valueSigns.test(text) && !/\p{L}/u.test(text);
  const folded = text.normalize("NFKC").toLowerCase();
  if (!valueSigns.test(folded)) return constants.test(text);
  const words = folded.replaceAll(affixes, " ").match(/\p{L}+/gu) ?? [];
  return words.every((word) => valueWords.has(word));
}

/** Whether the text needs an apostrophe in a table. */
export function needsMark(given: string): boolean {
  const text = given.replace(/^'+/, "");
  if (text === "" || formula.test(text) || looksLikeValue(text.trim())) return true;
  return readCell(text) !== undefined || readCell(text, { decimal: "," }) !== undefined;
}

export function markedText(text: string): string {
  return needsMark(text) ? `'${text}` : text;
}

/** The text of a cell with such an apostrophe; undefined: it has none. */
export function unmarkedText(cell: string): string | undefined {
  return cell.startsWith("'") && needsMark(cell) ? cell.slice(1) : undefined;
}
