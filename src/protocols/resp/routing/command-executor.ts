/**
 * Executes a client's commands once router.ts has chosen their shards: locally, on one other shard,
 * or across shards. It owns the state that RESET or a disconnect discards, and stops commands that
 * were still waiting at that moment.
 */
import { isOutcomeUnknown } from "../../../sharding/links/local-shard.ts";
import { outdatedSlotMapMessage, outdatedSlotMapError } from "../../../sharding/routing/routes.ts";
import type { CommandWithStats, RespClient } from "../command.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { runCommand } from "../run-command.ts";
import { shardProcessDownMessage } from "./forwarder.ts";
import { RoutingContext } from "./routing-context.ts";
import type { RoutingDependencies } from "./routing-context.ts";
import { isWriteCommand } from "./command-routes.ts";
import { runDelayingBlockingReply } from "./delay-blocking-replies.ts";
import {
  runWhenKeysUnlocked,
  connectionClosedError,
  canSkipKeyLockWait,
  waitForDurableLocalWrites,
} from "./run-locally.ts";
import { CrossShardWatchTracker } from "./watches.ts";

type Done = void | Promise<void>;
export type CrossShardHandler = (
  routingContext: RoutingContext,
  command: CommandWithStats,
  reply: ReplyWriter,
) => Promise<void>;

interface RoutingState {
  readonly parts: RoutingContext;
  readonly watches: CrossShardWatchTracker;
}

const outdatedReply = Buffer.from(`-TRYAGAIN ${outdatedSlotMapMessage}\r\n`);

export class CommandExecutor {
  /** The routing state, or undefined before its first use and after reset(). */
  existingState: RoutingState | undefined;
  readonly #client: RespClient;
  readonly #host: RoutingDependencies;

  constructor(client: RespClient, host: RoutingDependencies) {
    this.#client = client;
    this.#host = host;
  }

  /** The routing state, which is created on first use. */
  get state(): RoutingState {
    if (this.existingState !== undefined) return this.existingState;
    const routingContext = new RoutingContext(this.#client, this.#host);
    return (this.existingState = {
      parts: routingContext,
      watches: new CrossShardWatchTracker(routingContext),
    });
  }

  reset(): void {
    this.existingState?.parts.forwarder.close();
    this.existingState = undefined;
  }

  /**
   * Awaits `wait`, then throws if the client was reset meanwhile, since its login no longer
   * applies.
   */
  async waitUnlessReset(wait: Promise<unknown>): Promise<void> {
    const before = this.existingState;
    await wait;
    if (this.existingState !== before) throw connectionClosedError();
  }

  /** Runs a command on this process's shard, once its keys are unlocked. */
  runLocally(command: CommandWithStats, reply: ReplyWriter): Done {
    const client = this.#client;
    const { parts } = this.state;
    if (canSkipKeyLockWait(parts, command)) return runDelayingBlockingReply(client, command, reply);
    const before = this.existingState;
    const done = runWhenKeysUnlocked(parts, command, () => {
      if (this.existingState !== before) throw connectionClosedError();
      return runDelayingBlockingReply(client, command, reply);
    });
    if (done === undefined || command.spec.flags.includes("blocking")) return done;
    const { routes } = this.#host.shards;
    routes.enter();
    return done.finally(routes.leave);
  }

  /** Runs a command on another shard, and waits for the reply instead of pipelining. */
  async runRemotely(shard: number, command: CommandWithStats, reply: ReplyWriter): Promise<void> {
    const client = this.#client;
    const { forwarder } = this.state.parts;
    const proxy = forwarder.sessionOn(shard);
    const isBlocking = command.spec.flags.includes("blocking");
    if (isBlocking) client.cancelWait = (why) => proxy.cancel(why);
    try {
      const pendingReply = forwarder.ask(shard, command, "commands");
      if (isBlocking && client.connection.isEnding === true) proxy.cancel("timeout");
      const answer = await this.closeIfOutcomeUnknown(pendingReply, isWriteCommand(command));
      if (answer.equals(outdatedReply)) throw outdatedSlotMapError();
      reply.raw(answer);
      if (isBlocking) client.connection.whenSent((isSent) => isSent && proxy.sent());
    } finally {
      client.cancelWait = undefined;
    }
  }

  /**
   * Runs work that depends on the slot map. It starts immediately unless the map is about to
   * change.
   */
  withStableMap(work: () => Done): Promise<void> {
    const before = this.existingState;
    return this.#host.shards.routes.runRouted(async () => {
      if (this.existingState !== before) throw connectionClosedError();
      return work();
    });
  }

  /**
   * Runs a command with `handler` instead of its own, with the usual statistics and tracking.
   */
  runCrossShard(command: CommandWithStats, reply: ReplyWriter, handler: CrossShardHandler): Done {
    const client = this.#client;
    const { parts } = this.state;
    const endTracking = client.tracking?.willRun([command]);
    const mayWrite = isWriteCommand(command) || command.spec.name === "exec";
    const run = async (): Promise<void> => {
      const earlier = mayWrite ? waitForDurableLocalWrites(client) : undefined;
      // Always await, because an asynchronous command must not write before earlier replies are
      // flushed.
      await (earlier && this.waitUnlessReset(earlier));
      await this.closeIfOutcomeUnknown(handler(parts, command, reply), mayWrite);
    };
    const done = Promise.resolve(runCommand(client, { ...command, run }, reply));
    return endTracking === undefined ? done : done.finally(endTracking);
  }

  /**
   * Closes the connection if a write's reply is lost, since no error can express an unknown
   * outcome.
   */
  async closeIfOutcomeUnknown<T>(done: Promise<T>, mayWrite: boolean): Promise<T> {
    try {
      return await done;
    } catch (error) {
      if (!isOutcomeUnknown(error)) throw error;
      if (!mayWrite || this.existingState?.parts.coordinator.isOpen === true)
        throw new ReplyError(shardProcessDownMessage);
      this.#client.connection.destroy();
      throw error;
    }
  }
}

/** Calls `end` when `run` has finished, whether `run` is synchronous or not. */
export function runWithCleanup(end: () => void, run: () => Done): Done {
  let done: Done;
  try {
    done = run();
  } catch (error) {
    end();
    throw error;
  }
  return done === undefined ? end() : done.finally(end);
}
