/** The state of a connection, as commands see it, and as CLIENT LIST shows it. */
import type { Denial } from "../../engine/auth/access-request.ts";
import { isOpen } from "../../engine/auth/users.ts";
import type { Account, UserChange } from "../../engine/auth/users.ts";
import { ConnectionSlot } from "../../engine/limits/connection-slot.ts";
import type { CallContext } from "../../engine/sessions/call-context.ts";
import type { Session } from "../../engine/sessions/session.ts";
import type { Timer } from "../../ports/clock.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { Client, WaitEnd } from "../clients.ts";
import type { Wait } from "./cursors/batch-source.ts";
import type { ScramConversation } from "./login/scram-conversation.ts";
import type { MongoServer } from "./mongo-server.ts";
import type { TopologyVersion } from "./topology.ts";

/** A client that has only closed its sending side still gets answers that take no longer. */
const ABANDONED_MS = 1_000;
/** Databases for which a connection has a session of its own. */
const SESSIONS_MAX = 8;

/** What the client is to its connection. */
export interface ClientConnection {
  /** host:port of both ends. */
  readonly remoteAddress: string;
  readonly localAddress: string;
  /** Where the client has reached this server: what hello tells it to use. */
  readonly reachedAt: string;
  readonly isWaiting: boolean;
  /** Ends it at once, as if its network had broken. */
  destroy(): void;
  /** Ends it when what was asked is answered. */
  closeSoon(): void;
}

export interface RunningCommand {
  readonly name: string;
  readonly database: string;
  /** Undefined: it names none. */
  readonly collection: string | undefined;
  readonly writes: boolean;
  /** Monotonic ms. */
  readonly since: number;
}

export class MongoClient implements Client {
  readonly id: number;
  readonly protocol = "mongo";
  readonly isSubscribed = false;
  readonly consumes = [];
  readonly slot = new ConnectionSlot();
  readonly server: MongoServer;
  readonly connection: ClientConnection;
  /** Of the last command outside of a transaction. */
  session: Session;
  /** Of the last command. */
  callContext: CallContext | undefined;
  /** The command that has no answer yet. */
  running: RunningCommand | undefined;
  /** By database: to enter another namespace costs a wait for the disk while others write. */
  readonly #sessions = new Map<string, Session>();
  /** What the client says of itself in its first hello. */
  metadata: { readonly name: string; readonly version: string; readonly app: string } | undefined;
  account: Account;
  isLoggedIn: boolean;
  /** A login that is in progress. */
  login: ScramConversation | undefined;
  lastCommand = "NULL";
  commands = 0;
  cancelWait: ((why: WaitEnd) => void) | undefined;
  /** The listener of a node is closing: all further commands fail. */
  isRefused = false;
  /** It is connected to another process: see relay.ts. */
  isGuest = false;
  /** The last command has waited for documents. */
  hasWaited = false;
  /** In the answer to a hello that has waited, until that answer is sent. */
  awaitedVersion: TopologyVersion | undefined;
  /** In the last answer to a hello that is answered again and again. */
  sentVersion: TopologyVersion | undefined;
  /** Else it is the default user, as whoever connects while that one needs no password. */
  hasProved = false;
  readonly #connectedAt: number;
  #abandoning: Timer | undefined;

  constructor(server: MongoServer, connection: ClientConnection) {
    this.server = server;
    this.connection = connection;
    this.id = server.clients.nextId();
    this.session = this.#openSession();
    this.account = server.engine.users.default;
    this.isLoggedIn = isOpen(this.account);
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

  isBlocked(isHeld: boolean): boolean {
    const waitsForData = this.cancelWait !== undefined && !isMonitoring(this.lastCommand);
    return this.connection.isWaiting && (isHeld || waitsForData);
  }

  get interrupt(): (() => void) | undefined {
    const interruptions = this.connection.isWaiting ? this.callContext?.interruptions : undefined;
    return interruptions?.hasOperations === true ? () => interruptions.interrupt() : undefined;
  }

  /** Ends a read that is still running after a while, since nobody may be left to answer. */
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
    const mayStay = this.hasProved ? account.access.state.isOn : isOpen(account);
    if (isDeleted || !mayStay) this.connection.closeSoon();
  }

  limitsChanged(): void {
    const { account, session, slot } = this;
    // Drivers have connections that only watch the server.
    const isWatching = !this.hasProved && isMonitoring(this.lastCommand);
    if (!this.isLoggedIn || isWatching) return;
    this.server.engine.limits?.assignSlot(slot, { account, namespaces: [session.namespaceName] });
  }

  /** Where commands for a database work. */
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

  /** It has proved that it knows a password of this user. Throws LIMIT_EXCEEDED. */
  become(account: Account): void {
    const { limits } = this.server.engine;
    if (limits?.isOn === true) limits.admit({ account, amounts: {}, slot: this.slot });
    this.account = account;
    this.isLoggedIn = true;
    this.hasProved = true;
  }

  logout(): void {
    this.slot.leave();
    this.login = undefined;
    this.hasProved = false;
    this.account = this.server.engine.users.default;
    this.isLoggedIn = isOpen(this.account);
  }

  /** Waits for documents until cancelWait is called. */
  wait(ms: number): Wait {
    this.hasWaited = true;
    const cancelled = new Promise<void>((resolve) => {
      this.cancelWait = () => resolve();
    });
    return { ms, cancelled };
  }

  refused({ reason, object }: Denial): void {
    this.server.engine.users.refused(this.userName, { reason, object }, this.remoteAddress);
  }

  /** The connection is closed. */
  reset(): void {
    this.cancelWait?.("gone");
    if (!this.isGuest) this.server.relayLink?.closed(this.id);
    this.#abandoning?.cancel();
    this.slot.leave();
    this.login = undefined;
    for (const session of this.#sessions.values()) session.reset();
  }
}

function isMonitoring(lastCommand: string): boolean {
  return /^(?:hello|isMaster|NULL)$/.test(lastCommand);
}
