/**
 * Implements the client's end of a proxied session (proxied-session.ts). It sends consecutive
 * commands to one shard as a batch, and passes each reply to its waiter.
 */
import { must } from "../../../base/assert.ts";
import { Fifo } from "../../../base/fifo.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { lostResponseError } from "../../../cluster/shard-link.ts";
import type { UnblockReason } from "../../clients.ts";
import type {
  OutgoingPubSubMessage,
  NamespacedConsumedTopic,
  RespClient,
  ParsedCommand,
} from "../command.ts";
import { sendPubSubMessageNow } from "../messages.ts";
import { ReplyWriter } from "../reply-writer.ts";
import type { SharedReplyBuffer } from "../reply-writer.ts";
import { becomeWorker } from "../scripts/worker-scripts.ts";
import type {
  ForwardedCommandBatch,
  ForwardedBatchKind,
  ProxiedSessionOutput,
} from "./proxied-session.ts";
import { captureForwardedClientState } from "./run-locally.ts";

/** Replies are acknowledged to the shard in portions of at least this size. */
const READ_BYTES_MIN = 128 * 1024;
/** Replies are not acknowledged while the client's socket buffers more than this many bytes. */
const SOCKET_BYTES_MAX = 1024 * 1024;
const POLL_MS = 5;

/** The receiver of the replies to a sequence of consecutive commands. */
export interface ReplyWaiter {
  /** The number of replies that have not arrived yet. */
  left: number;
  /** Whether the received replies are waiting behind earlier replies in the connection's output. */
  readonly isHeld: boolean;
  take(bytes: Buffer, count: number): void;
  /** Reports that the remaining replies will never arrive. */
  lost(): void;
}

/** The messages that the client's process sends to a proxied session. */
export interface ProxiedSessionInput {
  take(batch: ForwardedCommandBatch): void;
  read(bytes: number): void;
  cancel(why: UnblockReason): void;
  sent(): void;
}

export interface ForwardedBatchOptions {
  readonly kind: ForwardedBatchKind;
  readonly mapVersion: number;
  /** A version number that changes whenever the client's context may have changed. */
  readonly context: number;
  /** The id of the client's transaction, if it has one. */
  readonly transaction?: string | undefined;
  readonly isInExec?: boolean;
}

/** Encodes a long command ahead of SessionProxy.send(), which cannot pause. */
export function* encodeCommandInSteps({ name, args }: ParsedCommand): Steps<Buffer> {
  const writer = new ReplyWriter();
  writer.array(args.length + 1);
  writer.bulk(name);
  yield* forEachInSteps(args, (arg) => {
    writer.bulk(arg);
    return arg.length;
  });
  return must(writer.take());
}

export class SessionProxy implements ProxiedSessionOutput {
  /**
   * Whether the shard pushes to the client, which must then be disconnected if the link is lost.
   */
  isSubscribed = false;
  isLost = false;
  readonly #client: RespClient;
  readonly #input: ProxiedSessionInput;
  readonly #commands: ReplyWriter;
  readonly #waiters = new Fifo<ReplyWaiter>();
  /** The metadata of the batch that is being collected. */
  #batch:
    | { readonly sending: ForwardedBatchOptions; readonly context: ForwardedCommandBatch[3] }
    | undefined;
  #context = -1;
  #lastServed: ReplyWaiter | undefined;
  #unreadBytes = 0;
  #isPolling = false;

  constructor(client: RespClient, input: ProxiedSessionInput, slab: SharedReplyBuffer) {
    this.#client = client;
    this.#input = input;
    this.#commands = new ReplyWriter(slab);
  }

  /** Adds a command to the batch. Its reply goes to the most recently added waiter. */
  send({ name, args, encoded }: Omit<ParsedCommand, "spec">, sending: ForwardedBatchOptions): void {
    const batch = this.#batch;
    if (batch?.sending !== sending) {
      this.#flush();
      const context = sending.context === this.#context ? undefined : this.#describe();
      this.#batch = { sending, context };
      this.#context = sending.context;
      if (batch === undefined) void soon.then(this.#flush);
    }
    const commands = this.#commands;
    if (encoded !== undefined) return commands.raw(encoded);
    commands.array(args.length + 1);
    commands.bulk(name);
    for (const arg of args) commands.bulk(arg);
  }

  expect(waiter: ReplyWaiter): void {
    this.#waiters.push(waiter);
  }

  /** Sends a command and resolves with its reply. Rejects if the reply is lost. */
  ask(command: Omit<ParsedCommand, "spec">, sending: ForwardedBatchOptions): Promise<Buffer> {
    this.send(command, sending);
    return new Promise((take, reject) => {
      this.expect({ left: 1, isHeld: false, take, lost: () => reject(lostResponseError()) });
    });
  }

  cancel(why: UnblockReason): void {
    this.#flush();
    this.#input.cancel(why);
  }

  /** Notifies the shard that the reply of a blocking command was sent to the client. */
  sent(): void {
    if (!this.isLost) this.#input.sent();
  }

  replies(bytes: Buffer, ends: readonly number[]): void {
    for (let at = 0; at < ends.length;) {
      const waiter = this.#waiters.peek();
      if (waiter === undefined) break;
      const count = Math.min(waiter.left, ends.length - at);
      const isAll = count === ends.length;
      const own = isAll ? bytes : bytes.subarray(at === 0 ? 0 : ends[at - 1], ends[at + count - 1]);
      at += count;
      waiter.left -= count;
      if (waiter.left === 0) this.#waiters.shift();
      this.#lastServed = waiter;
      waiter.take(own, count);
    }
    this.#arrived(bytes.length);
  }

  push(bytes: Buffer): void {
    this.#client.connection.push(bytes);
    this.#arrived(bytes.length);
  }

  publish(message: OutgoingPubSubMessage): void {
    sendPubSubMessageNow(this.#client, message);
  }

  consumes(all: readonly NamespacedConsumedTopic[]): void {
    const { consumes } = this.#client;
    consumes.clear();
    for (const each of all) consumes.add(each);
  }

  becameWorker(namespace: string): void {
    becomeWorker(this.#client, namespace);
  }

  abort(): void {
    this.#client.connection.destroy();
    this.end();
  }

  /** Handles the loss of the link, which also ends the proxied session. */
  lost(): void {
    if (this.isSubscribed) this.#client.connection.destroy();
    this.end();
  }

  /** Stops sending, and fails all waiters. */
  end(): void {
    this.isLost = true;
    while (this.#waiters.size > 0) this.#waiters.shift()?.lost();
  }

  readonly #flush = (): void => {
    const batch = this.#batch;
    const commands = this.#commands.take();
    this.#batch = undefined;
    if (batch === undefined || commands === undefined || this.isLost) return;
    const { kind, mapVersion, transaction, isInExec = false } = batch.sending;
    this.#input.take([kind, mapVersion, commands, batch.context, transaction, isInExec]);
  };

  #describe(): ForwardedCommandBatch[3] {
    const { id, remoteAddress, localAddress, tracking } = this.#client;
    const isTracking = tracking !== undefined;
    const identity = { id, remoteAddress, localAddress, relaysMessages: true, tracksWorkers: true };
    return { ...captureForwardedClientState(this.#client), ...identity, isTracking };
  }

  #arrived(bytes: number): void {
    this.#unreadBytes += bytes;
    if (this.#unreadBytes >= READ_BYTES_MIN && !this.#isPolling) this.#acknowledgeReplies();
  }

  /**
   * Acknowledges the received replies, or polls until they can be sent. Only earlier replies can
   * hold them back, so the session whose reply is due next never waits for another session.
   */
  #acknowledgeReplies(): void {
    const { connection, server } = this.#client;
    const socketBytes = connection.socketBytes ?? 0;
    this.#isPolling = this.#lastServed?.isHeld === true || socketBytes > SOCKET_BYTES_MAX;
    if (this.isLost) return;
    if (this.#isPolling) server.clock.after(POLL_MS, () => this.#acknowledgeReplies());
    else {
      this.#input.read(this.#unreadBytes);
      this.#unreadBytes = 0;
    }
  }
}

const soon = Promise.resolve();
