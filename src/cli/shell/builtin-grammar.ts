/**
 * Derives a built-in command's positional parameters, keywords and help text from its definition.
 */
import { builtinParameters } from "./parameters.ts";
import type { Parameter, ParameterName } from "./parameters.ts";
import type { BuiltinCommand } from "./builtin-commands.ts";

/** The maximum number of choices in a usage line. More would push the summaries off the screen. */
const CHOICES_SHOWN_MAX = 3;
const POSITIONALS_WITH_CHOICES_MAX = 3;

export interface PositionalParameter {
  readonly name: ParameterName;
  readonly isOptional: boolean;
}

export function builtinParameterByName(name: ParameterName): Parameter {
  return builtinParameters[name];
}

export function positionalParametersOf({ places }: BuiltinCommand): PositionalParameter[] {
  return places.map((positional) => {
    return {
      name: positional.replace("?", "") as ParameterName,
      isOptional: positional.endsWith("?"),
    };
  });
}

/**
 * Returns the command's keywords. They include optional positional parameters, so `dead topic
 * error` selects the topic "error".
 */
export function keywordParametersOf(word: BuiltinCommand): ParameterName[] {
  const named = positionalParametersOf(word).filter(({ name, isOptional }) => {
    return isOptional && builtinParameterByName(name).choices === undefined;
  });
  return [...named.map(({ name }) => name), ...word.clauses];
}

function fitsUsage({ places }: BuiltinCommand, choices: readonly string[]): boolean {
  return choices.length <= CHOICES_SHOWN_MAX && places.length <= POSITIONALS_WITH_CHOICES_MAX;
}

/** Formats the positional parameters, such as "TOPIC [GROUP]". */
export function positionalsUsage(word: BuiltinCommand): string {
  const forms = positionalParametersOf(word).map(({ name, isOptional }) => {
    const { form, choices } = builtinParameterByName(name);
    const text = choices !== undefined && fitsUsage(word, choices) ? choices.join("|") : form;
    return isOptional ? `[${text}]` : text;
  });
  return forms.join(" ");
}

/** Returns the usage line, such as "retry TOPIC [GROUP] …". */
export function usageOf(word: BuiltinCommand): string {
  const more = word.clauses.length > 0 ? "…" : "";
  return [word.name, positionalsUsage(word), more].filter((part) => part !== "").join(" ");
}

/** Returns one help line for each argument that the usage line does not explain. */
export function argumentHelpLines(word: BuiltinCommand): string[] {
  const rows = word.clauses.map((name): readonly [string, string] => {
    const { form, choices, help } = builtinParameterByName(name);
    return [`${name} ${choices?.join("|") ?? form ?? ""}`, help];
  });
  for (const { name } of positionalParametersOf(word).toReversed()) {
    const { form = "", choices = [] } = builtinParameterByName(name);
    if (choices.length === 0 || fitsUsage(word, choices)) continue;
    rows.unshift([form, `One of ${choices.join(", ")}`]);
  }
  if (word.hasTags) rows.push(["NAME=VALUE", "A tag"]);
  if (word.hasQuery) rows.push(["SELECT …", "Instead of a topic: new rows of this query"]);
  return rows.map(([form, help]) => `  ${form.padEnd(25)} ${help}`);
}
