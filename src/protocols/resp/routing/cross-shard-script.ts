/**
 * Runs a script that uses several shards, as one cross-shard transaction.
 *
 * Lua cannot wait, so the script restarts whenever a command needs another process. Completed
 * commands are not repeated; their replies are replayed.
 *
 * Commands on keys run locally on fetched rows (cross-shard-key-runner.ts). When a row is missing,
 * the script continues for a while with guessed replies, so that one fetch serves many commands. A
 * command on other data or on the whole keyspace ends the run, and is sent to its shards as in
 * BEGIN … COMMIT.
 *
 * A script that works through very many keys starts over with all keys locked, which costs far less
 * than a lock and a read check for each key.
 */
import { CronosError } from "../../../base/errors.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import type { ScriptCommandExecutor } from "../../../engine/scripts/redis-library.ts";
import { SCRIPT_MEMORY_BYTES_MAX } from "../../../engine/scripts/script-budget.ts";
import type { ScriptBudget } from "../../../engine/scripts/script-budget.ts";
import type { ScriptCallRequest } from "../../../engine/scripts/scripts.ts";
import type { Value } from "../../../lua/runtime/values.ts";
import { LockPlan } from "../../../sharding/keys/several-keys.ts";
import {
  runInCrossShardTransaction,
  unwrapOutcome,
} from "../../../sharding/keys/cross-shard-key-runner.ts";
import type {
  AttemptOutcome,
  CrossShardKeyRunner,
} from "../../../sharding/keys/cross-shard-key-runner.ts";
import {
  abortReasonLocksNeeded,
  convertUnknownOutcomeToAbort,
  transactionAbortedError,
} from "../../../sharding/links/local-shard.ts";
import type { CommandWithStats, SingleShardScript } from "../command.ts";
import { keyArgumentAt, keyArgumentsFrom } from "../commands/arguments.ts";
import { TransactionAbortError } from "../reply-error.ts";
import type { ReplyWriter, RespVersion } from "../reply-writer.ts";
import { runCommand } from "../run-command.ts";
import { writeScriptResult } from "../scripts/evaluation.ts";
import { replyToLua } from "../scripts/reply-to-lua.ts";
import { ScriptCommandRunner } from "../scripts/script-commands.ts";
import { declareWorkerCommand } from "../scripts/worker-scripts.ts";
import { parseErrorReply, isFatalToTransaction } from "../transaction-failure.ts";
import { DeferredEventCommand } from "./deferred-command.ts";
import { runOnAllShards } from "./fan-out.ts";
import { scriptIgnoresPublishReplies } from "./ignored-receipts.ts";
import type { RoutingContext } from "./routing-context.ts";
import { isWriteCommand, commandKeyNames, routeOfCommand } from "./command-routes.ts";
import { findFirstErrorReply } from "./read-reply.ts";
import { encodeErrorReply, clientNamespaceExists, captureReply } from "./run-locally.ts";
import { isDeferredToCommit } from "./topic-routes.ts";

const RUNS_MAX = 5_000;
/**
 * The number of replies that one run of a script may guess, to discover further keys to fetch. It
 * may guess two more per command that was completed in the last GUESSING_RUNS runs, so the total
 * cost is linear. Several runs count because a key's header and its elements may take a fetch each.
 */
const GUESSES_MIN = 16;
const GUESSING_RUNS = 3;
/** After this time or this many stored rows, the shards are asked to wait longer for the script. */
const LONG = { ms: 500, rows: 10_000 };
/** A script locks all keys once it has found LONG.rows rows and has reached both of these sizes. */
const LARGE = { keys: 5_000, keysAndRows: 200_000 };
const fieldReads: ReadonlySet<string> = new Set(["hget", "hmget", "hexists"]);
const endOfRun = new Error("The script needs another process");

/** Runs a script in a cross-shard transaction, and resolves with its reply. */
export function runCrossShardScript(
  routingContext: RoutingContext,
  call: ScriptCallRequest,
): Promise<Buffer> {
  const { coordinator, client, found } = routingContext;
  const seed = client.session.random.below(2 ** 31);
  const plan = (): LockPlan => {
    const keys = new LockPlan(coordinator);
    keys.isWrite = !call.isReadOnly;
    if (call.keys.length === 0) keys.addShard(META_SHARD);
    return keys.addKeys(coordinator.namespaceIdOf(client.session.namespaceName) ?? 0, call.keys);
  };
  const run = (work: CrossShardKeyRunner) =>
    new CrossShardScriptRunner(routingContext, work, call).complete(seed);
  // The script may have run SELECT, so other shards need the client's context again.
  return runInCrossShardTransaction(coordinator, { plan, found }, run).finally(
    () => routingContext.forwarder.context++,
  );
}

/**
 * Sends a script to another shard, which runs it alone or coordinates its cross-shard transaction.
 */
export async function forwardScriptToShard(
  routingContext: RoutingContext,
  call: ScriptCallRequest,
  { shard, args }: SingleShardScript,
) {
  await routingContext.links.whenUp(shard);
  routingContext.forwarder.context++;
  // Send EVAL instead of EVALSHA, because a restarted shard may not know the script's hash.
  const name = call.name.replace("evalsha", "eval");
  const sent = name === call.name ? args : args.with(0, Buffer.from(call.script.source, "latin1"));
  return routingContext.forwarder.ask(shard, { name: Buffer.from(name), args: sent }, "parts");
}

class CrossShardScriptRunner implements ScriptCommandExecutor {
  readonly #routingContext: RoutingContext;
  readonly #work: CrossShardKeyRunner;
  readonly #call: ScriptCallRequest;
  readonly #commands: ScriptCommandRunner;
  readonly #budget: ScriptBudget;
  readonly #replies: Buffer[] = [];
  /** The first command that has no reply yet. It has already passed the checks. */
  #next: { readonly command: CommandWithStats; readonly version: RespVersion } | undefined;
  #position = 0;
  #guessesLeft = 0;
  /** The number of replies at the start of each of the last runs, oldest first. */
  readonly #completedBefore: number[] = [];
  /** The time at which the script counts as long, or Infinity once the shards know that. */
  #longAt: number;
  /** Whether commands were sent to shards, so that a failure must abort the whole transaction. */
  #hasSent = false;

  constructor(routingContext: RoutingContext, work: CrossShardKeyRunner, call: ScriptCallRequest) {
    this.#routingContext = routingContext;
    this.#work = work;
    this.#call = call;
    this.#commands = new ScriptCommandRunner(routingContext.client, call.keys, call.isReadOnly);
    this.#budget = routingContext.client.server.engine.scripts.newBudget();
    this.#longAt = routingContext.client.server.clock.monotonic() + LONG.ms;
  }

  async complete(seed: number): Promise<Buffer> {
    const { client, coordinator } = this.#routingContext;
    const { session } = client;
    const { namespaceName } = session;
    try {
      if (clientNamespaceExists(client)) this.#work.expect(this.#call.keys);
      for (let runs = 0; runs < RUNS_MAX; runs++) {
        await (this.#work.isGuessing ? this.#work.fetch() : this.#sendNext());
        await this.#adaptToSize();
        const reply = this.#run(seed);
        if (reply !== undefined) return reply;
      }
      const why = `it needed more than ${RUNS_MAX} round trips between shards`;
      throw new CronosError("TOO_LARGE", `Script was stopped and rolled back: ${why}`);
    } catch (error) {
      if (this.#hasSent) coordinator.fail(convertUnknownOutcomeToAbort(error));
      throw error;
    } finally {
      if (session.namespaceName !== namespaceName) session.enterNamespace(namespaceName);
    }
  }

  call(words: readonly string[], version: RespVersion): Value {
    const known = this.#replies[this.#position++];
    if (known !== undefined) return replyToLua(known);
    if (this.#work.isGuessing) return this.#guess(words, version);
    try {
      this.#next ??= { command: this.#commands.checked(words), version };
    } catch (error) {
      return replyToLua(this.#record({ error }));
    }
    const { command } = this.#next;
    if (isSent(command)) throw endOfRun;
    const outcome = this.#attempt(command, version);
    if (this.#work.isGuessing) return guessed(outcome);
    const reply = this.#record(outcome);
    if (this.#isNewlyLong) throw endOfRun;
    return replyToLua(reply);
  }

  mayCall(words: readonly string[]): boolean | undefined {
    return this.#commands.mayCall(words);
  }

  get #isNewlyLong(): boolean {
    return this.#routingContext.client.server.clock.monotonic() >= this.#longAt;
  }

  /** Adjusts limits and locks to what the script has done so far. */
  async #adaptToSize(): Promise<void> {
    const { coordinator } = this.#routingContext;
    const { found, rows } = this.#work;
    const keys = found.keys.size;
    const hasManyRows = rows.foundRows >= LONG.rows;
    const isLarge = keys >= LARGE.keys && keys + rows.foundRows >= LARGE.keysAndRows;
    this.#budget.rows = rows.foundRows;
    if (hasManyRows && coordinator.locksAllKeys()) {
      rows.bytesMax = Math.max(rows.bytesMax, SCRIPT_MEMORY_BYTES_MAX);
    } else if (hasManyRows && isLarge && coordinator.isLocked) {
      found.usesAllKeys = true;
      throw transactionAbortedError(abortReasonLocksNeeded);
    }
    if (this.#longAt === Infinity || !(hasManyRows || this.#isNewlyLong)) return;
    this.#longAt = Infinity;
    await coordinator.prolong();
  }

  /** Runs the script once. Returns its reply, or undefined if it must run again. */
  #run(seed: number): Buffer | undefined {
    const { client } = this.#routingContext;
    const { engine, clients } = client.server;
    this.#position = 0;
    const { length } = this.#replies;
    if (this.#completedBefore.push(length) > GUESSING_RUNS) this.#completedBefore.shift();
    this.#guessesLeft = GUESSES_MIN + 2 * (length - (this.#completedBefore[0] ?? 0));
    const convert = (result: Value, version: RespVersion): Buffer => {
      if (this.#next !== undefined) throw endOfRun;
      return captureReply(client, (reply) => {
        if (writeScriptResult(result, reply, version))
          clients.stats.countsFor(this.#call.name).failed++;
      }) as Buffer;
    };
    try {
      return engine.scripts.call({ ...this.#call, host: this, seed, convert }, this.#budget);
    } catch (error) {
      if (error === endOfRun || this.#work.isGuessing) return undefined;
      throw error;
    }
  }

  #guess(words: readonly string[], version: RespVersion): Value {
    const command = this.#commands.permitted(words);
    if (this.#guessesLeft-- === 0 || command?.spec.name === "select") throw endOfRun;
    if (command === undefined || routeOfCommand(command) !== "keys") return false;
    return guessed(this.#attempt(command, version));
  }

  #attempt(command: CommandWithStats, version: RespVersion): AttemptOutcome<Buffer> {
    const { client } = this.#routingContext;
    const { spec, args } = command;
    if (routeOfCommand(command) === "keys" && clientNamespaceExists(client)) {
      this.#work.expect(commandKeyNames(command));
      if (this.#work.isGuessing && fieldReads.has(spec.name))
        this.#work.expectFields(keyArgumentAt(args, 0), keyArgumentsFrom(args, 1));
    }
    return this.#work.attempt(() => {
      // A guessed command may not be part of the script's real run.
      if (!this.#work.isGuessing) declareWorkerCommand(client, spec);
      const handle = (reply: ReplyWriter) => spec.handler(client, args, reply);
      const reply = captureReply({ server: client.server, version }, handle);
      if (!(reply instanceof Promise)) return reply;
      reply.catch(() => undefined);
      throw new TransactionAbortError(`ERR ${spec.name} must not wait inside a script`);
    });
  }

  /**
   * Counts the pending command and saves its reply for replay. Throws errors that undo the script.
   */
  #record(outcome: AttemptOutcome<Buffer>): Buffer {
    const { client } = this.#routingContext;
    const command = this.#next?.command;
    let bytes: Buffer;
    try {
      const run = (): void => void unwrapOutcome(outcome);
      if (command)
        void captureReply(client, (reply) => runCommand(client, { ...command, run }, reply));
      bytes = unwrapOutcome(outcome);
    } catch (error) {
      if (isFatalToTransaction(error)) throw error;
      bytes = encodeErrorReply(error);
      client.server.clients.stats.error(bytes.toString("utf8", 1));
    }
    this.#next = undefined;
    this.#guessesLeft += 2;
    this.#work.rows.count(bytes.length);
    this.#replies.push(bytes);
    return bytes;
  }

  async #sendNext(): Promise<void> {
    if (this.#next === undefined) return;
    const { client, forwarder } = this.#routingContext;
    const own = client.version;
    client.version = this.#next.version;
    forwarder.context++;
    try {
      const value = await this.#send(this.#next.command);
      this.#record(
        findFirstErrorReply([value]) === undefined ? { value } : { error: parseErrorReply(value) },
      );
    } finally {
      client.version = own;
    }
  }

  async #send(command: CommandWithStats): Promise<Buffer> {
    const routingContext = this.#routingContext;
    const { found } = this.#work;
    const { client, coordinator } = routingContext;
    if (isDeferredToCommit(routingContext, command)) return this.#changeEvents(command);
    const route = routeOfCommand(command);
    const id =
      route === "map" ? coordinator.namespaceIdOf(client.session.namespaceName) : undefined;
    const isNewMap = id !== undefined && !found.maps.has(id);
    const isNewBucket = !found.usesBuckets && routingContext.needsBuckets(command);
    found.usesBuckets ||= isNewBucket;
    const isNew = isNewMap || isNewBucket || (route === "keyspace" && !found.usesAllKeys);
    this.#hasSent = true;
    found.usesAllKeys ||= route === "keyspace";
    found.usesMeta ||= route === "meta";
    if (id !== undefined) found.maps.add(id);
    if (isNew && coordinator.isLocked) throw transactionAbortedError(abortReasonLocksNeeded);
    if (route === "keyspace") {
      await this.#work.flush();
      const reply = Promise.resolve(
        captureReply(client, (own) => runOnAllShards(routingContext, command, own)),
      );
      return reply.catch((error: unknown) => {
        if (!isFatalToTransaction(error) && coordinator.failure === undefined)
          return encodeErrorReply(error);
        throw error;
      });
    }
    const shard = route === "map" ? routingContext.ownerOfMap : META_SHARD;
    await coordinator.join(shard);
    coordinator.use(shard, isWriteCommand(command));
    return routingContext.runOnShard(shard, command);
  }

  /**
   * Defers a command that changes events. Predicting its result blocks other publishers until the
   * commit, so most scripts get QUEUED instead.
   */
  async #changeEvents(command: CommandWithStats): Promise<Buffer> {
    const { client, coordinator } = this.#routingContext;
    const { script, keys } = this.#call;
    const runsOnMetaShard = keys.every((key) => coordinator.ownerOf(key) === META_SHARD);
    this.#hasSent = true;
    try {
      const deferred = new DeferredEventCommand(this.#routingContext, command, this.#work.found);
      return await captureReply(client, (reply) => {
        const isIgnored =
          command.spec.name === "EVENT.PUBLISH" && scriptIgnoresPublishReplies(script);
        if (isIgnored && coordinator.isLocked) return deferred.queueUnchecked(reply);
        return runsOnMetaShard && coordinator.isLocked
          ? deferred.predict(reply)
          : deferred.queue(reply);
      });
    } catch (error) {
      if (!isFatalToTransaction(error) && coordinator.failure === undefined)
        return encodeErrorReply(error);
      throw error;
    }
  }
}

function isSent(command: CommandWithStats): boolean {
  const route = routeOfCommand(command);
  return route === "keyspace" || route === "map" || route === "meta";
}

function guessed(outcome: AttemptOutcome<Buffer>): Value {
  return "value" in outcome ? replyToLua(outcome.value) : false;
}
