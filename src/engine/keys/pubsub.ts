/**
 * In-memory publish/subscribe. Messages go to the current subscribers and are not stored.
 *
 * There are three independent kinds of subscription: to a channel, to a channel pattern, and to a
 * shard channel. Names are binary strings. Channels do not belong to a namespace.
 */
import { GlobIndex } from "../../base/glob-index.ts";
import { globMatches } from "../../base/glob.ts";
import type { Key } from "../../base/key.ts";
import { getOrCreate } from "../../base/maps.ts";
import type { MessageBacklog } from "./message-backlog.ts";

export type SubscriptionKind = "channel" | "pattern" | "shard";

/** A message to deliver. All subscribers of one channel or pattern get the same object. */
export interface PubSubMessage {
  readonly kind: SubscriptionKind;
  /** The pattern that matched, if `kind` is "pattern". */
  readonly pattern: string | undefined;
  readonly channel: string;
  /** The message body. The buffer is not reused, so subscribers may keep it. */
  readonly payload: Uint8Array;
  /** The key of a keyspace notification: only users who may read it get the message. */
  readonly about?: KeyspaceNotificationKey | undefined;
}

/**
 * The key that a notification refers to. Both fields are binary strings, for matching ACL rules.
 */
export interface KeyspaceNotificationKey {
  readonly key: Key;
  /** The full name of the key's namespace. */
  readonly namespace: string;
}

/**
 * A subscriber. receive() runs synchronously during publish, so it must be fast and must not throw.
 */
export interface PubSubSubscriber {
  /** True if this is a proxy for a subscriber in another shard's process. */
  readonly isRemote?: boolean;
  receive(message: PubSubMessage): void;
}

type Subscribers = Map<string, Set<PubSubSubscriber>>;

export class PubSub {
  /** Called when a local subscription begins (1) or ends (-1). */
  onChange: ((kind: SubscriptionKind, name: string, change: 1 | -1) => void) | undefined;
  /** The keyspace notifications that later messages must not overtake. */
  backlog: MessageBacklog | undefined;
  readonly #subscribers: Readonly<Record<SubscriptionKind, Subscribers>> = {
    channel: new Map(),
    pattern: new Map(),
    shard: new Map(),
  };
  readonly #patterns = new GlobIndex();

  subscribe(kind: SubscriptionKind, name: string, subscriber: PubSubSubscriber): void {
    const subscribers = this.#subscribers[kind];
    getOrCreate(subscribers, name, () => new Set()).add(subscriber);
    if (kind === "pattern") this.#patterns.add(name);
    if (subscriber.isRemote !== true) this.onChange?.(kind, name, 1);
  }

  unsubscribe(kind: SubscriptionKind, name: string, subscriber: PubSubSubscriber): void {
    const known = this.#subscribers[kind].get(name);
    if (known?.delete(subscriber) !== true) return;
    if (known.size === 0) {
      this.#subscribers[kind].delete(name);
      if (kind === "pattern") this.#patterns.delete(name);
    }
    if (subscriber.isRemote !== true) this.onChange?.(kind, name, -1);
  }

  /** Returns this process's subscribers to exactly this name. */
  localSubscribers(kind: SubscriptionKind, name: string): PubSubSubscriber[] {
    return [...(this.#subscribers[kind].get(name) ?? [])].filter((each) => each.isRemote !== true);
  }

  /**
   * Sends a message to the channel's subscribers, then to matching patterns. Returns the receiver
   * count.
   */
  publish(channel: string, payload: Uint8Array, about?: KeyspaceNotificationKey): number {
    if (about !== undefined || this.backlog?.isEmpty !== false)
      return this.#send(channel, payload, about);
    this.backlog.add(() => this.#send(channel, payload), channel.length + payload.length);
    return this.receiverCount("channel", channel);
  }

  #send(channel: string, payload: Uint8Array, about?: KeyspaceNotificationKey): number {
    const { channel: channels, pattern: patterns } = this.#subscribers;
    let receivers = send(channels.get(channel), {
      kind: "channel",
      pattern: undefined,
      channel,
      payload,
      about,
    });
    for (const pattern of this.#patterns.matching(channel)) {
      const subscribers = patterns.get(pattern);
      receivers += send(subscribers, { kind: "pattern", pattern, channel, payload, about });
    }
    return receivers;
  }

  /** Sends a message to the subscribers of a shard channel. Returns the receiver count. */
  publishShard(channel: string, payload: Uint8Array): number {
    if (this.backlog?.isEmpty !== false) return this.#sendToShardChannel(channel, payload);
    this.backlog.add(
      () => this.#sendToShardChannel(channel, payload),
      channel.length + payload.length,
    );
    return this.receiverCount("shard", channel);
  }

  #sendToShardChannel(channel: string, payload: Uint8Array): number {
    const subscribers = this.#subscribers.shard.get(channel);
    return send(subscribers, { kind: "shard", pattern: undefined, channel, payload });
  }

  /** Returns the number of subscribers that a message to the channel would reach. */
  receiverCount(kind: "channel" | "shard", channel: string): number {
    let count = this.subscriberCount(kind, channel);
    if (kind === "shard") return count;
    for (const pattern of this.#patterns.matching(channel))
      count += this.subscriberCount("pattern", pattern);
    return count;
  }

  /** Returns the names that have subscribers, optionally filtered by `pattern`. */
  names(kind: SubscriptionKind, pattern?: string): string[] {
    const names = [...this.#subscribers[kind].keys()];
    return pattern === undefined ? names : names.filter((name) => globMatches(pattern, name));
  }

  /** Returns the number of subscribers to exactly this name. */
  subscriberCount(kind: SubscriptionKind, name: string): number {
    return this.#subscribers[kind].get(name)?.size ?? 0;
  }

  /** Returns the number of distinct names of this kind that have subscribers. */
  nameCount(kind: SubscriptionKind): number {
    return this.#subscribers[kind].size;
  }
}

function send(
  subscribers: ReadonlySet<PubSubSubscriber> | undefined,
  message: PubSubMessage,
): number {
  if (subscribers === undefined) return 0;
  for (const subscriber of subscribers) subscriber.receive(message);
  return subscribers.size;
}
