/** A server process with the users of users.ts, and a client for each protocol. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:http";
import type { Server } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { encodeDataValue } from "../../src/protocols/grpc/messages/data-values.ts";
import type { DataValue } from "../../src/protocols/grpc/messages/data-values.ts";
import { ServerProcess } from "../support/server-process.ts";
import type { AccessAttempt } from "./access-result.ts";
import { GrpcRequester } from "./ask-grpc.ts";
import { HttpRequester, authorization } from "./ask-http.ts";
import type { HttpRequest } from "./ask-http.ts";
import { MongoRequester } from "./ask-mongo.ts";
import { RespRequester } from "./ask-resp.ts";
import { accessScopes } from "./scopes.ts";
import type { AccessScope } from "./scopes.ts";
import { requestsOf } from "./requests.ts";
import type { ProtocolRequest, RequestsByProtocol } from "./requests.ts";
import type { TestUser } from "./users.ts";
import { password, users } from "./users.ts";
import { fillPlaceholdersDeep, fillPlaceholders, wordsOf } from "./words.ts";

export class PermissionsServer {
  readonly #process: ServerProcess;
  readonly #directory: string;
  readonly #grpc: GrpcRequester;
  readonly #http: HttpRequester;
  readonly #resp: RespRequester;
  readonly #mongo: MongoRequester;
  /** An HTTP server that accepts the posts of time-series subscriptions and webhooks. */
  readonly #sink: Server;
  readonly #sinkUrl: string;
  readonly #apiKeys = new Map<string, string>();

  private constructor(process: ServerProcess, directory: string, sink: Server) {
    this.#process = process;
    this.#directory = directory;
    this.#sink = sink;
    const address = sink.address();
    const port = typeof address === "object" && address !== null ? address.port : 0;
    this.#sinkUrl = `http://127.0.0.1:${port}`;
    this.#grpc = new GrpcRequester(String(process.ready.grpc));
    this.#http = new HttpRequester(process.url(""));
    this.#resp = new RespRequester(Number(process.ready.resp?.split(":").at(-1)));
    this.#mongo = new MongoRequester(String(process.ready.mongo));
  }

  static async start(): Promise<PermissionsServer> {
    const directory = await mkdtemp(join(tmpdir(), "cronosdb-rights-"));
    const sink = createServer((_request, response) => response.writeHead(204).end());
    await once(sink.listen(0, "127.0.0.1"), "listening");
    const flags = ["--mongo-addr", "127.0.0.1:0", "--mongo-fail-points"];
    flags.push("--webhook-hosts", "127.0.0.1");
    const process = await ServerProcess.start(directory, flags);
    const server = new PermissionsServer(process, directory, sink);
    try {
      await server.#makeUsers();
      return server;
    } catch (error) {
      await server.stop();
      throw error;
    }
  }

  async stop(): Promise<void> {
    this.#grpc.close();
    this.#http.close();
    this.#resp.close();
    await this.#mongo.close();
    this.#sink.close();
    this.#sink.closeAllConnections();
    await this.#process.stop("SIGKILL");
    await rm(this.#directory, { recursive: true });
  }

  /** Sends a request as the given user, with its placeholders filled in from the scope. */
  ask(
    request: ProtocolRequest,
    { credentials }: TestUser,
    place: AccessScope,
  ): Promise<AccessAttempt> {
    const names: AccessScope["names"] = { ...place.names, password, sink: this.#sinkUrl };
    const { namespace } = place;
    const apiKeys = this.#apiKeys;
    const http = (line: string, body?: HttpRequest["body"]): Promise<AccessAttempt> => {
      return this.#http.ask({ credentials, apiKeys, line, body });
    };
    const grpc = (name: string, message: object): Promise<AccessAttempt> => {
      const who = authorization(credentials, apiKeys);
      return this.#grpc.ask({ name, message, metadata: { ...who, "cronos-namespace": namespace } });
    };
    switch (request.kind) {
      case "RESP command": {
        const words = wordsOf(request.line).map((word) => fillPlaceholders(word, names));
        return this.#resp.ask({ credentials, namespace, words, isPlain: request.isPlain });
      }
      case "HTTP route": {
        const body = fillPlaceholdersDeep(request.body, names) as HttpRequest["body"];
        return http(inNamespace(fillPlaceholders(request.line, encoded(names)), namespace), body);
      }
      case "rpc":
        return grpc(
          request.name,
          withBytes(fillPlaceholdersDeep(request.message, names) as object),
        );
      case "operation of DataService": {
        const values = fillPlaceholdersDeep(request.values, names) as readonly DataValue[];
        const message = {
          operation: request.name,
          namespace,
          arguments: values.map(encodeDataValue),
        };
        return grpc("DataService.Call", message);
      }
      case "InfluxQL statement": {
        const text = fillPlaceholders(request.text, names);
        if (request.over === "gRPC") {
          return grpc("DataService.QuerySeries", { database: names["db"], text });
        }
        const query = new URLSearchParams({ db: names["db"] ?? "", q: text });
        return http(`POST /query?${query}`);
      }
      case "MongoDB command": {
        const { database = namespace } = request;
        const command = fillPlaceholdersDeep(request.command, names) as object;
        return this.#mongo.ask({ credentials, database, command });
      }
    }
  }

  /** Sends the requests in order as the administrator, and returns the responses as text. */
  async runAsAdmin(requests: RequestsByProtocol, place: AccessScope): Promise<readonly string[]> {
    const [administrator = assert.fail()] = users;
    const texts: string[] = [];
    for (const request of requestsOf(requests)) {
      if (request.kind === "InfluxQL statement" && request.over === "gRPC") continue;
      const { outcome, text, request: sent } = await this.ask(request, administrator, place);
      assert.equal(outcome, "allowed", `${sent}: ${text}`);
      texts.push(text);
    }
    return texts;
  }

  /** Publishes and takes an event. Returns the scope with {deliveryId} set to that delivery. */
  async deliver(place: AccessScope, event: string): Promise<AccessScope> {
    const resp = [
      `EVENT.PUBLISH {topic} ${event} IN 1 x`,
      "EVENT.TAKE {topic} GROUP {group} BLOCK 120000",
    ];
    const [, taken = ""] = await this.runAsAdmin({ resp }, place);
    const [, deliveryId = assert.fail(taken)] = /^\*1\s+\*3\s+\$\d+\s+(\S+)/.exec(taken) ?? [];
    return { ...place, names: { ...place.names, deliveryId } };
  }

  async #makeUsers(): Promise<void> {
    // Until it has a password, the default user may do everything.
    const makes = users.flatMap(({ credentials, rules }) => {
      if (credentials.kind !== "password" || rules === undefined) return [];
      return [["ACL", "SETUSER", credentials.name, `>${password}`, ...rules.split(" ")]];
    });
    makes.push(["ACL", "SETUSER", "default", "resetpass", `>${password}`]);
    const nobody = { credentials: { kind: "none" }, namespace: "global", isPlain: true } as const;
    for (const words of makes) {
      const { text } = await this.#resp.ask({ ...nobody, words });
      assert.equal(text, "+OK");
    }
    this.#resp.close();
    const [place = assert.fail()] = accessScopes;
    const influxql = [
      "CREATE DATABASE plant",
      `CREATE USER "series-administrator" WITH PASSWORD '${password}' WITH ALL PRIVILEGES`,
      "GRANT READ ON plant TO dashboard",
      "CREATE API KEY plant ON plant FOR WRITE",
      "CREATE API KEY sensor ON plant FOR WRITE SERIES /^gauge$/",
    ];
    const made = await this.runAsAdmin({ influxql }, place);
    for (const [at, name] of ["plant", "sensor"].entries()) {
      const text = made.at(at - 2) ?? "";
      const [, key = assert.fail(text)] = /"values":\[\[.*"([^"]{20,})"/.exec(text) ?? [];
      this.#apiKeys.set(name, key);
    }
  }
}

/** Adds the namespace parameter to a native route. */
function inNamespace(line: string, namespace: string): string {
  const isOurs = / \/api\/v1\/(?!series|queries|prom)/.test(line);
  if (!isOurs || namespace === "global") return line;
  return `${line}${line.includes("?") ? "&" : "?"}namespace=${namespace}`;
}

function encoded(names: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  const entries = Object.entries(names);
  return Object.fromEntries(entries.map(([word, name]) => [word, encodeURIComponent(name)]));
}

/** Converts strings to buffers in the fields that have the protobuf type bytes. */
function withBytes(message: object): object {
  const entries = Object.entries(message).map(([field, value]: [string, unknown]) => {
    const isBytes = typeof value === "string" && /^(?:payload|key|lines)$/.test(field);
    if (isBytes) return [field, Buffer.from(value)] as const;
    if (Array.isArray(value)) return [field, value.map(inList)] as const;
    return [field, isMessage(value) ? withBytes(value) : value] as const;
  });
  return Object.fromEntries(entries);
}

function inList(value: unknown): unknown {
  return isMessage(value) ? withBytes(value) : value;
}

function isMessage(value: unknown): value is object {
  if (typeof value !== "object" || value === null) return false;
  return !Array.isArray(value) && !(value instanceof Uint8Array);
}
