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
  abortedError,
  reasonEnded,
} from "../../../sharding/links/local-shard.ts";
import { LockPlan } from "../../../sharding/keys/several-keys.ts";
import { checkAccess } from "../access.ts";
import type { CommandWithStats } from "../command.ts";
import { otherDatabases, selectedNamespace } from "../database-arguments.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { runCommand } from "../run-command.ts";
import { errorOfReply, isFatalToTransaction } from "../transaction-failure.ts";
import { cursorShard } from "./bucket-router.ts";
import { DeferredEventCommand } from "./deferred-command.ts";
import { runInAllProcesses, runOnAllShards } from "./fan-out.ts";
import {
  changesNamespaceTree,
  predictNamespaces,
  switchesNamespace,
} from "./predict-namespaces.ts";
import type { PredictedNamespaces } from "./predict-namespaces.ts";
import { MULTIPLE_SHARDS } from "./routing-context.ts";
import type { RoutingContext } from "./routing-context.ts";
import { mapEntriesOf, isPublish, isWrite, keyNames, routeOfCommand } from "./command-routes.ts";
import type { CommandRoute } from "./command-routes.ts";
import { firstError } from "./read-reply.ts";
import { usesClientSideRouting } from "./redirects.ts";
import {
  runWhenAdmitted,
  errorReply,
  captureReply,
  runAtCommit,
  replyWriterFor,
} from "./run-locally.ts";
import { runCrossShardCommand } from "./split-commands.ts";
import { changesEvents, isDeferredToCommit, shardOfEventChange } from "./topic-routes.ts";
import type { WatchedKeys } from "./watches.ts";

export class CrossShardExec {
  readonly plan: LockPlan;
  /** The namespace id of each command. The value is arbitrary if the namespace does not exist. */
  readonly namespaceIds: number[] = [];
  /** Whether all commands access only data, and none concerns the connection or the server. */
  usesOnlyData = true;
  /** Whether the queue must run command by command, even if all its keys are on this shard. */
  needsSteps = false;
  /** Whether the queue has scripts or event changes, which may turn out to need more shards. */
  mayNeedOthers = false;
  /**
   * Whether document commands must run in the transaction rather than at commit, because they may
   * need other shards, or a later script may use their documents.
   */
  readonly #usesBuckets: boolean;
  readonly #parts: RoutingContext;
  readonly #commands: readonly CommandWithStats[];
  readonly #predicted: ReadonlyMap<number, PredictedNamespaces>;

  constructor(parts: RoutingContext, commands: readonly CommandWithStats[]) {
    const { client, coordinator } = parts;
    this.#parts = parts;
    this.#commands = commands;
    this.plan = new LockPlan(coordinator);
    this.#predicted = coordinator.isOpen ? new Map() : predictNamespaces(parts, commands);
    this.needsSteps = commands.some((command) => parts.needsBuckets(command));
    this.#usesBuckets = this.needsSteps || hasDocumentsBeforeScript(commands);
    if (this.needsSteps) this.plan.addBuckets();
    let name = client.session.namespaceName;
    // The id is undefined if the namespace does not exist, in which case its commands fail.
    let id = coordinator.namespaceIdOf(name);
    for (const [at, command] of commands.entries()) {
      const place = this.#routeOf(command);
      const assumed = this.#predicted.get(at)?.[0];
      const selected = selectedNamespace(command, name);
      if (assumed !== undefined) {
        name = assumed.name;
        id = typeof assumed.id === "number" ? assumed.id : undefined;
      } else if (selected !== undefined && coordinator.namespaceIdOf(selected) !== undefined) {
        id = coordinator.namespaceIdOf(selected);
        name = selected;
      }
      this.namespaceIds.push(id ?? 0);
      if (place === "keys") this.plan.addKeys(id ?? 0, keyNames(command), otherDatabases(command));
      if (place === "map") this.#addEntries(id, command);
      if (place === "keyspace")
        this.plan.addAll(usesClientSideRouting(client) ? [parts.links.own] : undefined);
      const isScript = place === "keys" && command.spec.group === "scripting";
      const isOfMeta = isScript ? keyNames(command).length === 0 : place === "meta";
      const isOfTopic = changesEvents(command);
      if (isOfTopic) this.plan.addShard(shardOfEventChange(parts.shards.topics, command, id));
      else if (isOfMeta) this.plan.addShard(META_SHARD);
      this.mayNeedOthers ||= isScript || isOfTopic;
      this.needsSteps ||= isOfTopic && name !== client.session.namespaceName;
      const isData = place.startsWith("key") || place === "map" || place === "meta";
      this.plan.isWrite ||= isData && isWrite(command);
      const isStep = assumed !== undefined || command.spec.readsOtherKeys?.(command.args) === true;
      this.usesOnlyData &&= isData && !isStep;
      this.needsSteps ||=
        switchesNamespace(command) || isStep || place === "all" || place === "shared";
    }
  }

  /** Runs the queue and writes the reply. Rejects if it was rolled back or the commit fails. */
  async run(reply: ReplyWriter, watches: Pick<WatchedKeys, "areLost">): Promise<void> {
    const { client, forwarder, found } = this.#parts;
    // Not in the constructor: a queue that stays on one shard runs there in order anyway.
    if (this.#usesBuckets) this.plan.addBuckets();
    if (found !== undefined && this.#usesBuckets) found.usesBuckets = found.usesMeta = true;
    const { namespaceName, context } = client.session;
    this.#parts.changesTree =
      !this.#parts.coordinator.isOpen && this.#commands.some(changesNamespaceTree);
    try {
      await this.#run(reply, watches);
    } catch (error) {
      // Undo namespace switches, or the client's retry would start in the wrong namespace.
      const hasLeft = client.session.namespaceName !== namespaceName;
      if (hasLeft && !context.isAbandoned) client.session.enterNamespace(namespaceName);
      throw error;
    } finally {
      this.#parts.changesTree = false;
      client.session.assumed = undefined;
      forwarder.context++;
    }
  }

  async #run(reply: ReplyWriter, watches: Pick<WatchedKeys, "areLost">): Promise<void> {
    const { coordinator, client, links } = this.#parts;
    const isOwn = !coordinator.isOpen;
    const replies: (Buffer | Promise<Buffer> | undefined)[] = [];
    const atCommit: number[] = [];
    const ofEvents = new Map<number, () => Buffer>();
    try {
      // Check for lost watches after locking, because a shard may have restarted while the locks
      // were being acquired.
      if (isOwn && ((await this.plan.lock("exec")) || watches.areLost)) {
        coordinator.rollback();
        return reply.nullArray();
      }
      for (const [at, command] of this.#commands.entries()) {
        if (this.#runsAfterCommit(command)) continue;
        if (isDeferredToCommit(this.#parts, command)) {
          ofEvents.set(at, await this.#changeEvents(command));
          continue;
        }
        const foreseen = this.#predicted.get(at);
        const isAtCommit = foreseen !== undefined || (isOwn && this.#runsAtCommit(command));
        if (isAtCommit) atCommit.push(at);
        if (!this.#canPipeline(command)) await Promise.all(replies);
        const own = isAtCommit ? this.#defer(command) : this.#step(command);
        replies[at] = this.#canPipeline(command) ? markHandled(own) : await own;
        if (foreseen !== undefined) await this.#assume(foreseen);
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
    for (const [at, replyTo] of ofEvents) replies[at] = replyTo();
    for (const [at, command] of this.#commands.entries()) {
      replies[at] = await (replies[at] ?? this.#step(command));
    }
    if (this.needsSteps) await links.awaitDelivery();
    reply.version = client.version;
    reply.array(replies.length);
    for (const each of replies) reply.raw(each as Buffer);
  }

  /**
   * Runs one command, and returns its reply or error reply. Rejects if the transaction must abort.
   */
  async #step(command: CommandWithStats): Promise<Buffer> {
    const parts = this.#parts;
    const { client, coordinator, forwarder, links } = parts;
    const place = this.#routeOf(command);
    const shard = this.#shardOf(command);
    if (shard !== undefined && shard !== MULTIPLE_SHARDS) coordinator.use(shard, isWrite(command));
    if (shard !== undefined && shard !== MULTIPLE_SHARDS && shard !== links.own) {
      return forwarder.askInExec(shard, command);
    }
    if (shard === undefined) forwarder.context++;
    const spread =
      place === "keys"
        ? runCrossShardCommand
        : place === "all"
          ? runInAllProcesses
          : runOnAllShards;
    const isSpread = shard === MULTIPLE_SHARDS || place === "all";
    try {
      checkAccess(client, command.spec, command.args);
      return await captureReply(client, (reply) => {
        if (!isSpread)
          return runWhenAdmitted(parts, command, () => runCommand(client, command, reply));
        return runCommand(client, { ...command, run: () => spread(parts, command, reply) }, reply);
      });
    } catch (error) {
      if (this.#failsExec(error)) throw error;
      return errorReply(error);
    }
  }

  /** Whether an error aborts the EXEC. Commands that run after the commit cannot do so. */
  #failsExec(error: unknown): boolean {
    const { coordinator } = this.#parts;
    return coordinator.isOpen && (coordinator.failure !== undefined || isFatalToTransaction(error));
  }

  /**
   * Defers a command that changes events. The returned function gives its reply after the commit.
   */
  async #changeEvents(command: CommandWithStats): Promise<() => Buffer> {
    const { client, coordinator } = this.#parts;
    const reply = replyWriterFor(client);
    let replyTo: (() => Buffer) | undefined;
    const run = async (): Promise<void> => {
      const deferred = new DeferredEventCommand(this.#parts, command);
      if (coordinator.isLocked) replyTo = deferred.atCommit();
      else await deferred.queue(reply);
    };
    try {
      checkAccess(client, command.spec, command.args);
      await runCommand(client, { ...command, run }, reply);
      const queued = reply.take();
      return replyTo ?? (() => must(queued));
    } catch (error) {
      if (this.#failsExec(error)) throw error;
      return () => errorReply(error);
    }
  }

  async #defer(command: CommandWithStats): Promise<Buffer> {
    const parts = this.#parts;
    if (changesEvents(command) && !parts.shards.topics.places.runsEarlierRelease(META_SHARD)) {
      tryOrUndefined(() => new DeferredEventCommand(parts, command).registerTopics());
    }
    // Count the command as a write on the meta shard, so that the transaction's keys stay locked
    // and consistent with what the command reads at commit.
    parts.coordinator.use(META_SHARD, true);
    if (parts.links.own === META_SHARD) {
      runAtCommit(parts, command);
      return Buffer.alloc(0);
    }
    const answer = await parts.forwarder.ask(META_SHARD, command, "commit");
    if (firstError([answer]) === undefined) return answer;
    throw errorOfReply(answer);
  }

  /** Makes the following commands run as if the namespace tree had already changed. */
  async #assume(foreseen: PredictedNamespaces): Promise<void> {
    const { client, coordinator, forwarder } = this.#parts;
    const [current] = foreseen;
    await coordinator.assume(foreseen);
    if (!coordinator.isOpen) throw abortedError(reasonEnded);
    client.session.enterNamespace(current.name);
    client.session.assumed = current;
    forwarder.context++;
  }

  /** Returns the shard of a command, or undefined if the command uses no data. */
  #shardOf(command: CommandWithStats): number | undefined {
    const { client, links } = this.#parts;
    const place = this.#routeOf(command);
    if (place === "keys") return this.#parts.ownerOf(command);
    if (place === "map") return this.#parts.ownerOfMap;
    if (place === "keyspace") return usesClientSideRouting(client) ? links.own : MULTIPLE_SHARDS;
    if (this.#isOnBuckets(command)) return cursorShard(this.#parts, command);
    return place === "meta" ? META_SHARD : undefined;
  }

  /**
   * Whether a single shard runs the command in order, so that the next command need not wait for
   * it.
   */
  #canPipeline(command: CommandWithStats): boolean {
    const shard = this.#shardOf(command) ?? MULTIPLE_SHARDS;
    const { links, coordinator } = this.#parts;
    if (changesNamespaceTree(command) || this.#isOnBuckets(command)) return false;
    return shard !== MULTIPLE_SHARDS && (shard !== links.own || !coordinator.map.isMoving);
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
    } = this.#parts;
    const isNew = assumed && readExpectedNamespace(coordinator.tip, assumed.name).id !== assumed.id;
    return this.#usesBuckets && spec.group === "document" && isNew !== true;
  }

  #runsAfterCommit(command: CommandWithStats): boolean {
    if (!this.#parts.coordinator.isLocked) return false;
    return routeOfCommand(command) === "all" || isPublish(command.spec);
  }

  #routeOf(command: CommandWithStats): CommandRoute {
    return command.spec.name === "COMMIT" ? "meta" : routeOfCommand(command);
  }

  /**
   * Adds a command's ordered map entries to the plan. If the namespace is missing, it fails
   * locally.
   */
  #addEntries(id: number | undefined, command: CommandWithStats): void {
    if (id === undefined) this.plan.addShard(this.#parts.links.own);
    else this.plan.addEntries(id, mapEntriesOf(command));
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
