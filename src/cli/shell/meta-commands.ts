/**
 * Defines the meta-commands, which control the shell itself. Most start with a backslash, so they
 * cannot conflict with server commands.
 */
import { invalidFieldError, describeValidNames } from "../../base/invalid-argument.ts";
import { nearestName } from "../../base/nearest-name.ts";
import { ServerError, didYouMeanSuffix, usageError } from "./failures.ts";
import { printHelp } from "./help.ts";
import type { HelpEntry } from "./help.ts";
import { fetchDatabaseNames } from "./server-names.ts";
import type { CommandContext } from "./session.ts";
import { outputFormats } from "./formats.ts";
import { tokenize } from "./tokens.ts";
import { ShellTimeZone } from "./zone.ts";

/** The interpreter methods that meta-commands call. */
export interface InterpreterOperations {
  runFile(run: CommandContext, file: string): Promise<void>;
  editLast(run: CommandContext): Promise<void>;
  exit(): void;
}

export interface MetaCommand extends HelpEntry {
  readonly names: readonly string[];
  run(run: CommandContext, rest: string, control: InterpreterOperations): Promise<void> | void;
}

/** The server's internal database, which SHOW DATABASES does not list. */
const serverDatabase = "_server";

export const metaCommands: readonly MetaCommand[] = [
  {
    names: ["use"],
    usage: "use DB[.POLICY]",
    summary: "Set the InfluxQL database; see also NAMESPACE USE",
    run: use,
  },
  {
    names: ["\\o"],
    usage: `\\o ${outputFormats.join("|")}`,
    summary: "Set the output format",
    run({ session, screen }, rest) {
      const format = rest === "" ? session.format : outputFormats.find((each) => each === rest);
      if (format === undefined)
        throw invalidFieldError("format", rest, describeValidNames(rest, outputFormats));
      session.format = format;
      screen.noteIfInteractive(`Results are written as ${format}`);
    },
  },
  {
    names: ["\\x"],
    usage: "\\x [on|off]",
    summary: "Expanded output: one column per line, untruncated",
    run({ session, screen }, rest) {
      session.isExpanded = switched(rest, session.isExpanded);
      screen.noteIfInteractive(session.isExpanded ? "A column a line" : "A row a line");
    },
  },
  {
    names: ["\\t", "\\timing"],
    usage: "\\t [on|off]",
    summary: "Show how long each command takes",
    run({ session, screen }, rest) {
      session.isTimed = switched(rest, session.isTimed);
      screen.noteIfInteractive(`Timing is ${session.isTimed ? "on" : "off"}`);
    },
  },
  {
    names: ["\\tz"],
    usage: "\\tz [ZONE]",
    summary: "Set the time zone, such as Berlin or UTC",
    run({ session, screen }, rest) {
      if (rest !== "") session.zone = ShellTimeZone.named(unquoted(rest));
      screen.noteIfInteractive(`Times are in ${session.zone.name}`);
    },
  },
  {
    names: ["\\i"],
    usage: "\\i FILE",
    summary: "Run the commands in a file",
    run(run, rest, control) {
      if (rest === "" || rest === "-") throw usageError("\\i needs a file: \\i FILE");
      const home = run.session.machine.env["HOME"] ?? "~";
      return control.runFile(
        run,
        unquoted(rest).replace(/^~(?=\/)/, () => home),
      );
    },
  },
  {
    names: ["\\e"],
    usage: "\\e",
    summary: "Edit the last command in $EDITOR and run it",
    run: (run, _rest, control) => control.editLast(run),
  },
  {
    names: ["clear"],
    usage: "clear",
    summary: "Clear the screen",
    run: ({ screen }) => screen.clear(),
  },
  {
    names: ["help", "\\?", "\\h"],
    usage: "help [NAME], \\?",
    summary: "Show this list, or help for one command",
    run: (run, rest) => printHelp(run, rest, metaCommands),
  },
  {
    names: ["exit", "quit", "\\q"],
    usage: "exit, \\q, Ctrl-D",
    summary: "Exit the shell",
    run: (_run, _rest, control) => control.exit(),
  },
];

export function metaCommandNamed(name: string): MetaCommand {
  const command = metaCommands.find(({ names }) => names.includes(name));
  if (command !== undefined) return command;
  throw usageError(`Unknown command ${name}: \\? lists them`);
}

async function use(run: CommandContext, rest: string): Promise<void> {
  if (rest === "") throw usageError("use needs a database: SHOW DATABASES; lists them");
  const known = [...(await fetchDatabaseNames(run)), serverDatabase];
  const [, first = rest, second] = /^("[^"]*"|[^."]+)(?:\.(.+))?$/.exec(rest) ?? [];
  const [database, policy] = known.includes(rest) ? [rest] : [unquoted(first), second];
  if (!known.includes(database)) {
    const advice = ": CREATE DATABASE creates one; for a namespace run NAMESPACE USE NAME";
    throw new ServerError(
      `No database ${database}${didYouMeanSuffix(nearestName(database, known)) || advice}`,
    );
  }
  Object.assign(run.session, { database, policy: policy && unquoted(policy) });
}

function switched(rest: string, isOn: boolean): boolean {
  if (rest === "") return !isOn;
  if (rest === "on" || rest === "off") return rest === "on";
  throw invalidFieldError("value", rest, "on or off");
}

function unquoted(text: string): string {
  const [only, ...more] = /^["']/.test(text) ? tokenize(text) : [];
  return only === undefined || more.length > 0 ? text : only.text;
}
