/** Runs a built-in command from the prompt or the command line, and adds hints to its errors. */
import { isCronosError } from "../../base/errors.ts";
import { nearestName } from "../../base/nearest-name.ts";
import { ParsedArguments } from "./arguments.ts";
import { ServerError, didYouMeanSuffix, usageError } from "./failures.ts";
import { tokenizePromqlArguments } from "./promql-tokens.ts";
import { readArguments } from "./read-arguments.ts";
import { CommandContext } from "./session.ts";
import { namesSharedWithRedis } from "./statement.ts";
import { tokenFromArgument, tokenize } from "./tokens.ts";
import type { BuiltinCommand } from "./builtin-commands.ts";

/**
 * Runs a built-in command. `typed` holds its arguments, as the rest of the prompt's line or as a
 * list.
 */
export async function runBuiltin(
  outer: CommandContext,
  word: BuiltinCommand,
  typed: string | readonly string[],
): Promise<void> {
  const given = argumentsOf(outer, word, typed);
  const flags = { isJson: given.has("json"), isSure: given.has("yes") };
  const run = new CommandContext(outer.session, outer.signal, flags);
  const action = await word.load();
  try {
    await action(run, given);
  } catch (error) {
    if (!(error instanceof ServerError)) throw error;
    if (error.status === 400) throw usageError(error.message);
    if (error.status !== 404) throw error;
    const meant = await suggestName(run, given).catch(() => undefined);
    // Drop the server's own suggestion, which continues with advice meant for API users.
    const message = meant === undefined ? error.message : error.message.split(": did you mean")[0];
    throw new ServerError(
      message + (didYouMeanSuffix(meant) || redisHint(word, typed)),
      error.status,
    );
  }
}

function argumentsOf(
  { zone }: CommandContext,
  word: BuiltinCommand,
  typed: string | readonly string[],
): ParsedArguments {
  const text = typeof typed === "string" ? typed : typed.join(" ");
  if (word.hasQuery && /^select[\s*]+(?!limit \d+$)\S/i.test(text)) {
    return Object.assign(new ParsedArguments(), { query: text });
  }
  try {
    const split = word.places.includes("query") ? tokenizePromqlArguments : tokenize;
    const tokens = typeof typed === "string" ? split(typed) : typed.map(tokenFromArgument);
    return readArguments(word, tokens, { now: Date.now(), zone });
  } catch (error) {
    throw isCronosError(error) ? usageError(error.message + redisHint(word, typed)) : error;
  }
}

/** If a given topic, group or schedule does not exist, returns the most similar existing name. */
async function suggestName(
  run: CommandContext,
  given: ParsedArguments,
): Promise<string | undefined> {
  const { fetchParameterCompletions } = await import("./server-names.ts");
  for (const name of ["topic", "group", "schedule"] as const) {
    const typed = given.text(name);
    if (typed === undefined) continue;
    const known = await fetchParameterCompletions(run, name, { given, begun: "" });
    if (!known.includes(typed)) return nearestName(typed, known);
  }
  return undefined;
}

function redisHint({ name }: BuiltinCommand, typed: string | readonly string[]): string {
  // Exclude `publish`, which prints its own hint when its arguments look like a Redis PUBLISH.
  const isDoubtful =
    typeof typed === "string" && namesSharedWithRedis.includes(name) && name !== "publish";
  return isDoubtful ? ` (${name.toUpperCase()} in capitals is the command of Redis)` : "";
}
