/**
 * Checks whether a script's source shows that it uses only its declared keys. Such a script can run
 * concurrently with the commands of its pipeline on other shards. Atomicity does not depend on this
 * check.
 */
import { getOrCreate } from "../../../base/maps.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import type { CompiledLuaScript } from "../../../engine/scripts/script.ts";
import type { CommandLookup, RespClient, ParsedCommand } from "../command.ts";
import { keyArgumentAt } from "../commands/arguments.ts";
import { isPublishCommand, routeOfCommand } from "./command-routes.ts";

const declared = String.raw`KEYS\[[\w +*-]{1,40}\]`;
const commandCall = new RegExp(
  String.raw`\bredis\.p?call\(\s*['"](\w+)['"]\s*(?:,\s*(${declared}|\w+)\s*)?([,)])`,
  "g",
);
/** Matches `local key = KEYS[1]` and `for i, key in ipairs(KEYS)`. */
const keyVariable = new RegExp(
  String.raw`\blocal (\w+) ?= ?${declared}(?!\s*(?:[.:[]|or\b|and\b))|, ?(\w+) in ipairs\(KEYS\)`,
  "g",
);
/** Matches assignments, loop variables and function parameters. */
const binding =
  /\b\w[\w ,]{0,200}=(?!=)|\bfor [\w ,]{1,200} in\b|\bfunction\b[^()]{0,200}\([\w\s,]*/g;
/** Matches indirect command calls and modifications of KEYS. */
const indirect = /\bredis\b(?!\.\w)|\.p?call\b|\bKEYS\[[^\]]{0,40}\]\s*=(?!=)|insert\(KEYS/;

const resultCache = new WeakMap<CompiledLuaScript, boolean>();

export function mayUseUndeclaredKeys(
  { server, session }: RespClient,
  command: ParsedCommand,
): boolean {
  const { spec, args } = command;
  if (spec.group !== "scripting") return false;
  const { scripts } = server.engine;
  const script = spec.name.startsWith("evalsha")
    ? tryOrUndefined(() => scripts.find(session, keyArgumentAt(args, 0).toLowerCase()))
    : tryOrUndefined(() => scripts.compile(session, keyArgumentAt(args, 0)));
  if (script === undefined) return true;
  return !getOrCreate(resultCache, script, () => usesOnlyDeclaredKeys(script.source, server.table));
}

export function usesOnlyDeclaredKeys(source: string, table: CommandLookup): boolean {
  if (indirect.test(source.replaceAll(commandCall, " "))) return false;
  const variables = new Set(Array.from(source.matchAll(keyVariable), ([, a, b]) => a ?? b));
  for (const [names] of source.replaceAll(keyVariable, ";").matchAll(binding)) {
    for (const name of names.split(/\W+/)) variables.delete(name);
  }
  return [...source.matchAll(commandCall)].every(([, name = "", first = "", next]) => {
    const spec = table.find(Buffer.from(name));
    if (spec === undefined || spec.readsOtherKeys !== undefined) return false;
    // A script that publishes does not qualify, because its message must follow the client's
    // earlier writes on all shards.
    if (isPublishCommand(spec)) return false;
    const route = routeOfCommand({ spec, args: [] });
    if (route === "here") return spec.subcommands === undefined;
    const hasOneKey = next === ")" || (spec.keys?.last === 1 && spec.findKeys === undefined);
    return route === "keys" && hasOneKey && (first.startsWith("KEYS[") || variables.has(first));
  });
}
