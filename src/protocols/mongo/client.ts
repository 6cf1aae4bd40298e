/** The state of a connection, as commands see it, and as CLIENT LIST shows it. */
import type { AccessDenial } from "../../engine/auth/access-request.ts";
import { isPasswordless } from "../../engine/auth/user-store.ts";
import type { Account, UserChange } from "../../engine/auth/user-store.ts";
import { ConnectionLimitSlot } from "../../engine/limits/connection-limit-slot.ts";
import type { TransactionAddress } from "../../engine/documents/document-calls.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import type { Session } from "../../engine/sessions/session.ts";
import type { Timer } from "../../ports/clock.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { Client, UnblockReason } from "../clients.ts";
import type { CursorWaitOptions } from "./cursors/batch-source.ts";
import type { ScramConversation } from "./login/scram-conversation.ts";
import type { MongoServer } from "./mongo-server.ts";
import type { TopologyVersion } from "./topology-tracker.ts";

/** How long a read may keep running after the client has closed its side of the connection. */
const ABANDONED_MS = 1_000;
/** The maximum number of databases for which a connection keeps separate engine sessions. */
const SESSIONS_MAX = 8;

/** The part of a connection that MongoClient uses. */
export interface ClientConnection {
  /** The client's address as host:port. `localAddress` has the same format. */
  readonly remoteAddress: string;
  readonly localAddress: string;
  /** The address at which the client reached this server, which hello advertises back to it. */
  readonly reachedAt: string;
  readonly isWaiting: boolean;
  /** Closes the connection immediately, as if the network had failed. */
  destroy(): void;
  /** Closes the connection after the pending requests have been answered. */
  closeSoon(): void;
  /** Passes the connection to another process after the pending replies, if that is possible. */
  moveTo?(process: number): void;
}

export interface RunningCommand {
  readonly name: string;
  readonly database: string;
  /** The collection that the command names, if any. */
  readonly collection: string | undefined;
  readonly writes: boolean;
  /** The start time, in milliseconds on the monotonic clock. */
  readonly since: number;
}

export class MongoClient implements Client {
  readonly id: number;
  readonly protocol = "mongo";
  readonly isSubscribed = false;
  readonly consumes = [];
  readonly slot = new ConnectionLimitSlot();
  readonly server: MongoServer;
  readonly connection: ClientConnection;
  /** The engine session of the last command outside a transaction. */
  session: Session;
  /** The engine context of the last command. */
  callContext: SessionCallContext | undefined;
  /** The command in progress, if any. */
  running: RunningCommand | undefined;
  /**
   * One session per database, because switching a session's namespace waits for the disk while
   * other clients write.
   */
  readonly #sessions = new Map<string, Session>();
  /** The driver and application information from the client's first hello. */
  metadata: { readonly name: string; readonly version: string; readonly app: string } | undefined;
  account: Account;
  isLoggedIn: boolean;
  /** A login that is in progress. */
  login: ScramConversation | undefined;
  lastCommand = "NULL";
  commands = 0;
  cancelWait: ((why: UnblockReason) => void) | undefined;
  /** Whether all further commands fail because this node's listener is closing. */
  isRefused = false;
  /**
   * Whether this is a proxied session, whose client is connected to another process. See relay.ts.
   */
  isProxied = false;
  /** The transaction of another process in which the current relayed command runs. */
  remoteTransaction: TransactionAddress | undefined;
  /** Whether the last command waited for new documents. */
  hasWaited = false;
  /** When the running command arrived, on the monotonic clock. A relayed command has no such time. */
  requestedAt: number | undefined;
  /** Whether a read runs again after its reply was dropped. The limits count it only once. */
  isRepeating = false;
  /** The topology version in the reply to an awaited hello, until that reply is sent. */
  awaitedVersion: TopologyVersion | undefined;
  /** The topology version in the last reply to a streaming (exhaust) hello. */
  sentVersion: TopologyVersion | undefined;
  /**
   * Whether the client has authenticated. If not, it acts as the default user, provided that user
   * needs no password.
   */
  isAuthenticated = false;
  readonly #connectedAt: number;
  #abandoning: Timer | undefined;

  constructor(server: MongoServer, connection: ClientConnection) {
    this.server = server;
    this.connection = connection;
    this.id = server.clients.nextId();
    this.session = this.#openSession();
    this.account = server.engine.users.default;
    this.isLoggedIn = isPasswordless(this.account);
    this.#connectedAt = server.clock.monotonic();
  }

  get remoteAddress(): string {
    return this.connection.remoteAddress;
  }

  get localAddress(): string {
    return this.connection.localAddress;
  }

  get ageMs(): number {
    return this.server.clock.monotonic() - this.#connectedAt;
  }

  get userName(): string {
    return this.account.name;
  }

  get transaction(): InteractiveTransaction | undefined {
    return undefined;
  }

  get facts(): Readonly<Record<string, string | number>> {
    const { metadata } = this;
    return {
      name: metadata?.app ?? "",
      cmd: this.lastCommand,
      "lib-name": metadata?.name ?? "",
      "lib-ver": metadata?.version ?? "",
      namespace: this.session.namespaceName,
    };
  }

  get isWaiting(): boolean {
    return this.cancelWait !== undefined;
  }

  isBlocked(isHeld: boolean): boolean {
    const waitsForData = this.cancelWait !== undefined && !isMonitoring(this.lastCommand);
    return this.connection.isWaiting && (isHeld || waitsForData);
  }

  get interrupt(): (() => void) | undefined {
    const interruptions = this.connection.isWaiting ? this.callContext?.interruptions : undefined;
    return interruptions?.hasOperations === true ? () => interruptions.interrupt() : undefined;
  }

  /**
   * Interrupts the current read if it is still running after `ABANDONED_MS`, because the client has
   * probably disconnected.
   */
  abandonRead(): void {
    const { running } = this;
    if (running === undefined || running.writes) return;
    this.#abandoning = this.server.clock.after(ABANDONED_MS, () => {
      if (this.running === running) this.interrupt?.();
    });
  }

  end(): void {
    this.connection.destroy();
  }

  userChanged({ account, isDeleted }: UserChange): void {
    if (account !== this.account || !this.isLoggedIn) return;
    const mayStay = this.isAuthenticated ? account.access.state.isOn : isPasswordless(account);
    if (isDeleted || !mayStay) this.connection.closeSoon();
  }

  limitsChanged(): void {
    const { account, session, slot } = this;
    // The monitoring connections of drivers do not count towards connection limits.
    const isWatching = !this.isAuthenticated && isMonitoring(this.lastCommand);
    if (!this.isLoggedIn || isWatching) return;
    this.server.engine.limits?.assignSlot(slot, { account, namespaces: [session.namespaceName] });
  }

  /** Returns the engine session for a database, and makes it the current session. */
  sessionFor(database: string): Session {
    let session = this.#sessions.get(database);
    if (session === undefined) {
      const [first] = this.#sessions.size < SESSIONS_MAX ? [] : this.#sessions.values();
      session = first ?? this.#openSession();
      if (first === undefined) this.#sessions.set(database, session);
    }
    this.session = session;
    return session;
  }

  #openSession(): Session {
    const session = this.server.engine.openSession();
    session.owner = `client ${this.id} of MongoDB's protocol at ${this.remoteAddress}`;
    return session;
  }

  /** Switches to an account after successful authentication. Throws LIMIT_EXCEEDED. */
  logInAs(account: Account): void {
    const { limits } = this.server.engine;
    if (limits?.isOn === true) limits.admit({ account, amounts: {}, slot: this.slot });
    this.account = account;
    this.isLoggedIn = true;
    this.isAuthenticated = true;
  }

  logout(): void {
    this.slot.leave();
    this.login = undefined;
    this.isAuthenticated = false;
    this.account = this.server.engine.users.default;
    this.isLoggedIn = isPasswordless(this.account);
  }

  /** Starts a wait for new documents of up to `ms`, which cancelWait() ends early. */
  wait(ms: number): CursorWaitOptions {
    this.hasWaited = true;
    const cancelled = new Promise<void>((resolve) => {
      this.cancelWait = () => resolve();
    });
    return { ms, cancelled };
  }

  logDenial({ reason, object }: AccessDenial): void {
    this.server.engine.users.logDenial(this.userName, { reason, object }, this.remoteAddress);
  }

  /** Releases the client's resources after its connection has closed. */
  reset(): void {
    this.cancelWait?.("gone");
    if (!this.isProxied) this.server.relayLink?.closed(this.id);
    this.#abandoning?.cancel();
    this.slot.leave();
    this.login = undefined;
    for (const session of this.#sessions.values()) session.reset();
  }
}

function isMonitoring(lastCommand: string): boolean {
  return /^(?:hello|isMaster|NULL)$/.test(lastCommand);
}
