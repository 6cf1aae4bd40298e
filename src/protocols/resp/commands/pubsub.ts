/** Publish and subscribe: channels, patterns, shard channels. */
import type { SubscriptionKind } from "../../../engine/keys/pubsub.ts";
import type { CommandHandler, CommandSpec } from "../command.ts";
import { publish } from "../messages.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { subcommandHandler, tooManyArguments } from "../subcommands.ts";
import type { SubcommandSpec } from "../subcommands.ts";

const subscriberFlags = ["pubsub", "noscript", "loading", "stale", "when-subscribed"] as const;
const shardKeys = { first: 1, last: -1, step: 1 } as const;

const pubsubSubcommands: readonly SubcommandSpec[] = [
  {
    name: "channels",
    arity: -2,
    summary: "Lists channels with subscribers",
    handler: listNames("channels", "channel"),
  },
  {
    name: "numpat",
    arity: 2,
    summary: "Counts patterns with subscribers",
    handler: (client, _args, reply) => {
      reply.integer(client.server.engine.pubsub.nameCount("pattern"));
    },
  },
  {
    name: "numsub",
    arity: -2,
    summary: "Counts subscribers of channels",
    handler: countSubscribers("channel"),
  },
  {
    name: "shardchannels",
    arity: -2,
    summary: "Lists shard channels with subscribers",
    handler: listNames("shardchannels", "shard"),
  },
  {
    name: "shardnumsub",
    arity: -2,
    summary: "Counts subscribers of shard channels",
    handler: countSubscribers("shard"),
  },
];

export const pubsubCommands: readonly CommandSpec[] = [
  {
    name: "subscribe",
    arity: -2,
    flags: subscriberFlags,
    group: "pubsub",
    since: "2.0.0",
    summary: "Subscribes to channels",
    handler: subscribe("channel", "subscribe"),
  },
  {
    name: "psubscribe",
    arity: -2,
    flags: subscriberFlags,
    group: "pubsub",
    since: "2.0.0",
    summary: "Subscribes to the channels that match patterns",
    handler: subscribe("pattern", "psubscribe"),
  },
  {
    name: "ssubscribe",
    arity: -2,
    flags: subscriberFlags,
    keys: shardKeys,
    group: "pubsub",
    since: "7.0.0",
    summary: "Subscribes to shard channels",
    handler: subscribe("shard", "ssubscribe"),
  },
  {
    name: "unsubscribe",
    arity: -1,
    flags: subscriberFlags,
    group: "pubsub",
    since: "2.0.0",
    summary: "Ends subscriptions to channels, to all if none is named",
    handler: unsubscribe("channel", "unsubscribe"),
  },
  {
    name: "punsubscribe",
    arity: -1,
    flags: subscriberFlags,
    group: "pubsub",
    since: "2.0.0",
    summary: "Ends subscriptions to patterns, to all if none is named",
    handler: unsubscribe("pattern", "punsubscribe"),
  },
  {
    name: "sunsubscribe",
    arity: -1,
    flags: subscriberFlags,
    keys: shardKeys,
    group: "pubsub",
    since: "7.0.0",
    summary: "Ends subscriptions to shard channels, to all if none is named",
    handler: unsubscribe("shard", "sunsubscribe"),
  },
  {
    name: "publish",
    arity: 3,
    flags: ["pubsub", "loading", "stale", "fast"],
    group: "pubsub",
    since: "2.0.0",
    summary: "Sends a message to a channel",
    handler: publishTo("channel"),
  },
  {
    name: "spublish",
    arity: 3,
    flags: ["pubsub", "loading", "stale", "fast"],
    keys: { first: 1, last: 1, step: 1 },
    group: "pubsub",
    since: "7.0.0",
    summary: "Sends a message to a shard channel",
    handler: publishTo("shard"),
  },
  {
    name: "pubsub",
    arity: -2,
    flags: ["pubsub", "loading", "stale"],
    group: "pubsub",
    since: "2.8.0",
    summary: "Lists and counts subscriptions",
    subcommands: pubsubSubcommands,
    handler: subcommandHandler("pubsub", pubsubSubcommands),
  },
];

function publishTo(kind: "channel" | "shard"): CommandHandler {
  return (client, [channel, payload = Buffer.alloc(0)], reply) => {
    const listeners = publish(client, { kind, channel: binary(channel), payload });
    if (typeof listeners !== "number") return listeners.then((count) => reply.integer(count));
    reply.integer(listeners);
    return undefined;
  };
}

function subscribe(kind: SubscriptionKind, word: string): CommandHandler {
  return ({ subscriptions }, args, reply) => {
    for (const arg of args) {
      const name = binary(arg);
      subscriptions.add(kind, name);
      answer(reply, word, { name, count: subscriptions.count(kind) });
    }
  };
}

function unsubscribe(kind: SubscriptionKind, word: string): CommandHandler {
  return ({ subscriptions }, args, reply) => {
    const names = args.length === 0 ? subscriptions.names(kind) : args.map(binary);
    for (const name of names) {
      subscriptions.remove(kind, name);
      answer(reply, word, { name, count: subscriptions.count(kind) });
    }
    // Without a subscription there is still one reply.
    if (names.length === 0) {
      answer(reply, word, { name: undefined, count: subscriptions.count(kind) });
    }
  };
}

function answer(
  reply: ReplyWriter,
  word: string,
  { name, count }: { readonly name: string | undefined; readonly count: number },
): void {
  reply.push(3);
  reply.text(word);
  if (name === undefined) reply.null();
  else reply.binary(name);
  reply.integer(count);
}

function listNames(word: string, kind: SubscriptionKind): CommandHandler {
  return (client, [pattern, more], reply) => {
    if (more !== undefined) throw tooManyArguments("pubsub", word);
    const filter = pattern === undefined ? undefined : binary(pattern);
    const { access } = client.account;
    const all = client.server.engine.pubsub.names(kind, filter);
    const names = access.isUnrestricted ? all : all.filter((name) => access.mayHear(name, false));
    reply.array(names.length);
    for (const name of names) reply.binary(name);
  };
}

function countSubscribers(kind: SubscriptionKind): CommandHandler {
  return (client, args, reply) => {
    // In RESP3 this is an array as well, not a map.
    reply.array(2 * args.length);
    for (const arg of args) {
      reply.bulk(arg);
      reply.integer(client.server.engine.pubsub.subscriberCount(kind, binary(arg)));
    }
  };
}

function binary(bytes: Buffer | undefined): string {
  return bytes === undefined ? "" : bytes.toString("latin1");
}
