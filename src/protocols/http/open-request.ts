/**
 * Registers HTTP requests in progress as clients of the server, so that subscriptions, replays and
 * long queries can be listed, paused and killed like RESP connections.
 */
import type { ServerResponse } from "node:http";
import type { FastifyInstance, FastifyRequest } from "fastify";
import { accountForHeader, userNameInHeader } from "../../engine/auth/request-auth.ts";
import { documentOperations } from "../../engine/operations/document-operations.ts";
import { eventOperations } from "../../engine/operations/event-operations.ts";
import { consumerAccessRequests } from "../../engine/operations/guarded-events.ts";
import { hasLostPermission, keepsAllPermissions } from "../../engine/auth/lost-permissions.ts";
import { homeNamespace } from "../../engine/auth/namespace-access.ts";
import { parseSeriesCredentials } from "../../engine/series/access/series-credentials.ts";
import type { UserChange, UserStore } from "../../engine/auth/user-store.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import type { Client, ClientRegistry, ClientSubscriptionInfo } from "../clients.ts";
import { namespaceParameter } from "./route.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import { ClientWork } from "../client-work.ts";

export interface OpenRequestsOptions {
  readonly clients: ClientRegistry;
  readonly clock: Clock;
  /** The user accounts. If omitted, every client has all permissions. */
  readonly users?: UserStore | undefined;
}

/** The time that a request gets to finish after its user was deleted or lost access. */
const GRACE_MS = 1000;

const listed = new WeakMap<FastifyRequest, OpenRequest>();

/** Registers each request of the server as a client, until it is answered or aborted. */
export function registerRequestsAsClients(
  server: FastifyInstance,
  options: OpenRequestsOptions,
): void {
  const { clients } = options;
  server.addHook("onRequest", (request, reply, done) => {
    const client = new OpenRequest(request, reply.raw, options);
    clients.add(client);
    listed.set(request, client);
    reply.raw.on("close", () => {
      client.closed();
      clients.remove(client);
    });
    done();
  });
}

/** Returns a promise to await if CLIENT PAUSE blocks the request, and undefined otherwise. */
export function waitIfPaused(request: FastifyRequest, writes: boolean): Promise<void> | undefined {
  return listed.get(request)?.admit(writes);
}

/** Returns a promise to await if the request must wait for its turn at the thread. */
export function waitForTurn(request: FastifyRequest, isUrgent = false): Promise<void> | undefined {
  return listed.get(request)?.takeTurn(isUrgent);
}

/** Returns a promise to await before a long step of a request that has not had its turn yet. */
export function waitForSlice(request: FastifyRequest): Promise<void> | undefined {
  return listed.get(request)?.takeSlice();
}

/** Adds what the request does, such as the kind of a statement, to its name in reports. */
export function nameRequest(request: FastifyRequest, detail: string): void {
  const open = listed.get(request);
  if (open !== undefined) open.operation = `${open.facts["cmd"]} (${detail})`;
}

/** Records that the request is a long poll. */
export function markAsWaiting(request: FastifyRequest): void {
  const open = listed.get(request);
  if (open !== undefined) open.isLongPoll = true;
}

class OpenRequest implements Client {
  readonly id: number;
  readonly protocol = "http";
  readonly isSubscribed = false;
  readonly transaction = undefined;
  operation: string | undefined;
  isLongPoll = false;
  readonly #work = new ClientWork(this);
  readonly #request: FastifyRequest;
  readonly #response: ServerResponse;
  readonly #options: OpenRequestsOptions;
  readonly #startedAt: number;
  #writes = false;
  #ending: Timer | undefined;

  constructor(request: FastifyRequest, response: ServerResponse, options: OpenRequestsOptions) {
    this.#request = request;
    this.#response = response;
    this.#options = options;
    this.#startedAt = options.clock.monotonic();
    this.id = options.clients.nextId();
    schedulerOf(options.clock).stalls.openRequest(this.#work);
  }

  get remoteAddress(): string {
    const { ip, socket } = this.#request;
    return `${ip}:${socket.remotePort ?? 0}`;
  }

  get localAddress(): string {
    const { localAddress, localPort } = this.#request.socket;
    return `${localAddress}:${localPort}`;
  }

  get ageMs(): number {
    return this.#options.clock.monotonic() - this.#startedAt;
  }

  get userName(): string {
    const header = this.#request.headers.authorization;
    if (this.#isAboutEvents) return userNameInHeader(header);
    const credentials = parseSeriesCredentials(this.#query, header);
    if ("name" in credentials) return credentials.name;
    return credentials.kind === "none" ? userNameInHeader(undefined) : "";
  }

  get consumes(): readonly ClientSubscriptionInfo[] {
    const topic = this.#param("topic");
    if (topic === undefined || !this.#path.endsWith("/subscribe")) return [];
    return [{ topic, group: this.#query.get("group") }];
  }

  get facts(): Readonly<Record<string, string>> {
    const namespace = this.#isAboutEvents ? this.#namespace : "";
    return { cmd: `${this.#request.method}:${this.#path}`, namespace };
  }

  get isWaiting(): boolean {
    return this.isLongPoll || /\/(?:subscribe|watch|output)$/.test(this.#path);
  }

  isBlocked(isHeld: boolean): boolean {
    return isHeld && this.#writes;
  }

  admit(writes: boolean): Promise<void> | undefined {
    this.#writes = writes;
    return this.#options.clients.pause.holds(writes);
  }

  takeTurn(isUrgent: boolean): Promise<void> | undefined {
    const scheduler = schedulerOf(this.#options.clock);
    return isUrgent ? void scheduler.enter(this.#work) : scheduler.admit(this.#work);
  }

  async takeSlice(): Promise<void> {
    await this.takeTurn(false);
    await schedulerOf(this.#options.clock).nextSlice();
  }

  end(): void {
    this.#request.socket.destroy();
  }

  userChanged(change: UserChange): void {
    const { users } = this.#options;
    if (users === undefined) return;
    const { isOn } = change.account.access.state;
    const header = this.#request.headers.authorization;
    const isKnown = this.#isAboutEvents ? accountForHeader(users, header) === change.account : isOn;
    if (!change.isDeleted && isKnown && this.#mayContinue(change)) return;
    if (this.#isAboutEvents && !/^\/api\/v1\/(?:reload|command)$/.test(this.#path)) this.end();
    // Allow time for the response, because this very request may have dropped the user or changed
    // the password.
    else this.#ending ??= this.#options.clock.after(GRACE_MS, () => this.end());
  }

  /** A stream whose needs are not known here, such as an export, ends if any permission is lost. */
  #mayContinue(change: UserChange): boolean {
    const needs = this.#needs;
    if (needs.length > 0) return !hasLostPermission(change, needs);
    const isStreaming = this.#response.headersSent && !this.#response.writableEnded;
    const checksItself = !this.#isAboutEvents || this.#path.endsWith("/output");
    return checksItself || !isStreaming || keepsAllPermissions(change);
  }

  /** Called when the response is complete or the connection has closed. */
  closed(): void {
    this.#ending?.cancel();
    schedulerOf(this.#options.clock).stalls.closeRequest(this.#work);
  }

  /**
   * The permissions that the request must keep until it ends. Streams of time series and of
   * output check theirs separately.
   */
  get #needs(): ReturnType<typeof consumerAccessRequests> {
    const topic = this.#param("topic");
    const bucket = this.#param("bucket");
    if (bucket !== undefined && this.#path.endsWith("/watch")) {
      return documentOperations.watch.needs([], { namespace: this.#namespace, bucket });
    }
    if (topic === undefined) return [];
    if (this.#path.endsWith("/subscribe")) return consumerAccessRequests(topic, this.#namespace);
    if (this.#path.endsWith("/result")) {
      return eventOperations.result.needs([topic], { namespace: this.#namespace });
    }
    if (!/\/(?:replay|watch)$/.test(this.#path)) return [];
    return eventOperations.replay.needs([{ topic }], { namespace: this.#namespace });
  }

  get #isAboutEvents(): boolean {
    return this.#path.startsWith("/api/v1/");
  }

  /** The route's path pattern, with parameter names instead of values. */
  get #path(): string {
    return this.#request.routeOptions.url ?? "";
  }

  #param(name: "topic" | "bucket"): string | undefined {
    const params = this.#request.params as Readonly<Record<string, string>> | null | undefined;
    return params?.[name];
  }

  get #namespace(): string {
    const named = this.#query.get(namespaceParameter);
    return named ?? homeNamespace(this.#options.users?.find(this.userName)?.access);
  }

  /**
   * The query parameters, parsed again from the URL because the server removes the namespace from
   * `request.query`.
   */
  get #query(): ReadonlyMap<string, string> {
    return new Map(new URL(this.#request.url, "http://localhost").searchParams);
  }
}
