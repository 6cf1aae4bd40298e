/**
 * Determines the language of an input line from its first words.
 *
 *   \…  help  use  exit     a meta-command
 *   a name in builtin-commands.ts      a built-in command; upper-case PUBLISH, WATCH and MOVE are Redis
 *   SELECT, SHOW, DROP …    InfluxQL; SELECT with only a number is Redis
 *   anything else           a Redis command
 */
import { findBuiltinCommand } from "./builtin-commands.ts";
import type { BuiltinCommand } from "./builtin-commands.ts";

export type ShellStatement =
  | { readonly kind: "nothing" }
  | { readonly kind: "shell"; readonly name: string; readonly rest: string }
  | { readonly kind: "word"; readonly word: BuiltinCommand; readonly rest: string }
  | { readonly kind: "points"; readonly rest: string }
  | { readonly kind: "query"; readonly text: string }
  | { readonly kind: "redis"; readonly text: string };

/** The meta-commands that need no backslash. */
export const metaCommandsWithoutBackslash: readonly string[] = [
  "help",
  "use",
  "exit",
  "quit",
  "clear",
];

/** The built-in commands whose names are also Redis commands. */
export const namesSharedWithRedis: readonly string[] = ["publish", "watch", "move"];

export const influxqlVerbs: readonly string[] =
  "select show explain create alter drop delete grant revoke kill run".split(" ");

/**
 * The keywords after SHOW that need another keyword. `showFinalKeywords` matches those that do not.
 */
const showPrefixKeywords = /^(?:api|continuous|field|measurement|retention|shard|standing|tag)$/i;
const showFinalKeywords = new RegExp(
  "^(?:bindings|databases|diagnostics|grants|measurements|queries|series|shards|stats|" +
    "subscriptions|users)$",
  "i",
);

export function classifyLine(line: string): ShellStatement {
  const text = line.trim();
  if (text === "" || /^(?:#|--|;$)/.test(text)) return { kind: "nothing" };
  const first = /^(?:\\(?:[a-z]+|\?)?|[^\s;*]+)/i.exec(text)?.[0] ?? "";
  const name = first.toLowerCase();
  const rest = text.slice(first.length).trim();
  // Ignore a trailing semicolon, which SQL users add out of habit.
  const bareRest = rest.replace(/;$/, "").trimEnd();
  if (name === "?") return { kind: "shell", name: "help", rest: bareRest };
  if (name.startsWith("\\") || metaCommandsWithoutBackslash.includes(name)) {
    return { kind: "shell", name, rest: bareRest };
  }
  if (name === "insert") return { kind: "points", rest };
  if (isQuery(first, bareRest)) return { kind: "query", text };
  const word = findBuiltinCommand(name);
  if (
    word !== undefined &&
    !(namesSharedWithRedis.includes(name) && first === name.toUpperCase())
  ) {
    // Keep the semicolon for `publish`, where it may be part of the payload.
    return { kind: "word", word, rest: name === "publish" ? rest : bareRest };
  }
  return { kind: "redis", text: bareRest === "" ? first || text : text };
}

function isQuery(first: string, rest: string): boolean {
  switch (first.toLowerCase()) {
    case "select":
      return !/^-?\d+$/.test(rest);
    case "set":
      // SET PASSWORD FOR is InfluxQL. As a Redis SET, it would have an invalid option.
      return /^password\s+for\s/i.test(rest);
    case "show":
      return first === "SHOW" || isShowQuery(rest.split(/[\s;]+/, 4));
    default:
      return influxqlVerbs.includes(first.toLowerCase());
  }
}

/**
 * Distinguishes InfluxQL's `show users` from `show users ann`, which shows an event of the topic
 * "users".
 */
function isShowQuery([second = "", third, fourth]: readonly string[]): boolean {
  if (showPrefixKeywords.test(second)) return true;
  if (!showFinalKeywords.test(second)) return false;
  if (third === "--json" || fourth === "--json") return false;
  return third === undefined || fourth !== undefined || /^(?:on|for|cardinality)$/i.test(third);
}

/**
 * Removes the trailing comment from a line of InfluxQL. Strings and quoted names cannot span lines.
 */
export function withoutComment(line: string): string {
  let closing = "";
  for (let at = 0; at < line.length; at++) {
    const char = line.charAt(at);
    if (closing !== "") {
      if (char === "\\") at++;
      else if (char === closing) closing = "";
    } else if (char === "'" || char === '"' || (char === "/" && beginsRegex(line, at))) {
      closing = char;
    } else if (char === "-" && line[at + 1] === "-") {
      return line.slice(0, at);
    }
  }
  return line;
}

function beginsRegex(line: string, at: number): boolean {
  const before = line.slice(Math.max(0, at - 40), at);
  return line[at + 1] !== "*" && /(?:[~(,.]|\b(?:from|select|by))\s*$/i.test(before);
}

export function isLastLineOfQuery(line: string): boolean {
  // Run these SHOW statements without a semicolon, which new users often omit. No clause can
  // follow.
  if (/^\s*show\s+(?:databases|users|queries)\s*$/i.test(line)) return true;
  return line.trim() === "" || withoutComment(line).trimEnd().endsWith(";");
}
