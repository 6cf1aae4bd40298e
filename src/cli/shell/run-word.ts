/** Runs a built-in command from the prompt or the command line, and adds hints to its errors. */
import { isCronosError } from "../../base/errors.ts";
import { nearestName } from "../../base/nearest-name.ts";
import { Arguments } from "./arguments.ts";
import { Refusal, suggestion, wrongUse } from "./failures.ts";
import { readArguments } from "./read-arguments.ts";
import { Run } from "./session.ts";
import { sharedWords } from "./statement.ts";
import { tokenOf, tokensOf } from "./tokens.ts";
import type { Word } from "./words.ts";

/** `typed` is the rest of the line, or the arguments of the subcommand. */
export async function runWord(
  outer: Run,
  word: Word,
  typed: string | readonly string[],
): Promise<void> {
  const given = argumentsOf(outer, word, typed);
  const flags = { isJson: given.has("json"), isSure: given.has("yes") };
  const run = new Run(outer.session, outer.signal, flags);
  const action = await word.load();
  try {
    await action(run, given);
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    if (error.status === 400) throw wrongUse(error.message);
    if (error.status !== 404) throw error;
    const meant = await meantName(run, given).catch(() => undefined);
    // Drop the server's own suggestion, which continues with advice meant for API users.
    const message = meant === undefined ? error.message : error.message.split(": did you mean")[0];
    throw new Refusal(message + (suggestion(meant) || redisHint(word, typed)), error.status);
  }
}

function argumentsOf({ zone }: Run, word: Word, typed: string | readonly string[]): Arguments {
  const text = typeof typed === "string" ? typed : typed.join(" ");
  if (word.hasQuery && /^select[\s*]+(?!limit \d+$)\S/i.test(text)) {
    return Object.assign(new Arguments(), { query: text });
  }
  try {
    const tokens = typeof typed === "string" ? tokensOf(typed) : typed.map(tokenOf);
    return readArguments(word, tokens, { now: Date.now(), zone });
  } catch (error) {
    throw isCronosError(error) ? wrongUse(error.message + redisHint(word, typed)) : error;
  }
}

/** If a given topic, group or schedule does not exist, returns the most similar existing name. */
async function meantName(run: Run, given: Arguments): Promise<string | undefined> {
  const { valuesOf } = await import("./server-names.ts");
  for (const name of ["topic", "group", "schedule"] as const) {
    const typed = given.text(name);
    if (typed === undefined) continue;
    const known = await valuesOf(run, name, { given, begun: "" });
    if (!known.includes(typed)) return nearestName(typed, known);
  }
  return undefined;
}

function redisHint({ name }: Word, typed: string | readonly string[]): string {
  // `publish` prints its own hint when its arguments look like a Redis PUBLISH.
  const isDoubtful = typeof typed === "string" && sharedWords.includes(name) && name !== "publish";
  return isDoubtful ? ` (${name.toUpperCase()} in capitals is the command of Redis)` : "";
}
