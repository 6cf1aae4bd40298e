/**
 * Derives a built-in command's positional parameters, keywords and help text from its definition.
 */
import { parameters } from "./parameters.ts";
import type { Parameter, ParameterName } from "./parameters.ts";
import type { Word } from "./words.ts";

/** The maximum number of choices in a usage line. More would push the summaries off the screen. */
const CHOICES_SHOWN_MAX = 3;
const PLACES_WITH_CHOICES_MAX = 3;

export interface Place {
  readonly name: ParameterName;
  readonly isOptional: boolean;
}

export function parameterOf(name: ParameterName): Parameter {
  return parameters[name];
}

export function placesOf({ places }: Word): Place[] {
  return places.map((place) => {
    return { name: place.replace("?", "") as ParameterName, isOptional: place.endsWith("?") };
  });
}

/**
 * Returns the command's keywords. They include optional positional parameters, so `dead topic
 * error` selects the topic "error".
 */
export function keywordsOf(word: Word): ParameterName[] {
  const named = placesOf(word).filter(({ name, isOptional }) => {
    return isOptional && parameterOf(name).choices === undefined;
  });
  return [...named.map(({ name }) => name), ...word.clauses];
}

function fitsUsage({ places }: Word, choices: readonly string[]): boolean {
  return choices.length <= CHOICES_SHOWN_MAX && places.length <= PLACES_WITH_CHOICES_MAX;
}

/** Formats the positional parameters, such as "TOPIC [GROUP]". */
export function placesText(word: Word): string {
  const forms = placesOf(word).map(({ name, isOptional }) => {
    const { form, choices } = parameterOf(name);
    const text = choices !== undefined && fitsUsage(word, choices) ? choices.join("|") : form;
    return isOptional ? `[${text}]` : text;
  });
  return forms.join(" ");
}

/** Returns the usage line, such as "retry TOPIC [GROUP] …". */
export function usageOf(word: Word): string {
  const more = word.clauses.length > 0 ? "…" : "";
  return [word.name, placesText(word), more].filter((part) => part !== "").join(" ");
}

/** Returns one help line for each argument that the usage line does not explain. */
export function clauseLines(word: Word): string[] {
  const rows = word.clauses.map((name): readonly [string, string] => {
    const { form, choices, help } = parameterOf(name);
    return [`${name} ${choices?.join("|") ?? form ?? ""}`, help];
  });
  for (const { name } of placesOf(word).toReversed()) {
    const { form = "", choices = [] } = parameterOf(name);
    if (choices.length === 0 || fitsUsage(word, choices)) continue;
    rows.unshift([form, `One of ${choices.join(", ")}`]);
  }
  if (word.hasTags) rows.push(["NAME=VALUE", "A tag"]);
  if (word.hasQuery) rows.push(["SELECT …", "Instead of a topic: new rows of this query"]);
  return rows.map(([form, help]) => `  ${form.padEnd(25)} ${help}`);
}
