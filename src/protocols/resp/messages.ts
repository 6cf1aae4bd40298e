/**
 * Sends the messages of PUBLISH and SPUBLISH. Other clients read only durable data, so a message is
 * delayed until the earlier writes of its connection are durable. It is dropped if those writes are
 * lost or its transaction fails. The connection continues meanwhile, so that the writes of a
 * pipeline share one sync. The messages of one connection keep their order.
 */
import type { PubSub } from "../../engine/keys/pubsub.ts";
import type { OutgoingPubSubMessage, RespClient } from "./command.ts";
import { TransactionAbortError } from "./reply-error.ts";

/** The maximum total size of the messages that one transaction publishes. */
const HELD_BYTES_MAX = 64 * 1024 * 1024;
/** Publishers block when more than this many bytes of messages are waiting for one log record. */
const DEFERRED_BYTES_MAX = 8 * 1024 * 1024;
const MESSAGE_OVERHEAD_BYTES = 160;

/** The size of the messages that are waiting for each interactive transaction or log record. */
const held = new WeakMap<object, number>();

/** Sends the message now or later, and returns the current number of subscribers. */
export function publishOrDeferMessage(
  client: RespClient,
  message: OutgoingPubSubMessage,
): number | Promise<number> {
  const { session, router, server } = client;
  const { transaction, awaited } = session;
  const send = (): void => sendPubSubMessageNow(client, message);
  if (session.isAtomic || transaction !== undefined) {
    if (transaction !== undefined && hold(transaction, message) > HELD_BYTES_MAX) {
      throw new TransactionAbortError(
        `ERR Transaction must publish at most ${HELD_BYTES_MAX} bytes`,
      );
    }
    session.writeAtCommit((tx) => tx.onDurable(send));
  } else if (router?.deferMessage?.(sizeOf(message), send) !== true) {
    if (awaited === undefined) return deliverToSubscribers(server.engine.pubsub, message);
    if (hold(awaited, message) > DEFERRED_BYTES_MAX) {
      return awaited.settled.then(() => deliverToSubscribers(server.engine.pubsub, message));
    }
    if (awaited.state === "pending") awaited.addHooks([send]);
  }
  return server.engine.pubsub.receiverCount(message.kind, message.channel);
}

/**
 * Waits until the client's delayed messages, and the notifications of its writes, are sent. A command
 * that changes its subscriptions would otherwise overtake them. The router waits for other shards.
 */
export function waitForOwnMessages({
  session: { awaited },
}: RespClient): Promise<void> | undefined {
  // The replies of lost writes report the error.
  return awaited?.state === "pending" ? awaited.settled.catch(() => {}) : undefined;
}

/** Works like waitForOwnMessages() for a command that ends all subscriptions. */
export function waitIfSubscribed(client: RespClient): Promise<void> | undefined {
  return client.subscriptions.isEmpty ? undefined : waitForOwnMessages(client);
}

export function sendPubSubMessageNow(
  { connection, server }: RespClient,
  message: OutgoingPubSubMessage,
): void {
  if (connection.relayMessage?.(message) !== true)
    deliverToSubscribers(server.engine.pubsub, message);
}

export function deliverToSubscribers(
  pubsub: PubSub,
  { kind, channel, payload }: OutgoingPubSubMessage,
): number {
  if (kind === "shard") return pubsub.publishShard(channel, payload);
  return pubsub.publish(channel, payload);
}

/** Adds a message's size to the total for a transaction or record, and returns the new total. */
function hold(holder: object, message: OutgoingPubSubMessage): number {
  const bytes = (held.get(holder) ?? 0) + sizeOf(message);
  held.set(holder, bytes);
  return bytes;
}

function sizeOf({ channel, payload }: OutgoingPubSubMessage): number {
  return channel.length + payload.length + MESSAGE_OVERHEAD_BYTES;
}
