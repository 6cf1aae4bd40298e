/**
 * Ends a subscription whose path now names another namespace. Its handlers use that path, so they
 * would write the work of one tenant into another. Workers then subscribe again, to the new namespace.
 *
 * A subscription whose path names nothing continues, because released programs rely on that.
 */
import { tryOrUndefined } from "../../base/or-undefined.ts";
import type { EncodedEventSubscriber, EncodedEventSubscription } from "./encoded-events.ts";
import type { WaitScope } from "../common/namespace-waits.ts";

const replacedText = "now names another namespace";

/** Returns the reason for ending the subscription, once its path leads to another namespace. */
export type ReplacementCheck = () => string | undefined;

export function replacementCheckOf({ path, namespaceId }: WaitScope): ReplacementCheck | undefined {
  if (path === undefined) return undefined;
  const id = namespaceId();
  return () =>
    (tryOrUndefined(namespaceId) ?? id) === id ? undefined : `'${path}' ${replacedText}`;
}

export function isNamespaceReplacement(message: string): boolean {
  return message.includes(replacedText);
}

/** Opens a subscription that is released instead of getting a delivery under an outdated path. */
export async function subscribeUntilReplaced(
  scope: WaitScope,
  subscriber: EncodedEventSubscriber,
  open: (subscriber: EncodedEventSubscriber) => Promise<EncodedEventSubscription>,
): Promise<EncodedEventSubscription> {
  const check = replacementCheckOf(scope);
  if (check === undefined) return open(subscriber);
  let hasEnded = false;
  const ended: EncodedEventSubscriber["ended"] = (reason, how) => {
    if (!hasEnded) subscriber.ended(reason, how);
    hasEnded = true;
  };
  /** The deliveries that were not passed on. They return to the queue with their attempts. */
  const withheld: string[] = [];
  const end = async (reason: string): Promise<void> => {
    // A delivery can arrive before open() has returned.
    await Promise.resolve();
    const subscription = await opening;
    ended(reason);
    await subscription.release(withheld);
  };
  const { origin, moved } = subscriber;
  const opening = open({
    origin,
    deliver: (delivery) => {
      const reason = withheld.length > 0 ? "" : check();
      if (reason === undefined) return subscriber.deliver(delivery);
      if (withheld.push(delivery.deliveryId) === 1) end(reason).catch(() => {});
      return false;
    },
    ended,
    revoked: (delivery, reason) => {
      if (!hasEnded) subscriber.revoked?.(delivery, reason);
    },
    dropped: (delivery) => subscriber.dropped?.(delivery),
    // Only a subscriber that has this method lets its topic move to another shard.
    ...(moved && { moved: moved.bind(subscriber) }),
  });
  return opening;
}
