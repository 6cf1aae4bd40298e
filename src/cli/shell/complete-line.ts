/**
 * Implements Tab completion at the shell prompt. Names that the server does not return in time are
 * omitted.
 */
import { readdir } from "node:fs/promises";
import type { CompleterResult } from "node:readline";
import { quoteName } from "../../influxql/quote.ts";
import { ParsedArguments } from "./arguments.ts";
import { COMPLETION_MS_MAX, completeBuiltinArguments } from "./complete-builtin.ts";
import { escapeTerminalLine } from "./safe-text.ts";
import {
  fetchColumnNames,
  fetchCommandNames,
  fetchDatabaseNames,
  fetchKeyNames,
  fetchMeasurementNames,
  fetchNamespaceNames,
  fetchParameterCompletions,
} from "./server-names.ts";
import { CommandContext } from "./session.ts";
import type { ShellSession } from "./session.ts";
import { metaCommands } from "./meta-commands.ts";
import { influxqlVerbs, classifyLine } from "./statement.ts";
import { outputFormats } from "./formats.ts";
import { tokenize, quoteToken } from "./tokens.ts";
import { builtinCommands } from "./builtin-commands.ts";
import { cityOfTimeZone } from "../../base/time-zone.ts";

const CANDIDATES_MAX = 400;

/** Maps an InfluxQL keyword to the keywords that can follow it. */
const queryFollowers: Readonly<Record<string, string>> = {
  show: "DATABASES MEASUREMENTS FIELD TAG SERIES RETENTION CONTINUOUS QUERIES USERS STATS SHARDS",
  create: "DATABASE RETENTION CONTINUOUS USER SUBSCRIPTION BINDING RULES",
  drop: "DATABASE MEASUREMENT SERIES RETENTION CONTINUOUS USER SUBSCRIPTION BINDING RULES",
  alter: "DATABASE MEASUREMENT RETENTION",
  field: "KEYS",
  tag: "KEYS VALUES",
  retention: "POLICY POLICIES",
  continuous: "QUERY QUERIES",
  group: "BY",
  order: "BY",
};
const queryKeywords = "FROM WHERE GROUP ORDER LIMIT AND OR AS INTO FILL DESC ON WITH".split(" ");

/**
 * Returns the completions for `line`, and never rejects. `earlier` holds the previous lines of a
 * multi-line statement.
 */
export async function completeLine(
  session: ShellSession,
  line: string,
  earlier = "",
): Promise<CompleterResult> {
  const run = new CommandContext(session, AbortSignal.timeout(COMPLETION_MS_MAX));
  const isQuery = earlier !== "" || /^\s*watch\s+select\s/i.test(line) || isQueryLine(line);
  const begun = (isQuery ? /"?[\p{L}\p{N}_]*$/u : /\S*$/).exec(line.slice(-300))?.[0] ?? "";
  const before = earlier + line.slice(0, line.length - begun.length);
  const plain = begun.replace(/^"/, "");
  const found = await (isQuery ? inQuery : inCommand)(run, before, plain).catch(() => []);
  const fitting = [...new Set(found)].filter((each) => {
    return each.replace(/^"/, "").startsWith(plain) && escapeTerminalLine(each) === each;
  });
  const [only, ...more] = fitting.slice(0, CANDIDATES_MAX);
  if (only === undefined) return [[], begun];
  return [more.length === 0 && !only.endsWith("/") ? [`${only} `] : [only, ...more], begun];
}

function isQueryLine(line: string): boolean {
  return /\s/.test(line.trimStart()) && classifyLine(line).kind === "query";
}

async function inCommand(
  run: CommandContext,
  before: string,
  begun: string,
): Promise<readonly string[]> {
  const statement = classifyLine(before);
  switch (statement.kind) {
    case "nothing":
      return firstWords(run, begun);
    case "shell":
      return statement.rest === "" ? afterShellCommand(run, statement.name, begun) : [];
    case "word": {
      const { word, rest } = statement;
      const names = await completeBuiltinArguments(run, { word, tokens: tokenize(rest), begun });
      const isShow = word.name === "show" && rest === "" && begun !== "";
      return [...names.map(quoteToken), ...(isShow ? inCaseOf(begun, followersOf("show")) : [])];
    }
    case "redis":
      return afterRedisCommand(run, before.trim().toLowerCase(), begun);
    default:
      return [];
  }
}

async function firstWords(run: CommandContext, begun: string): Promise<readonly string[]> {
  const own = [
    ...builtinCommands.map(({ name }) => name),
    ...metaCommands.flatMap(({ names }) => names),
  ];
  // Without a prefix, omit the hundreds of Redis commands, which would bury the shell's own
  // commands.
  if (begun === "" || begun.startsWith("\\")) return own;
  const serverCommands = (await fetchCommandNames(run).catch(() => [])).filter(
    (name) => !name.includes("|"),
  );
  return [...own, ...inCaseOf(begun, [...influxqlVerbs, "insert", ...serverCommands])];
}

async function afterShellCommand(
  run: CommandContext,
  name: string,
  begun: string,
): Promise<readonly string[]> {
  if (name === "use") return (await fetchDatabaseNames(run)).map((each) => quoteName(each));
  if (name === "help") return firstWords(run, begun);
  if (name === "\\o") return outputFormats;
  if (name === "\\x" || name === "\\t") return ["on", "off"];
  if (name === "\\tz") {
    const zones = ["UTC", ...Intl.supportedValuesOf("timeZone")];
    return begun === "" ? [] : [...zones, ...zones.map(cityOfTimeZone)];
  }
  if (name !== "\\i") return [];
  const folder = begun.slice(0, begun.lastIndexOf("/") + 1);
  const entries = await readdir(folder || ".", { withFileTypes: true });
  return entries.map((entry) => folder + entry.name + (entry.isDirectory() ? "/" : ""));
}

async function afterRedisCommand(
  run: CommandContext,
  before: string,
  begun: string,
): Promise<string[]> {
  if (/^namespace\s+(?:use|list|move|remove|exists)$/.test(before))
    return fetchNamespaceNames(run, begun);
  if (/\s/.test(before)) return [];
  if (before.startsWith("event.")) {
    return (
      await fetchParameterCompletions(run, "topic", { given: new ParsedArguments(), begun })
    ).map(quoteToken);
  }
  const seconds = (await fetchCommandNames(run)).filter((name) => name.startsWith(`${before}|`));
  if (seconds.length === 0) return (await fetchKeyNames(run, begun)).map(quoteToken);
  return inCaseOf(
    begun,
    seconds.map((name) => name.slice(before.length + 1)),
  );
}

async function inQuery(
  run: CommandContext,
  before: string,
  begun: string,
): Promise<readonly string[]> {
  const last = /(\w+)\s+$/.exec(before.slice(-100))?.[1]?.toLowerCase() ?? "";
  if (followersOf(last).length > 0) return inCaseOf(begun, followersOf(last));
  const quoted = (names: readonly string[]): string[] => names.map((name) => quoteName(name));
  if (last === "on" || last === "database") return quoted(await fetchDatabaseNames(run));
  if (["from", "measurement", "into"].includes(last)) {
    return quoted(await fetchMeasurementNames(run, begun));
  }
  const [, inQuotes, bare] = /\bfrom\s+(?:"([^"]+)"|(\w+))/i.exec(before) ?? [];
  const columns = await fetchColumnNames(run, inQuotes ?? bare).catch(() => []);
  return [...quoted(columns), "time", ...(begun === "" ? [] : inCaseOf(begun, queryKeywords))];
}

function followersOf(word: string): string[] {
  return Object.hasOwn(queryFollowers, word) ? (queryFollowers[word]?.split(" ") ?? []) : [];
}

/**
 * Returns the keywords in lower case if the typed prefix has a lower-case letter, otherwise in
 * upper case.
 */
function inCaseOf(begun: string, names: readonly string[]): string[] {
  return names.map((name) => (/[a-z]/.test(begun) ? name.toLowerCase() : name.toUpperCase()));
}
