/** Implements the pub/sub commands for channels, patterns and shard channels. */
import { forEachInSteps } from "../../../base/steps.ts";
import type { SubscriptionKind } from "../../../engine/keys/pubsub.ts";
import type { CommandHandler } from "../command.ts";
import { publishOrDeferMessage, waitForOwnMessages } from "../messages.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { replyToArguments } from "../sliced-commands.ts";
import type { SteppedReply } from "../sliced-commands.ts";
import { tooManyArgumentsError, defineSubcommands } from "../subcommands.ts";
import type { SubcommandDefinitions } from "../subcommands.ts";
import { defineCommands } from "./arguments.ts";

const subscriberFlags = ["pubsub", "noscript", "loading", "stale", "when-subscribed"] as const;
const shardKeys = { first: 1, last: -1, step: 1 } as const;

const pubsubSubcommands: SubcommandDefinitions = {
  channels: {
    arity: -2,
    summary: "Lists channels with subscribers",
    run: listNames("channels", "channel"),
  },
  numpat: {
    arity: 2,
    summary: "Counts patterns with subscribers",
    run: (client, _args, reply) => {
      reply.integer(client.server.engine.pubsub.nameCount("pattern"));
    },
  },
  numsub: {
    arity: -2,
    summary: "Counts subscribers of channels",
    run: countSubscribers("channel"),
  },
  shardchannels: {
    arity: -2,
    summary: "Lists shard channels with subscribers",
    run: listNames("shardchannels", "shard"),
  },
  shardnumsub: {
    arity: -2,
    summary: "Counts subscribers of shard channels",
    run: countSubscribers("shard"),
  },
};

export const pubsubCommands = defineCommands(
  { group: "pubsub" },
  {
    subscribe: {
      route: "shared",
      arity: -2,
      flags: subscriberFlags,
      since: "2.0.0",
      summary: "Subscribes to channels",
      prepare: waitForOwnMessages,
      run: subscribe("channel", "subscribe"),
    },
    psubscribe: {
      route: "shared",
      arity: -2,
      flags: subscriberFlags,
      since: "2.0.0",
      summary: "Subscribes to the channels that match patterns",
      prepare: waitForOwnMessages,
      run: subscribe("pattern", "psubscribe"),
    },
    ssubscribe: {
      route: "shared",
      arity: -2,
      flags: subscriberFlags,
      keys: shardKeys,
      since: "7.0.0",
      summary: "Subscribes to shard channels",
      prepare: waitForOwnMessages,
      run: subscribe("shard", "ssubscribe"),
    },
    unsubscribe: {
      route: "shared",
      arity: -1,
      flags: subscriberFlags,
      since: "2.0.0",
      summary: "Ends subscriptions to channels, to all if none is named",
      prepare: waitForOwnMessages,
      run: unsubscribe("channel", "unsubscribe"),
    },
    punsubscribe: {
      route: "shared",
      arity: -1,
      flags: subscriberFlags,
      since: "2.0.0",
      summary: "Ends subscriptions to patterns, to all if none is named",
      prepare: waitForOwnMessages,
      run: unsubscribe("pattern", "punsubscribe"),
    },
    sunsubscribe: {
      route: "shared",
      arity: -1,
      flags: subscriberFlags,
      keys: shardKeys,
      since: "7.0.0",
      summary: "Ends subscriptions to shard channels, to all if none is named",
      prepare: waitForOwnMessages,
      run: unsubscribe("shard", "sunsubscribe"),
    },
    publish: {
      arity: 3,
      flags: ["pubsub", "loading", "stale", "fast"],
      since: "2.0.0",
      summary: "Sends a message to a channel",
      run: publishTo("channel"),
    },
    spublish: {
      arity: 3,
      flags: ["pubsub", "loading", "stale", "fast"],
      keys: { first: 1, last: 1, step: 1 },
      since: "7.0.0",
      summary: "Sends a message to a shard channel",
      run: publishTo("shard"),
    },
    pubsub: {
      flags: ["pubsub", "loading", "stale"],
      since: "2.8.0",
      summary: "Lists and counts subscriptions",
      ...defineSubcommands("pubsub", pubsubSubcommands),
    },
  },
);

function publishTo(kind: "channel" | "shard"): CommandHandler {
  return (client, [channel, payload = Buffer.alloc(0)], reply) => {
    const listeners = publishOrDeferMessage(client, { kind, channel: binary(channel), payload });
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
    // Unsubscribing gets one reply even if the client has no subscriptions.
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
    if (more !== undefined) throw tooManyArgumentsError("pubsub", word);
    const filter = pattern === undefined ? undefined : binary(pattern);
    const { access } = client.account;
    const all = client.server.engine.pubsub.names(kind, filter);
    const names = access.isUnrestricted
      ? all
      : all.filter((name) => access.mayUseChannel(name, false));
    reply.binaries(names);
  };
}

function countSubscribers(kind: SubscriptionKind): CommandHandler {
  return (client, args, reply) => {
    const counts: SteppedReply = (out) => {
      // PUBSUB NUMSUB replies with a flat array even in RESP3, not with a map.
      out.array(2 * args.length);
      return forEachInSteps(args, (arg) => {
        out.bulk(arg);
        out.integer(client.server.engine.pubsub.subscriberCount(kind, binary(arg)));
        return arg.length;
      });
    };
    return replyToArguments(client, reply, { args, answer: counts });
  };
}

function binary(bytes: Buffer | undefined): string {
  return bytes === undefined ? "" : bytes.toString("latin1");
}
