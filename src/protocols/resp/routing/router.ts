/**
 * Runs each command of a client on the shard that has its data (command-routes.ts).
 *
 * Consecutive commands on keys are pipelined, as in Redis Cluster: each shard runs its commands in
 * order, and the replies keep the order of the requests. The same holds among commands on the
 * ordered map, on topics, on single buckets, and on the meta shard's data. A command of a different
 * kind waits until all earlier commands have completed. So does a switch to another shard before or
 * after a script that may use undeclared keys. PUBLISH and key notifications are delayed instead;
 * see messages.ts and delay-notifications.ts.
 */
import { META_SHARD } from "../../../cluster/slot-map.ts";
import type { TransactionControl } from "../../../engine/sessions/session.ts";
import type { ScriptCallRequest } from "../../../engine/scripts/scripts.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import type { CrossShardBlockingCommands } from "../../../sharding/keys/cross-shard-waits.ts";
import { isOutdatedSlotMapError } from "../../../sharding/routing/routes.ts";
import type {
  CommandRoute,
  CommandRouter,
  CommandWithStats,
  RespClient,
  ParsedCommand,
  SingleShardScript,
} from "../command.ts";
import { commandBehaviorInTransaction } from "../in-transaction.ts";
import { MultiQueue } from "../multi-queue.ts";
import { ARGUMENTS_AT_ONCE_MAX } from "../parser.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { runCommand } from "../run-command.ts";
import { BucketRouter, initCursorHomeShard } from "./bucket-router.ts";
import { CommandExecutor, runWithCleanup } from "./command-executor.ts";
import type { CrossShardHandler } from "./command-executor.ts";
import { mayUseUndeclaredKeys } from "./confined-scripts.ts";
import { DeferredEventCommand } from "./deferred-command.ts";
import { runInAllProcesses, runOnAllShards } from "./fan-out.ts";
import { delayKeyNotificationsForOrdering } from "./delay-notifications.ts";
import { checkAllNodesSupportCommand } from "./new-commands.ts";
import { MULTIPLE_SHARDS_SENTINEL } from "./routing-context.ts";
import type { RoutingDependencies } from "./routing-context.ts";
import {
  isPublishCommand,
  isWriteCommand,
  fullCommandName,
  routeOfCommand,
} from "./command-routes.ts";
import { checkHashSlotOrRedirect, usesClientSideRouting } from "./redirects.ts";
import { routeExecCommand } from "./route-exec.ts";
import { waitForDurableLocalWrites } from "./run-locally.ts";
import { encodeCommandInSteps } from "./session-proxy.ts";
import { runCrossShardCommand } from "./split-commands.ts";
import { runCrossShardBlockingCommand } from "./cross-shard-blocking.ts";
import { forwardScriptToShard, runCrossShardScript } from "./cross-shard-script.ts";
import { isLocalConsumerCommand, isDeferredToCommit, shardOfTopic } from "./topic-routes.ts";
import { parseHashSlotArgument } from "../commands/cluster.ts";

export type ShardCommandRouterDependencies = RoutingDependencies;

type DataRoute = CommandRoute | "topic" | "topic read" | "bucket" | "cursor";
type Done = void | Promise<void>;

/**
 * The commands that run even if this process is lagging. They use no data, and they determine which
 * later commands belong to a transaction.
 */
const neverRefused: ReadonlySet<string> = new Set(["multi", "discard", "ROLLBACK"]);

export class ShardCommandRouter implements CommandRouter {
  readonly #client: RespClient;
  readonly #dependencies: ShardCommandRouterDependencies;
  readonly #executor: CommandExecutor;
  #lastRoute: DataRoute = "keys";
  #buckets: BucketRouter | undefined;
  /** The version of the placement map with which the in-flight commands were routed. */
  #topicsVersion = 0;
  /** Whether an in-flight script may use undeclared keys. */
  #awaitsScript = false;

  constructor(client: RespClient, host: ShardCommandRouterDependencies) {
    this.#client = client;
    this.#dependencies = host;
    this.#executor = new CommandExecutor(client, host);
  }

  get transactions(): TransactionControl {
    return this.#executor.state.parts.coordinator;
  }

  get shards(): ShardCommandRouterDependencies["shards"] {
    return this.#dependencies.shards;
  }

  get waits(): CrossShardBlockingCommands {
    return this.#dependencies.shards.waits;
  }

  async runCrossShardScript(call: ScriptCallRequest, whole?: SingleShardScript): Promise<Buffer> {
    const { parts } = this.#executor.state;
    const { routes } = this.#dependencies.shards;
    // Enter without waiting for a pending slot map change, which may itself be waiting for this
    // script.
    routes.enter();
    try {
      await this.#executor.waitUnlessReset(
        Promise.all([parts.forwarder.idle(), waitForDurableLocalWrites(this.#client)]),
      );
      const done = whole
        ? forwardScriptToShard(parts, call, whole)
        : runCrossShardScript(parts, call);
      return await this.#executor.closeIfOutcomeUnknown(done, !call.isReadOnly);
    } finally {
      routes.leave();
    }
  }

  clientStateChanged(): void {
    const { existingState } = this.#executor;
    if (existingState !== undefined) existingState.parts.forwarder.context++;
  }

  /** Checks a command as MULTI queues it, so that redirects are sent immediately, as in Redis. */
  checkQueued(command: ParsedCommand): void {
    checkAllNodesSupportCommand(this.#dependencies.shards.links, command);
    if (usesClientSideRouting(this.#client)) checkHashSlotOrRedirect(this.#client, [command]);
  }

  run(command: CommandWithStats, reply: ReplyWriter): Done {
    const { outdatedError: behind, routes, links } = this.#dependencies.shards;
    if (behind !== undefined && !neverRefused.has(command.spec.name)) throw behind;
    checkAllNodesSupportCommand(links, command);
    if (command.spec.group === "event") return this.#onEvents(command, reply);
    if (command.spec.group === "document") return this.#onDocuments(command, reply);
    if (
      isPublishCommand(command.spec) &&
      this.#executor.existingState?.parts.forwarder.isFull !== true
    ) {
      return runCommand(this.#client, command, reply);
    }
    const route = routeOfCommand(command);
    const isDataRoute = route === "keys" || route === "map" || route === "meta";
    const ready =
      this.#waitForRoute(route) ??
      (this.#leavesLocalShard(route, command)
        ? waitForDurableLocalWrites(this.#client)
        : undefined) ??
      (isDataRoute ? routes.held : undefined);
    if (ready !== undefined) return this.#retryAfter(ready, command, reply);
    if (route === "keys") return this.#onKeys(command, reply);
    if (route === "map")
      return this.#onShard(this.#executor.state.parts.ownerOfMap, command, reply);
    if (route === "meta") return this.#onShard(META_SHARD, command, reply);
    const { existingState } = this.#executor;
    if (existingState !== undefined) existingState.parts.forwarder.context++;
    if (route === "keyspace") return this.#onKeyspace(command, reply);
    if (route === "here") return this.#onConnection(command, reply);
    if (route === "shared") return this.#shared(command, reply);
    const isAboutNode = command.spec.name === "info" || command.spec.name === "latency";
    const isOwn = isAboutNode && usesClientSideRouting(this.#client);
    if (isOwn) return runCommand(this.#client, command, reply);
    return this.#executor.runCrossShard(command, reply, runInAllProcesses);
  }

  deferMessage(bytes: number, send: () => void): boolean {
    return this.#executor.existingState?.parts.forwarder.deferMessage(bytes, send) === true;
  }

  get watchedCount(): number {
    return this.#executor.existingState?.watches.size ?? 0;
  }

  unwatch(): void {
    this.#executor.existingState?.watches.clear();
  }

  reset(): void {
    this.#executor.reset();
  }

  /** Returns a promise if a command on this route must wait for earlier commands. */
  #waitForRoute(route: DataRoute): Promise<void> | undefined {
    const forwarder = this.#executor.existingState?.parts.forwarder;
    if (route === this.#lastRoute) return forwarder?.isFull === true ? forwarder.idle() : undefined;
    const idle = forwarder?.idle();
    if (idle !== undefined || route === "here") return idle;
    if (route !== "keyspace" && route !== "all" && route !== "shared") this.#lastRoute = route;
    return waitForDurableLocalWrites(this.#client);
  }

  /**
   * Whether the command may use another shard while local writes are in flight. BEGIN and ordered
   * map commands can do so without a change of route.
   */
  #leavesLocalShard(route: CommandRoute, { spec }: ParsedCommand): boolean {
    if (!this.#client.session.pending) return false;
    if (route !== "map") return spec.name === "BEGIN";
    return this.#executor.state.parts.ownerOfMap !== this.#dependencies.shards.links.own;
  }

  /** Routes a command again after `wait`, because its route may change meanwhile. */
  #retryAfter(
    wait: Promise<unknown>,
    command: CommandWithStats,
    reply: ReplyWriter,
  ): Promise<void> {
    return this.#executor.waitUnlessReset(wait).then(() => this.run(command, reply));
  }

  async #retryEncoded(command: CommandWithStats, reply: ReplyWriter): Promise<void> {
    const { sliceClock, transaction } = this.#client.session;
    const encoding = runInSlices(encodeCommandInSteps(command), sliceClock, transaction);
    await this.#executor.waitUnlessReset(encoding);
    return this.run({ ...command, encoded: await encoding }, reply);
  }

  #onEvents(command: CommandWithStats, reply: ReplyWriter): Done {
    const { parts } = this.#executor.state;
    const { routes, map } = this.#dependencies.shards;
    const isHere = isLocalConsumerCommand(parts, command);
    const owner = isHere ? undefined : shardOfTopic(parts, command);
    // A read waits for earlier writes, which may be in flight to other shards of its topic.
    const route = command.spec.flags.includes("readonly") ? "topic read" : "topic";
    // If a topic has moved, wait for the forwarded commands, so that this command cannot overtake
    // one that is in flight to the topic's former shard.
    const { version } = map;
    const idle = isHere || version !== this.#topicsVersion ? parts.forwarder.idle() : undefined;
    const ready = idle ?? this.#waitForRoute(owner === undefined ? "meta" : route) ?? routes.held;
    if (ready !== undefined) return this.#retryAfter(ready, command, reply);
    this.#topicsVersion = version;
    if (parts.coordinator.isOpen && isDeferredToCommit(parts, command)) {
      return this.#executor.runCrossShard(command, reply, () =>
        new DeferredEventCommand(parts, command).queue(reply),
      );
    }
    return this.#onShard(isHere ? parts.links.own : (owner ?? META_SHARD), command, reply);
  }

  #onDocuments(command: CommandWithStats, reply: ReplyWriter): Done {
    const { parts } = this.#executor.state;
    const buckets = (this.#buckets ??= new BucketRouter());
    const route = buckets.routeOf(parts, command);
    const { shard, isNarrow } = route;
    const isList = command.spec.name === "BUCKET.CURSORS" && buckets.usesSeveralShards;
    const runsOnMetaShard = shard === META_SHARD && (!isNarrow || this.#lastRoute !== "bucket");
    const ready =
      (isList || buckets.hasChanged(route) ? this.#waitForRoute("all") : undefined) ??
      this.#waitForRoute(runsOnMetaShard ? "meta" : isNarrow ? "bucket" : "cursor") ??
      this.#dependencies.shards.routes.held;
    if (ready !== undefined) return this.#retryAfter(ready, command, reply);
    if (isList) return this.#executor.runCrossShard(command, reply, buckets.listCursors);
    buckets.sent(route);
    initCursorHomeShard(parts, command, shard);
    return this.#onShard(shard, command, reply);
  }

  #onKeys(command: CommandWithStats, reply: ReplyWriter): Done {
    const client = this.#client;
    const { parts } = this.#executor.state;
    if (client.server.redirects && usesClientSideRouting(client))
      checkHashSlotOrRedirect(client, [command]);
    if (command.spec.group === "scripting") client.cursorHome ??= META_SHARD;
    const shard = parts.ownerOf(command);
    const idle = this.#inOrder(shard, command);
    if (idle !== undefined) return this.#retryAfter(idle, command, reply);
    const isForwarded = shard !== parts.links.own && shard !== MULTIPLE_SHARDS_SENTINEL;
    const isLong = command.args.length > ARGUMENTS_AT_ONCE_MAX && command.encoded === undefined;
    if (isForwarded && isLong) return this.#retryEncoded(command, reply);
    const mayWait = command.spec.flags.includes("blocking") && !parts.coordinator.isOpen;
    if (mayWait) return this.#blocking(shard, command, reply);
    if (shard === MULTIPLE_SHARDS_SENTINEL)
      return this.#executor.withStableMap(() =>
        this.#executor.runCrossShard(command, reply, runCrossShardCommand),
      );
    delayKeyNotificationsForOrdering(parts, shard, command);
    return this.#onShard(shard, command, reply);
  }

  /**
   * Returns a promise if a command on keys must wait. A cross-shard command waits so that earlier
   * commands do not run inside its transaction.
   */
  #inOrder(shard: number, command: CommandWithStats): Promise<void> | undefined {
    const { forwarder } = this.#executor.state.parts;
    if (shard === MULTIPLE_SHARDS_SENTINEL) return forwarder.idle();
    this.#awaitsScript &&= !forwarder.isIdle;
    const usesOtherKeys = mayUseUndeclaredKeys(this.#client, command);
    this.#awaitsScript ||= usesOtherKeys;
    // Blocking commands and scripts with undeclared keys wait for earlier commands on other shards.
    // Other writes only delay their notifications, which works neither for unknown keys nor for a
    // write after blocking.
    if (usesOtherKeys || command.spec.flags.includes("blocking")) {
      if (!forwarder.mayOvertake(shard)) return undefined;
      return forwarder.idleExceptOn(shard) ?? waitForDurableLocalWrites(this.#client);
    }
    return this.#awaitsScript ? forwarder.idleExceptOn(shard) : undefined;
  }

  /**
   * Runs a blocking command. Slot map changes do not wait for it, so it may have to be routed
   * again.
   */
  #blocking(shard: number, command: CommandWithStats, reply: ReplyWriter): Done {
    if (shard === MULTIPLE_SHARDS_SENTINEL)
      return this.#executor.runCrossShard(command, reply, runCrossShardBlockingCommand);
    const { routes } = this.#dependencies.shards;
    const before = this.#executor.existingState;
    const { version } = routes.map;
    return this.#onShard(shard, command, reply)?.catch(async (error: unknown) => {
      if (!isOutdatedSlotMapError(error)) throw error;
      await routes.whenVersion(version + 1);
      if (this.#executor.existingState !== before || routes.map.version === version) throw error;
      return this.run(command, reply);
    });
  }

  #onShard(shard: number, command: CommandWithStats, reply: ReplyWriter): Done {
    const client = this.#client;
    const { parts } = this.#executor.state;
    const { coordinator, links, forwarder } = parts;
    const { spec, args } = command;
    const starting = coordinator.whenUsable(shard);
    if (starting) return this.#retryAfter(starting, command, reply);
    if (coordinator.isOpen && commandBehaviorInTransaction(spec.name) === "part")
      coordinator.use(shard, isWriteCommand(command));
    if (shard === links.own) return this.#executor.runLocally(command, reply);
    client.tracking?.afterCommand(spec, args);
    if (spec.name === "SERIES.STREAM") {
      client.hasFeeds = forwarder.sessionOn(shard).isSubscribed = true;
    }
    const mayFollow = client.replyMode === "on" && client.connection.expect !== undefined;
    if (mayFollow && !spec.flags.includes("blocking")) {
      return forwarder.forward(shard, command, !spec.flags.includes("readonly"));
    }
    return this.#executor.runRemotely(shard, command, reply);
  }

  #onKeyspace(command: CommandWithStats, reply: ReplyWriter): Done {
    const { shards } = this.#dependencies;
    if (!usesClientSideRouting(this.#client)) {
      return this.#executor.withStableMap(() =>
        this.#executor.runCrossShard(command, reply, runOnAllShards),
      );
    }
    const invalidateAll = (): void => {
      if (!isWriteCommand(command)) return;
      const settled = Promise.resolve(this.#client.session.settled());
      settled.then(() => shards.changes.allChanged()).catch(() => {});
    };
    return runWithCleanup(invalidateAll, () => this.#onShard(shards.links.own, command, reply));
  }

  #onConnection(command: CommandWithStats, reply: ReplyWriter): Done {
    const client = this.#client;
    const name = fullCommandName(command);
    if (name === "exec") return this.#exec(command, reply);
    if (name === "watch" && client.queue === undefined) {
      if (usesClientSideRouting(client)) checkHashSlotOrRedirect(client, [command]);
      const { watches } = this.#executor.state;
      const watch: CrossShardHandler = async () => reply.raw(await watches.add(command));
      return this.#executor.withStableMap(() =>
        this.#executor.runCrossShard(command, reply, watch),
      );
    }
    if (name === "unwatch" || (name === "discard" && client.queue !== undefined)) this.unwatch();
    const isHashSlotQuery = name.endsWith("keysinslot") && !usesClientSideRouting(client);
    const slot = isHashSlotQuery ? parseHashSlotArgument(command.args) : -1;
    if (slot >= 0)
      return this.#onShard(this.#dependencies.shards.routes.map.ownerOf(slot), command, reply);
    const done = runCommand(client, command, reply);
    return name === "commit" && done !== undefined
      ? this.#executor.closeIfOutcomeUnknown(done, true)
      : done;
  }

  /**
   * Runs a subscription command, and delays the reply until all processes know of it. Any message
   * published after the reply must reach the subscriber.
   */
  async #shared(command: CommandWithStats, reply: ReplyWriter): Promise<void> {
    const client = this.#client;
    await this.#executor.waitUnlessReset(Promise.resolve());
    const before = client.connection.expect?.(undefined);
    try {
      await runCommand(client, command, reply);
    } finally {
      void this.#dependencies.shards.links
        .awaitDelivery()
        .then(() => before?.fill(Buffer.alloc(0), 1));
    }
  }

  #exec(command: CommandWithStats, reply: ReplyWriter): Done {
    const client = this.#client;
    const { watches } = this.#executor.state;
    const { queue } = client;
    const { routes } = this.#dependencies.shards;
    if (routes.held !== undefined) {
      return this.#executor.waitUnlessReset(routes.held).then(() => this.#exec(command, reply));
    }
    if (!(queue instanceof MultiQueue) || queue.isRefused) {
      if (queue !== undefined) watches.clear();
      return runCommand(client, command, reply);
    }
    client.cursorHome ??= META_SHARD;
    // Treat EXEC as a command on keys, so that a following event or document command waits for its
    // writes.
    this.#lastRoute = "keys";
    return routeExecCommand(this.#executor, { command, queue }, reply);
  }
}
