/**
 * Forwards the commands of one client to other shards. Pipelined commands do not wait for each
 * other: each reserves a position in the connection's output, which its reply fills on arrival.
 */
import { shardDownError } from "../../../cluster/shard-link-manager.ts";
import type { CrossShardCoordinator } from "../../../sharding/transactions/coordinator.ts";
import type { ShardingRuntime } from "../../../sharding/sharding-runtime.ts";
import type { ReplyPlaceholder, RespClient, ParsedCommand } from "../command.ts";
import { CommandCompletionQueue } from "./command-completion-queue.ts";
import type { ForwardedBatchKind } from "./proxied-session.ts";
import type { SessionProxy, ForwardedBatchOptions, ReplyWaiter } from "./session-proxy.ts";
import { abortReasonProcessDown } from "../../../sharding/links/local-shard.ts";

/** The limits on the number and size of in-flight commands. Beyond them, the next command waits. */
const COMMANDS_MAX = 1024;
const BYTES_MAX = 4 * 1024 * 1024;

export interface ShardForwarderDependencies {
  readonly shards: ShardingRuntime;
  createSessionProxy(client: RespClient, number: number, shard: number): SessionProxy;
  /** Unregisters the proxied sessions of the coordinator with this number. */
  forget(number: number): void;
}

export class ShardForwarder {
  readonly coordinator: CrossShardCoordinator;
  /** A version number that must be incremented whenever the client's context may have changed. */
  context = 0;
  readonly #client: RespClient;
  readonly #host: ShardForwarderDependencies;
  readonly #remotes: (SessionProxy | undefined)[] = [];
  #sending: ForwardedBatchOptions = { kind: "commands", mapVersion: -1, context: -1 };
  #count = 0;
  #bytes = 0;
  /** The shard of all in-flight commands, or undefined if they went to several shards. */
  #onlyShard: number | undefined;
  /** The latest sequence of consecutive commands that were forwarded to one shard. */
  #run: ForwardedCommandSequence | undefined;
  #idle: { readonly promise: Promise<void>; readonly resolve: () => void } | undefined;
  readonly #order = new CommandCompletionQueue();
  #chunkAnswered: Promise<void> | undefined;
  /** Whether the connection was closed because the outcome of a write is unknown. */
  #hasLostWrite = false;

  constructor(client: RespClient, host: ShardForwarderDependencies) {
    this.#client = client;
    this.#host = host;
    this.coordinator = host.shards.coordinate(client.session);
  }

  get isIdle(): boolean {
    return this.#count === 0;
  }

  get isFull(): boolean {
    return this.#count >= COMMANDS_MAX || this.#bytes >= BYTES_MAX;
  }

  /** Resolves when all forwarded commands have replied. Returns undefined if none is in flight. */
  idle(): Promise<void> | undefined {
    if (this.#count === 0) return undefined;
    if (this.#idle === undefined) {
      let resolve = (): void => {};
      const promise = new Promise<void>((own) => (resolve = own));
      this.#idle = { promise, resolve };
    }
    return this.#idle.promise;
  }

  /**
   * Like idle(), but does not wait if all in-flight commands are on `shard`, which keeps their
   * order.
   */
  idleExceptOn(shard: number): Promise<void> | undefined {
    return this.#onlyShard === shard ? undefined : this.idle();
  }

  /** Whether a command for this shard could take effect before an earlier command. */
  mayOvertake(shard: number): boolean {
    if (this.#count > 0 && this.#onlyShard !== shard) return true;
    return shard !== this.#host.shards.links.own && this.#client.session.pending;
  }

  /** Resolves when the commands up to the end of this tick are answered and durable. */
  chunkAnswered(): Promise<void> {
    return (this.#chunkAnswered ??= Promise.resolve().then(() => {
      this.#chunkAnswered = undefined;
      return new Promise<void>((resolve) => this.#afterEarlier(resolve));
    }));
  }

  /**
   * Defers a pub/sub message until earlier commands complete. It counts as in flight until then.
   */
  deferMessage(bytes: number, send: () => void): boolean {
    if (this.#count === 0) return false;
    const { awaited } = this.#client.session;
    this.#onlyShard = undefined;
    this.#count++;
    this.#bytes += bytes;
    this.#afterEarlier(() => {
      if (!this.#hasLostWrite && awaited?.state !== "lost") send();
      this.#completed(1);
    });
    return true;
  }

  #afterEarlier(run: () => void): void {
    // Start a new command sequence, so that the message waits only for the commands before it.
    this.#run = undefined;
    this.#order.add({ record: this.#client.session.awaited, run });
    this.#order.advance();
  }

  /**
   * Returns the client's proxied session on a shard. A new object means that the old session was
   * lost.
   */
  sessionOn(shard: number): SessionProxy {
    const known = this.#remotes[shard];
    if (this.coordinator.isOpen) this.coordinator.visit(shard);
    if (known !== undefined && !known.isLost) return known;
    if (this.#host.shards.links.linkToken(shard) === undefined) throw shardDownError(shard);
    this.coordinator.reach(shard);
    return (this.#remotes[shard] = this.#host.createSessionProxy(
      this.#client,
      this.coordinator.client,
      shard,
    ));
  }

  /**
   * Sends a command whose reply goes straight to the connection, which must support placeholders.
   */
  forward(shard: number, command: ParsedCommand, isWrite: boolean): void {
    const sessionProxy = this.sessionOn(shard);
    const last = this.#run?.proxy === sessionProxy ? this.#run : undefined;
    const expected = this.#client.connection.expect?.(last?.expected) as ReplyPlaceholder;
    const run = expected === last?.expected ? last : this.#newRun(sessionProxy, expected);
    run.left++;
    // Writes in an open transaction are rolled back if the shard is lost, so their outcome is
    // known.
    run.mayHaveRun ||= isWrite && !this.coordinator.isOpen;
    this.#onlyShard = this.#count === 0 || this.#onlyShard === shard ? shard : undefined;
    this.#count++;
    for (const arg of command.args) this.#bytes += arg.length;
    sessionProxy.send(command, this.#batchOptions("commands"));
  }

  /** Sends a command and resolves with its reply. Rejects if the reply is lost. */
  ask(
    shard: number,
    command: Omit<ParsedCommand, "spec">,
    kind: ForwardedBatchKind,
  ): Promise<Buffer> {
    this.#run = undefined;
    return this.sessionOn(shard).ask(command, this.#batchOptions(kind));
  }

  /** Like ask(), for one of the commands of an EXEC over several shards. */
  askInExec(shard: number, command: ParsedCommand): Promise<Buffer> {
    this.#run = undefined;
    return this.sessionOn(shard).ask(command, this.#batchOptions("commands", true));
  }

  /** Queues a command on a shard for the following EXEC. */
  queue(shard: number, command: Omit<ParsedCommand, "spec">): void {
    this.sessionOn(shard).send(command, this.#batchOptions("queued"));
  }

  /**
   * Closes the proxied sessions after all replies, because the client's writes may still be in
   * flight.
   */
  close(): void {
    const close = (): void => {
      this.coordinator.close();
      this.#host.forget(this.coordinator.client);
      for (const remote of this.#remotes) remote?.end();
    };
    const idle = this.idle();
    if (idle === undefined) close();
    else void idle.then(close);
  }

  #batchOptions(kind: ForwardedBatchKind, isInExec = false): ForwardedBatchOptions {
    const { version: mapVersion } = this.coordinator.map;
    const { context } = this;
    const transaction = this.coordinator.transactionId;
    const last = this.#sending;
    const isSame = last.kind === kind && last.mapVersion === mapVersion && last.context === context;
    if (isSame && last.transaction === transaction && last.isInExec === isInExec) return last;
    return (this.#sending = { kind, mapVersion, context, transaction, isInExec });
  }

  #newRun(sessionProxy: SessionProxy, expected: ReplyPlaceholder): ForwardedCommandSequence {
    const { routes } = this.#host.shards;
    const run = new ForwardedCommandSequence(sessionProxy, expected, this.#answered);
    routes.enter();
    sessionProxy.expect(run);
    this.#order.add(run);
    return (this.#run = run);
  }

  readonly #answered = (run: ForwardedCommandSequence, count: number, isLost: boolean): void => {
    // No error reply can express an unknown outcome, so disconnect, as a crashed server would.
    if (isLost && run.mayHaveRun) {
      this.#hasLostWrite = true;
      this.#client.connection.destroy();
    }
    if (run.left === 0) this.#host.shards.routes.leave();
    this.#order.advance();
    this.#completed(count);
  };

  #completed(count: number): void {
    this.#count -= count;
    if (this.#count > 0) return;
    this.#bytes = 0;
    this.#idle?.resolve();
    this.#idle = undefined;
  }
}

/** A sequence of consecutive commands that were forwarded to the same shard. */
class ForwardedCommandSequence implements ReplyWaiter {
  left = 0;
  mayHaveRun = false;
  readonly proxy: SessionProxy;
  readonly expected: ReplyPlaceholder;
  readonly #onReplies: (run: ForwardedCommandSequence, count: number, isLost: boolean) => void;

  constructor(
    sessionProxy: SessionProxy,
    expected: ReplyPlaceholder,
    callback: (run: ForwardedCommandSequence, count: number, isLost: boolean) => void,
  ) {
    this.proxy = sessionProxy;
    this.expected = expected;
    this.#onReplies = callback;
  }

  get isHeld(): boolean {
    return this.expected.isHeld;
  }

  take(bytes: Buffer, count: number): void {
    this.expected.fill(bytes, count);
    this.#onReplies(this, count, false);
  }

  lost(): void {
    const count = this.left;
    this.left = 0;
    this.#onReplies(this, count, true);
    this.expected.fill(Buffer.concat(Array.from({ length: count }, () => lostReply)), count);
  }
}

/**
 * The error for a command that was lost with its shard's process, and certainly changed nothing.
 */
export const shardProcessDownMessage = `TRYAGAIN Nothing was done, send it again: ${abortReasonProcessDown}`;
const lostReply = Buffer.from(`-${shardProcessDownMessage}\r\n`);
