/**
 * Connects the RESP clients of one process to the other shards, and hosts the proxied sessions of
 * clients in other processes.
 */
import { must } from "../../../base/assert.ts";
import type { Key } from "../../../base/key.ts";
import type { LinkService } from "../../../cluster/links.ts";
import { SHARDS_MAX } from "../../../cluster/slot-map.ts";
import type { Shards } from "../../../sharding/shards.ts";
import type { WaitEnd } from "../../clients.ts";
import type {
  CommandRouter,
  Message,
  NamedConsumption,
  RespClient,
  RespRouting,
  ShardPort,
} from "../command.ts";
import { ReplySlab } from "../reply-writer.ts";
import { ListeningServer } from "../resp-server.ts";
import type { RespServerOptions } from "../resp-server.ts";
import { Guest } from "./guest.ts";
import type { Batch } from "./guest.ts";
import { RemoteGuest } from "./remote-guest.ts";
import { Router } from "./router.ts";
import type { RouterHost } from "./router.ts";
import { SharedClients } from "./shared-clients.ts";
import { createPerShard } from "../../../cluster/links.ts";
import { deliver } from "../messages.ts";
import { portableError } from "../transaction-failure.ts";

/** The calls between processes. `client` is the number of the client's transaction coordinator. */
interface Calls {
  take(client: number, batch: Batch): void;
  read(client: number, bytes: number): void;
  cancel(client: number, why: WaitEnd): void;
  sent(client: number): void;
  replies(client: number, bytes: Buffer, ends: readonly number[]): void;
  abort(client: number): void;
  publish(client: number, message: Message): void;
  push(client: number, bytes: Buffer): void;
  consumes(client: number, all: readonly NamedConsumption[]): void;
}

export class Routing implements RespRouting, RouterHost {
  readonly shards: Shards;
  readonly shared: SharedClients;
  /**
   * The server for proxied sessions. It has no limits, because the client's process enforces them.
   */
  readonly #server: ListeningServer;
  readonly #service: LinkService<Calls>;
  /** The proxied sessions on this shard, indexed by the client's process and number. */
  readonly #guests: Map<number, Guest>[];
  readonly #remotes: Map<number, RemoteGuest>[];
  /** One slab per shard, because a client may be building batches for several shards at once. */
  readonly #slabs: ReplySlab[];

  /** Must be called before the shards are started. */
  constructor(shards: Shards, options: RespServerOptions) {
    const { links } = shards;
    this.shards = shards;
    this.#server = new ListeningServer({ ...options, limits: undefined, routing: undefined });
    this.shared = new SharedClients(links, this.#server);
    this.#guests = createPerShard(() => new Map());
    this.#remotes = createPerShard(() => new Map());
    this.#slabs = createPerShard(() => new ReplySlab());
    this.#service = links.offer<Calls>("resp", {
      take: (from, client, batch) => this.#guest(from, client, batch).take(batch),
      read: (from, client, bytes) => this.#guests[from]?.get(client)?.read(bytes),
      cancel: (from, client, why) => this.#guests[from]?.get(client)?.cancel(why),
      sent: (from, client) => this.#guests[from]?.get(client)?.sent(),
      replies: (...[from, client, bytes, ends]) => {
        this.#remotes[from]?.get(client)?.replies(bytes, ends);
      },
      abort: (from, client) => this.#remotes[from]?.get(client)?.abort(),
      publish: (from, client, message) => {
        const remote = this.#remotes[from]?.get(client);
        if (remote === undefined) deliver(options.engine.pubsub, message);
        else remote.publish(message);
      },
      push: (from, client, bytes) => this.#remotes[from]?.get(client)?.push(bytes),
      consumes: (from, client, all) => this.#remotes[from]?.get(client)?.consumes(all),
    });
    links.describe = portableError;
    links.onDown((shard) => {
      const lost = [...must(this.#remotes[shard]).values()];
      this.#remotes[shard]?.clear();
      for (const remote of lost) remote.lost();
    });
  }

  routerFor(client: RespClient): CommandRouter {
    return new Router(client, this);
  }

  portOf(shard: number): ShardPort | undefined {
    return this.shared.ports[shard];
  }

  isElsewhere(id: number): boolean {
    return this.shards.links.others.includes(id % SHARDS_MAX);
  }

  invalidate(id: number, keys: readonly Key[] | undefined): void {
    this.shared.invalidate(id, keys);
  }

  /** Creates the proxy for a client's session on a shard. The link to that shard must be up. */
  remoteOf(client: RespClient, number: number, shard: number): RemoteGuest {
    const service = this.#service;
    const remote = new RemoteGuest(
      client,
      {
        take: (batch) => {
          this.shards.holds.flush(shard);
          service.tell(shard, "take", number, batch);
        },
        read: (bytes) => service.tell(shard, "read", number, bytes),
        cancel: (why) => service.tell(shard, "cancel", number, why),
        sent: () => service.tell(shard, "sent", number),
      },
      must(this.#slabs[shard]),
    );
    this.#remotes[shard]?.set(number, remote);
    return remote;
  }

  forget(number: number): void {
    for (const remotes of this.#remotes) remotes.delete(number);
  }

  #guest(from: number, client: number, [, , , identity]: Batch): Guest {
    const guests = must(this.#guests[from]);
    const known = guests.get(client);
    if (known !== undefined) return known;
    const { branches, routes, links, waits } = this.shards;
    const service = this.#service;
    const branch = branches.of(from, client);
    // A restarted process reuses client numbers, so a closed session must not send anything.
    const isThere = (): boolean => guests.get(client) === guest;
    const output = {
      replies: (bytes: Buffer, ends: readonly number[]): void => {
        if (isThere()) service.tell(from, "replies", client, bytes, ends);
      },
      abort: (): void => void (isThere() && service.tell(from, "abort", client)),
      publish: (message: Message): void => service.tell(from, "publish", client, message),
      push: (bytes: Buffer): void => void (isThere() && service.tell(from, "push", client, bytes)),
      consumes: (all: readonly NamedConsumption[]): void => {
        if (isThere()) service.tell(from, "consumes", client, all);
      },
    };
    const parts = { server: this.#server, routes, branch, slab: must(this.#slabs[links.own]) };
    const routerFor = (deputy: RespClient) => this.routerFor(deputy);
    const { shards } = this;
    const guest: Guest = new Guest({ ...parts, output, waits, shards, routerFor }, must(identity));
    guests.set(client, guest);
    branch.onClose = () => {
      guests.delete(client);
      guest.destroy();
    };
    return guest;
  }

  /**
   * Marks the server as closing, so that the deliveries of proxied sessions are requeued, not
   * failed.
   */
  close(): void {
    this.#server.isClosing = true;
  }
}
