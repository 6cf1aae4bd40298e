/** Errors in a command line, in the form of all other errors: one line that names what is wrong. */
import type { Command } from "commander";
import { safeLine } from "./shell/safe-text.ts";

/** Messages of the parser, and their replacements. */
const texts: readonly (readonly [RegExp, string])[] = [
  // Without the value: it may be a password.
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

/** "error: ", the message, and maybe a suggestion. */
const parts = /^(?:error: )?([^]*?)\s*(?:\(Did you mean (.+?)\?\))?\s*$/;

/** The parser's message in our form. */
export function commandError(text: string): string {
  const [, said = text, hint] = parts.exec(text) ?? [];
  const known = texts.find(([pattern]) => pattern.test(said));
  const message = known === undefined ? said : said.replace(...known).replace(/\.$/, "");
  return `cronosdb: ${safeLine(message)}${hint === undefined ? "" : `: did you mean ${hint}?`}\n`;
}

/** Makes a command and its subcommands report errors in this form. */
export function tellMistakes(command: Command): void {
  command.configureOutput({
    outputError: (text, write) => write(commandError(withServeHint(text, command))),
  });
  for (const each of command.commands) tellMistakes(each);
}

/** The program alone starts a server, so people give it the flags of `serve`. */
function withServeHint(text: string, { commands }: Command): string {
  const [said, flag] = /^error: unknown option '([^=']+)[^]*?'/.exec(text) ?? [];
  const serve = commands.find((each) => each.name() === "serve");
  const isOfServe = flag !== undefined && serve?.options.some(({ long }) => long === flag);
  return isOfServe ? `${said} (Did you mean serve ${flag}?)` : text;
}
