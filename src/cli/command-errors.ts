/**
 * Rewrites Commander's usage errors in the style of all other errors: one line that names the
 * problem.
 */
import type { Command } from "commander";
import { escapeTerminalLine } from "./shell/safe-text.ts";

/** Patterns for Commander's error messages, with their replacements. */
const messageRewrites: readonly (readonly [RegExp, string])[] = [
  // The flag's value is omitted because it may be a password.
  [/^unknown option '([^=']+)[^]*'/, "Unknown flag $1"],
  [/^unknown command '(.+?)'/, "Unknown command $1"],
  [/^option '(--\S+)[^']*' argument missing/, "Flag $1 needs a value"],
  [/^option '(--\S+)[^']*' argument '(.*?)' is invalid\.\s*/, "Invalid $1 $2: "],
  [/^command-argument value '(.*?)' is invalid for argument '(.+?)'\.\s*/, "Invalid $2 $1: "],
  [/^missing required argument '(.+?)'/, "Argument <$1> is missing"],
  [
    /^too many arguments(?: for '(.+?)')?\. Expected (\d+) arguments? but got (\d+)/,
    "Command $1 takes $2 arguments: got $3",
  ],
];

/** Matches the "error: " prefix, the message and an optional suggestion. */
const parts = /^(?:error: )?([^]*?)\s*(?:\(Did you mean (.+?)\?\))?\s*$/;

/** Converts a Commander error message to a single "cronosdb: …" line. */
export function formatUsageError(text: string): string {
  const [, said = text, hint] = parts.exec(text) ?? [];
  const known = messageRewrites.find(([pattern]) => pattern.test(said));
  const message = known === undefined ? said : said.replace(...known).replace(/\.$/, "");
  return `cronosdb: ${escapeTerminalLine(message)}${hint === undefined ? "" : `: did you mean ${hint}?`}\n`;
}

/** Makes a command and its subcommands format their errors with formatUsageError(). */
export function configureErrorOutput(command: Command): void {
  command.configureOutput({
    outputError: (text, write) => write(formatUsageError(withServeHint(text, command))),
  });
  for (const each of command.commands) configureErrorOutput(each);
}

/**
 * Suggests `serve` if the unknown flag belongs to it. Users make this mistake because `cronosdb`
 * without arguments starts a server.
 */
function withServeHint(text: string, { commands }: Command): string {
  const [said, flag] = /^error: unknown option '([^=']+)[^]*?'/.exec(text) ?? [];
  const serve = commands.find((each) => each.name() === "serve");
  const isServeFlag = flag !== undefined && serve?.options.some(({ long }) => long === flag);
  return isServeFlag ? `${said} (Did you mean serve ${flag}?)` : text;
}
