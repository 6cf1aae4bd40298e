/** Implements FUNCTION, which manages Lua libraries. FCALL is in scripts.ts. */
import { globMatches } from "../../../base/glob.ts";
import { keyToBytes } from "../../../base/key.ts";
import { dumpLibraries, librarySourcesInDump } from "../../../engine/scripts/function-dump.ts";
import type { LuaFunctionInfo } from "../../../engine/scripts/function-library.ts";
import { deleteLibrary, deleteAllLibraries } from "../../../engine/scripts/function-rows.ts";
import type { RespClient } from "../command.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { tooManyArgumentsError, defineSubcommands } from "../subcommands.ts";
import {
  argumentAt,
  defineCommands,
  isKeyword,
  keyArgumentAt,
  upperCaseArgumentAt,
} from "./arguments.ts";
import { scriptKillSubcommand } from "./scripts.ts";

const adding = ["write", "denyoom", "noscript"] as const;
const removing = ["write", "noscript"] as const;

export const functionCommands = defineCommands(
  { group: "scripting", since: "7.0.0" },
  {
    function: {
      route: "meta",
      flags: ["noscript"],
      summary: "Manages libraries of Lua functions",
      writes: ([word]) =>
        ["LOAD", "DELETE", "FLUSH", "RESTORE"].some((each) => isKeyword(word, each)),
      ...defineSubcommands("function", {
        load: { arity: -3, flags: adding, summary: "Stores a library", run: load },
        delete: { arity: 3, flags: removing, summary: "Removes a library", run: remove },
        flush: { arity: -2, flags: removing, summary: "Removes all libraries", run: flush },
        list: { arity: -2, summary: "Returns libraries and their functions", run: list },
        stats: { arity: 2, summary: "Returns the numbers of libraries and functions", run: stats },
        dump: { arity: 2, summary: "Returns all libraries in the RDB format", run: dump },
        restore: { arity: -3, flags: adding, summary: "Stores dumped libraries", run: restore },
        kill: scriptKillSubcommand,
      }),
    },
  },
);

function load({ server, session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const unknown = args.slice(0, -1).find((option) => !isKeyword(option, "REPLACE"));
  if (unknown !== undefined) throw new ReplyError(`ERR Unknown option given: ${String(unknown)}`);
  const source = keyArgumentAt(args, args.length - 1);
  const policy = args.length > 1 ? "REPLACE" : "APPEND";
  reply.value(server.engine.scripts.functions.load(session, [source], policy)[0]);
}

function remove({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const existed = session.writeApart((tx) => deleteLibrary(tx, keyArgumentAt(args, 0)));
  if (!existed) throw new ReplyError("ERR Library not found");
  reply.ok();
}

function flush({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  if (args.length > 1) throw tooManyArgumentsError("function", "flush");
  if (!args.every((mode) => isKeyword(mode, "SYNC") || isKeyword(mode, "ASYNC"))) {
    throw new ReplyError("ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
  }
  session.writeApart(deleteAllLibraries);
  reply.ok();
}

function list({ server, session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const { functions } = server.engine.scripts;
  const { pattern = "*", withCode } = listOptions(args);
  const found = functions.list(session).filter(({ name }) => {
    return globMatches(pattern, name.toLowerCase());
  });
  reply.array(found.length);
  for (const library of found) {
    reply.map(withCode ? 4 : 3);
    const start = ["library_name", library.name, "engine", "LUA", "functions"];
    for (const text of start) reply.text(text);
    reply.array(library.functions.length);
    for (const each of library.functions) writeFunction(each, reply);
    if (!withCode) continue;
    reply.text("library_code");
    reply.binary(functions.source(session, library.name));
  }
}

function listOptions(args: readonly Buffer[]) {
  let pattern: string | undefined;
  let withCode = false;
  for (let at = 0; at < args.length; at++) {
    if (!withCode && isKeyword(args[at], "WITHCODE")) withCode = true;
    else if (pattern === undefined && isKeyword(args[at], "LIBRARYNAME")) {
      if (++at === args.length) throw new ReplyError("ERR library name argument was not given");
      pattern = keyArgumentAt(args, at).toLowerCase();
    } else throw new ReplyError(`ERR Unknown argument ${String(args[at])}`);
  }
  return { pattern, withCode };
}

function writeFunction({ name, description, flags }: LuaFunctionInfo, reply: ReplyWriter): void {
  reply.map(3);
  const start = ["name", name, "description", description && keyToBytes(description), "flags"];
  for (const value of start) reply.value(value);
  reply.set(flags.length);
  for (const flag of flags) reply.simple(flag);
}

function stats({ server, session }: RespClient, _: readonly Buffer[], reply: ReplyWriter): void {
  const libraries = server.engine.scripts.functions.list(session);
  const functions = libraries.flatMap((library) => library.functions);
  const counts = { libraries_count: libraries.length, functions_count: functions.length };
  reply.value({ running_script: null, engines: { LUA: counts } });
}

function dump({ server, session }: RespClient, _: readonly Buffer[], reply: ReplyWriter): void {
  const { functions } = server.engine.scripts;
  const sources = functions.list(session).map(({ name }) => functions.source(session, name));
  reply.bulk(dumpLibraries(sources));
}

function restore(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  if (args.length > 2) throw tooManyArgumentsError("function", "restore");
  const policy = args.length === 2 ? upperCaseArgumentAt(args, 1) : "APPEND";
  if (policy !== "FLUSH" && policy !== "APPEND" && policy !== "REPLACE") {
    const expected = "value should be either FLUSH, APPEND or REPLACE";
    throw new ReplyError(`ERR Wrong restore policy given, ${expected}.`);
  }
  const sources = librarySourcesInDump(argumentAt(args, 0));
  client.server.engine.scripts.functions.load(client.session, sources, policy);
  reply.ok();
}
