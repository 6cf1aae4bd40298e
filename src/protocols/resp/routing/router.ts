/**
 * Runs each command of a client on the shard that has its data (places.ts).
 *
 * Consecutive commands on keys are pipelined, as in Redis Cluster: each shard runs its commands in
 * order, and the replies keep the order of the requests. The same holds among commands on the
 * ordered map, on topics, on single buckets, and on the meta shard's data. A command of a different
 * kind waits until all earlier commands have completed. So does a switch to another shard before or
 * after a script that may use undeclared keys. PUBLISH and key notifications are delayed instead;
 * see messages.ts and hold-if-overtaking.ts.
 */
import { isCronosError } from "../../../base/errors.ts";
import { META } from "../../../cluster/slot-map.ts";
import { isAnswerLost } from "../../../sharding/transactions/coordinator.ts";
import type { Transactions } from "../../../engine/sessions/session.ts";
import type { ScriptCall } from "../../../engine/scripts/scripts.ts";
import { FoundLocks } from "../../../sharding/keys/found-locks.ts";
import type { SpreadWaits } from "../../../sharding/keys/spread-waits.ts";
import {
  isMapOutdated,
  outdatedMap,
  outdatedMapError,
} from "../../../sharding/placement/routes.ts";
import { namespacesChanged } from "../../../sharding/links/own-shard.ts";
import type {
  CommandRouter,
  CountedCommand,
  RespClient,
  SentCommand,
  WholeScript,
} from "../command.ts";
import { transactionRole } from "../in-transaction.ts";
import { MultiQueue } from "../multi-queue.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { runCommand } from "../run-command.ts";
import { BucketPlaces, chooseCursorHome } from "./bucket-places.ts";
import { mayUseOtherKeys } from "./confined-scripts.ts";
import { DeferredCommand } from "./deferred-command.ts";
import { inAllProcesses, onKeyspace } from "./fan-out.ts";
import { processEnded } from "./forwarder.ts";
import { holdIfOvertaking } from "./hold-if-overtaking.ts";
import { checkKnownToAll } from "./new-commands.ts";
import { Parts, SEVERAL } from "./parts.ts";
import type { PartsHost } from "./parts.ts";
import { isPublish, isWrite, nameOf, placeOf } from "./places.ts";
import type { Place } from "./places.ts";
import { checkSlots, routesItself } from "./redirects.ts";
import { runAfterHolds } from "./run-after-holds.ts";
import { admitted, clientGone, isCalm, ownWritesSettled } from "./run-here.ts";
import { OnOtherShard, onOtherShard } from "./script-places.ts";
import { runSplit } from "./split-commands.ts";
import { runBlocking } from "./spread-blocking.ts";
import { SpreadExec } from "./spread-exec.ts";
import { sendScript, spreadScript } from "./spread-script.ts";
import { consumesHere, isDeferred, shardOfTopic } from "./topic-places.ts";
import { Watches } from "./watches.ts";
import { slotAskedFor } from "../commands/cluster.ts";

export type RouterHost = PartsHost;

type DataPlace = Place | "topic" | "bucket" | "cursor";
type Done = void | Promise<void>;
type Spread = (parts: Parts, command: CountedCommand, reply: ReplyWriter) => Promise<void>;

/** The maximum number of attempts of an EXEC. An attempt fails only if another client succeeded. */
const EXEC_TRIES_MAX = 100;
/**
 * The commands that run even if this process is lagging. They use no data, and they determine which
 * later commands belong to a transaction.
 */
const neverRefused: ReadonlySet<string> = new Set(["multi", "discard", "ROLLBACK"]);
const multi = { name: Buffer.from("multi"), args: [] };
const exec = { name: Buffer.from("exec"), args: [] };
const otherShardReply = Buffer.from(`-${onOtherShard}\r\n`);
const outdatedReply = Buffer.from(`-TRYAGAIN ${outdatedMap}\r\n`);

export class Router implements CommandRouter {
  readonly #client: RespClient;
  readonly #host: RouterHost;
  /** The routing state, which is created on first use and discarded by reset(). */
  #made: { readonly parts: Parts; readonly watches: Watches } | undefined;
  #lastData: DataPlace = "keys";
  #buckets: BucketPlaces | undefined;
  /** The version of the topic locations with which the in-flight commands were routed. */
  #topicsVersion = 0;
  /** Whether an in-flight script may use undeclared keys. */
  #awaitsScript = false;

  constructor(client: RespClient, host: RouterHost) {
    this.#client = client;
    this.#host = host;
  }

  get transactions(): Transactions {
    return this.#state.parts.coordinator;
  }

  get shards(): RouterHost["shards"] {
    return this.#host.shards;
  }

  get waits(): SpreadWaits {
    return this.#host.shards.waits;
  }

  async spreadScript(call: ScriptCall, whole?: WholeScript): Promise<Buffer> {
    const { parts } = this.#state;
    const { routes } = this.#host.shards;
    // Do not wait for a slot map change: the script is already routed, so the change may wait for
    // it.
    routes.enter();
    try {
      await this.#unlessGone(Promise.all([parts.forwarder.idle(), ownWritesSettled(this.#client)]));
      const done = whole ? sendScript(parts, call, whole) : spreadScript(parts, call);
      return await this.#orClose(done, !call.isReadOnly);
    } finally {
      routes.leave();
    }
  }

  /** Checks a command as MULTI queues it, so that redirects are sent immediately, as in Redis. */
  checkQueued(command: SentCommand): void {
    checkKnownToAll(this.#host.shards.links, command);
    if (routesItself(this.#client)) checkSlots(this.#client, [command]);
  }

  run(command: CountedCommand, reply: ReplyWriter): Done {
    const { behind, routes, links } = this.#host.shards;
    if (behind !== undefined && !neverRefused.has(command.spec.name)) throw behind;
    checkKnownToAll(links, command);
    if (command.spec.group === "event") return this.#onEvents(command, reply);
    if (command.spec.group === "document") return this.#onDocuments(command, reply);
    if (isPublish(command.spec) && this.#made?.parts.forwarder.isFull !== true) {
      return runCommand(this.#client, command, reply);
    }
    const place = placeOf(command);
    const isOfData = place === "keys" || place === "map" || place === "meta";
    const ready =
      this.#ready(place) ??
      (this.#leavesOwnShard(place, command) ? ownWritesSettled(this.#client) : undefined) ??
      (isOfData ? routes.held : undefined);
    if (ready !== undefined) return this.#unlessGone(ready).then(() => this.run(command, reply));
    if (place === "keys") return this.#onKeys(command, reply);
    if (place === "map") return this.#onShard(this.#state.parts.ownerOfMap, command, reply);
    if (place === "meta") return this.#onShard(META, command, reply);
    if (this.#made !== undefined) this.#made.parts.forwarder.context++;
    if (place === "keyspace") return this.#onKeyspace(command, reply);
    if (place === "here") return this.#here(command, reply);
    if (place === "shared") return this.#shared(command, reply);
    const isOwn = command.spec.name === "info" && routesItself(this.#client);
    if (isOwn) return runCommand(this.#client, command, reply);
    return this.#spread(command, reply, inAllProcesses);
  }

  deferMessage(bytes: number, send: () => void): boolean {
    return this.#made?.parts.forwarder.deferMessage(bytes, send) === true;
  }

  get watchedCount(): number {
    return this.#made?.watches.size ?? 0;
  }

  unwatch(): void {
    this.#made?.watches.clear();
  }

  reset(): void {
    this.#made?.parts.forwarder.close();
    this.#made = undefined;
  }

  get #state(): { readonly parts: Parts; readonly watches: Watches } {
    if (this.#made !== undefined) return this.#made;
    const parts = new Parts(this.#client, this.#host);
    return (this.#made = { parts, watches: new Watches(parts) });
  }

  /** Returns a promise if a command on this route must wait for earlier commands. */
  #ready(place: DataPlace): Promise<void> | undefined {
    const forwarder = this.#made?.parts.forwarder;
    if (place === this.#lastData) return forwarder?.isFull === true ? forwarder.idle() : undefined;
    const idle = forwarder?.idle();
    if (idle !== undefined || place === "here") return idle;
    if (place !== "keyspace" && place !== "all" && place !== "shared") this.#lastData = place;
    return ownWritesSettled(this.#client);
  }

  /**
   * Whether the command may use another shard while local writes are in flight. BEGIN and ordered
   * map commands can do so without a change of route.
   */
  #leavesOwnShard(place: Place, { spec }: SentCommand): boolean {
    if (!this.#client.session.pending) return false;
    if (place !== "map") return spec.name === "BEGIN";
    return this.#state.parts.ownerOfMap !== this.#host.shards.links.own;
  }

  /**
   * Awaits `wait`, then throws if the client was reset meanwhile, since its login no longer
   * applies.
   */
  async #unlessGone(wait: Promise<unknown>): Promise<void> {
    const made = this.#made;
    await wait;
    if (this.#made !== made) throw clientGone();
  }

  #onEvents(command: CountedCommand, reply: ReplyWriter): Done {
    const { parts } = this.#state;
    const { routes, topics } = this.#host.shards;
    const owner = shardOfTopic(parts, command);
    const isHere = consumesHere(parts, command);
    // A command must not overtake one that is still in flight to the topic's former shard.
    const { version } = topics.places;
    const idle = isHere || version !== this.#topicsVersion ? parts.forwarder.idle() : undefined;
    const ready = idle ?? this.#ready(owner === undefined ? "meta" : "topic") ?? routes.held;
    if (ready !== undefined) return this.#unlessGone(ready).then(() => this.run(command, reply));
    this.#topicsVersion = version;
    if (parts.coordinator.isOpen && isDeferred(parts, command)) {
      return this.#spread(command, reply, () => new DeferredCommand(parts, command).queue(reply));
    }
    return this.#onShard(isHere ? parts.links.own : (owner ?? META), command, reply);
  }

  #onDocuments(command: CountedCommand, reply: ReplyWriter): Done {
    const { parts } = this.#state;
    const buckets = (this.#buckets ??= new BucketPlaces());
    const place = buckets.placeOf(parts, command);
    const { shard, isNarrow } = place;
    const isList = command.spec.name === "BUCKET.CURSORS" && buckets.isSpread;
    const isOfMeta = shard === META && (!isNarrow || this.#lastData !== "bucket");
    const ready =
      (isList || buckets.hasChanged(place) ? this.#ready("all") : undefined) ??
      this.#ready(isOfMeta ? "meta" : isNarrow ? "bucket" : "cursor") ??
      this.#host.shards.routes.held;
    if (ready !== undefined) return this.#unlessGone(ready).then(() => this.run(command, reply));
    if (isList) return this.#spread(command, reply, buckets.listCursors);
    buckets.sent(place);
    chooseCursorHome(parts, command, shard);
    return this.#onShard(shard, command, reply);
  }

  #onKeys(command: CountedCommand, reply: ReplyWriter): Done {
    const client = this.#client;
    const { parts } = this.#state;
    if (client.server.redirects && routesItself(client)) checkSlots(client, [command]);
    if (command.spec.group === "scripting") client.cursorHome ??= META;
    const shard = parts.ownerOf(command);
    const idle = this.#inOrder(shard, command);
    if (idle !== undefined) return this.#unlessGone(idle).then(() => this.run(command, reply));
    const mayWait = command.spec.flags.includes("blocking") && !parts.coordinator.isOpen;
    if (mayWait) return this.#blocking(shard, command, reply);
    if (shard === SEVERAL) return this.#routed(() => this.#spread(command, reply, runSplit));
    holdIfOvertaking(parts, shard, command);
    return this.#onShard(shard, command, reply);
  }

  /**
   * Returns a promise if a command on keys must wait. A cross-shard command waits so that earlier
   * commands do not run inside its transaction.
   */
  #inOrder(shard: number, command: CountedCommand): Promise<void> | undefined {
    const { forwarder } = this.#state.parts;
    if (shard === SEVERAL) return forwarder.idle();
    this.#awaitsScript &&= !forwarder.isIdle;
    const usesOtherKeys = mayUseOtherKeys(this.#client, command);
    this.#awaitsScript ||= usesOtherKeys;
    // Notification holds cover neither undeclared keys nor the later writes of a blocking command.
    if (usesOtherKeys || command.spec.flags.includes("blocking")) {
      if (!forwarder.mayOvertake(shard)) return undefined;
      return forwarder.idleBeside(shard) ?? ownWritesSettled(this.#client);
    }
    return this.#awaitsScript ? forwarder.idleBeside(shard) : undefined;
  }

  /**
   * Runs a blocking command. Slot map changes do not wait for it, so it may have to be routed
   * again.
   */
  #blocking(shard: number, command: CountedCommand, reply: ReplyWriter): Done {
    if (shard === SEVERAL) return this.#spread(command, reply, runBlocking);
    const { routes } = this.#host.shards;
    const made = this.#made;
    const { version } = routes.map;
    return this.#onShard(shard, command, reply)?.catch(async (error: unknown) => {
      if (!isMapOutdated(error)) throw error;
      await routes.reached(version + 1);
      if (this.#made !== made || routes.map.version === version) throw error;
      return this.run(command, reply);
    });
  }

  #onShard(shard: number, command: CountedCommand, reply: ReplyWriter): Done {
    const client = this.#client;
    const { parts } = this.#state;
    const { coordinator, links, forwarder } = parts;
    const { spec, args } = command;
    if (coordinator.isOpen) {
      if (transactionRole(spec.name) === "part") coordinator.use(shard, isWrite(command));
    } else {
      const starting = links.whenUp(shard);
      if (starting) return this.#unlessGone(starting).then(() => this.run(command, reply));
    }
    if (shard === links.own) return this.#local(command, reply);
    client.tracking?.ran(spec, args);
    if (spec.name === "SERIES.STREAM") {
      client.hasFeeds = forwarder.guestOn(shard).isSubscribed = true;
    }
    const mayFollow = client.replyMode === "on" && client.connection.expect !== undefined;
    if (mayFollow && !spec.flags.includes("blocking")) {
      return forwarder.forward(shard, command, !spec.flags.includes("readonly"));
    }
    return this.#ask(shard, command, reply);
  }

  #local(command: CountedCommand, reply: ReplyWriter): Done {
    const client = this.#client;
    const { parts } = this.#state;
    if (isCalm(parts, command)) return runAfterHolds(client, command, reply);
    const made = this.#made;
    const done = admitted(parts, command, () => {
      if (this.#made !== made) throw clientGone();
      return runAfterHolds(client, command, reply);
    });
    if (done === undefined || command.spec.flags.includes("blocking")) return done;
    const { routes } = this.#host.shards;
    routes.enter();
    return done.finally(routes.leave);
  }

  async #ask(shard: number, command: CountedCommand, reply: ReplyWriter): Promise<void> {
    const client = this.#client;
    const { forwarder } = this.#state.parts;
    const guest = forwarder.guestOn(shard);
    const isBlocking = command.spec.flags.includes("blocking");
    if (isBlocking) client.cancelWait = (why) => guest.cancel(why);
    try {
      const asked = forwarder.ask(shard, command, "commands");
      if (isBlocking && client.connection.isEnding === true) guest.cancel("timeout");
      const answer = await this.#orClose(asked, isWrite(command));
      if (answer.equals(outdatedReply)) throw outdatedMapError();
      reply.raw(answer);
      if (isBlocking) client.connection.whenSent((isSent) => isSent && guest.sent());
    } finally {
      client.cancelWait = undefined;
    }
  }

  #onKeyspace(command: CountedCommand, reply: ReplyWriter): Done {
    const { shards } = this.#host;
    if (!routesItself(this.#client)) {
      return this.#routed(() => this.#spread(command, reply, onKeyspace));
    }
    const tell = (): void => {
      if (!isWrite(command)) return;
      const settled = Promise.resolve(this.#client.session.settled());
      settled.then(() => shards.changes.allChanged()).catch(() => {});
    };
    return ending(tell, () => this.#onShard(shards.links.own, command, reply));
  }

  #here(command: CountedCommand, reply: ReplyWriter): Done {
    const client = this.#client;
    const name = nameOf(command);
    if (name === "exec") return this.#exec(command, reply);
    if (name === "watch" && client.queue === undefined) {
      if (routesItself(client)) checkSlots(client, [command]);
      const { watches } = this.#state;
      const watch: Spread = async () => reply.raw(await watches.add(command));
      return this.#routed(() => this.#spread(command, reply, watch));
    }
    if (name === "unwatch" || (name === "discard" && client.queue !== undefined)) this.unwatch();
    const isOfSlot = name.endsWith("keysinslot") && !routesItself(client);
    const slot = isOfSlot ? slotAskedFor(command.args) : -1;
    if (slot >= 0) return this.#onShard(this.#host.shards.routes.map.ownerOf(slot), command, reply);
    const done = runCommand(client, command, reply);
    return name === "commit" && done !== undefined ? this.#orClose(done, true) : done;
  }

  /**
   * Runs a subscription command, and delays the reply until all processes know of it. Any message
   * published after the reply must reach the subscriber.
   */
  async #shared(command: CountedCommand, reply: ReplyWriter): Promise<void> {
    const client = this.#client;
    await this.#unlessGone(Promise.resolve());
    const before = client.connection.expect?.(undefined);
    try {
      await runCommand(client, command, reply);
    } finally {
      void this.#host.shards.links.heard().then(() => before?.fill(Buffer.alloc(0), 1));
    }
  }

  #exec(command: CountedCommand, reply: ReplyWriter): Done {
    const client = this.#client;
    const { parts, watches } = this.#state;
    const { queue } = client;
    const { routes } = this.#host.shards;
    if (routes.held !== undefined) {
      return this.#unlessGone(routes.held).then(() => this.#exec(command, reply));
    }
    if (!(queue instanceof MultiQueue) || queue.isRefused) {
      if (queue !== undefined) watches.clear();
      return runCommand(client, command, reply);
    }
    client.cursorHome ??= META;
    // A command on events or documents that follows must wait for the writes of this EXEC.
    this.#lastData = "keys";
    const spread = new SpreadExec(parts, queue.commands);
    watches.addTo(spread.plan);
    const [shard = parts.links.own, other] = spread.plan.shards;
    // An EXEC that is undone because it needs other shards has lost its watches.
    const needsWatches = watches.areLost || (spread.mayNeedOthers && watches.size > 0);
    const isOne = other === undefined && !parts.coordinator.isOpen && !needsWatches;
    let endTracking: (() => void) | undefined;
    const end = (): void => {
      endTracking?.();
      client.queue = undefined;
      watches.clear(isOne && spread.isOfData ? shard : undefined);
    };
    const through = (run: Spread): Done => {
      client.queue = undefined;
      endTracking ??= client.tracking?.willRun(queue.commands, spread.namespaceIds);
      if (watches.areLost) return reply.nullArray();
      return this.#routed(() => this.#spread(command, reply, run));
    };
    const inSteps = (first?: SpreadExec) => this.#execInSteps(first, queue.commands, reply);
    return ending(end, () => {
      if (routesItself(client)) checkSlots(client, queue.commands);
      if (isOne && shard === parts.links.own && !spread.needsSteps) {
        return unlessElsewhere(
          () => this.#local(command, reply),
          () => through(() => inSteps()),
        );
      }
      return through(async () => {
        if (!isOne || !spread.isOfData) return inSteps(spread);
        const answer = await this.#execOn(shard, queue.commands);
        return answer.equals(otherShardReply) ? inSteps() : reply.raw(answer);
      });
    });
  }

  /**
   * Runs EXEC as a cross-shard transaction. Retries if another client changed the namespaces or
   * holds keys that a script needs.
   */
  async #execInSteps(
    first: SpreadExec | undefined,
    commands: readonly CountedCommand[],
    reply: ReplyWriter,
  ): Promise<void> {
    const made = this.#made;
    if (made === undefined) throw clientGone();
    const { parts, watches } = made;
    const found = new FoundLocks();
    const isOwn = !parts.coordinator.isOpen;
    for (let spread = first ?? new SpreadExec(parts, commands), tries = 1; ; tries++) {
      try {
        parts.found = found;
        return await spread.run(reply, watches);
      } catch (error) {
        const isOvertaken = isCronosError(error) && error.details["why"] === namespacesChanged;
        const restarts = isOvertaken ? tries < EXEC_TRIES_MAX : isOwn && found.restartsAfter(error);
        if (!restarts || this.#made !== made) throw error;
      } finally {
        parts.found = undefined;
      }
      if (watches.areLost) return reply.nullArray();
      spread = new SpreadExec(parts, commands);
      watches.addTo(found.addTo(spread.plan));
      this.#client.tracking?.willRun(commands, spread.namespaceIds)();
    }
  }

  async #execOn(shard: number, commands: readonly CountedCommand[]): Promise<Buffer> {
    const {
      parts: { links, forwarder },
      watches,
    } = this.#state;
    await links.whenUp(shard);
    if (watches.areLost) throw new ReplyError(processEnded);
    for (const each of [multi, ...commands]) forwarder.queue(shard, each);
    return forwarder.ask(shard, exec, "commands");
  }

  /**
   * Runs work that depends on the slot map. It starts immediately unless the map is about to
   * change.
   */
  #routed(work: () => Done): Promise<void> {
    const made = this.#made;
    return this.#host.shards.routes.pass(async () => {
      if (this.#made !== made) throw clientGone();
      return work();
    });
  }

  /**
   * Runs a command with `spread` instead of its handler, with the usual statistics and tracking.
   */
  #spread(command: CountedCommand, reply: ReplyWriter, spread: Spread): Done {
    const client = this.#client;
    const { parts } = this.#state;
    const endTracking = client.tracking?.willRun([command]);
    const mayWrite = isWrite(command) || command.spec.name === "exec";
    const run = async (): Promise<void> => {
      const earlier = mayWrite ? ownWritesSettled(client) : undefined;
      // Always await, because an asynchronous command must not write before earlier replies are
      // flushed.
      await (earlier && this.#unlessGone(earlier));
      await this.#orClose(spread(parts, command, reply), mayWrite);
    };
    const done = Promise.resolve(runCommand(client, { ...command, run }, reply));
    return endTracking === undefined ? done : done.finally(endTracking);
  }

  /**
   * Closes the connection if a write's reply is lost, since no error can express an unknown
   * outcome.
   */
  async #orClose<T>(done: Promise<T>, mayWrite: boolean): Promise<T> {
    try {
      return await done;
    } catch (error) {
      if (!isAnswerLost(error)) throw error;
      if (!mayWrite || this.#made?.parts.coordinator.isOpen === true)
        throw new ReplyError(processEnded);
      this.#client.connection.destroy();
      throw error;
    }
  }
}

/** Calls `end` when `run` has finished, whether `run` is synchronous or not. */
function ending(end: () => void, run: () => Done): Done {
  let done: Done;
  try {
    done = run();
  } catch (error) {
    end();
    throw error;
  }
  return done === undefined ? end() : done.finally(end);
}

/** Calls `instead` if `run` was undone because it needs other shards. */
function unlessElsewhere(run: () => Done, instead: () => Done): Done {
  const recover = (error: unknown): Done => {
    if (error instanceof OnOtherShard) return instead();
    throw error;
  };
  try {
    return run()?.catch(recover);
  } catch (error) {
    return recover(error);
  }
}
