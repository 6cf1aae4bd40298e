/**
 * Ends subscriptions, polls and waits when the path under which they were opened no longer leads to
 * their namespace. Their handlers use that path, so they would fail on every further event.
 *
 * The process that has resolved the path ends them. Other shards know only the namespace's id.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { getOrCreate } from "../../base/maps.ts";
import { noSuchNamespaceError } from "../../models/namespaces/namespace-error.ts";
import type { EncodedEventSubscriber, EncodedEventSubscription } from "./encoded-events.ts";
import type { EventPollHandle } from "./event-poll.ts";
import type { ResultOptions } from "./results-api.ts";

/** The path that a consumer has named. */
export interface ConsumerScope {
  /** Resolves the path in the newest state, or throws NOT_FOUND. */
  readonly namespaceId: () => number;
  /** It is undefined if the namespace was given by its id, which a move does not change. */
  readonly path?: string | undefined;
}

/**
 * `confirmed` resolves with `error` when the change is durable, or with UNAVAILABLE if it is lost.
 * Remote subscriptions cannot wait for it, because their buffered events would fail meanwhile.
 */
type EndConsumer = (error: CronosError, confirmed: Promise<CronosError>) => void;

/** The consumers that have resolved the same path to the same namespace. */
interface ConsumersAtPath {
  readonly path: string;
  readonly id: number;
  readonly resolve: () => number;
  readonly ends: Set<EndConsumer>;
}

export class NamespaceConsumers {
  readonly #byPath = new Map<string, ConsumersAtPath>();

  /** Ends the consumers whose namespace was moved or removed. `durable` rejects if that is lost. */
  endDisplaced(durable: () => Promise<void>): void {
    for (const [key, consumers] of this.#byPath) {
      const error = displacementOf(consumers);
      if (error === undefined) continue;
      this.#byPath.delete(key);
      const lost = `A change of namespace '${consumers.path}' could not be stored`;
      const confirmed = durable().then(
        () => error,
        (cause: unknown) => new CronosError("UNAVAILABLE", lost, { cause }),
      );
      for (const end of consumers.ends) end(error, confirmed);
    }
  }

  /** Registers a consumer until the returned function or `end` is called. */
  add({ path, namespaceId: resolve }: ConsumerScope, end: EndConsumer): () => void {
    if (path === undefined) return () => {};
    const id = resolve();
    const key = `${id} ${path}`;
    const create = (): ConsumersAtPath => ({ path, id, resolve, ends: new Set() });
    const { ends } = getOrCreate(this.#byPath, key, create);
    ends.add(end);
    return () => {
      ends.delete(end);
      if (this.#byPath.get(key)?.ends.size === 0) this.#byPath.delete(key);
    };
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
    let failure: Promise<CronosError> | undefined;
    const remove = this.add(scope, (_, confirmed) => {
      failure = confirmed;
      poll.cancel();
    });
    const taken = poll.taken.finally(remove).then(async (deliveries) => {
      if (failure !== undefined && deliveries.length === 0) throw await failure;
      return deliveries;
    });
    return { taken, cancel: () => poll.cancel() };
  }

  /** Runs a wait for a result or output, and aborts it if its namespace is moved or removed. */
  async wait<T>(
    scope: ConsumerScope,
    options: ResultOptions,
    run: (options: ResultOptions) => Promise<T>,
  ): Promise<T> {
    const { waitMs = 0, signal } = options;
    if (scope.path === undefined || waitMs === 0 || signal?.aborted === true) return run(options);
    const controller = new AbortController();
    const remove = this.add(scope, (_, confirmed) => {
      void confirmed.then((error) => controller.abort(error));
    });
    const abort = (): void => controller.abort(signal?.reason);
    signal?.addEventListener("abort", abort);
    try {
      return await run({ ...options, signal: controller.signal });
    } finally {
      remove();
      signal?.removeEventListener("abort", abort);
    }
  }
}

function displacementOf({ path, id, resolve }: ConsumersAtPath): CronosError | undefined {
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
