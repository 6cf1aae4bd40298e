/** Splits the arguments of `promql` at the prompt, where its query needs no quotes. */
import { tokenFromArgument, tokenize } from "./tokens.ts";
import type { Token } from "./tokens.ts";

const strings = /"(?:[^"\\]|\\.)*"?|'(?:[^'\\]|\\.)*'?|`[^`]*`?/g;
/** In PromQL, a name cannot follow the end of an operand, so it must be a keyword of the command. */
const firstKeyword =
  /(?<=[\w)\]}])(?<!\b(?:and|or|unless|bool|atan2))\s+(?:(?:--)?(?:last|from|to|every)[\s=]|--json\b)/;

export function tokenizePromqlArguments(text: string): Token[] {
  if (/^(?:["']|$)/.test(text)) return tokenize(text);
  const masked = text.replaceAll(strings, (each) => "_".repeat(each.length));
  const end = firstKeyword.exec(masked)?.index ?? text.length;
  return [tokenFromArgument(text.slice(0, end)), ...tokenize(text.slice(end))];
}
