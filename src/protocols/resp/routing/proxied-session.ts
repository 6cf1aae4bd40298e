/**
 * Runs a proxied session: the commands on this shard of a client that is connected to another
 * process. Commands arrive in batches and run in order. Replies are sent back once they are
 * durable, with pushes between them.
 *
 * No command runs while the other process holds more than WINDOW_BYTES of unsent replies. So a
 * client that does not read uses no more memory here than on a direct connection.
 */
import { must } from "../../../base/assert.ts";
import { Fifo } from "../../../base/fifo.ts";
import type { ScriptCallRequest } from "../../../engine/scripts/scripts.ts";
import { nextSlice } from "../../../ports/scheduler.ts";
import type { TransactionBranch } from "../../../sharding/transactions/branch.ts";
import type { SlotRoutingTable } from "../../../sharding/routing/routes.ts";
import type { UnblockReason } from "../../clients.ts";
import { ConnectedClient } from "../client.ts";
import { isSubjectToWriteBackpressure } from "../command-writes.ts";
import type {
  ClientConnection,
  CommandRouter,
  CommandSpec,
  CommandWithStats,
  OutgoingPubSubMessage,
  NamespacedConsumedTopic,
  RespClient,
  SingleShardScript,
} from "../command.ts";
import { roomForEventCommand } from "../delayed-event-commands.ts";
import { dispatchRespCommand, willCommandBeRejected } from "../dispatch.ts";
import { commandBehaviorInTransaction } from "../in-transaction.ts";
import { MultiQueue } from "../multi-queue.ts";
import { ARGUMENTS_AT_ONCE_MAX, RequestParser, defaultRequestLimits } from "../parser.ts";
import { errorReplyText } from "../reply-error.ts";
import { ReplyWriter } from "../reply-writer.ts";
import type { SharedReplyBuffer } from "../reply-writer.ts";
import type { RespServerState } from "../resp-server.ts";
import { recordCommandDuration, COMMANDS_PER_TIMING_SAMPLE } from "../run-command.ts";
import { resolveSubcommand } from "../subcommands.ts";
import { abortOnFatalError } from "../transaction-failure.ts";
import { runDelayingBlockingReply } from "./delay-blocking-replies.ts";
import {
  runWhenKeysUnlocked,
  connectionClosedError,
  captureForwardedClientState,
  applyForwardedClientState,
  encodeErrorReply,
  canSkipKeyLockWait,
  waitForDurableLocalWrites,
  deferCommandToCommit,
} from "./run-locally.ts";
import type { ForwardedClientState, LocalShardSession } from "./run-locally.ts";
import { moveTopicsToMetaShard } from "./topic-routes.ts";
import { CommandTurns } from "../command-turns.ts";

const WINDOW_BYTES = 2 * 1024 * 1024;
const batchLimits = { ...defaultRequestLimits, queryBytes: Number.POSITIVE_INFINITY };

/**
 * How the commands of a batch are run:
 *
 *   commands   as if the client had sent them to this process
 *   parts      as parts of commands that the client's process has already checked and counted
 *   queued     as MULTI and its commands, without replies, for a following EXEC
 *   commit     when the transaction commits on this shard; the replies only confirm receipt
 */
export type ForwardedBatchKind = "commands" | "parts" | "queued" | "commit";

export interface ProxiedClientIdentity {
  readonly id: number;
  readonly remoteAddress: string;
  readonly localAddress: string;
  /** Whether the client's process accepts relayed pub/sub messages. CronosDB 0.2.0 does not. */
  readonly relaysMessages?: boolean;
  /** Whether the client's process accepts becameWorker(). Earlier releases do not. */
  readonly tracksWorkers?: boolean;
}

/**
 * A batch of forwarded commands. `context` is present only if it changed since the previous batch.
 */
export type ForwardedCommandBatch = readonly [
  kind: ForwardedBatchKind,
  mapVersion: number,
  commands: Buffer,
  context?:
    | (ForwardedClientState & ProxiedClientIdentity & { readonly isTracking: boolean })
    | undefined,
  transaction?: string | undefined,
  isInExec?: boolean,
];

/** The messages that a proxied session sends to its client's process. */
export interface ProxiedSessionOutput {
  /** Sends consecutive replies. `ends` holds the end offset of each reply. */
  replies(bytes: Buffer, ends: readonly number[]): void;
  push(bytes: Buffer): void;
  publish(message: OutgoingPubSubMessage): void;
  consumes(all: readonly NamespacedConsumedTopic[]): void;
  becameWorker(namespace: string): void;
  /** Closes the client's connection: the outcome of a write is unknown. */
  abort(): void;
}

export interface ProxiedSessionDependencies {
  readonly server: RespServerState;
  readonly routes: SlotRoutingTable;
  readonly branch: TransactionBranch;
  readonly slab: SharedReplyBuffer;
  readonly output: ProxiedSessionOutput;
  readonly waits: CommandRouter["waits"];
  readonly shards: NonNullable<CommandRouter["shards"]>;
  readonly routerFor: (client: RespClient) => CommandRouter;
}

export class ProxiedSession implements ClientConnection, LocalShardSession {
  readonly client: ConnectedClient;
  readonly branch: TransactionBranch;
  version = 0;
  readonly #dependencies: ProxiedSessionDependencies;
  readonly #relaysMessages: boolean;
  readonly #tracksWorkers: boolean;
  readonly #batches = new Fifo<ForwardedCommandBatch>();
  readonly #parser = new RequestParser(batchLimits);
  readonly #reply: ReplyWriter;
  readonly #turns: CommandTurns;
  #kind: ForwardedBatchKind = "commands";
  /** The id of the transaction that the commands of the current batch belong to. */
  #transaction: string | undefined;
  #knownName: Buffer | undefined;
  #known: CommandSpec | undefined;
  #ends: number[] = [];
  /** The index in #ends of the first reply that depends on an in-flight write, or -1. */
  #dependent = -1;
  /**
   * The promise of the last queued send, while any send is waiting for its writes to become
   * durable.
   */
  #sending: Promise<void> | undefined;
  #pushes: Buffer[] = [];
  readonly #sentCallbacks: ((isSent: boolean) => void)[] = [];
  /**
   * A second client object, which coordinates cross-shard scripts. `client` cannot, because its
   * session takes part in transactions that the client's own process coordinates.
   */
  #scriptClient: ConnectedClient | undefined;
  #untimed = 0;
  /** The time at which the last command ended, or -1 if it was not timed. */
  #timedAt = -1;
  /** Whether the parser's current command has yet to run, after waiting for its turn. */
  #hasTurn = false;
  /** The pause between two parts of a command with very many arguments, while it lasts. */
  #parserPause: Promise<void> | undefined;
  #unreadBytes = 0;
  #isWorking = false;
  #isWaiting = false;
  #isClosed = false;

  constructor(deps: ProxiedSessionDependencies, identity: ProxiedClientIdentity) {
    const { server, branch, output } = deps;
    this.#dependencies = deps;
    this.#relaysMessages = identity.relaysMessages === true;
    this.#tracksWorkers = identity.tracksWorkers === true;
    this.branch = branch;
    this.#reply = new ReplyWriter(deps.slab);
    this.#reply.onError = server.clients.stats.error;
    this.client = new ConnectedClient(server, {
      ...identity,
      session: branch.session,
      connection: this,
      connectedAt: server.clock.now(),
      encoder: server.encoder,
      consumes: new ObservableTopicSet((all) => output.consumes(all)),
    });
    this.#turns = new CommandTurns(this.client);
    this.client.router = {
      waits: deps.waits,
      shards: deps.shards,
      runCrossShardScript: (call, whole) => this.#runCrossShardScript(call, whole),
      run: (command, reply) => {
        if (this.#isClosed) return undefined;
        if (canSkipKeyLockWait(this, command)) return this.#run(command, reply);
        return runWhenKeysUnlocked(this, command, () => this.#run(command, reply));
      },
    };
  }

  #run(command: CommandWithStats, reply: ReplyWriter): void | Promise<void> {
    if (this.#isClosed) return undefined;
    this.#checkTransaction(command);
    return runDelayingBlockingReply(this.client, command, reply);
  }

  #checkTransaction({ spec }: CommandWithStats): void {
    if (this.#transaction === undefined || commandBehaviorInTransaction(spec.name) !== "part")
      return;
    this.branch.checkTransaction(this.#transaction);
  }

  becameWorker(namespace: string): void {
    // The caller may be the client of cross-shard scripts, which has the same connection.
    this.client.workerNamespace = namespace;
    if (this.#tracksWorkers) this.#dependencies.output.becameWorker(namespace);
  }

  take(batch: ForwardedCommandBatch): void {
    this.#batches.push(batch);
    this.#work();
  }

  /** Records that the client's process has sent this many reply bytes to the client. */
  read(bytes: number): void {
    this.#unreadBytes -= bytes;
    this.#work();
  }

  cancel(why: UnblockReason): void {
    if (this.client.cancelWait !== undefined) this.client.cancelWait(why);
    else if (this.#parserPause !== undefined) void this.#parserPause.then(() => this.cancel(why));
    // Cancel in the next tick, because a command that has just arrived may not have started to
    // block yet.
    else this.#dependencies.server.clock.soon(() => this.client.cancelWait?.(why));
  }

  destroy(): void {
    this.#isClosed = true;
    this.client.reset();
    this.client.session.close();
    this.#scriptClient?.reset();
    this.#dependencies.output.abort();
    for (const callback of this.#sentCallbacks.splice(0)) callback(false);
  }

  closeAfterReplies(): void {}

  isBlocked(): boolean {
    return false;
  }

  get waitingBytes(): { readonly input: number; readonly output: number } {
    return { input: 0, output: this.#unreadBytes };
  }

  push(bytes: Buffer): void {
    this.#pushes.push(bytes);
    if (!this.#isWorking) this.#sendPushes();
  }

  relayMessage(message: OutgoingPubSubMessage): boolean {
    if (!this.#relaysMessages || this.#isClosed) return false;
    this.#dependencies.output.publish(message);
    return true;
  }

  whenSent(callback: (isSent: boolean) => void): void {
    if (this.#isClosed) callback(false);
    else this.#sentCallbacks.push(callback);
  }

  sent(): void {
    for (const callback of this.#sentCallbacks.splice(0)) callback(true);
  }

  async #runCrossShardScript(
    call: ScriptCallRequest,
    whole: SingleShardScript | undefined,
  ): Promise<Buffer> {
    await waitForDurableLocalWrites(this.client);
    if (this.#isClosed) throw connectionClosedError();
    const { server, routerFor } = this.#dependencies;
    const { id, remoteAddress, localAddress, connectedAt } = this.client;
    const about = { id, remoteAddress, localAddress, connectedAt, encoder: server.encoder };
    const deputy = (this.#scriptClient ??= new ConnectedClient(server, {
      ...about,
      session: server.engine.openSession(),
      connection: this,
    }));
    applyForwardedClientState(deputy, captureForwardedClientState(this.client));
    return (deputy.router ??= routerFor(deputy)).runCrossShardScript(call, whole);
  }

  #work(): void {
    if (this.#isWorking) return;
    this.#isWorking = true;
    while (!this.#isWaiting && !this.#isClosed) {
      if (this.#unreadBytes + this.#reply.length > WINDOW_BYTES) break;
      if (this.#hasTurn) {
        this.#hasTurn = false;
        this.#turns.resume();
        this.#runNext();
      } else if (this.#parser.next(this.#mayQueue ? ARGUMENTS_AT_ONCE_MAX : undefined))
        this.#runInTurn();
      else if (this.#parser.wantsPause) this.#pauseParser();
      else if (!this.#nextBatch()) break;
    }
    this.#isWorking = false;
    this.#turns.end();
    this.#timedAt = -1;
    this.#flush();
  }

  /** The parts of a transaction do not queue, because they hold locks that others wait for. */
  get #mayQueue(): boolean {
    return this.#kind === "commands" && this.#transaction === undefined;
  }

  #pauseParser(): void {
    const pause = nextSlice(this.#dependencies.server.clock);
    this.#parserPause = pause.then(() => (this.#parserPause = undefined));
    this.#wait(this.#parserPause);
  }

  #nextBatch(): boolean {
    const batch = this.#batches.shift();
    if (batch === undefined) return false;
    const [kind, version, commands, context, transaction, isInExec = false] = batch;
    this.client.isInForwardedExec = isInExec;
    this.#transaction = transaction;
    this.#kind = kind;
    this.version = version;
    this.#parser.push(commands);
    if (context !== undefined) {
      applyForwardedClientState(this.client, context);
      this.#reply.version = context.version;
      // Make in-flight writes visible to a tracking client. They cause no invalidation, so it must
      // not cache the values from before them.
      if (context.isTracking) this.client.session.seeNewest();
    }
    const reached = this.#dependencies.routes.whenVersion(version);
    if (reached !== undefined) this.#wait(reached);
    return true;
  }

  #runInTurn(): void {
    const { name } = this.#parser;
    const { table } = this.#dependencies.server;
    if (name !== this.#knownName) {
      this.#known = table.find(name);
      this.#knownName = name;
    }
    const turn = this.#mayQueue ? this.#turns.admit(this.#known, this.#timedAt) : undefined;
    this.#timedAt = -1;
    if (turn === undefined) return this.#runNext();
    this.#hasTurn = true;
    return this.#wait(turn);
  }

  #runNext(): void {
    const { name, args } = this.#parser;
    const { client } = this;
    const { clients } = this.#dependencies.server;
    const spec = must(this.#known);
    const isWrite = isSubjectToWriteBackpressure({ spec, args });
    const backpressure =
      isWrite && this.#kind !== "queued" ? this.#roomFor({ spec, args }) : undefined;
    if (this.#kind === "commands" && backpressure === undefined) {
      return this.#answer(this.#dispatch({ name, spec, args, counts: client.counts }));
    }
    const command = {
      name,
      spec,
      args,
      counts: clients.stats.countsFor(resolveSubcommand(spec, args).name),
    };
    if (this.#kind === "queued") {
      if (client.queue instanceof MultiQueue) client.queue.add(command);
      else client.queue = new MultiQueue();
      return undefined;
    }
    const run =
      this.#kind === "commands"
        ? () => this.#dispatch(command)
        : () => this.#runShardPortion(command);
    return this.#answer(backpressure === undefined ? run() : backpressure.then(run));
  }

  #roomFor(command: Pick<CommandWithStats, "spec" | "args">): Promise<void> | undefined {
    return command.spec.group === "event" && this.#kind === "commands"
      ? roomForEventCommand(this.client, command, willCommandBeRejected)
      : this.client.session.room();
  }

  #dispatch(command: CommandWithStats): void | Promise<void> {
    const { client } = this;
    const { clock, clients } = this.#dependencies.server;
    const { flags } = command.spec;
    const isSampled = this.#untimed++ % COMMANDS_PER_TIMING_SAMPLE === 0 || clients.timesAll;
    const isTimed = isSampled || !flags.includes("fast");
    const since = isTimed && !flags.includes("blocking") ? clock.monotonic() : undefined;
    const done = dispatchRespCommand(client, command, this.#reply);
    if (command.spec.name === "exec") return this.#endQueue(done);
    if (since === undefined) return done;
    const note = (): void => {
      this.#timedAt = clock.monotonic();
      recordCommandDuration(client, command, this.#timedAt - since);
    };
    return done === undefined ? note() : done.then(note);
  }

  /** Clears the MULTI queue after EXEC, even if EXEC was rejected before it ran. */
  #endQueue(done?: void | Promise<void>): void | Promise<void> {
    if (done !== undefined) return done.then(() => this.#endQueue());
    this.client.queue = undefined;
    return this.client.session.unwatch();
  }

  #runShardPortion(command: CommandWithStats): void | Promise<void> {
    const reply = this.#reply;
    let before = reply.length;
    const { transaction } = this.client.session;
    const fail = (error: unknown): void => {
      abortOnFatalError(transaction, error);
      reply.rewind(before);
      reply.error(errorReplyText(error));
    };
    try {
      if (this.#kind === "commit") {
        this.branch.checkTransaction(this.#transaction);
        deferCommandToCommit(this, command);
        return moveTopicsToMetaShard(this.client, [command])?.then(() => reply.ok()) ?? reply.ok();
      }
      const run = (): void | Promise<void> => {
        this.#checkTransaction(command);
        return command.spec.handler(this.client, command.args, reply);
      };
      const done = runWhenKeysUnlocked(this, command, run);
      // An asynchronous error reply starts at offset 0, because earlier replies have been flushed
      // by then.
      before = 0;
      return done?.catch(fail);
    } catch (error) {
      return fail(error);
    }
  }

  #answer(done: void | Promise<void>): void {
    if (done === undefined) this.#replied();
    else this.#wait(done.then(() => this.#replied()));
  }

  #replied(): void {
    if (this.#dependent < 0 && this.client.session.pending) this.#dependent = this.#ends.length;
    this.#ends.push(this.#reply.length);
  }

  #wait(promise: Promise<void>): void {
    this.#isWaiting = true;
    const goOn = (): void => {
      this.#isWaiting = false;
      this.#work();
    };
    promise.then(goOn, goOn);
  }

  #flush(): void {
    const ends = this.#ends;
    const dependent = this.#dependent;
    if (ends.length > 0) {
      const { output } = this.#dependencies;
      const bytes = this.#reply.take() ?? Buffer.alloc(0);
      this.#ends = [];
      this.#dependent = -1;
      this.#unreadBytes += bytes.length;
      const settled = dependent < 0 ? undefined : this.client.session.settled();
      this.#send(settled, (failure) => {
        if (failure === undefined) return output.replies(bytes, ends);
        const kept = ends[dependent - 1] ?? 0;
        const error = encodeErrorReply(failure.error);
        const errors = ends.slice(dependent).map(() => error);
        const others = errors.map((_, at) => kept + (at + 1) * error.length);
        const changed = Buffer.concat([bytes.subarray(0, kept), ...errors]);
        this.#unreadBytes += changed.length - bytes.length;
        return output.replies(changed, [...ends.slice(0, dependent), ...others]);
      });
    }
    this.#sendPushes();
  }

  #sendPushes(): void {
    for (const push of this.#pushes.splice(0)) {
      this.#unreadBytes += push.length;
      this.#send(undefined, () => this.#dependencies.output.push(push));
    }
  }

  /** Calls `send` after all earlier sends, once `settled` has resolved or rejected. */
  #send(settled: Promise<void> | undefined, send: (failure?: { error: unknown }) => void): void {
    const before = this.#sending;
    if (settled === undefined && before === undefined) return send();
    const ready = before === undefined ? must(settled) : before.then(() => settled);
    const end = (failure?: { error: unknown }): void => {
      if (this.#sending === sending) this.#sending = undefined;
      send(failure);
    };
    const sending: Promise<void> = ready.then(
      () => end(),
      (error: unknown) => end({ error }),
    );
    this.#sending = sending;
  }
}

/**
 * A set of consumed topics that reports every change to the client's process. That process lists
 * the topics, and disconnects the client if its user loses permission.
 */
class ObservableTopicSet extends Set<NamespacedConsumedTopic> {
  readonly #onChange: (all: readonly NamespacedConsumedTopic[]) => void;

  constructor(callback: (all: readonly NamespacedConsumedTopic[]) => void) {
    super();
    this.#onChange = callback;
  }

  override add(item: NamespacedConsumedTopic): this {
    super.add(item);
    this.#onChange([...this]);
    return this;
  }

  override delete(item: NamespacedConsumedTopic): boolean {
    const wasThere = super.delete(item);
    this.#onChange([...this]);
    return wasThere;
  }
}
