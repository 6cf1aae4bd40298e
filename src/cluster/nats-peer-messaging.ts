/**
 * Messaging between nodes over the NATS connection that they already use for the log. It needs no
 * extra port, and shares that connection's credentials and TLS. The subjects are:
 *
 *   cronosdb.nodes.<shard>                  heartbeats, to all nodes
 *   cronosdb.nodes.<shard>.<node>           requests to one node
 *   cronosdb.nodes.<shard>.<node>.streams   frames of streams (inter-node-multiplexer.ts)
 *
 * A named cluster uses `cronosdb-<name>` as the first token.
 */
import { headers } from "@nats-io/transport-node";
import type { Msg, NatsConnection, Subscription } from "@nats-io/transport-node";
import { isError } from "../base/any-realm.ts";
import { asBuffer } from "../base/as-buffer.ts";
import { CronosError } from "../base/errors.ts";
import { clusterPrefixOf } from "../log/jetstream/cluster-name.ts";
import type { ClusterNameOptions } from "../log/jetstream/cluster-name.ts";
import { RealClock } from "../ports/real-clock.ts";
import { defaultClusterTimeouts } from "./deadlines.ts";
import { ResponseChunker } from "./response-chunker.ts";
import type { ResponseChunk } from "./response-chunker.ts";
import type { PeerMessaging } from "./peers.ts";

/**
 * The factor by which the request timeout is extended, because a node that is asked to transfer
 * leadership must query further nodes before it answers.
 */
const ANSWER_TIMEOUTS = 5;
/**
 * The header with the id of the next chunk of a long response. It is also used to request that
 * chunk.
 */
const nextHeader = "Cronosdb-Next";
/** The header with the name of a node whose heartbeat is repeated while its thread is blocked. */
const blockedHeader = "Cronosdb-Blocked";

export interface NatsPeerMessagingOptions extends ClusterNameOptions {
  /** The shard's name. Shard and node names consist of letters, digits, "-" and "_". */
  readonly shard: string;
  readonly node: string;
  readonly timeoutMs?: number | undefined;
}

/**
 * Returns the subject for a shard's heartbeats, which is also the prefix of its nodes' other
 * subjects.
 */
export function heartbeatSubjectOf(options: NatsPeerMessagingOptions): string {
  return `${clusterPrefixOf(options)}.nodes.${options.shard}`;
}

export interface SentHeartbeat {
  readonly subject: string;
  readonly node: string;
  readonly data: Uint8Array;
}

/** Publishes a heartbeat again, for a node whose main thread is blocked. */
export function repeatHeartbeat(connection: NatsConnection, heartbeat: SentHeartbeat): void {
  const named = headers();
  named.set(blockedHeader, heartbeat.node);
  connection.publish(heartbeat.subject, heartbeat.data, { headers: named });
}

export class NatsPeerMessaging implements PeerMessaging {
  lastHeartbeat: SentHeartbeat | undefined;
  readonly #connection: NatsConnection;
  readonly #subject: string;
  readonly #node: string;
  readonly #answerMsMax: number;
  readonly #longAnswers = new ResponseChunker(new RealClock());
  readonly #subscriptions: Subscription[] = [];
  readonly #blockedListeners: ((node: string) => void)[] = [];

  /** The caller keeps ownership of the connection and must close it. */
  constructor(connection: NatsConnection, options: NatsPeerMessagingOptions) {
    this.#connection = connection;
    this.#subject = heartbeatSubjectOf(options);
    this.#node = options.node;
    this.#answerMsMax = ANSWER_TIMEOUTS * (options.timeoutMs ?? defaultClusterTimeouts.timeoutMs);
  }

  broadcast(heartbeat: Uint8Array): void {
    // Keep the heartbeat for the lease renewal thread to repeat. Copy its bytes, because passing a
    // view to that thread would clone the whole underlying buffer.
    this.lastHeartbeat = {
      subject: this.#subject,
      node: this.#node,
      data: new Uint8Array(heartbeat),
    };
    // Losing a heartbeat while disconnected is harmless, because the next one follows within a
    // second.
    if (!this.#connection.isClosed()) this.#connection.publish(this.#subject, heartbeat);
  }

  onBroadcast(listener: (heartbeat: Buffer) => void): void {
    this.#subscribe(this.#subject, (data, message) => {
      const blocked = message.headers?.get(blockedHeader);
      if (blocked) for (const each of this.#blockedListeners) each(blocked);
      listener(data);
    });
  }

  /** Shares the subscription of onBroadcast(), because a second one would double the heartbeats. */
  onBlocked(listener: (node: string) => void): void {
    this.#blockedListeners.push(listener);
  }

  async request(node: string, question: Uint8Array): Promise<Buffer> {
    try {
      const subject = `${this.#subject}.${node}`;
      const timeout = this.#answerMsMax;
      let piece = await this.#connection.request(subject, question, { timeout });
      const pieces = [piece.data];
      for (let next = nextOf(piece); next !== undefined; next = nextOf(piece)) {
        piece = await this.#connection.request(subject, "", { timeout, ...nextChunkHeaders(next) });
        pieces.push(piece.data);
      }
      return pieces.length === 1 ? asBuffer(piece.data) : Buffer.concat(pieces);
    } catch (error) {
      const text = isError(error) ? error.message : String(error);
      throw new CronosError("UNAVAILABLE", `Node ${node} does not answer: ${text}`, {
        cause: error,
        details: { node },
      });
    }
  }

  onRequest(answer: (question: Buffer) => Promise<Uint8Array>): void {
    this.#subscribe(`${this.#subject}.${this.#node}`, (data, message) => {
      const respond = (piece: ResponseChunk | undefined): void => {
        if (piece !== undefined) message.respond(piece.data, nextChunkHeaders(piece.next));
      };
      const next = nextOf(message);
      if (next !== undefined) respond(this.#longAnswers.next(next));
      else
        answer(data).then(
          (whole) => respond(this.#longAnswers.first(whole)),
          () => undefined,
        );
    });
  }

  send(node: string, message: Uint8Array): void {
    if (this.#connection.isClosed()) return;
    this.#connection.publish(`${this.#subject}.${node}.streams`, message);
  }

  onMessage(listener: (message: Buffer) => void): void {
    this.#subscribe(`${this.#subject}.${this.#node}.streams`, (data) => listener(data));
  }

  close(): void {
    for (const subscription of this.#subscriptions.splice(0)) subscription.unsubscribe();
    this.#longAnswers.close();
  }

  #subscribe(subject: string, take: (data: Buffer, message: Msg) => void): void {
    const subscription = this.#connection.subscribe(subject, {
      callback: (error, message) => {
        if (error === null) take(asBuffer(message.data), message);
      },
    });
    this.#subscriptions.push(subscription);
  }
}

function nextOf(message: Msg): string | undefined {
  return message.headers?.get(nextHeader) || undefined;
}

function nextChunkHeaders(next: string | undefined) {
  if (next === undefined) return {};
  const named = headers();
  named.set(nextHeader, next);
  return { headers: named };
}
