/**
 * The contract between the server and the families of commands. A command's row defines dispatch,
 * arity errors, the COMMAND replies, the categories of access rules and the docs pages.
 */
import type { ClusterView } from "../../cluster/cluster-view.ts";
import type { Key } from "../../base/key.ts";
import type { Documents } from "../../engine/documents/documents.ts";
import type { SeriesAccess } from "../../engine/operations/series-access.ts";
import type { AccessLog } from "../../engine/auth/access-log.ts";
import type { KeyRange } from "../../engine/auth/key-range.ts";
import type { Account, Users } from "../../engine/auth/users.ts";
import type { EventsScope } from "../../engine/events/events-scope-api.ts";
import type { EncodedEventsApi } from "../../engine/events/encoded-events.ts";
import type { EventTakes } from "../../engine/events/event-take.ts";
import type { AnyEventInput, EventsApi } from "../../engine/events/events-api.ts";
import type { OtherShards } from "../../engine/parts/other-shards.ts";
import type { KeyspaceEvents } from "../../engine/keys/keyspace-events.ts";
import type { PubSub } from "../../engine/keys/pubsub.ts";
import type { Limits } from "../../engine/limits/limits.ts";
import type { ConnectionSlot } from "../../engine/limits/connection-slot.ts";
import type { SeriesStreams } from "../../engine/series/standing/series-streams.ts";
import type { ScriptCall, Scripts } from "../../engine/scripts/scripts.ts";
import type { Session, Transactions } from "../../engine/sessions/session.ts";
import type { Shards } from "../../sharding/shards.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { LeaderRoute } from "../leader-route.ts";
import type { Client, Clients, Consumption, WaitEnd } from "../clients.ts";
import type { CommandCounts } from "./command-stats.ts";
import type { KeyGroup } from "./key-groups.ts";
import type { ReplyValue, ReplyWriter, RespVersion } from "./reply-writer.ts";
import type { SessionAttributes } from "./session-attributes.ts";
import type { Subscriptions } from "./subscriptions.ts";
import type { ItemLimit } from "../../engine/operations/item-limit.ts";

/**
 * Runs the command. Writes exactly one reply, or throws: a ReplyError or CronosError becomes the
 * reply, and a partial reply is discarded. `args` are without the name; they stay valid. Nearly
 * always synchronous: if it returns a promise, the connection runs no other command until that
 * settles. An asynchronous command writes nothing before its first await; one that waits for other
 * clients has the flag "blocking".
 */
export type CommandHandler = (
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
) => void | Promise<void>;

/** The flags of Redis' COMMAND, and our own. */
export type CommandFlag =
  | "write"
  | "readonly"
  | "denyoom"
  | "admin"
  | "pubsub"
  | "noscript"
  | "loading"
  | "stale"
  | "fast"
  | "no-auth"
  | "blocking"
  /** Allowed while a RESP2 client has subscriptions. */
  | "when-subscribed"
  | "movablekeys"
  | "skip-monitor";

/** Which arguments are keys, counted with the name as 0; `last` -1 is the last argument. */
export interface KeyPositions {
  readonly first: number;
  readonly last: number;
  readonly step: number;
}

/** The parts `begin_search` and `find_keys` of a key specification of Redis 7. */
export interface KeySearch {
  readonly begin: ReplyValue;
  readonly find: ReplyValue;
}

export type CommandGroup =
  | "connection"
  | "server"
  | "pubsub"
  | KeyGroup
  | "transactions"
  | "scripting"
  | "zmap"
  | "namespace"
  | "document"
  | "event"
  | "session"
  | "cluster";

/** The description of a subcommand, for COMMAND. */
export interface SubcommandShape {
  /** In small letters. */
  readonly name: string;
  /** Number of arguments with both names; negative: a minimum. */
  readonly arity: number;
  readonly summary: string;
  /** Default: those of the command. */
  readonly flags?: readonly CommandFlag[];
  readonly keys?: KeyPositions;
}

export interface CommandSpec {
  /** As error texts show it: Redis' commands in small letters, those of our own in capitals. */
  readonly name: string;
  /** A second name. Rules, statistics and errors use the first. */
  readonly alias?: string;
  /** Number of arguments with the name; negative: a minimum. */
  readonly arity: number;
  readonly flags: readonly CommandFlag[];
  /** For commands without the flag "write" that write with some arguments. */
  readonly writes?: (args: readonly Buffer[]) => boolean;
  readonly keys?: KeyPositions;
  /** Arguments of one repeated item, such as 2 for a field and its value. Default: `keys.step`. */
  readonly itemArguments?: number;
  /** For commands whose keys are not at fixed places: indexes of the keys in `args`. */
  readonly findKeys?: (args: readonly Buffer[]) => readonly number[];
  /** Whether it reads keys that its arguments do not name. */
  readonly readsOtherKeys?: (args: readonly Buffer[]) => boolean;
  /** How COMMAND describes the keys of findKeys() that `keys` does not cover. */
  readonly keySearch?: KeySearch;
  /** The numbered database in which it also uses its keys. Throws for invalid arguments. */
  readonly findDatabase?: (args: readonly Buffer[]) => number | undefined;
  /** For commands that name a range of keys: all that they may read or change. */
  readonly findRange?: (args: readonly Buffer[]) => KeyRange;
  readonly group: CommandGroup;
  /** Version of Redis, or of CronosDB for our own, that it came with. */
  readonly since: string;
  readonly summary: string;
  /** Subcommands, for commands that must have one, HELP left out. */
  readonly subcommands?: readonly SubcommandShape[];
  /** Returns a promise to await before the handler is called, or MULTI queues the command. */
  readonly prepare?: (client: RespClient, args: readonly Buffer[]) => Promise<void> | undefined;
  readonly handler: CommandHandler;
}

/** A command as it was sent. */
export interface SentCommand {
  readonly name: Buffer;
  readonly spec: CommandSpec;
  readonly args: readonly Buffer[];
}

/** With what the server counts of it. */
export interface CountedCommand extends SentCommand {
  readonly counts: CommandCounts;
  readonly isOfScript?: boolean;
  /** Runs in the place of its handler: on several shards. */
  readonly run?: () => void | Promise<void>;
}

/** The command of a script that may be able to run as one operation on another shard. */
export interface WholeScript {
  readonly shard: number;
  readonly args: readonly Buffer[];
}

/** Runs the commands of a client where their data is: see routing/. */
export interface CommandRouter {
  /** As a handler; it may also leave the reply to ClientConnection.expect(). */
  run(command: CountedCommand, reply: ReplyWriter): void | Promise<void>;
  /** Runs a script that turned out to need other shards. Resolves with its reply. */
  spreadScript(call: ScriptCall, whole?: WholeScript): Promise<Buffer>;
  readonly waits: Shards["waits"];
  /** Absent where only stale reads are served. */
  readonly shards?: Shards;
  /** Sends a message after the client's commands on other shards. False: there are none. */
  deferMessage?(bytes: number, send: () => void): boolean;
  /** Throws if MULTI must not queue it. */
  checkQueued?(command: SentCommand): void;
  readonly transactions?: Transactions;
  readonly watchedCount?: number;
  unwatch?(): void;
  reset?(): void;
}

/** Where clients of Redis Cluster reach a shard. Without a host: on this machine. */
export interface ShardPort {
  readonly host?: string | undefined;
  readonly port: number;
}

/** Of a database with several shards. */
export interface RespRouting {
  readonly shards: Pick<Shards, "links" | "routes">;
  routerFor(client: RespClient): CommandRouter;
  /** Where clients of Redis Cluster reach a shard. */
  portOf(shard: number): ShardPort | undefined;
  /** Whether the id is one of another process. */
  isElsewhere(id: number): boolean;
  /** Tells such a client which keys to drop from a cache. */
  invalidate(id: number, keys: readonly Key[] | undefined): void;
}

/** In a cluster of several shards: answers clients after READONLY from the copies of this node. */
export interface OldReads {
  takes(client: RespClient, command: Omit<SentCommand, "name">): boolean;
  /** What it does not take runs as ever. */
  run: (client: RespClient, ...rest: Parameters<CommandRouter["run"]>) => void | Promise<void>;
}

/** The place of replies that come from another process, among those of a connection. */
export interface ExpectedReplies {
  /** Some that have come wait behind earlier ones. */
  readonly isHeld: boolean;
  /** The next so many. */
  fill(bytes: Buffer, count: number): void;
}

/** Commands by name. */
export interface CommandLookup {
  readonly all: Iterable<CommandSpec>;
  readonly size: number;
  /** The command of this name, in any case. */
  find(name: Buffer): CommandSpec | undefined;
}

/** What the protocol needs of an open database. */
export interface RespEngine extends ItemLimit {
  readonly users: Users;
  readonly pubsub: PubSub;
  readonly scripts: Scripts;
  /** For the commands of scripts, which the process of their client has not seen. */
  readonly limits?: Limits | undefined;
  readonly keyspaceEvents: KeyspaceEvents;
  readonly encoded: EncodedEventsApi;
  /** The events of a namespace. */
  eventsOf(namespace: string): EventsApi & EncodedEventsApi & EventTakes;
  openSession(): Session;
  /** Why nothing can be written now, or nothing but what frees space, if so. */
  notWritable(): string | undefined;
  /** `written` counts the operations that have written something. */
  readonly shardParts?: { readonly shard: { readonly written: number } };
  /** The operations on events in a running operation. */
  eventsIn(tx: Transaction, namespaceId: number): EventsScope;
  /** Throws INVALID_ARGUMENT unless the event can be published. */
  checkEvent(event: AnyEventInput): void;
  /** Whether an event with this id would be a duplicate now. */
  isKnownEvent(topic: string, id: string, namespaceId: number): boolean;
  /** Whether the delivery is in progress on this shard, so that eventsIn() can settle it. */
  isOpenDelivery(deliveryId: string): boolean;
  /** Set while this is one of several shards. */
  readonly shards?: Pick<OtherShards, "topics" | "locator"> | undefined;
  /** Buckets of documents, through a session. */
  readonly documents: Documents;
  /** Streaming queries, and the permissions for them. */
  readonly seriesWork?: { readonly streams: Pick<SeriesStreams, "open"> };
  readonly seriesAccess?: Pick<SeriesAccess, "authorizeQuery" | "callerOver" | "onChange">;
}

/** What all connections of a listener share. */
export interface RespServer {
  readonly engine: RespEngine;
  readonly clock: Clock;
  readonly table: CommandLookup;
  /** Those of the whole server, which rules for users are about. */
  readonly allCommands: CommandLookup;
  /** All clients of the server, whatever they speak. */
  readonly clients: Clients;
  /** Absent: nothing is limited here. */
  readonly limits?: Limits | undefined;
  /** Form of documents in replies, unless a client chooses; absent: BSON. */
  readonly documentForm?: (() => "bson" | "json") | undefined;
  /** The name of this node. */
  readonly nodeName: string;
  /** On a follower. */
  readonly leader?: LeaderRoute | undefined;
  /** On a node of a cluster. */
  readonly cluster?: (() => ClusterView) | undefined;
  readonly routing: RespRouting | undefined;
  readonly oldReads?: OldReads | undefined;
  /** This is the port of one shard, for clients of Redis Cluster. */
  readonly redirects: boolean;
  /** The log of denied requests. */
  readonly accessLog: AccessLog;
  /** Unix ms. */
  readonly startedAt: number;
  /** Where it listens. */
  readonly host: string;
  readonly port: number;
  /** It accepts nothing new and ends its connections. */
  readonly isClosing: boolean;
  /** Most clients at a time. */
  readonly clientsMax: number;
  /** Called with the latency of commands. */
  readonly onAnswered?: ((durationMs: number, commands: number) => void) | undefined;
  /** Bytes of memory that the process uses. */
  readonly memoryBytes: () => number;
  /** Microseconds of processor time that the process has used. */
  readonly cpuUsage: (() => { readonly system: number; readonly user: number }) | undefined;
  /** Called with unexpected errors of commands. */
  readonly onFault: (fault: unknown, command: string) => void;
}

/** Receives commands instead of their handlers: MULTI queues them. */
export interface CommandQueue {
  /** Handles the command and writes its reply; false: the command runs normally. */
  take(request: CountedCommand, reply: ReplyWriter): boolean;
  /** Those that wait. */
  readonly commands: readonly SentCommand[];
  /** One of them writes or publishes. */
  readonly mayWrite: boolean;
  /** A command was rejected before it reached this object: it is unknown or has a wrong arity. */
  refused(): void;
}

/** Which replies are sent: all, none, all but the next, all but that of the running command. */
export type ReplyMode = "on" | "off" | "skip-next" | "skip-this";

/** What CLIENT TRACKING was told. */
export interface TrackingOptions {
  /** Id of the client that hears in its place; 0: itself. */
  readonly redirect: number;
  /** It hears of all keys that begin so; absent: of those it has read. */
  readonly prefixes?: readonly Key[] | undefined;
  /** Reads count only after CLIENT CACHING YES, or unless after CLIENT CACHING NO. */
  readonly choice?: "optin" | "optout" | undefined;
  /** It does not hear of its own changes. */
  readonly skipsOwn: boolean;
}

/** A client hears which keys to drop from its cache. */
export interface Tracking {
  options: TrackingOptions;
  /** CLIENT CACHING was called for the next command. */
  isChosen: boolean;
  /** The client that it redirects to has gone. */
  readonly isBroken: boolean;
  /** The client has done a command. */
  ran(spec: CommandSpec, args: readonly Buffer[]): void;
  /**
   * Instead of that, for commands on several shards: their keys may change before the reply. The
   * result is to be called when they are done.
   */
  willRun(commands: readonly SentCommand[], namespaceIds?: readonly number[]): () => void;
  /** For a write whose invalidations are delayed: the client must not read its own old values. */
  invalidateOwn(namespaceId: number, keys: readonly Key[]): void;
  end(): void;
}

/** A message of PUBLISH or SPUBLISH. */
export interface Message {
  readonly kind: "channel" | "shard";
  /** A binary string. */
  readonly channel: string;
  readonly payload: Buffer;
}

/** The connection under a client. */
export interface ClientConnection {
  /** Passes a message to the client's process, which sends all in order. False: it cannot. */
  relayMessage?(message: Message): boolean;
  /** Sends bytes that answer nothing, behind what was sent or waits. */
  push(bytes: Buffer): void;
  /**
   * Resolves when the reply to the running command, and all before it, have been sent; with false
   * if the connection ended first.
   */
  whenSent(tell: (isSent: boolean) => void): void;
  /** Keeps a place for the reply of the running command: in `last`, if nothing has followed it. */
  expect?(last: ExpectedReplies | undefined): ExpectedReplies;
  /** Bytes that the client has not taken, of those that could be sent. */
  readonly socketBytes?: number;
  /** Closes once the replies until now are sent. */
  closeSoon(): void;
  /** The client has gone or is about to, so no command may start to wait. */
  readonly isEnding?: boolean;
  /** Closes at once. */
  destroy(): void;
  /** Whether the running command waits for other clients. */
  isBlocked(isHeld: boolean): boolean;
  /** Bytes of requests that wait or are being done, and of replies that are not sent. */
  readonly waitingBytes: { readonly input: number; readonly output: number };
}

/** Of a topic in a namespace. */
export interface NamedConsumption extends Consumption {
  readonly namespace: string;
}

/** A connected client: its session, and what it said about itself. */
export interface RespClient extends Client {
  readonly server: RespServer;
  readonly session: Session;
  readonly connection: ClientConnection;
  /** Unix ms. */
  readonly connectedAt: number;
  /** Monotonic ms. */
  lastCommandAt: number;
  lastCommand: CommandSpec | undefined;
  /** Commands done. */
  commands: number;
  /** What the server counts of the command that was allowed last. */
  counts: CommandCounts;
  /** Those of the command that ran last, until its time is noted. */
  ran: CommandCounts | undefined;
  name: string;
  libraryName: string;
  libraryVersion: string;
  noEvict: boolean;
  noTouch: boolean;
  version: RespVersion;
  replyMode: ReplyMode;
  authenticated: boolean;
  /** On a follower: it allows stale reads (READONLY). */
  readsOld: boolean;
  /** The shard on which the ids of its cursors count from 1: the first that may have one. */
  cursorHome: number | undefined;
  /** The client's user; before it has authenticated, the default user. */
  readonly account: Account;
  readonly slot: ConnectionSlot;
  readonly subscriptions: Subscriptions;
  /** Topics that it consumes now, by EVENT.TAKE or a subscription. */
  readonly consumes: Set<NamedConsumption>;
  readonly attributes: SessionAttributes;
  tracking: Tracking | undefined;
  router: CommandRouter | undefined;
  /** Set while commands are queued instead of done. */
  queue: CommandQueue | undefined;
  /** Commands on data are rejected until BEGIN, COMMIT or ROLLBACK: they would commit alone. */
  hasFailedBegin?: boolean;
  /** The current command belongs to an EXEC that another process coordinates. */
  isInForwardedExec?: boolean;
  /** Set while a command waits for others: ends that. */
  cancelWait: ((why: WaitEnd) => void) | undefined;
  /** Switches to this user, in the user's home namespace. */
  become(account: Account): void;
  /** Runs on RESET, SESSION.CLOSE and when the client is gone, once. */
  onReset(run: () => void): void;
  /** It has subscribed to events or a query, which cannot continue after a handover. */
  hasFeeds?: boolean;
  /** As if newly connected: no transaction, namespace, name, subscription or authentication. */
  reset(): void;
}
