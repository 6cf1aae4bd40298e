/**
 * Connects the RESP clients of one process to the other shards, and hosts the proxied sessions of
 * clients in other processes.
 */
import { must } from "../../../base/assert.ts";
import type { ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import { SHARDS_MAX } from "../../../cluster/slot-map.ts";
import type { ShardingRuntime } from "../../../sharding/sharding-runtime.ts";
import type { UnblockReason } from "../../clients.ts";
import type {
  CommandRouter,
  InvalidationSender,
  OutgoingPubSubMessage,
  NamespacedConsumedTopic,
  RespClient,
  RespRoutingServices,
  ShardClientAddress,
} from "../command.ts";
import { SharedReplyBuffer } from "../reply-writer.ts";
import { RespServerState } from "../resp-server.ts";
import type { RespServerOptions } from "../resp-server.ts";
import { ProxiedSession } from "./proxied-session.ts";
import type { ForwardedCommandBatch } from "./proxied-session.ts";
import { SessionProxy } from "./session-proxy.ts";
import { ShardCommandRouter } from "./router.ts";
import type { ShardCommandRouterDependencies } from "./router.ts";
import { CrossProcessRespState } from "./cross-process-state.ts";
import { createPerShardArray } from "../../../cluster/shard-link-manager.ts";
import { deliverToSubscribers } from "../messages.ts";
import { toSerializableError } from "../transaction-failure.ts";

/** The calls between processes. `client` is the number of the client's transaction coordinator. */
interface Calls {
  take(client: number, batch: ForwardedCommandBatch): void;
  read(client: number, bytes: number): void;
  cancel(client: number, why: UnblockReason): void;
  sent(client: number): void;
  replies(client: number, bytes: Buffer, ends: readonly number[]): void;
  abort(client: number): void;
  publish(client: number, message: OutgoingPubSubMessage): void;
  push(client: number, bytes: Buffer): void;
  consumes(client: number, all: readonly NamespacedConsumedTopic[]): void;
  becameWorker(client: number, namespace: string): void;
}

export class RespShardRoutingService
  implements RespRoutingServices, ShardCommandRouterDependencies
{
  readonly shards: ShardingRuntime;
  readonly shared: CrossProcessRespState;
  /**
   * The server for proxied sessions. It has no limits, because the client's process enforces them.
   */
  readonly #server: RespServerState;
  readonly #service: ShardRpcClient<Calls>;
  /** The proxied sessions on this shard, indexed by the client's process and number. */
  readonly #sessions: Map<number, ProxiedSession>[];
  readonly #proxies: Map<number, SessionProxy>[];
  /** One slab per shard, because a client may be building batches for several shards at once. */
  readonly #slabs: SharedReplyBuffer[];

  /** Must be called before the shards are started. */
  constructor(shards: ShardingRuntime, options: RespServerOptions) {
    const { links } = shards;
    this.shards = shards;
    this.#server = new RespServerState({ ...options, limits: undefined, routing: undefined });
    this.shared = new CrossProcessRespState(links, this.#server);
    this.#sessions = createPerShardArray(() => new Map());
    this.#proxies = createPerShardArray(() => new Map());
    this.#slabs = createPerShardArray(() => new SharedReplyBuffer());
    this.#service = links.offer<Calls>("resp", {
      take: (from, client, batch) => this.#sessionFor(from, client, batch).take(batch),
      read: (from, client, bytes) => this.#sessions[from]?.get(client)?.read(bytes),
      cancel: (from, client, why) => this.#sessions[from]?.get(client)?.cancel(why),
      sent: (from, client) => this.#sessions[from]?.get(client)?.sent(),
      replies: (...[from, client, bytes, ends]) => {
        this.#proxies[from]?.get(client)?.replies(bytes, ends);
      },
      abort: (from, client) => this.#proxies[from]?.get(client)?.abort(),
      publish: (from, client, message) => {
        const remote = this.#proxies[from]?.get(client);
        if (remote === undefined) deliverToSubscribers(options.engine.pubsub, message);
        else remote.publish(message);
      },
      push: (from, client, bytes) => this.#proxies[from]?.get(client)?.push(bytes),
      consumes: (from, client, all) => this.#proxies[from]?.get(client)?.consumes(all),
      becameWorker: (from, client, namespace) =>
        this.#proxies[from]?.get(client)?.becameWorker(namespace),
    });
    links.describe = toSerializableError;
    links.onDown((shard) => {
      const lost = [...must(this.#proxies[shard]).values()];
      this.#proxies[shard]?.clear();
      for (const remote of lost) remote.lost();
    });
  }

  routerFor(client: RespClient): CommandRouter {
    return new ShardCommandRouter(client, this);
  }

  portOf(shard: number): ShardClientAddress | undefined {
    return this.shared.ports[shard];
  }

  isRemoteClient(id: number): boolean {
    return this.shards.links.others.includes(id % SHARDS_MAX);
  }

  invalidationSenderFor(id: number): InvalidationSender {
    return this.shared.invalidationSenderFor(id);
  }

  /** Creates the proxy for a client's session on a shard. The link to that shard must be up. */
  createSessionProxy(client: RespClient, number: number, shard: number): SessionProxy {
    const service = this.#service;
    const remote = new SessionProxy(
      client,
      {
        take: (batch) => {
          this.shards.holds.flush(shard);
          service.notify(shard, "take", number, batch);
        },
        read: (bytes) => service.notify(shard, "read", number, bytes),
        cancel: (why) => service.notify(shard, "cancel", number, why),
        sent: () => service.notify(shard, "sent", number),
      },
      must(this.#slabs[shard]),
    );
    this.#proxies[shard]?.set(number, remote);
    return remote;
  }

  forget(number: number): void {
    for (const remotes of this.#proxies) remotes.delete(number);
  }

  #sessionFor(
    from: number,
    client: number,
    [, , , identity]: ForwardedCommandBatch,
  ): ProxiedSession {
    const proxiedSessions = must(this.#sessions[from]);
    const known = proxiedSessions.get(client);
    if (known !== undefined) return known;
    const { branches, routes, links, waits } = this.shards;
    const service = this.#service;
    const branch = branches.of(from, client);
    // A restarted process reuses client numbers, so a closed session must not send anything.
    const isThere = (): boolean => proxiedSessions.get(client) === proxiedSession;
    const output = {
      replies: (bytes: Buffer, ends: readonly number[]): void => {
        if (isThere()) service.notify(from, "replies", client, bytes, ends);
      },
      abort: (): void => void (isThere() && service.notify(from, "abort", client)),
      publish: (message: OutgoingPubSubMessage): void =>
        service.notify(from, "publish", client, message),
      push: (bytes: Buffer): void =>
        void (isThere() && service.notify(from, "push", client, bytes)),
      consumes: (all: readonly NamespacedConsumedTopic[]): void => {
        if (isThere()) service.notify(from, "consumes", client, all);
      },
      becameWorker: (namespace: string): void =>
        void (isThere() && service.notify(from, "becameWorker", client, namespace)),
    };
    const dependencies = {
      server: this.#server,
      routes,
      branch,
      slab: must(this.#slabs[links.own]),
    };
    const routerFor = (deputy: RespClient) => this.routerFor(deputy);
    const { shards } = this;
    const proxiedSession: ProxiedSession = new ProxiedSession(
      { ...dependencies, output, waits, shards, routerFor },
      must(identity),
    );
    proxiedSessions.set(client, proxiedSession);
    branch.onClose = () => {
      proxiedSessions.delete(client);
      proxiedSession.destroy();
    };
    return proxiedSession;
  }

  /**
   * Marks the server as closing, so that the deliveries of proxied sessions are requeued, not
   * failed.
   */
  close(): void {
    this.#server.isClosing = true;
  }
}
