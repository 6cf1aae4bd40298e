/**
 * Commands whose first argument is a subcommand: CLIENT LIST, CONFIG GET. One row each, with the
 * number of arguments that the whole command has.
 */
import type { CommandHandler, CommandSpec, SubcommandShape } from "./command.ts";
import { arityError, ReplyError } from "./reply-error.ts";
import type { ReplyWriter } from "./reply-writer.ts";

interface SubcommandRow extends Omit<SubcommandShape, "name"> {
  /** Receives the arguments after the subcommand's name. */
  readonly run: CommandHandler;
}

export type Subcommands = Readonly<Record<string, SubcommandRow>>;

/** What every command with subcommands also has. */
export const helpShape: SubcommandShape = {
  name: "help",
  arity: 2,
  summary: "Prints this help",
  flags: ["loading", "stale"],
};

/** The subcommand's shape; undefined if there is none of this name. */
export function findSubcommand(
  { subcommands }: Pick<CommandSpec, "subcommands">,
  second: Buffer,
): SubcommandShape | undefined {
  const name = second.toString("latin1").toLowerCase();
  return name === "help" ? helpShape : subcommands?.find((each) => each.name === name);
}

/** The name of a subcommand in COMMAND: `object|encoding`. */
export function asCommand(spec: CommandSpec, shape: SubcommandShape): CommandSpec {
  const { group, since, handler, name, flags } = spec;
  return { group, since, handler, flags, ...shape, name: `${name.toLowerCase()}|${shape.name}` };
}

/** The name of a request in access rules: config|get, if the command has subcommands. */
export function withSecondWord(spec: CommandSpec, [second]: readonly Buffer[]): CommandSpec {
  if (spec.subcommands === undefined || second === undefined) return spec;
  const shape = findSubcommand(spec, second);
  return shape === undefined ? spec : asCommand(spec, shape);
}

/** Throws unless the command has the subcommand, and the number of arguments is right. */
export function checkSubcommand(spec: CommandSpec, args: readonly Buffer[]): void {
  const [second] = args;
  if (second === undefined || spec.subcommands === undefined) return;
  const subcommand = findSubcommand(spec, second);
  if (subcommand === undefined) throw unknownSubcommand(spec.name, String(second));
  const { arity, name } = subcommand;
  const count = args.length + 1;
  if (arity >= 0 ? count !== arity : count < -arity) throw arityError(`${spec.name}|${name}`);
}

/** The fields of a command that consists of subcommands. Dispatch checks their arity. */
export function withSubcommands(command: string, rows: Subcommands) {
  const subcommands = Object.entries(rows).map(([name, row]) => ({ name, ...row }));
  const byName = new Map(Object.entries(rows));
  const run: CommandHandler = (client, args, reply) => {
    const subcommand = byName.get(String(args[0]).toLowerCase());
    if (subcommand === undefined) return help(command, subcommands, reply);
    return subcommand.run(client, args.slice(1), reply);
  };
  return { arity: -2, subcommands, run };
}

/** The error for an unknown subcommand. */
function unknownSubcommand(command: string, name: string): ReplyError {
  const shown = name.slice(0, 128);
  return new ReplyError(`ERR unknown subcommand '${shown}'. Try ${command.toUpperCase()} HELP.`);
}

/** The error of a subcommand with optional arguments, whose arity is only a minimum. */
export function tooManyArguments(command: string, name: string): ReplyError {
  const fault = `unknown subcommand or wrong number of arguments for '${name.toUpperCase()}'`;
  return new ReplyError(`ERR ${fault}. Try ${command.toUpperCase()} HELP.`);
}

function help(command: string, all: readonly SubcommandShape[], reply: ReplyWriter): void {
  const lines = all.flatMap(({ name, summary }) => [name.toUpperCase(), `    ${summary}.`]);
  const own = ["HELP", "    Prints this help."];
  const first = `${command.toUpperCase()} <subcommand> [<arg> ...]. Subcommands are:`;
  const text = [first, ...lines, ...own];
  reply.array(text.length);
  for (const line of text) reply.simple(line);
}
