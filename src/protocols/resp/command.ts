/**
 * Defines the interfaces between the server and the command implementations. A CommandSpec drives
 * dispatch, arity errors, the replies of COMMAND, the ACL categories and the reference pages.
 */
import type { ClusterView } from "../../cluster/cluster-view.ts";
import type { Key } from "../../base/key.ts";
import type { DocumentService } from "../../engine/documents/document-service.ts";
import type { SeriesAccessControl } from "../../engine/operations/series-access.ts";
import type { AccessDenialLog } from "../../engine/auth/access-log.ts";
import type { KeyRange } from "../../engine/auth/key-range.ts";
import type { Account, UserStore } from "../../engine/auth/user-store.ts";
import type {
  AtomicEventChange,
  AtomicEventChangeRequest,
} from "../../engine/events/atomic-event-change.ts";
import type { DeferredCommands } from "../../engine/library/deferred-commands.ts";
import type { SlicedCall } from "../../engine/library/sliced-calls.ts";
import type { TopicName } from "../../models/events/topic-holds.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { EventsScope } from "../../engine/events/events-scope-api.ts";
import type { EncodedEventsApi } from "../../engine/events/encoded-events.ts";
import type { EventPollingApi } from "../../engine/events/event-poll.ts";
import type { AnyEventInput, EventsApi } from "../../engine/events/events-api.ts";
import type { CrossShardServices } from "../../engine/parts/cross-shard-services.ts";
import type { KeyspaceEventPublisher } from "../../engine/keys/keyspace-events.ts";
import type { PubSub } from "../../engine/keys/pubsub.ts";
import type { LimitEnforcer } from "../../engine/limits/limits.ts";
import type { ConnectionLimitSlot } from "../../engine/limits/connection-limit-slot.ts";
import type { QueryStreamManager } from "../../engine/series/standing/query-stream-manager.ts";
import type { ScriptCallRequest, LuaScriptService } from "../../engine/scripts/scripts.ts";
import type { Session, TransactionControl } from "../../engine/sessions/session.ts";
import type { KeyStepRunner } from "../../sharding/keys/deferred-steps.ts";
import type { ShardingRuntime } from "../../sharding/sharding-runtime.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Scheduler } from "../../ports/scheduler.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { LeaderConnector } from "../leader-connector.ts";
import type { Client, ClientRegistry, ClientSubscriptionInfo, UnblockReason } from "../clients.ts";
import type { PerCommandCounters } from "./command-stats.ts";
import type { KeyCommandGroup } from "./key-command-groups.ts";
import type { ReplyValue, ReplyWriter, RespVersion } from "./reply-writer.ts";
import type { SessionAttributes } from "./session-attributes.ts";
import type { ClientPubSubSubscriptions } from "./subscriptions.ts";
import type { CommandItemLimitOptions } from "../../engine/operations/item-limit.ts";
import type { AsyncTransact } from "../../engine/library/async-transaction.ts";
import type { NamespaceWithoutJobs } from "../../engine/library/database-api.ts";
import type { MemoryBudgetStatus } from "../memory-budget-status.ts";
import type { EventCall } from "../../engine/events/timely-changes.ts";

/**
 * Runs a command. A handler writes exactly one reply or throws. A thrown ReplyError or CronosError
 * replaces any partial reply. `args` excludes the command name, and stays valid after the call.
 *
 * Nearly all handlers are synchronous. If a handler returns a promise, the connection runs no other
 * command until the promise settles. An asynchronous handler must write nothing before its first
 * await, and needs the "blocking" flag if it waits for other clients.
 */
export type CommandHandler = (
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
) => void | Promise<void>;

/** The command flags of Redis, plus CronosDB's additions. */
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
  /** The command is allowed while a RESP2 client has subscriptions. */
  | "when-subscribed"
  | "movablekeys"
  | "skip-monitor";

/** The positions of a command's keys. The command name is at 0, and -1 is the last argument. */
export interface KeyPositions {
  readonly first: number;
  readonly last: number;
  readonly step: number;
}

/** The parts `begin_search` and `find_keys` of a key specification of Redis 7. */
export interface KeySearchSpec {
  readonly begin: ReplyValue;
  readonly find: ReplyValue;
}

export type CommandGroup =
  | "connection"
  | "server"
  | "pubsub"
  | KeyCommandGroup
  | "transactions"
  | "scripting"
  | "zmap"
  | "namespace"
  | "document"
  | "event"
  | "session"
  | "cluster";

/**
 * Where a command runs in a sharded database:
 *
 *   keys       on the shards that own its keys
 *   keyspace   on all shards that have keys, as one transaction
 *   map        on the shard that owns the ordered map of the namespace
 *   meta       on the meta shard, which has all other data
 *   all        in all processes, each of which has its own clients and statistics
 *   shared     locally, but the reply waits until the other processes have been notified
 *   here       in the process that the client is connected to
 */
export type CommandRoute = "keys" | "keyspace" | "map" | "meta" | "all" | "shared" | "here";

/** The description of a subcommand, for COMMAND. */
export interface SubcommandMetadata {
  /** The name, in lower case. */
  readonly name: string;
  /** The number of arguments, including command and subcommand. A negative value is a minimum. */
  readonly arity: number;
  readonly summary: string;
  /** If omitted, the subcommand has the flags of its parent command. */
  readonly flags?: readonly CommandFlag[];
  /** If omitted, the subcommand runs where its parent command does. */
  readonly route?: CommandRoute;
  readonly keys?: KeyPositions;
}

export interface CommandSpec {
  /** The name in error messages: lower case for Redis commands, upper case for CronosDB's. */
  readonly name: string;
  /** An alternative name. ACL rules, statistics and errors use `name`. */
  readonly alias?: string;
  /** The number of arguments, including the command name. A negative value is a minimum. */
  readonly arity: number;
  readonly flags: readonly CommandFlag[];
  /** Whether a command without the "write" flag writes when it has these arguments. */
  readonly writes?: (args: readonly Buffer[]) => boolean;
  readonly keys?: KeyPositions;
  /**
   * The number of arguments per repeated item, such as 2 for a field and its value. The default is
   * `keys.step`.
   */
  readonly itemArguments?: number;
  /** Returns the indexes of the keys in `args`, if the keys are not at fixed positions. */
  readonly findKeys?: (args: readonly Buffer[]) => readonly number[];
  /** Whether the command reads keys that are not among its arguments. */
  readonly readsOtherKeys?: (args: readonly Buffer[]) => boolean;
  /** How COMMAND describes the keys of findKeys() that `keys` does not cover. */
  readonly keySearch?: KeySearchSpec;
  /** A second way to name the keys of `keySearch`. */
  readonly otherKeySearch?: KeySearchSpec;
  /** Returns the second numbered database that the command uses. Throws for invalid arguments. */
  readonly findDatabase?: (args: readonly Buffer[]) => number | undefined;
  /** Returns the range of keys that a range command may read or change. */
  readonly findRange?: (args: readonly Buffer[]) => KeyRange;
  readonly group: CommandGroup;
  /** If omitted, the command runs where its group does. */
  readonly route?: CommandRoute;
  /** Whether a follower answers the command itself, because it concerns the connection or the node. */
  readonly runsOnFollower?: true;
  /**
   * For a change of events that a transaction can contain: what its first argument names. The change
   * runs on the shard of that topic.
   */
  readonly changes?: "topic" | "workflow" | "delivery";
  /** A consumer runs in the client's process, which follows the topic if it moves. */
  readonly consumes?: "subscription" | "poll";
  /** The version of Redis or CronosDB that introduced the command. */
  readonly since: string;
  readonly summary: string;
  /** The subcommands, excluding HELP. */
  readonly subcommands?: readonly SubcommandMetadata[];
  /** Returns a promise to await before the handler is called, or MULTI queues the command. */
  readonly prepare?: (client: RespClient, args: readonly Buffer[]) => Promise<void> | undefined;
  readonly handler: CommandHandler;
}

/** A command as the client sent it. */
export interface ParsedCommand {
  readonly name: Buffer;
  readonly spec: CommandSpec;
  readonly args: readonly Buffer[];
  /** The command in RESP, if it has been encoded in advance for another shard. */
  readonly encoded?: Buffer | undefined;
}

/** A command together with its statistics counters. */
export interface CommandWithStats extends ParsedCommand {
  readonly counts: PerCommandCounters;
  readonly isOfScript?: boolean;
  /** Replaces the command's handler when the command runs across shards. */
  readonly run?: () => void | Promise<void>;
}

/** A script command that can be tried as a single operation on the given shard. */
export interface SingleShardScript {
  readonly shard: number;
  readonly args: readonly Buffer[];
}

/** Runs a client's commands on the shards that own their data. See routing/. */
export interface CommandRouter {
  /** Makes the next forwarded command carry the client's state. */
  clientStateChanged?(): void;
  /**
   * Runs a command like a CommandHandler, but may defer the reply with ClientConnection.expect().
   */
  run(command: CommandWithStats, reply: ReplyWriter): void | Promise<void>;
  /** Runs a script that turned out to need other shards. Resolves with its reply. */
  runCrossShardScript(call: ScriptCallRequest, whole?: SingleShardScript): Promise<Buffer>;
  readonly waits: ShardingRuntime["waits"];
  /** The shards of the database. A router that only serves stale reads omits this. */
  readonly shards?: ShardingRuntime;
  /**
   * Defers a pub/sub message until the client's commands on other shards have completed. Returns
   * false if no such command is in flight.
   */
  deferMessage?(bytes: number, send: () => void): boolean;
  /** Throws if the command cannot be queued in MULTI. */
  checkQueued?(command: ParsedCommand): void;
  readonly transactions?: TransactionControl;
  readonly watchedCount?: number;
  unwatch?(): void;
  reset?(): void;
}

/** The address of a shard for Redis Cluster clients. `host` is omitted for this machine. */
export interface ShardClientAddress {
  readonly host?: string | undefined;
  readonly port: number;
}

/** The routing services that a listener needs in a sharded database. */
export interface RespRoutingServices {
  readonly shards: Pick<ShardingRuntime, "links" | "routes">;
  routerFor(client: RespClient): CommandRouter;
  /** Returns the address of a shard for Redis Cluster clients. */
  portOf(shard: number): ShardClientAddress | undefined;
  /** Whether the client id belongs to another process. */
  isRemoteClient(id: number): boolean;
  /** Returns the sender of cache invalidations to the remote client that now has this id. */
  invalidationSenderFor(id: number): InvalidationSender;
}

/** Resolves with false if the invalidation may not have reached its client. It never rejects. */
export type InvalidationSender = (keys: readonly Key[] | undefined) => Promise<boolean>;

/** Serves the stale reads of READONLY clients from this node's replicas, in a sharded cluster. */
export interface StaleReadHandler {
  accepts(client: RespClient, command: Omit<ParsedCommand, "name">): boolean;
  /** Runs a command as a stale read if accepts() accepts it, and normally otherwise. */
  run: (client: RespClient, ...rest: Parameters<CommandRouter["run"]>) => void | Promise<void>;
}

/** A placeholder in a connection's output for replies that another process will send. */
export interface ReplyPlaceholder {
  /** Whether some replies have arrived but are waiting behind earlier replies. */
  readonly isHeld: boolean;
  /** Supplies the next `count` replies. */
  fill(bytes: Buffer, count: number): void;
}

/** A table of commands, indexed by name. */
export interface CommandLookup {
  readonly all: Iterable<CommandSpec>;
  readonly size: number;
  /** Finds a command by name, ignoring case. */
  find(name: Buffer): CommandSpec | undefined;
}

/** The parts of an open database that the RESP server uses. */
export interface RespEngine extends CommandItemLimitOptions {
  readonly users: UserStore;
  readonly pubsub: PubSub;
  readonly scripts: LuaScriptService;
  /** The limits for the commands of scripts, which the client's own process cannot check. */
  readonly limits?: LimitEnforcer | undefined;
  readonly keyspaceEvents: KeyspaceEventPublisher;
  readonly encoded: EncodedEventsApi;
  /** Returns the events API of a namespace. */
  eventsOf(namespace: string): EventsApi & EncodedEventsApi & EventPollingApi;
  announceEventCall?(namespace: string, call: EventCall, result: Promise<unknown>): void;
  openSession(): Session;
  /** These two work outside of any session, and check no permissions. */
  namespace(name: string): Pick<NamespaceWithoutJobs, "bucket">;
  readonly transactAsync: AsyncTransact;
  /** Returns the reason if writes are currently rejected, or are allowed only to free space. */
  notWritable(): string | undefined;
  readonly shardParts?: { readonly shard: Pick<Shard, "written" | "reservations"> };
  /** Returns the event operations that run inside the transaction `tx`. */
  eventsIn(tx: Transaction, namespaceId: number): EventsScope;
  atomicEventChange(request: AtomicEventChangeRequest): AtomicEventChange;
  slicedEventCall<T>(topic: TopicName, call: SlicedCall<T>): (tx: Transaction) => T;
  deferredCommands(transaction: InteractiveTransaction): DeferredCommands;
  /** Throws INVALID_ARGUMENT unless the event can be published. */
  checkEvent(event: AnyEventInput): void;
  /** Whether an event with this id would be a duplicate now. */
  isKnownEvent(topic: string, id: string, namespaceId: number): boolean;
  /** Whether the delivery is in progress on this shard, so that eventsIn() can ack or nack it. */
  isOpenDelivery(deliveryId: string): boolean;
  /** False if a write can be acknowledged before it is on disk. */
  readonly syncsEachWrite?: boolean;
  /** Access to the other shards, if the database is sharded. */
  readonly shards?: Pick<CrossShardServices, "topics" | "locator"> | undefined;
  /** The document service. Its operations take a session. */
  readonly documents: DocumentService;
  /** The service that opens streaming queries on time series. */
  readonly seriesWork?: { readonly streams: Pick<QueryStreamManager, "open"> };
  readonly seriesAccess?: Pick<
    SeriesAccessControl,
    "authorizeQuery" | "connectionPrincipal" | "onChange"
  >;
}

/** The state that all connections of a listener share. */
export interface RespServer {
  readonly engine: RespEngine;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly table: CommandLookup;
  /** All commands that ACL rules can refer to, even if this listener serves only a subset. */
  readonly allCommands: CommandLookup;
  /** The server's clients of all protocols. */
  readonly clients: ClientRegistry;
  /** The limits of users and namespaces. If omitted, this listener enforces no limits. */
  readonly limits?: LimitEnforcer | undefined;
  /** Returns the default format of documents in replies. If omitted, the format is BSON. */
  readonly documentForm?: (() => "bson" | "json") | undefined;
  /** The name of this node. */
  readonly nodeName: string;
  /** The route to the leader. It is set only on a follower. */
  readonly leader?: LeaderConnector | undefined;
  /** Returns the state of the cluster. It is set only on a cluster node. */
  readonly cluster?: (() => ClusterView) | undefined;
  readonly routing: RespRoutingServices | undefined;
  readonly staleReads?: StaleReadHandler | undefined;
  /** Whether this listener serves a single shard, and redirects Redis Cluster clients to others. */
  readonly redirects: boolean;
  /** The log of denied requests. */
  readonly accessLog: AccessDenialLog;
  /** The time at which the server started, in Unix milliseconds. */
  readonly startedAt: number;
  /** The host on which the server listens. */
  readonly host: string;
  readonly port: number;
  /** Whether the listener has stopped accepting connections and is closing the open ones. */
  readonly isClosing: boolean;
  /** The maximum number of concurrent clients. */
  readonly clientsMax: number;
  /** Called with the latency of commands. */
  readonly onAnswered?: ((durationMs: number, commands: number) => void) | undefined;
  /** Returns the memory usage of the process, in bytes. */
  readonly memoryBytes: () => number;
  readonly memoryBudget?: (() => MemoryBudgetStatus) | undefined;
  /** Returns the processor time that the process has used, in microseconds. */
  readonly cpuUsage: (() => { readonly system: number; readonly user: number }) | undefined;
  /** Called when a command throws an unexpected error. */
  readonly onFault: (fault: unknown, command: string) => void;
}

/** The queue that collects commands between MULTI and EXEC. */
export interface MultiCommandQueue {
  /**
   * Queues or rejects the command and writes the reply. Returns false if it must run now instead.
   */
  take(request: CommandWithStats, reply: ReplyWriter): boolean;
  /** The queued commands. */
  readonly commands: readonly ParsedCommand[];
  /** Estimates the memory of the queued commands. */
  readonly memoryBytes: number;
  /** Whether any queued command writes or publishes. */
  readonly mayWrite: boolean;
  /** Records that a command was rejected before queueing, for example for wrong arity. */
  markFailed(): void;
}

/**
 * The mode of CLIENT REPLY. The skip modes suppress the reply of the next or the current command.
 */
export type ReplyMode = "on" | "off" | "skip-next" | "skip-this";

/** The options of CLIENT TRACKING. */
export interface ClientTrackingOptions {
  /** The id of the client that receives the invalidations, or 0 for the tracking client itself. */
  readonly redirect: number;
  /** The key prefixes of BCAST mode. If omitted, the keys that the client has read are tracked. */
  readonly prefixes?: readonly Key[] | undefined;
  /** "optin" tracks only reads after CLIENT CACHING YES; "optout" skips reads after CACHING NO. */
  readonly choice?: "optin" | "optout" | undefined;
  /** Whether the client's own writes cause no invalidations for it (NOLOOP). */
  readonly skipsOwn: boolean;
}

/** The CLIENT TRACKING state of a client, which is notified of the keys to drop from its cache. */
export interface ClientTrackingState {
  options: ClientTrackingOptions;
  /** Whether CLIENT CACHING was called for the next command. */
  isChosen: boolean;
  /** Whether the REDIRECT target has disconnected. */
  readonly isBroken: boolean;
  /** Called before a command's handler. */
  beforeCommand(command: ParsedCommand): void;
  /** Called when the running command's read continues in later time slices, on a snapshot. */
  readPaused(): void;
  /** Records the keys that a completed command has read. */
  afterCommand(spec: CommandSpec, args: readonly Buffer[]): void;
  /**
   * Records the keys of routed or paused commands in advance, because the keys may change before
   * the reply is written. Returns a function to call when the commands have completed.
   */
  willRun(commands: readonly ParsedCommand[], namespaceIds?: readonly number[]): () => void;
  /**
   * Invalidates keys that this client has written. The regular invalidations may be delayed, and
   * the client must not read the old values from its cache meanwhile.
   */
  invalidateOwn(namespaceId: number, keys: readonly Key[]): void;
  end(): void;
}

/** A message of PUBLISH or SPUBLISH. */
export interface OutgoingPubSubMessage {
  readonly kind: "channel" | "shard";
  /** The channel name, as a binary string. */
  readonly channel: string;
  readonly payload: Buffer;
}

/** The transport that carries a client's replies and push messages. */
export interface ClientConnection {
  /**
   * Passes a pub/sub message to the client's own process, which publishes messages in order.
   * Returns false if the message cannot be relayed.
   */
  relayMessage?(message: OutgoingPubSubMessage): boolean;
  /** Notifies the client's own process of a new RespClient.workerNamespace. */
  becameWorker?(namespace: string): void;
  /** Sends a push message, after all replies that are already queued. */
  push(bytes: Buffer): void;
  /**
   * Calls back with true when the reply to the running command and all earlier replies have been
   * sent, or with false if the connection closes first.
   */
  whenSent(callback: (isSent: boolean) => void): void;
  /**
   * Reserves the output position of the running command's reply. Reuses the placeholder `last` if
   * nothing was queued after it.
   */
  expect?(last: ReplyPlaceholder | undefined): ReplyPlaceholder;
  /** The number of bytes that were written to the socket but are still buffered. */
  readonly socketBytes?: number;
  /** Closes the connection after the pending replies have been sent. */
  closeAfterReplies(): void;
  /** Whether the client is disconnecting, in which case no command may start to block. */
  readonly isEnding?: boolean;
  /** Closes the connection immediately. */
  destroy(): void;
  /** Whether the running command waits for other clients. */
  isBlocked(isHeld: boolean): boolean;
  /** The size of the pending and running requests, and of the unsent replies. */
  readonly waitingBytes: { readonly input: number; readonly output: number };
}

/** A topic that a client consumes, together with the topic's namespace. */
export interface NamespacedConsumedTopic extends ClientSubscriptionInfo {
  readonly namespace: string;
}

/** A connected client, with its session and its connection settings. */
export interface RespClient extends Client {
  readonly server: RespServer;
  readonly session: Session;
  readonly connection: ClientConnection;
  /** The time of the connection, in Unix milliseconds. */
  readonly connectedAt: number;
  /** The time of the last command, in milliseconds of the monotonic clock. */
  lastCommandAt: number;
  lastCommand: CommandSpec | undefined;
  /** The user's permissions when the running request started. See denyAccess(). */
  accessAtStart: Account["access"] | undefined;
  /** The number of commands that the client has run. */
  commands: number;
  /** The statistics counters of the last accepted command. */
  counts: PerCommandCounters;
  /** The counters of the last executed command. This is cleared once its duration is recorded. */
  ran: PerCommandCounters | undefined;
  name: string;
  libraryName: string;
  libraryVersion: string;
  noEvict: boolean;
  noTouch: boolean;
  version: RespVersion;
  replyMode: ReplyMode;
  authenticated: boolean;
  /** Whether the client has sent READONLY, which allows stale reads on a follower. */
  readsOld: boolean;
  /**
   * The shard of this client's first command that could open a cursor. Cursor ids encode their
   * shard relative to it, so that the client's first cursor has the id 1.
   */
  cursorHome: number | undefined;
  /** The namespace in which a script of the client has taken from a queue. See worker-scripts.ts. */
  workerNamespace: string | undefined;
  /** The client's user; before it has authenticated, the default user. */
  readonly account: Account;
  readonly slot: ConnectionLimitSlot;
  readonly subscriptions: ClientPubSubSubscriptions;
  /** The topics that the client is consuming, through EVENT.TAKE or a subscription. */
  readonly consumes: Set<NamespacedConsumedTopic>;
  readonly attributes: SessionAttributes;
  tracking: ClientTrackingState | undefined;
  router: CommandRouter | undefined;
  /** The queue of the open MULTI, if any. */
  queue: MultiCommandQueue | undefined;
  /**
   * Whether the last BEGIN failed. Data commands are then rejected until BEGIN, COMMIT or ROLLBACK,
   * because they would commit individually.
   */
  hasFailedBegin?: boolean;
  /** Whether the current command belongs to an EXEC that another process coordinates. */
  isInForwardedExec?: boolean;
  /** Runs the steps of the current command, if it works on rows fetched from several shards. */
  runKeySteps?: KeyStepRunner | undefined;
  /** Cancels the blocked command. It is set only while a command is blocked. */
  cancelWait: ((why: UnblockReason) => void) | undefined;
  /**
   * Whether a blocking command waits only for its time slices, and may already be taking elements.
   * The connection clears this when the command has ended.
   */
  isBeingServed?: boolean;
  /** Switches to this user, in the user's home namespace. */
  switchUser(account: Account): void;
  /** Registers a callback that runs once, at the next RESET, SESSION.CLOSE or disconnect. */
  onReset(run: () => void): void;
  /**
   * Whether the client has subscribed to events or a query. Neither survives a connection handover.
   */
  hasFeeds?: boolean;
  /** Clears the transaction, namespace, name, subscriptions and login, as on a new connection. */
  reset(): void;
}
