/** Completes the arguments of a built-in command, both at the prompt and for bash, zsh and fish. */
import type { ParameterName } from "./parameters.ts";
import { ArgumentReader } from "./read-arguments.ts";
import { fetchParameterCompletions } from "./server-names.ts";
import type { CommandContext } from "./session.ts";
import type { Token } from "./tokens.ts";
import { keywordParametersOf, builtinParameterByName } from "./builtin-grammar.ts";
import type { BuiltinCommand } from "./builtin-commands.ts";

/** The timeout for fetching completions. It is short because the user is waiting. */
export const COMPLETION_MS_MAX = 2000;

export interface PartialCommand {
  readonly word: BuiltinCommand;
  /** The complete tokens before the one being typed. */
  readonly tokens: readonly Token[];
  readonly begun: string;
}

const usual: Readonly<Partial<Record<ParameterName, readonly string[]>>> = {
  state: ["pending", "waiting", "retrying", "running", "done", "dead"],
  missed: ["skip", "fire-once", "fire-all"],
  at: ["now", "today", "tomorrow"],
  from: ["now", "today", "tomorrow", "yesterday"],
  to: ["now", "today", "tomorrow", "yesterday"],
};

/**
 * Returns the candidates, which the caller must filter by prefix. Throws if the earlier arguments
 * are invalid.
 */
export async function completeBuiltinArguments(
  run: CommandContext,
  { word, tokens, begun }: PartialCommand,
): Promise<string[]> {
  const reader = new ArgumentReader(word, { now: Date.now(), zone: run.zone });
  reader.read(tokens);
  const { given, unfinished, freePositionals: freePlaces } = reader;
  const valuesFor = async (name: ParameterName): Promise<readonly string[]> => {
    // A new event needs a new id, so do not offer existing ids.
    if (word.name === "publish" && name === "id") return [];
    const known = builtinParameterByName(name).choices ?? usual[name];
    // Ignore errors, so that keywords are completed even without a server.
    return known ?? fetchParameterCompletions(run, name, { given, begun }).catch(() => []);
  };
  if (unfinished !== undefined) return [...(await valuesFor(unfinished))];
  const [place, second] = freePlaces;
  const names = place === undefined ? [] : [...(await valuesFor(place.name))];
  if (place?.isOptional === false) return names;
  const mayBeSecond = second && (!second.isOptional || builtinParameterByName(second.name).choices);
  if (mayBeSecond) return [...names, ...(await valuesFor(second.name))];
  // Offer names without keywords if any name matches, so that a single Tab completes the only
  // topic.
  const hasName = names.some((name) => name.startsWith(begun));
  const keywords = keywordParametersOf(word).filter((name) => !given.has(name));
  return hasName ? names : keywords;
}
