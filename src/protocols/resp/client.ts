/** The state of a connected client, as commands see it. */
import { adminAccessRequest } from "../../engine/auth/admin-request.ts";
import { toBinaryString } from "../../engine/auth/binary.ts";
import { isPasswordless } from "../../engine/auth/user-store.ts";
import type { Account, UserChange } from "../../engine/auth/user-store.ts";
import { homeNamespace } from "../../engine/auth/namespace-access.ts";
import { hasLostPermission } from "../../engine/auth/lost-permissions.ts";
import { consumerAccessRequests } from "../../engine/operations/guarded-events.ts";
import { ConnectionLimitSlot } from "../../engine/limits/connection-limit-slot.ts";
import {
  baseNamespacePath,
  databaseNumberFromPath,
  numberedDatabasePath,
} from "../../models/namespaces/databases.ts";
import { abortIfPermissionsLost } from "../clients.ts";
import type { UnblockReason } from "../clients.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { Session } from "../../engine/sessions/session.ts";
import { mayReceiveKeyNotification } from "./client-tracking.ts";
import type {
  ClientConnection,
  MultiCommandQueue,
  CommandRouter,
  CommandSpec,
  NamespacedConsumedTopic,
  ReplyMode,
  RespClient,
  RespServer,
  ClientTrackingState,
} from "./command.ts";
import type { PerCommandCounters } from "./command-stats.ts";
import type { RespVersion } from "./reply-writer.ts";
import { defaultSessionAttributes } from "./session-attributes.ts";
import type { SessionAttributes } from "./session-attributes.ts";
import { ClientPubSubSubscriptions } from "./subscriptions.ts";
import type { PubSubMessageEncoder } from "./subscriptions.ts";

export interface ClientIdentity {
  readonly id: number;
  readonly session: Session;
  readonly connection: ClientConnection;
  /** The client's address, as host:port. */
  readonly remoteAddress: string;
  readonly localAddress: string;
  readonly connectedAt: number;
  readonly encoder: PubSubMessageEncoder;
  readonly consumes?: Set<NamespacedConsumedTopic>;
}

export class ConnectedClient implements RespClient {
  readonly server: RespServer;
  readonly id: number;
  readonly session: Session;
  readonly connection: ClientConnection;
  readonly remoteAddress: string;
  readonly localAddress: string;
  /** The time of the connection, in Unix milliseconds. */
  readonly connectedAt: number;
  /** The time of the last command, in milliseconds of the monotonic clock. */
  lastCommandAt: number;
  lastCommand: CommandSpec | undefined;
  accessAtStart: Account["access"] | undefined;
  commands = 0;
  counts: PerCommandCounters;
  ran: PerCommandCounters | undefined;
  name = "";
  libraryName = "";
  libraryVersion = "";
  noEvict = false;
  noTouch = false;
  readsOld = false;
  hasFeeds = false;
  cursorHome: number | undefined;
  version: RespVersion = 2;
  replyMode: ReplyMode = "on";
  authenticated: boolean;
  account: Account;
  /** The queue of the open MULTI, if any. */
  queue: MultiCommandQueue | undefined;
  hasFailedBegin = false;
  isInForwardedExec = false;
  workerNamespace: string | undefined;
  runKeySteps: RespClient["runKeySteps"];
  readonly attributes: SessionAttributes;
  readonly slot = new ConnectionLimitSlot();
  readonly subscriptions: ClientPubSubSubscriptions;
  readonly consumes: Set<NamespacedConsumedTopic>;
  router: CommandRouter | undefined;
  readonly protocol = "resp";
  tracking: ClientTrackingState | undefined;
  cancelWait: ((why: UnblockReason) => void) | undefined;
  isBeingServed = false;
  readonly #resetHooks: (() => void)[] = [];

  constructor(server: RespServer, identity: ClientIdentity) {
    this.server = server;
    this.id = identity.id;
    this.session = identity.session;
    this.consumes = identity.consumes ?? new Set();
    this.router = server.routing?.routerFor(this);
    this.attributes = defaultSessionAttributes(server.documentForm?.());
    this.connection = identity.connection;
    this.remoteAddress = identity.remoteAddress;
    this.localAddress = identity.localAddress;
    this.connectedAt = identity.connectedAt;
    this.lastCommandAt = server.clock.monotonic();
    this.counts = server.clients.stats.countsFor("ping");
    this.session.owner = `client ${this.id} of RESP at ${this.remoteAddress}`;
    this.account = server.engine.users.default;
    this.authenticated = isPasswordless(this.account);
    this.#enterHomeNamespace();
    this.subscriptions = new ClientPubSubSubscriptions(server.engine.pubsub, (message) => {
      const { about } = message;
      if (about !== undefined && !mayReceiveKeyNotification(this.account.access, about)) return;
      if (about !== undefined && this.#isForeignDatabase(about.namespace)) return;
      this.connection.push(identity.encoder.encode(message, this.version));
    });
  }

  get ageMs(): number {
    return this.server.clock.now() - this.connectedAt;
  }

  get userName(): string {
    return this.account.name;
  }

  get isSubscribed(): boolean {
    return !this.subscriptions.isEmpty;
  }

  get transaction(): InteractiveTransaction | undefined {
    return this.session.transaction;
  }

  get operation(): string {
    return this.lastCommand?.name.toLowerCase() ?? "NULL";
  }

  get facts(): Readonly<Record<string, string | number>> {
    const { input, output } = this.connection.waitingBytes;
    const { subscriptions, server, tracking } = this;
    return {
      name: this.name,
      idle: Math.max(0, Math.floor((server.clock.monotonic() - this.lastCommandAt) / 1_000)),
      flags:
        (this.queue === undefined ? "" : "x") +
        (this.noEvict ? "e" : "") +
        (this.noTouch ? "T" : "") +
        (this.server.clients.monitors.has(this) ? "O" : "") +
        (tracking === undefined ? "" : "t") +
        (tracking?.isBroken === true ? "R" : "") +
        (tracking?.options.prefixes === undefined ? "" : "B"),
      sub: subscriptions.size("channel"),
      psub: subscriptions.size("pattern"),
      ssub: subscriptions.size("shard"),
      multi: this.queue === undefined ? -1 : this.queue.commands.length,
      watch: this.router?.watchedCount ?? this.session.watchedCount,
      qbuf: input,
      oll: output === 0 ? 0 : 1,
      omem: output,
      "tot-mem": input + output + (this.transaction?.approximateSize ?? 0),
      cmd: this.operation,
      redir: tracking === undefined ? -1 : tracking.options.redirect,
      resp: this.version,
      "lib-name": this.libraryName,
      "lib-ver": this.libraryVersion,
      db: databaseNumberFromPath(this.session.namespaceName),
      namespace: this.session.namespaceName,
    };
  }

  get isWaiting(): boolean {
    return this.lastCommand?.flags.includes("blocking") === true;
  }

  isBlocked(isHeld: boolean): boolean {
    return this.connection.isBlocked(isHeld);
  }

  end(): void {
    this.connection.destroy();
  }

  userChanged(change: UserChange): void {
    if (change.account !== this.account) return;
    const needs = [...this.consumes].flatMap(({ topic, namespace }) => {
      return consumerAccessRequests(topic, namespace);
    });
    if (this.server.clients.monitors.has(this)) needs.push(adminAccessRequest("monitor"));
    if (change.isDeleted || !this.#keepsChannels() || hasLostPermission(change, needs)) {
      // Unregister the client now, so that other clients no longer see it, even if its last replies
      // are still in flight.
      this.server.clients.remove(this);
      this.subscriptions.clear();
      // A blocked command gets no reply, because an empty one would say that it has timed out.
      if (this.lastCommand?.flags.includes("blocking") && this.isBlocked(false)) this.end();
      else this.connection.closeAfterReplies();
    } else {
      abortIfPermissionsLost(this.transaction, change);
    }
  }

  limitsChanged(): void {
    const { account, session, slot } = this;
    if (!this.authenticated) return;
    this.server.limits?.assignSlot(slot, { account, namespaces: [session.namespaceName] });
  }

  /** Whether the user still has permission for all subscribed channels. */
  #keepsChannels(): boolean {
    const { access } = this.account;
    return (["channel", "shard", "pattern"] as const).every((kind) => {
      const names = this.subscriptions.names(kind);
      return names.every((name) => access.mayUseChannel(name, kind === "pattern"));
    });
  }

  switchUser(account: Account): void {
    // Logging in as the same user again, as some connection pools do, must not reset the namespace.
    if (account === this.account) return;
    const cameFromHome = this.account.access.state.home !== undefined;
    this.account = account;
    if (cameFromHome || account.access.state.home !== undefined) this.#enterHomeNamespace();
  }

  /**
   * Whether `path` is a numbered database of another namespace. The notification channels of
   * databases 1 to 15 have the same names in all namespaces.
   */
  #isForeignDatabase(path: string): boolean {
    const base = baseNamespacePath(path);
    return base !== path && base !== toBinaryString(baseNamespacePath(this.session.namespaceName));
  }

  /** Enters the user's home namespace. As in Redis, a login keeps the database number. */
  #enterHomeNamespace(): void {
    const database = databaseNumberFromPath(this.session.namespaceName);
    this.session.enterNamespace(numberedDatabasePath(homeNamespace(this.account.access), database));
  }

  onReset(run: () => void): void {
    this.#resetHooks.push(run);
  }

  /** Whether others may be waiting for reset(), because it ends a transaction, a consumer or a feed. */
  get isResetUrgent(): boolean {
    const hasTransaction = this.session.transaction !== undefined;
    return hasTransaction || this.consumes.size > 0 || this.#resetHooks.length > 0;
  }

  reset(): void {
    this.cancelWait?.("gone");
    this.slot.leave();
    this.queue = undefined;
    this.hasFailedBegin = false;
    this.router?.reset?.();
    this.session.reset();
    this.subscriptions.clear();
    this.tracking?.end();
    this.tracking = undefined;
    for (const hook of this.#resetHooks.splice(0)) hook();
    this.consumes.clear();
    this.workerNamespace = undefined;
    delete this.attributes.routing;
    Object.assign(this.attributes, defaultSessionAttributes(this.server.documentForm?.()));
    this.name = "";
    this.replyMode = "on";
    this.noEvict = false;
    this.noTouch = false;
    this.readsOld = false;
    this.hasFeeds = false;
    this.account = this.server.engine.users.default;
    this.authenticated = isPasswordless(this.account);
    this.#enterHomeNamespace();
  }
}
