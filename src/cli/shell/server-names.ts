/**
 * Fetches the names of topics, keys and other objects from the server, for completion and
 * suggestions.
 */
import { quoteName } from "../../influxql/quote.ts";
import type { EventResponse, SearchResponse } from "./responses.ts";
import type { ParsedArguments } from "./arguments.ts";
import { apiPath } from "./shell-http-client.ts";
import type { ParameterName } from "./parameters.ts";
import { runRedisOverHttp } from "./redis-command-runner.ts";
import type { CommandContext } from "./session.ts";
import { readTasks } from "./words/tasks.ts";
import { readGroups, readSchedules, readTopics } from "./words/lists.ts";
import { readWorkflows } from "./words/workflows.ts";

/**
 * The maximum number of names to fetch for objects that can number in the millions, such as keys.
 */
export const COMPLETION_NAMES_MAX = 50;

/**
 * Returns possible values of a parameter, given the earlier arguments. The result may include
 * values that do not start with `begun`.
 */
export async function fetchParameterCompletions(
  run: CommandContext,
  name: ParameterName,
  { given, begun }: { readonly given: ParsedArguments; readonly begun: string },
): Promise<string[]> {
  const topic = given.text("topic");
  switch (name) {
    case "topic":
      return (await readTopics(run)).map((each) => each.topic);
    case "group":
      return (await readGroups(run, topic)).map((each) => each.group);
    case "schedule":
      return (await readSchedules(run, topic)).map((each) => each.name);
    case "workflow":
      return (await readWorkflows(run)).map((each) => each.workflow);
    case "task":
      return (await readTasks(run)).map((each) => String(each.id));
    case "name":
      return subjectNames(run, given.text("kind"), begun);
    case "id": {
      const query = {
        topic,
        prefix: begun || undefined,
        limit: COMPLETION_NAMES_MAX,
        payloadBytesMax: 0,
      };
      const { items } = await run.get<SearchResponse<EventResponse>>(apiPath`events`, query);
      return items.map((each) => each.id);
    }
    default:
      return [];
  }
}

/**
 * Returns the server's Redis command names in lower case. Subcommands have the form "client|list".
 */
export function fetchCommandNames(run: CommandContext): Promise<string[]> {
  return namesFromCommand(run, ["COMMAND", "LIST"]);
}

/** Returns the namespaces at the level of the partly typed path `begun`. */
export async function fetchNamespaceNames(run: CommandContext, begun: string): Promise<string[]> {
  const parent = begun.slice(0, begun.lastIndexOf(".") + 1);
  const names = await namesFromCommand(run, [
    "NAMESPACE",
    "LIST",
    ...(parent ? [parent.slice(0, -1)] : []),
  ]);
  return names.map((name) => parent + name);
}

export async function fetchKeyNames(run: CommandContext, begun: string): Promise<string[]> {
  const pattern = `${begun.replaceAll(/[*?[\]\\]/g, "\\$&")}*`;
  const reply = await runRedisOverHttp(run, [
    "SCAN",
    "0",
    "MATCH",
    pattern,
    "COUNT",
    String(COMPLETION_NAMES_MAX),
  ]);
  return textsIn(Array.isArray(reply) ? reply[1] : []);
}

export function fetchDatabaseNames(run: CommandContext): Promise<string[]> {
  return namesFromQuery(run, "SHOW DATABASES");
}

export function fetchMeasurementNames(run: CommandContext, begun: string): Promise<string[]> {
  const pattern = begun.replaceAll(/[^\p{L}\p{N}_ ]/gu, ".");
  return namesFromQuery(
    run,
    `SHOW MEASUREMENTS WITH MEASUREMENT =~ /^${pattern}/ LIMIT ${COMPLETION_NAMES_MAX}`,
  );
}

/** Returns the field and tag keys of `measurement`, or of any measurement if it is undefined. */
export function fetchColumnNames(
  run: CommandContext,
  measurement: string | undefined,
): Promise<string[]> {
  const from = measurement === undefined ? "" : ` FROM ${quoteName(measurement)}`;
  return namesFromQuery(run, `SHOW FIELD KEYS${from} LIMIT 1000; SHOW TAG KEYS${from} LIMIT 1000`);
}

async function subjectNames(
  run: CommandContext,
  kind: string | undefined,
  begun: string,
): Promise<string[]> {
  if (kind === "user") return namesFromCommand(run, ["ACL", "USERS"]);
  if (kind === "namespace") return fetchNamespaceNames(run, begun);
  return kind === "database" ? fetchDatabaseNames(run) : [];
}

async function namesFromQuery(run: CommandContext, query: string): Promise<string[]> {
  const { queryFirstColumn } = await import("./series-commands.ts");
  return queryFirstColumn(run, query);
}

async function namesFromCommand(
  run: CommandContext,
  command: readonly string[],
): Promise<string[]> {
  return textsIn(await runRedisOverHttp(run, command));
}

function textsIn(reply: unknown): string[] {
  return Array.isArray(reply) ? reply.filter((item) => typeof item === "string") : [];
}
