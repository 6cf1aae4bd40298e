/**
 * Runs EXEC across shards. All keys of the queue are locked first, so there are no conflicts. When
 * a command runs depends on what it uses:
 *
 *   keys and ordered maps    in order, in the transaction
 *   events                   in order at commit, on the shards of their topics
 *   other data               in order on the meta shard, in the operation that commits
 *   the connection           in order, immediately
 *   PUBLISH, all processes   after the transaction has committed
 *
 * predict-namespaces.ts handles commands that follow a change to the namespace tree.
 */
import { must } from "../../../base/assert.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { readExpectedNamespace } from "../../../engine/keys/expected-namespace.ts";
import {
  convertUnknownOutcomeToAbort,
  convertAbortToNotRunError,
  transactionAbortedError,
  abortReasonAlreadyEnded,
} from "../../../sharding/links/local-shard.ts";
import { LockPlan } from "../../../sharding/keys/several-keys.ts";
import { TransactionAbortError } from "../reply-error.ts";
import { checkAccessInExec, findClientCommandDenial } from "../access.ts";
import type { CommandRoute, CommandWithStats } from "../command.ts";
import { extraDatabasesUsedByCommand, namespaceSelectedByCommand } from "../database-arguments.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { runCommand } from "../run-command.ts";
import {
  parseErrorReply,
  escalateWorkflowError,
  isFatalToTransaction,
} from "../transaction-failure.ts";
import { shardOfCursorCommand } from "./bucket-router.ts";
import { DeferredEventCommand } from "./deferred-command.ts";
import { runInAllProcesses, runOnAllShards } from "./fan-out.ts";
import {
  changesNamespaceTree,
  predictNamespacesInMulti,
  switchesNamespace,
} from "./predict-namespaces.ts";
import type { PredictedNamespaces } from "./predict-namespaces.ts";
import { MULTIPLE_SHARDS_SENTINEL } from "./routing-context.ts";
import type { RoutingContext } from "./routing-context.ts";
import {
  orderedMapKeysOfCommand,
  isPublishCommand,
  isWriteCommand,
  commandKeyNames,
  routeOfCommand,
} from "./command-routes.ts";
import { findFirstErrorReply } from "./read-reply.ts";
import { usesClientSideRouting } from "./redirects.ts";
import {
  runWhenKeysUnlocked,
  encodeErrorReply,
  captureReply,
  deferCommandToCommit,
  replyWriterFor,
} from "./run-locally.ts";
import { runCrossShardCommand } from "./split-commands.ts";
import {
  isEventMutationCommand,
  isDeferredToCommit,
  shardOfEventMutation,
} from "./topic-routes.ts";
import type { CrossShardWatchTracker } from "./watches.ts";

export class CrossShardMultiExecutor {
  readonly plan: LockPlan;
  /** The namespace id of each command. The value is arbitrary if the namespace does not exist. */
  readonly namespaceIds: number[] = [];
  /** Whether all commands access only data, and none concerns the connection or the server. */
  usesOnlyData = true;
  /** Whether the queue must run command by command, even if all its keys are on this shard. */
  needsSteps = false;
  readonly #mayNotifyOthers: boolean;
  /** Whether the queue has scripts or event changes, which may turn out to need more shards. */
  mayNeedOthers = false;
  /**
   * Whether document commands must run in the transaction rather than at commit, because they may
   * need other shards, or a later script may use their documents.
   */
  readonly #usesBuckets: boolean;
  readonly #routingContext: RoutingContext;
  readonly #commands: readonly CommandWithStats[];
  readonly #predicted: ReadonlyMap<number, PredictedNamespaces>;

  constructor(routingContext: RoutingContext, commands: readonly CommandWithStats[]) {
    const { client, coordinator } = routingContext;
    this.#routingContext = routingContext;
    this.#commands = commands;
    this.plan = new LockPlan(coordinator);
    this.#predicted = coordinator.isOpen
      ? new Map()
      : predictNamespacesInMulti(routingContext, commands);
    const needsBuckets = commands.some((command) => routingContext.needsBuckets(command));
    this.#usesBuckets = needsBuckets || hasDocumentsBeforeScript(commands);
    if (needsBuckets) this.plan.addBuckets();
    let name = client.session.namespaceName;
    // The id is undefined if the namespace does not exist, in which case its commands fail.
    let id = coordinator.namespaceIdOf(name);
    for (const [at, command] of commands.entries()) {
      const route = this.#routeOf(command);
      const assumed = this.#predicted.get(at)?.[0];
      const selected = namespaceSelectedByCommand(command, name);
      if (assumed !== undefined) {
        name = assumed.name;
        id = typeof assumed.id === "number" ? assumed.id : undefined;
      } else if (selected !== undefined && coordinator.namespaceIdOf(selected) !== undefined) {
        id = coordinator.namespaceIdOf(selected);
        name = selected;
      }
      this.namespaceIds.push(id ?? 0);
      if (route === "keys")
        this.plan.addKeys(id ?? 0, commandKeyNames(command), extraDatabasesUsedByCommand(command));
      if (route === "map") this.#addEntries(id, command);
      if (route === "keyspace")
        this.plan.addAll(usesClientSideRouting(client) ? [routingContext.links.own] : undefined);
      const isScript = route === "keys" && command.spec.group === "scripting";
      const runsOnMetaShard = isScript ? commandKeyNames(command).length === 0 : route === "meta";
      const isEventChange = isEventMutationCommand(command);
      if (isEventChange)
        this.plan.addShard(shardOfEventMutation(routingContext.shards, command, id));
      else if (runsOnMetaShard) this.plan.addShard(META_SHARD);
      this.mayNeedOthers ||= isScript || isEventChange;
      this.needsSteps ||= isEventChange && name !== client.session.namespaceName;
      const isData = route.startsWith("key") || route === "map" || route === "meta";
      this.plan.isWrite ||= isData && isWriteCommand(command);
      const isStep = assumed !== undefined || command.spec.readsOtherKeys?.(command.args) === true;
      this.usesOnlyData &&= isData && !isStep;
      this.needsSteps ||=
        switchesNamespace(command) || isStep || route === "all" || route === "shared";
    }
    this.#mayNotifyOthers = this.needsSteps;
    this.needsSteps ||= needsBuckets;
  }

  /** Runs the queue and writes the reply. Rejects if it was rolled back or the commit fails. */
  async run(reply: ReplyWriter, watches: Pick<CrossShardWatchTracker, "areLost">): Promise<void> {
    const { client, forwarder, found } = this.#routingContext;
    // Not in the constructor: a queue that stays on one shard runs there in order anyway.
    if (this.#usesBuckets) this.plan.addBuckets(this.#commands.some(this.#usesRemoteCursor));
    if (found !== undefined && this.#usesBuckets) found.usesBuckets = found.usesMeta = true;
    const { namespaceName, context } = client.session;
    this.#routingContext.changesTree =
      !this.#routingContext.coordinator.isOpen && this.#commands.some(changesNamespaceTree);
    try {
      await this.#run(reply, watches);
    } catch (error) {
      // Undo namespace switches, or the client's retry would start in the wrong namespace.
      const hasLeft = client.session.namespaceName !== namespaceName;
      if (hasLeft && !context.isAbandoned) client.session.enterNamespace(namespaceName);
      throw error;
    } finally {
      this.#routingContext.changesTree = false;
      client.session.assumed = undefined;
      forwarder.context++;
    }
  }

  async #run(reply: ReplyWriter, watches: Pick<CrossShardWatchTracker, "areLost">): Promise<void> {
    const { coordinator, client, links } = this.#routingContext;
    const isOwn = !coordinator.isOpen;
    const replies: (Buffer | Promise<Buffer> | undefined)[] = [];
    const atCommit: number[] = [];
    const eventReplies = new Map<number, () => Buffer>();
    try {
      // Check for lost watches after locking, because a shard may have restarted while the locks
      // were being acquired.
      if (isOwn && ((await this.plan.lock("exec")) || watches.areLost)) {
        coordinator.rollback();
        return reply.nullArray();
      }
      for (const [at, command] of this.#commands.entries()) {
        if (this.#runsAfterCommit(command)) continue;
        if (isDeferredToCommit(this.#routingContext, command)) {
          eventReplies.set(at, await this.#changeEvents(command));
          continue;
        }
        const predicted = this.#predicted.get(at);
        const isAtCommit =
          predicted !== undefined ||
          (isOwn && this.#runsAtCommit(command) && this.#isAllowed(command));
        if (isAtCommit) atCommit.push(at);
        if (!this.#canPipeline(command)) await Promise.all(replies);
        const own = isAtCommit ? this.#defer(command) : this.#step(command);
        replies[at] = this.#canPipeline(command) ? markHandled(own) : await own;
        if (predicted !== undefined) await this.#assume(predicted);
        // Inside BEGIN a namespace change applies immediately, and reaches all shards once it is
        // durable.
        else if (changesNamespaceTree(command)) await client.session.settled();
      }
      await Promise.all(replies);
    } catch (error) {
      // Let all started commands finish before rolling back, or they would run outside the
      // transaction.
      await Promise.allSettled(replies);
      if (!isOwn) coordinator.fail(error);
      coordinator.rollback();
      throw convertAbortToNotRunError(convertUnknownOutcomeToAbort(error));
    }
    const results = isOwn ? (await coordinator.end()).results : [];
    for (const [index, at] of atCommit.entries()) replies[at] = results[index];
    for (const [at, replyTo] of eventReplies) replies[at] = replyTo();
    for (const [at, command] of this.#commands.entries()) {
      replies[at] = await (replies[at] ?? this.#step(command));
    }
    if (this.#mayNotifyOthers) await links.awaitDelivery();
    reply.version = client.version;
    reply.array(replies.length);
    for (const each of replies) reply.raw(each as Buffer);
  }

  /**
   * Runs one command, and returns its reply or error reply. Rejects if the transaction must abort.
   */
  async #step(command: CommandWithStats): Promise<Buffer> {
    const routingContext = this.#routingContext;
    const { client, coordinator, forwarder, links } = routingContext;
    const route = this.#routeOf(command);
    const shard = this.#shardOf(command);
    if (shard !== undefined && shard !== MULTIPLE_SHARDS_SENTINEL)
      coordinator.use(shard, isWriteCommand(command));
    const isRemote =
      shard !== undefined && shard !== MULTIPLE_SHARDS_SENTINEL && shard !== links.own;
    if (isRemote && this.#isAllowed(command)) return this.#forward(shard, command);
    if (shard === undefined) forwarder.context++;
    const runSharded =
      route === "keys"
        ? runCrossShardCommand
        : route === "all"
          ? runInAllProcesses
          : runOnAllShards;
    const isMultiShard = shard === MULTIPLE_SHARDS_SENTINEL || route === "all";
    try {
      checkAccessInExec(client, command.spec, command.args);
      return await captureReply(client, (reply) => {
        if (!isMultiShard)
          return runWhenKeysUnlocked(routingContext, command, () =>
            runCommand(client, command, reply),
          );
        return runCommand(
          client,
          { ...command, run: () => runSharded(routingContext, command, reply) },
          reply,
        );
      });
    } catch (error) {
      if (this.#failsExec(error)) throw error;
      return encodeErrorReply(error);
    }
  }

  #isAllowed({ spec, args }: CommandWithStats): boolean {
    return findClientCommandDenial(this.#routingContext.client, spec, args) === undefined;
  }

  /** The other shard denies an allowed command only if it has seen a change of permissions first. */
  async #forward(shard: number, command: CommandWithStats): Promise<Buffer> {
    const answer = await this.#routingContext.forwarder.askInExec(shard, command);
    const isDenied = answer.toString("latin1", 0, 7) === "-NOPERM";
    if (isDenied && isWriteCommand(command) && command.spec.group !== "scripting")
      throw new TransactionAbortError(answer.toString("utf8", 1, answer.length - 2));
    return answer;
  }

  /** Whether an error aborts the EXEC. Commands that run after the commit cannot do so. */
  #failsExec(error: unknown): boolean {
    const { coordinator } = this.#routingContext;
    return coordinator.isOpen && (coordinator.failure !== undefined || isFatalToTransaction(error));
  }

  /**
   * Defers a command that changes events. The returned function gives its reply after the commit.
   */
  async #changeEvents(command: CommandWithStats): Promise<() => Buffer> {
    const { client, coordinator } = this.#routingContext;
    const reply = replyWriterFor(client);
    let replyTo: (() => Buffer) | undefined;
    const run = async (): Promise<void> => {
      const deferred = new DeferredEventCommand(this.#routingContext, command);
      if (coordinator.isLocked) replyTo = deferred.atCommit();
      else await deferred.queue(reply);
    };
    try {
      checkAccessInExec(client, command.spec, command.args);
      await runCommand(client, { ...command, run }, reply);
      const queued = reply.take();
      return replyTo ?? (() => must(queued));
    } catch (thrown) {
      const error = escalateWorkflowError(command.spec.name, thrown);
      if (this.#failsExec(error)) throw error;
      return () => encodeErrorReply(error);
    }
  }

  async #defer(command: CommandWithStats): Promise<Buffer> {
    const routingContext = this.#routingContext;
    if (
      isEventMutationCommand(command) &&
      routingContext.shards.links.shardSupports(META_SHARD, "topicRouting")
    ) {
      tryOrUndefined(() => new DeferredEventCommand(routingContext, command).registerTopics());
    }
    // Count the command as a write on the meta shard, so that the transaction's keys stay locked
    // and consistent with what the command reads at commit.
    routingContext.coordinator.use(META_SHARD, true);
    if (routingContext.links.own === META_SHARD) {
      deferCommandToCommit(routingContext, command);
      return Buffer.alloc(0);
    }
    const answer = await routingContext.forwarder.ask(META_SHARD, command, "commit");
    if (findFirstErrorReply([answer]) === undefined) return answer;
    throw parseErrorReply(answer);
  }

  /** Makes the following commands run as if the namespace tree had already changed. */
  async #assume(predicted: PredictedNamespaces): Promise<void> {
    const { client, coordinator, forwarder } = this.#routingContext;
    const [current] = predicted;
    await coordinator.assume(predicted);
    if (!coordinator.isOpen) throw transactionAbortedError(abortReasonAlreadyEnded);
    client.session.enterNamespace(current.name);
    client.session.assumed = current;
    forwarder.context++;
  }

  /** Returns the shard of a command, or undefined if the command uses no data. */
  /** A cursor stays on its shard when its bucket moves. */
  readonly #usesRemoteCursor = (command: CommandWithStats): boolean =>
    this.#isOnBuckets(command) && this.#shardOf(command) !== META_SHARD;

  #shardOf(command: CommandWithStats): number | undefined {
    const { client, links } = this.#routingContext;
    const route = this.#routeOf(command);
    if (route === "keys") return this.#routingContext.ownerOf(command);
    if (route === "map") return this.#routingContext.ownerOfMap;
    if (route === "keyspace")
      return usesClientSideRouting(client) ? links.own : MULTIPLE_SHARDS_SENTINEL;
    if (this.#isOnBuckets(command)) return shardOfCursorCommand(this.#routingContext, command);
    return route === "meta" ? META_SHARD : undefined;
  }

  /**
   * Whether a single shard runs the command in order, so that the next command need not wait for
   * it.
   */
  #canPipeline(command: CommandWithStats): boolean {
    const shard = this.#shardOf(command) ?? MULTIPLE_SHARDS_SENTINEL;
    const { links, coordinator } = this.#routingContext;
    if (changesNamespaceTree(command) || this.#isOnBuckets(command)) return false;
    return shard !== MULTIPLE_SHARDS_SENTINEL && (shard !== links.own || !coordinator.map.isMoving);
  }

  #runsAtCommit(command: CommandWithStats): boolean {
    return this.#routeOf(command) === "meta" && !this.#isOnBuckets(command);
  }

  /**
   * Whether a document command runs in the transaction rather than at commit. It cannot if the
   * queue creates its namespace, which exists only at commit and has no other buckets.
   */
  #isOnBuckets({ spec }: CommandWithStats): boolean {
    const {
      client: {
        session: { assumed },
      },
      coordinator,
    } = this.#routingContext;
    const isNew = assumed && readExpectedNamespace(coordinator.tip, assumed.name).id !== assumed.id;
    return this.#usesBuckets && spec.group === "document" && isNew !== true;
  }

  #runsAfterCommit(command: CommandWithStats): boolean {
    if (!this.#routingContext.coordinator.isLocked) return false;
    return routeOfCommand(command) === "all" || isPublishCommand(command.spec);
  }

  #routeOf(command: CommandWithStats): CommandRoute {
    return command.spec.name === "COMMIT" ? "meta" : routeOfCommand(command);
  }

  /**
   * Adds a command's ordered map entries to the plan. If the namespace is missing, it fails
   * locally.
   */
  #addEntries(id: number | undefined, command: CommandWithStats): void {
    if (id === undefined) this.plan.addShard(this.#routingContext.links.own);
    else this.plan.addEntries(id, orderedMapKeysOfCommand(command));
  }
}

function hasDocumentsBeforeScript(commands: readonly CommandWithStats[]): boolean {
  const first = commands.findIndex(({ spec }) => spec.group === "document");
  return first >= 0 && first < commands.findLastIndex(({ spec }) => spec.group === "scripting");
}

/** Prevents an unhandled rejection. The error surfaces later, when all replies are awaited. */
function markHandled(reply: Promise<Buffer>): Promise<Buffer> {
  reply.catch(() => {});
  return reply;
}
