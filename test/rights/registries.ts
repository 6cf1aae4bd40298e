/** Lists every operation in the product's own tables, to check that the tests cover all of them. */
import { EventsService } from "../../src/engine/events/events-service.ts";
import type { StatementKind } from "../../src/influxql/ast.ts";
import { dataOperations } from "../../src/protocols/grpc/services/data-operations.ts";
import { definitionsJson } from "../../src/protocols/grpc/messages/definitions.ts";
import { influxQueryRoutes } from "../../src/protocols/http/influx/query-routes.ts";
import { influxWriteRoutes } from "../../src/protocols/http/influx/write-routes.ts";
import { routes } from "../../src/protocols/http/routes.ts";
import { commandsAndSubcommands } from "../../src/protocols/resp/categories.ts";
import type { CommandSpec } from "../../src/protocols/resp/command.ts";
import { mongoCommands } from "../../src/protocols/mongo/commands.ts";
import { commandTable } from "../../src/protocols/resp/commands.ts";
import type { ProtocolRequest } from "./requests.ts";
import { RunsService } from "../../src/engine/events/runs-service.ts";

/** Internal methods that only the engine and guarded-events.ts call. */
const engineMembers: ReadonlySet<string> = new Set([
  "constructor",
  "inNamespace",
  "counts",
  "countsInSlices",
  "close",
  "stopWorkers",
  "withTopics",
  "topicOfDelivery",
  "countsOfTopics",
]);

type Kind = ProtocolRequest["kind"] | "member of the API of events";

/** The names of all operations, by kind. */
export const registeredOperations: Readonly<Record<Kind, readonly string[]>> = {
  "RESP command": commandsAndSubcommands(commandTable)
    .filter(standsAlone)
    .map(({ name }) => name.toUpperCase().replace("|", " ")),
  "HTTP route": [
    ...routes.map(({ method, path }) => `${method} ${path}`),
    ...[...influxWriteRoutes, ...influxQueryRoutes].flatMap(({ methods, path }) => {
      // HEAD is covered by GET.
      return methods.filter((method) => method !== "HEAD").map((method) => `${method} ${path}`);
    }),
  ],
  rpc: rpcsIn(JSON.parse(definitionsJson) as Definition, "").map((name) => {
    return name.replace("cronos_db.", "");
  }),
  "operation of DataService": [...dataOperations.keys()].filter(isNotOfEvents),
  "InfluxQL statement": statementKinds(),
  "MongoDB command": mongoCommands.all.map(({ name }) => name),
  "member of the API of events": [EventsService.prototype, RunsService.prototype].flatMap(
    membersOf,
  ),
};

/** Excludes event operations, which are already listed as methods of the events API. */
function isNotOfEvents(name: string): boolean {
  return !name.startsWith("events.");
}

/** Reports whether the command can be called without a subcommand. */
function standsAlone({ subcommands, arity }: CommandSpec): boolean {
  return subcommands === undefined || arity === -1;
}

/** A part of the .proto files: a package, a service or a message. */
interface Definition {
  readonly nested?: Readonly<Record<string, Definition>>;
  readonly methods?: Readonly<Record<string, unknown>>;
}

function rpcsIn({ nested = {}, methods = {} }: Definition, path: string): readonly string[] {
  const below = Object.entries(nested).flatMap(([name, each]) => rpcsIn(each, `${path}${name}.`));
  return [...Object.keys(methods).map((name) => `${path}${name}`), ...below];
}

function membersOf(prototype: object): readonly string[] {
  return Object.getOwnPropertyNames(prototype).filter((name) => !engineMembers.has(name));
}

/** Lists all statement kinds. The parser has no such list, so the type keeps this one complete. */
function statementKinds(): readonly string[] {
  const kinds: Readonly<Record<StatementKind, true>> = {
    "alter database": true,
    "alter measurement": true,
    "alter retention policy": true,
    "create api key": true,
    "create binding": true,
    "create rules": true,
    "drop rules": true,
    "show rules": true,
    "show alerts": true,
    "create continuous query": true,
    "create database": true,
    "create retention policy": true,
    "create subscription": true,
    "create user": true,
    delete: true,
    "drop api key": true,
    "drop binding": true,
    "drop continuous query": true,
    "drop database": true,
    "drop measurement": true,
    "drop retention policy": true,
    "drop series": true,
    "drop shard": true,
    "drop subscription": true,
    "drop user": true,
    explain: true,
    grant: true,
    "grant admin": true,
    "kill query": true,
    revoke: true,
    "revoke admin": true,
    "run continuous query": true,
    select: true,
    "set password": true,
    "show api keys": true,
    "show bindings": true,
    "show cardinality": true,
    "show continuous queries": true,
    "show databases": true,
    "show diagnostics": true,
    "show field keys": true,
    "show grants": true,
    "show measurements": true,
    "show queries": true,
    "show retention policies": true,
    "show series": true,
    "show shard groups": true,
    "show shards": true,
    "show standing queries": true,
    "show stats": true,
    "show subscriptions": true,
    "show tag keys": true,
    "show tag values": true,
    "show users": true,
  };
  return Object.keys(kinds);
}
