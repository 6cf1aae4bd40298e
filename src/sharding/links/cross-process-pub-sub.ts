/**
 * Implements pub/sub across processes. Each process has a proxy subscriber for every remote
 * subscription. So it counts and lists remote subscriptions like local ones, and sends a message
 * only to processes that have subscribers.
 */
import type { ShardLinkManager, ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { createPerShardArray } from "../../cluster/shard-link-manager.ts";
import type {
  PubSub,
  PubSubMessage,
  PubSubSubscriber,
  SubscriptionKind,
} from "../../engine/keys/pubsub.ts";

const kinds: readonly SubscriptionKind[] = ["channel", "pattern", "shard"];

interface Calls {
  subscribed(kind: SubscriptionKind, name: string, change: number): void;
  message(message: PubSubMessage): void;
}

interface ProxySubscribers {
  readonly kind: SubscriptionKind;
  readonly name: string;
  readonly all: PubSubSubscriber[];
}

export class CrossProcessPubSub {
  readonly #pubsub: PubSub;
  readonly #service: ShardRpcClient<Calls>;
  /**
   * The local subscribers that stand in for those of other processes, by process and then by
   * subscription kind and name.
   */
  readonly #proxies: Map<string, ProxySubscribers>[];

  constructor(links: ShardLinkManager, pubsub: PubSub) {
    this.#pubsub = pubsub;
    this.#proxies = createPerShardArray(() => new Map());
    this.#service = links.offer<Calls>("channels", {
      subscribed: (...[from, kind, name, change]) => this.#count(from, { kind, name }, change),
      message: (_from, message) => {
        const { kind, pattern, channel } = message;
        for (const subscriber of pubsub.localSubscribers(kind, pattern ?? channel))
          subscriber.receive(message);
      },
    });
    pubsub.onChange = (kind, name, change) => {
      for (const other of links.others)
        this.#service.notify(other, "subscribed", kind, name, change);
    };
    links.onUp((other) => {
      for (const kind of kinds) {
        for (const name of pubsub.names(kind)) {
          this.#service.notify(
            other,
            "subscribed",
            kind,
            name,
            pubsub.localSubscribers(kind, name).length,
          );
        }
      }
    });
    links.onDown((other) => {
      for (const each of this.#proxies[other]?.values() ?? []) {
        this.#count(other, each, -each.all.length);
      }
    });
  }

  #count(from: number, { kind, name }: Omit<ProxySubscribers, "all">, change: number): void {
    const known = this.#proxies[from];
    const { all } = known?.get(`${kind} ${name}`) ?? { all: [] as PubSubSubscriber[] };
    for (let left = change; left > 0; left--) {
      // Of the proxies that stand in for one process's subscribers, only the first forwards a
      // message. That process then delivers it to all of them.
      const send = (message: PubSubMessage): void => this.#service.notify(from, "message", message);
      const standIn = { isRemote: true, receive: all.length === 0 ? send : ignore };
      all.push(standIn);
      this.#pubsub.subscribe(kind, name, standIn);
    }
    for (const standIn of change < 0 ? all.splice(change) : []) {
      this.#pubsub.unsubscribe(kind, name, standIn);
    }
    if (all.length === 0) known?.delete(`${kind} ${name}`);
    else known?.set(`${kind} ${name}`, { kind, name, all });
  }
}

function ignore(): void {}
