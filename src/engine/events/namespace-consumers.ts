/**
 * Ends subscriptions and waiting polls when the path under which they were opened no longer leads to
 * their namespace. Their handlers use that path, so they would fail on every further event.
 *
 * The process that has resolved the path ends them. Other shards know only the namespace's id.
 */
import { isCronosError } from "../../base/errors.ts";
import type { CronosError } from "../../base/errors.ts";
import { noSuchNamespaceError } from "../../models/namespaces/namespace-error.ts";
import type { EncodedEventSubscriber, EncodedEventSubscription } from "./encoded-events.ts";
import type { EventPollHandle } from "./event-poll.ts";

/** The path that a consumer has named. */
export interface ConsumerScope {
  /** Resolves the path in the newest state, or throws NOT_FOUND. */
  readonly namespaceId: () => number;
  /** It is undefined if the namespace was given by its id, which a move does not change. */
  readonly path?: string | undefined;
}

interface Consumer {
  readonly path: string;
  readonly id: number;
  readonly resolve: () => number;
  readonly end: (error: CronosError) => void;
}

export class NamespaceConsumers {
  readonly #consumers = new Set<Consumer>();

  /** Ends the consumers whose namespace was moved or removed. */
  endDisplaced(): void {
    for (const consumer of this.#consumers) {
      const error = displacementOf(consumer);
      if (error === undefined) continue;
      this.#consumers.delete(consumer);
      consumer.end(error);
    }
  }

  /** Registers a consumer until the returned function or `end` is called. */
  add({ path, namespaceId: resolve }: ConsumerScope, end: Consumer["end"]): () => void {
    if (path === undefined) return () => {};
    const consumer = { path, id: resolve(), resolve, end };
    this.#consumers.add(consumer);
    return () => void this.#consumers.delete(consumer);
  }

  /** Opens a subscription that is released when its namespace is moved or removed. */
  async subscribe(
    scope: ConsumerScope,
    subscriber: EncodedEventSubscriber,
    open: (subscriber: EncodedEventSubscriber) => Promise<EncodedEventSubscription>,
  ): Promise<EncodedEventSubscription> {
    if (scope.path === undefined) return open(subscriber);
    let opened: EncodedEventSubscription | undefined;
    let failure: CronosError | undefined;
    const remove = this.add(scope, (error) => {
      failure = error;
      if (opened === undefined) return;
      opened.release().catch(() => {});
      subscriber.ended(error.message, { isPassing: false, error });
    });
    try {
      opened = await open(subscriberWithEnd(subscriber, remove));
    } catch (error) {
      remove();
      throw error;
    }
    if (failure === undefined) return subscriptionWithEnd(opened, remove);
    await opened.release();
    throw failure;
  }

  /** Makes a poll reject if its namespace is moved or removed before it has taken events. */
  poll(scope: ConsumerScope, poll: EventPollHandle): EventPollHandle {
    if (scope.path === undefined) return poll;
    let failure: CronosError | undefined;
    const remove = this.add(scope, (error) => {
      failure = error;
      poll.cancel();
    });
    const taken = poll.taken.finally(remove).then((deliveries) => {
      if (failure !== undefined && deliveries.length === 0) throw failure;
      return deliveries;
    });
    return { taken, cancel: () => poll.cancel() };
  }
}

function displacementOf({ path, id, resolve }: Consumer): CronosError | undefined {
  try {
    return resolve() === id ? undefined : noSuchNamespaceError(path);
  } catch (error) {
    // Any other error, such as that of a closing database, says nothing about the namespace.
    return isCronosError(error, "NOT_FOUND") ? error : undefined;
  }
}

function subscriberWithEnd(
  subscriber: EncodedEventSubscriber,
  onEnd: () => void,
): EncodedEventSubscriber {
  const { moved } = subscriber;
  return {
    origin: subscriber.origin,
    deliver: (delivery) => subscriber.deliver(delivery),
    revoked: (delivery, reason) => subscriber.revoked?.(delivery, reason),
    dropped: (delivery) => subscriber.dropped?.(delivery),
    ended: (reason, how) => {
      onEnd();
      subscriber.ended(reason, how);
    },
    // Only a subscriber that has this method lets its topic move to another shard.
    ...(moved && { moved: moved.bind(subscriber) }),
  };
}

function subscriptionWithEnd(
  subscription: EncodedEventSubscription,
  onEnd: () => void,
): EncodedEventSubscription {
  const ending = (left: Promise<void>): Promise<void> => {
    onEnd();
    return left;
  };
  const { subscriptionId, warning, heldIds: held } = subscription;
  return {
    subscriptionId,
    ...(warning !== undefined && { warning }),
    ...(held !== undefined && { heldIds: held }),
    ack: (deliveryId) => subscription.ack(deliveryId),
    nack: (deliveryId, error) => subscription.nack(deliveryId, error),
    resume: () => subscription.resume(),
    allow: (credits) => subscription.allow(credits),
    occupied: (handlers) => subscription.occupied(handlers),
    giveBack: (deliveryIds) => subscription.giveBack?.(deliveryIds),
    resumeId: (deliveryId) => subscription.resumeId(deliveryId),
    close: (error, heldIds) => ending(subscription.close(error, heldIds)),
    brokeOn: (deliveryId, error) => ending(subscription.brokeOn(deliveryId, error)),
    release: () => ending(subscription.release()),
  };
}
