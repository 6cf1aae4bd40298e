/**
 * Makes the open database of this process one shard of several. It has the keys of some slots; the
 * meta shard has everything else, too. docs/design/shards.md says why.
 */
import type { CronosError } from "../../base/errors.ts";
import { Links } from "../../cluster/links.ts";
import type { LinksParts, Service } from "../../cluster/links.ts";
import { META } from "../../cluster/slot-map.ts";
import { countAllKeys } from "../../models/keys/keys.ts";
import type { Random } from "../../ports/random.ts";
import type { KeysApi } from "../keys/keys-api.ts";
import type { KeyspaceEvents } from "../keys/keyspace-events.ts";
import type { PubSub } from "../keys/pubsub.ts";
import type { StatsSource } from "../metrics.ts";
import type { SpreadSession } from "../sessions/conversation.ts";
import type { Session } from "../sessions/session.ts";
import { AllKeys } from "./all-keys.ts";
import { ArrivingFields } from "./arriving-fields.ts";
import { Balancer } from "./balancer.ts";
import type { Branch } from "./branch.ts";
import { Branches } from "./branches.ts";
import { Coordinator } from "./coordinator.ts";
import type { CoordinatorHost } from "./coordinator.ts";
import { Decisions } from "./decisions.ts";
import { KeyLocks } from "./key-locks.ts";
import { MetaCopy } from "./meta-copy.ts";
import type { MetaParts } from "./meta-copy.ts";
import { Mover } from "./mover.ts";
import type { OwnShard, ShardParts } from "./own-shard.ts";
import { Prepared } from "./prepared.ts";
import { routedKeys } from "./routed-keys.ts";
import type { WithCoordinator } from "./routed-keys.ts";
import { Routes } from "./routes.ts";
import { mapIn, mapKey } from "./rows.ts";
import { SharedChanges } from "./shared-changes.ts";
import { SharedChannels } from "./shared-channels.ts";
import { SharedLimits } from "./shared-limits.ts";

/** How long a report waits for a process. */
const REPORT_MS_MAX = 2_000;

/** What is needed of the open database. */
export interface ShardEngine extends MetaParts, StatsSource {
  readonly shardParts: ShardParts & { readonly random: Random };
  readonly pubsub: PubSub;
  readonly keyspaceEvents: KeyspaceEvents;
  shards: Shards | undefined;
}

export type ShardsOptions = Omit<LinksParts, "clock" | "time">;

export interface ShardFigures {
  readonly keys: number;
  readonly diskBytes: number;
  /** Transactions that wait for the decision of another shard. */
  readonly prepared: number;
  /** Why it cannot write, if so. */
  readonly notWritable: string | undefined;
}

export interface ShardReport {
  readonly shard: number;
  readonly slots: number;
  /** Undefined: its process does not answer. */
  readonly figures: ShardFigures | undefined;
}

interface Calls {
  figures(): ShardFigures;
}

export class Shards {
  readonly links: Links;
  readonly routes: Routes;
  readonly branches: Branches;
  readonly changes: SharedChanges;
  readonly allKeys: AllKeys;
  readonly #own: OwnShard;
  readonly #host: CoordinatorHost;
  readonly #meta: MetaCopy;
  readonly #balancer: Balancer;
  readonly #reports: Service<Calls>;

  /** Others are not reached before start(): services can be offered until then. */
  constructor(engine: ShardEngine, options: ShardsOptions) {
    const { shard, clock, random } = engine.shardParts;
    const links = new Links({ ...options, clock, time: shard });
    const routes = new Routes(mapIn(shard.tip.get(mapKey)), clock);
    const locks = new KeyLocks();
    const own: OwnShard = { ...engine.shardParts, links, routes, locks };
    const open = new Map<string, Branch>();
    const abort = (id: string): void => open.get(id)?.rollback();
    const decisions = new Decisions(own, { abort, prepared: () => prepared.ids });
    const prepared: Prepared = new Prepared(own, decisions);
    const fetch: Mover["fetch"] = (namespaceId, keys) => mover.fetch(namespaceId, keys);
    const branches = new Branches({ ...own, open, decisions, prepared, fetch });
    const run = Buffer.from(random.bytes(9)).toString("base64");
    let [lastId, lastClient] = [0, 0];
    const newId = (): string => run + (++lastId).toString(36);
    this.#host = { ...own, branches, newId, newClient: () => ++lastClient };
    const mover: Mover = new Mover(this.#host, new ArrivingFields(own));
    [this.#own, this.links, this.routes, this.branches] = [own, links, routes, branches];
    this.#balancer = new Balancer(own, mover);
    const meta = (this.#meta = new MetaCopy(own, engine));
    this.changes = new SharedChanges(links, engine.keyspaceEvents.tracking, branches);
    void new SharedChannels(links, engine.pubsub);
    void new SharedLimits(own, engine.limits);
    this.allKeys = new AllKeys(this.#alone);
    this.#reports = links.offer<Calls>("report", {
      figures: async () => {
        const { logBytes, storeBytesOnDisk } = await engine.stats();
        const sizes = { keys: countAllKeys(shard.tip), diskBytes: logBytes + storeBytesOnDisk };
        const notWritable = (meta.behind ?? shard.cause)?.message;
        return { ...sizes, prepared: prepared.ids.length, notWritable };
      },
    });
    shard.spread = { check: (each) => locks.check(each), copying: (each) => meta.copying(each) };
    engine.shards = this;
  }

  /** Why this process must serve no commands now, if so. */
  get behind(): CronosError | undefined {
    return this.#meta.behind;
  }

  /** Resolves when this process can serve. Rejects if its shard is not the right one. */
  async start(): Promise<void> {
    const { links } = this;
    if (links.own !== META) links.dial(META);
    await this.#meta.ready;
    await links.listen();
    for (let shard = META + 1; shard < links.own; shard++) links.dial(shard);
  }

  /** On the meta shard: see balancer.ts. */
  spreadOver(count: number): Promise<void> {
    return this.#balancer.spreadOver(count);
  }

  /** For a client with this session; to be closed. */
  coordinate(session: Session): Coordinator {
    return new Coordinator(this.#host, session);
  }

  /** The library's keys, each call by itself. */
  keysOf(namespace: string): KeysApi {
    return routedKeys(this.#alone, namespace);
  }

  /** For the library's transactions in a session of the meta shard. */
  spread(session: Session): SpreadSession {
    const coordinator = this.coordinate(session);
    return {
      transactions: coordinator,
      keysOf: (namespace) => routedKeys((work) => work(coordinator), namespace),
      useOwn: () => coordinator.use(META, false),
      close: () => coordinator.close(),
    };
  }

  report(): Promise<ShardReport[]> {
    const { map } = this.routes;
    return Promise.all(
      map.shards.map(async (shard) => {
        const figures = await new Promise<ShardFigures | undefined>((resolve) => {
          const timer = this.#own.clock.after(REPORT_MS_MAX, () => resolve(undefined));
          const asked = this.#reports.call(shard, "figures").catch(() => undefined);
          void asked.then(resolve).finally(() => timer.cancel());
        });
        return { shard, slots: map.slotCountOf(shard), figures };
      }),
    );
  }

  close(): void {
    this.links.close();
  }

  readonly #alone: WithCoordinator = (work) => {
    return this.routes.pass(async () => {
      const coordinator = this.coordinate(this.#own.openSession());
      try {
        return await work(coordinator);
      } finally {
        coordinator.close();
      }
    });
  };
}
