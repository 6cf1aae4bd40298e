/**
 * PUBLISH and SPUBLISH: messages to subscribers. Those of a transaction are sent when it is
 * durable, and not at all if it fails. Messages of one connection keep their order.
 */
import type { RespClient } from "./command.ts";
import { TransactionError } from "./reply-error.ts";

/** Most bytes of messages that a transaction holds. */
const HELD_BYTES_MAX = 64 * 1024 * 1024;
const MESSAGE_OVERHEAD_BYTES = 160;

export interface Message {
  readonly kind: "channel" | "shard";
  /** A binary string. */
  readonly channel: string;
  readonly payload: Buffer;
}

/** Clients of which messages may wait for their transaction to become durable. */
const waiting = new WeakSet<RespClient>();
/** Bytes of messages by the transaction, begun with BEGIN, that holds them. */
const held = new WeakMap<object, number>();

/** Sends the message, now or with the open transaction; returns how many are listening now. */
export function publish(client: RespClient, message: Message): number | Promise<number> {
  const { session } = client;
  if (session.isAtomic || session.transaction !== undefined) return publishInside(client, message);
  if (!waiting.has(client)) return send(client, message);
  const settled = session.settled();
  const sendNow = (): number => {
    waiting.delete(client);
    return send(client, message);
  };
  return settled === undefined ? sendNow() : settled.then(sendNow, sendNow);
}

function publishInside(client: RespClient, message: Message): number {
  const { session, server } = client;
  const { transaction } = session;
  if (transaction !== undefined) hold(transaction, message);
  session.writeAtCommit((tx) => {
    tx.onDurable(() => void send(client, message));
    waiting.add(client);
  });
  return server.engine.pubsub.listeners(message.kind, message.channel);
}

function hold(transaction: object, { channel, payload }: Message): void {
  const before = held.get(transaction) ?? 0;
  const bytes = before + channel.length + payload.length + MESSAGE_OVERHEAD_BYTES;
  if (bytes > HELD_BYTES_MAX) {
    throw new TransactionError(`ERR Transaction must publish at most ${HELD_BYTES_MAX} bytes`);
  }
  held.set(transaction, bytes);
}

function send({ server }: RespClient, { kind, channel, payload }: Message): number {
  const { pubsub } = server.engine;
  if (kind === "shard") return pubsub.publishShard(channel, payload);
  return pubsub.publish(channel, payload);
}
