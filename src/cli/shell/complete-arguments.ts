/**
 * Completes a `cronosdb` command line, using the command tree and names fetched from the server.
 */
import type { Command, Option } from "commander";
import { COMPLETION_MS_MAX, completeBuiltinArguments } from "./complete-builtin.ts";
import { completeFilesMarker } from "./completion-scripts.ts";
import type { ShellProcess } from "./shell-process.ts";
import { escapeTerminalLine } from "./safe-text.ts";
import { fetchDatabaseNames, fetchNamespaceNames } from "./server-names.ts";
import { CommandContext, ShellSession } from "./session.ts";
import { tokenFromArgument } from "./tokens.ts";
import { findBuiltinCommand } from "./builtin-commands.ts";

interface Line {
  readonly command: Command;
  /** The flag values, keyed by Commander's attribute names. */
  readonly options: Readonly<Record<string, string>>;
  readonly operands: readonly string[];
  /** The flag whose value is being typed. */
  readonly open: Option | undefined;
}

/**
 * Returns the completions for the last of `args`. It never rejects, because an error would be
 * printed into the user's command line.
 */
export async function completeArguments(
  machine: ShellProcess,
  program: Command,
  args: readonly string[],
): Promise<string[]> {
  const begun = args.at(-1) ?? "";
  const line = readLine(program, args.slice(0, -1));
  const found = await candidates(machine, line, begun).catch(() => []);
  if (found === undefined) return [completeFilesMarker];
  return [...new Set(found)].filter((each) => {
    return (
      each.startsWith(begun) && escapeTerminalLine(each) === each && each !== completeFilesMarker
    );
  });
}

function readLine(program: Command, args: readonly string[]): Line {
  let command = program;
  let open: Option | undefined;
  const options: Record<string, string> = {};
  const operands: string[] = [];
  for (const arg of args) {
    const [name = "", ...value] = arg.split("=");
    const option = command.options.find(({ long, short }) => long === name || short === name);
    const below = command.commands.find((each) => each.name() === arg);
    if (open !== undefined) options[open.attributeName()] = arg;
    else if (option !== undefined && value.length > 0)
      options[option.attributeName()] = value.join("=");
    else if (below !== undefined) command = below;
    else if (option === undefined) operands.push(arg);
    open =
      open === undefined && option?.required === true && value.length === 0 ? option : undefined;
  }
  return { command, options, operands, open };
}

/** Returns the candidates, or undefined if file names should be completed. */
async function candidates(
  machine: ShellProcess,
  { command, options, operands, open }: Line,
  begun: string,
): Promise<readonly string[] | undefined> {
  const fromServer = async (ask: (run: CommandContext) => Promise<string[]>): Promise<string[]> => {
    const { server = command.name() === "shell" ? operands[0] : undefined } = options;
    const session = new ShellSession(machine, { ...options, server });
    const run = new CommandContext(session, AbortSignal.timeout(COMPLETION_MS_MAX));
    return ask(run).finally(() => session.close());
  };
  if (open?.long === "--db") return fromServer(fetchDatabaseNames);
  if (open?.long === "--namespace") return fromServer((run) => fetchNamespaceNames(run, begun));
  if (open !== undefined)
    return open.argChoices ?? (/file|dir|backup/.test(open.flags) ? undefined : []);
  if (begun.startsWith("-")) {
    return command
      .createHelp()
      .visibleOptions(command)
      .flatMap(({ long }) => long ?? []);
  }
  if (command.commands.length > 0) {
    return command
      .createHelp()
      .visibleCommands(command)
      .map((each) => each.name());
  }
  const word = command.parent?.parent === null ? findBuiltinCommand(command.name()) : undefined;
  if (word === undefined) {
    const argument =
      command.registeredArguments[operands.length] ?? command.registeredArguments.at(-1);
    return argument === undefined || argument.name() === "url" ? [] : argument.argChoices;
  }
  if (operands.at(-1) === "file" && word.clauses.includes("file")) return undefined;
  return fromServer((run) =>
    completeBuiltinArguments(run, { word, tokens: operands.map(tokenFromArgument), begun }),
  );
}
