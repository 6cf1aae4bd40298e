/** What can come next behind a plain word; the same for the prompt and for the user's own shell. */
import type { ParameterName } from "./parameters.ts";
import { ArgumentReader } from "./read-arguments.ts";
import { valuesOf } from "./server-names.ts";
import type { Run } from "./session.ts";
import type { Token } from "./tokens.ts";
import { keywordsOf, parameterOf } from "./word-grammar.ts";
import type { Word } from "./words.ts";

/** The user waits with a finger on the key. */
export const COMPLETION_MS_MAX = 2000;

export interface WordBegun {
  readonly word: Word;
  /** The tokens that are complete. */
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

/** Candidates, with any beginning. Throws for a wrong line. */
export async function completeWord(
  run: Run,
  { word, tokens, begun }: WordBegun,
): Promise<string[]> {
  const reader = new ArgumentReader(word, { now: Date.now(), zone: run.zone });
  reader.read(tokens);
  const { given, unfinished, freePlaces } = reader;
  const valuesFor = async (name: ParameterName): Promise<readonly string[]> => {
    // The id of a new event is none that exists.
    if (word.name === "publish" && name === "id") return [];
    const known = parameterOf(name).choices ?? usual[name];
    // Keywords are completed without a server, too.
    return known ?? valuesOf(run, name, { given, begun }).catch(() => []);
  };
  if (unfinished !== undefined) return [...(await valuesFor(unfinished))];
  const [place, second] = freePlaces;
  const names = place === undefined ? [] : [...(await valuesFor(place.name))];
  if (place?.isOptional === false) return names;
  const mayBeSecond = second && (!second.isOptional || parameterOf(second.name).choices);
  if (mayBeSecond) return [...names, ...(await valuesFor(second.name))];
  // Names first: among the keywords, even the only topic would not be completed by one Tab.
  const hasName = names.some((name) => name.startsWith(begun));
  const keywords = keywordsOf(word).filter((name) => !given.has(name));
  return hasName ? names : keywords;
}
