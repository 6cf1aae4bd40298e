/**
 * Publish and subscribe: messages go to the current subscribers. Nothing is stored.
 *
 * Three kinds of subscription, each with names of its own: to a channel, to the channels that a
 * pattern matches, to a shard channel. Names are binary strings. A channel belongs to no namespace.
 */
import { globMatches } from "../../base/glob.ts";
import type { Key } from "../../base/key.ts";
import { getOrCreate } from "../../base/maps.ts";

export type SubscriptionKind = "channel" | "pattern" | "shard";

/** A message to deliver. Subscribers that subscribed in the same way get the same object. */
export interface PubSubMessage {
  readonly kind: SubscriptionKind;
  /** Set for the kind "pattern". */
  readonly pattern: string | undefined;
  readonly channel: string;
  /** Valid for as long as it is kept. */
  readonly payload: Uint8Array;
  /** The key of a keyspace notification: only users who may read it get the message. */
  readonly about?: ToldKey | undefined;
}

/** Binary, as rules are. */
export interface ToldKey {
  readonly key: Key;
  /** Full name. */
  readonly namespace: string;
}

/** A subscriber. Called while the message is published: must be quick and must not throw. */
export interface Subscriber {
  /** It stands for one in the process of another shard. */
  readonly isRemote?: boolean;
  receive(message: PubSubMessage): void;
}

type Subscribers = Map<string, Set<Subscriber>>;

export class PubSub {
  /** Told when a subscription of this process begins (1) or ends (-1). */
  onChange: ((kind: SubscriptionKind, name: string, change: 1 | -1) => void) | undefined;
  readonly #subscribers: Readonly<Record<SubscriptionKind, Subscribers>> = {
    channel: new Map(),
    pattern: new Map(),
    shard: new Map(),
  };

  subscribe(kind: SubscriptionKind, name: string, subscriber: Subscriber): void {
    const subscribers = this.#subscribers[kind];
    getOrCreate(subscribers, name, () => new Set()).add(subscriber);
    if (subscriber.isRemote !== true) this.onChange?.(kind, name, 1);
  }

  unsubscribe(kind: SubscriptionKind, name: string, subscriber: Subscriber): void {
    const known = this.#subscribers[kind].get(name);
    if (known?.delete(subscriber) !== true) return;
    if (known.size === 0) this.#subscribers[kind].delete(name);
    if (subscriber.isRemote !== true) this.onChange?.(kind, name, -1);
  }

  /** The subscribers of this process to this very name. */
  own(kind: SubscriptionKind, name: string): Subscriber[] {
    return [...(this.#subscribers[kind].get(name) ?? [])].filter((each) => each.isRemote !== true);
  }

  /**
   * Sends to the channel's subscribers, then to those of matching patterns; returns to how many.
   */
  publish(channel: string, payload: Uint8Array, about?: ToldKey): number {
    const { channel: channels, pattern: patterns } = this.#subscribers;
    let receivers = send(channels.get(channel), {
      kind: "channel",
      pattern: undefined,
      channel,
      payload,
      about,
    });
    for (const [pattern, subscribers] of patterns) {
      if (!globMatches(pattern, channel)) continue;
      receivers += send(subscribers, { kind: "pattern", pattern, channel, payload, about });
    }
    return receivers;
  }

  /** Sends to the subscribers of a shard channel; returns to how many. */
  publishShard(channel: string, payload: Uint8Array): number {
    const subscribers = this.#subscribers.shard.get(channel);
    return send(subscribers, { kind: "shard", pattern: undefined, channel, payload });
  }

  /** How many a message to the channel would reach now. */
  listeners(kind: "channel" | "shard", channel: string): number {
    let count = this.subscriberCount(kind, channel);
    if (kind === "shard") return count;
    for (const [pattern, subscribers] of this.#subscribers.pattern) {
      if (globMatches(pattern, channel)) count += subscribers.size;
    }
    return count;
  }

  /** Names with subscribers; those that match `pattern` if one is given. */
  names(kind: SubscriptionKind, pattern?: string): string[] {
    const names = [...this.#subscribers[kind].keys()];
    return pattern === undefined ? names : names.filter((name) => globMatches(pattern, name));
  }

  /** How many subscribed to this very name. */
  subscriberCount(kind: SubscriptionKind, name: string): number {
    return this.#subscribers[kind].get(name)?.size ?? 0;
  }

  /** How many different names of a kind have subscribers. */
  nameCount(kind: SubscriptionKind): number {
    return this.#subscribers[kind].size;
  }
}

function send(subscribers: ReadonlySet<Subscriber> | undefined, message: PubSubMessage): number {
  if (subscribers === undefined) return 0;
  for (const subscriber of subscribers) subscriber.receive(message);
  return subscribers.size;
}
