/**
 * Supports commands whose first argument is a subcommand, such as CLIENT LIST and CONFIG GET. Each
 * subcommand has a table row, whose arity counts the whole command.
 */
import type { CommandHandler, CommandSpec, SubcommandMetadata } from "./command.ts";
import { arityError, ReplyError } from "./reply-error.ts";
import type { ReplyWriter } from "./reply-writer.ts";

interface SubcommandDefinition extends Omit<SubcommandMetadata, "name"> {
  /** Receives the arguments after the subcommand's name. */
  readonly run: CommandHandler;
}

export type SubcommandDefinitions = Readonly<Record<string, SubcommandDefinition>>;

/** The HELP subcommand, which every command with subcommands has. */
export const helpSubcommand: SubcommandMetadata = {
  name: "help",
  arity: 2,
  summary: "Prints this help",
  flags: ["loading", "stale"],
};

/** Finds a subcommand by name, ignoring case. */
export function findSubcommand(
  { subcommands }: Pick<CommandSpec, "subcommands">,
  second: Buffer,
): SubcommandMetadata | undefined {
  const name = second.toString("latin1").toLowerCase();
  return name === "help" ? helpSubcommand : subcommands?.find((each) => each.name === name);
}

/** Returns a CommandSpec for a subcommand, with a name such as `object|encoding`. */
export function buildSubcommandSpec(spec: CommandSpec, shape: SubcommandMetadata): CommandSpec {
  const { group, since, handler, name, flags } = spec;
  return { group, since, handler, flags, ...shape, name: `${name.toLowerCase()}|${shape.name}` };
}

/**
 * Returns the spec of the request's subcommand, or `spec` itself if there is no valid subcommand.
 */
export function resolveSubcommand(spec: CommandSpec, [second]: readonly Buffer[]): CommandSpec {
  if (spec.subcommands === undefined || second === undefined) return spec;
  const shape = findSubcommand(spec, second);
  return shape === undefined ? spec : buildSubcommandSpec(spec, shape);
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

/**
 * Returns the definition fields of a command with these subcommands. dispatch() checks their arity.
 */
export function defineSubcommands(command: string, rows: SubcommandDefinitions) {
  const subcommands = Object.entries(rows).map(([name, row]) => ({ name, ...row }));
  const byName = new Map(Object.entries(rows));
  const run: CommandHandler = (client, args, reply) => {
    const subcommand = byName.get(String(args[0]).toLowerCase());
    if (subcommand === undefined) return help(command, subcommands, reply);
    return subcommand.run(client, args.slice(1), reply);
  };
  return { arity: -2, subcommands, run };
}

function unknownSubcommand(command: string, name: string): ReplyError {
  const shown = name.slice(0, 128);
  return new ReplyError(`ERR unknown subcommand '${shown}'. Try ${command.toUpperCase()} HELP.`);
}

/**
 * Returns the error for excess arguments, which the arity check cannot detect if some are optional.
 */
export function tooManyArgumentsError(command: string, name: string): ReplyError {
  const fault = `unknown subcommand or wrong number of arguments for '${name.toUpperCase()}'`;
  return new ReplyError(`ERR ${fault}. Try ${command.toUpperCase()} HELP.`);
}

function help(command: string, all: readonly SubcommandMetadata[], reply: ReplyWriter): void {
  const lines = all.flatMap(({ name, summary }) => [name.toUpperCase(), `    ${summary}.`]);
  const own = ["HELP", "    Prints this help."];
  const first = `${command.toUpperCase()} <subcommand> [<arg> ...]. Subcommands are:`;
  const text = [first, ...lines, ...own];
  reply.array(text.length);
  for (const line of text) reply.simple(line);
}
