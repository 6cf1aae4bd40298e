/**
 * Tracks the keys that a client watches. Each key is watched on its own shard, which EXEC then
 * checks.
 */
import { keyFromBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { runPerShard } from "../../../sharding/keys/several-keys.ts";
import type { LockPlan } from "../../../sharding/keys/several-keys.ts";
import type { ParsedCommand } from "../command.ts";
import type { RoutingContext } from "./routing-context.ts";
import { findFirstErrorReply } from "./read-reply.ts";
import type { SessionProxy } from "./session-proxy.ts";

const unwatch = { name: Buffer.from("unwatch"), args: [] };

export class CrossShardWatchTracker {
  readonly #routingContext: RoutingContext;
  readonly #sessions = new Map<number, SessionProxy>();
  #keys: (readonly [namespaceId: number, keys: readonly Key[]])[] = [];
  #mapVersion = 0;

  constructor(routingContext: RoutingContext) {
    this.#routingContext = routingContext;
  }

  get size(): number {
    return this.#keys.reduce((sum, [, keys]) => sum + new Set(keys).size, 0);
  }

  /**
   * Whether a slot move or a lost shard has made it impossible to know if a watched key changed.
   */
  get areLost(): boolean {
    if (this.#keys.length === 0) return false;
    const hasMoved = !this.#routingContext.shards.routes.hasSameKeys(this.#mapVersion);
    return hasMoved || [...this.#sessions.values()].some(({ isLost }) => isLost);
  }

  /** Runs WATCH on the shards of its keys, and resolves with the reply. */
  async add(command: ParsedCommand): Promise<Buffer> {
    const routingContext = this.#routingContext;
    const { coordinator, client } = routingContext;
    if (this.#keys.length === 0) this.#mapVersion = coordinator.map.version;
    this.#keys.push([client.session.namespace.id, command.args.map(keyFromBytes)]);
    const items = {
      items: command.args,
      keyOf: (key: Buffer) => keyFromBytes(key),
      isWrite: false,
    };
    const replies = await runPerShard(coordinator, items, async (shard, args) => {
      await routingContext.links.whenUp(shard);
      if (shard !== routingContext.links.own && !this.#sessions.has(shard)) {
        this.#sessions.set(shard, routingContext.forwarder.sessionOn(shard));
      }
      return routingContext.runOnShard(shard, { ...command, args });
    });
    const all = replies.map(({ result }) => result);
    return findFirstErrorReply(all) ?? (all[0] as Buffer);
  }

  addTo(plan: LockPlan): void {
    for (const [namespaceId, keys] of this.#keys) plan.addKeys(namespaceId, keys);
  }

  /** Clears the watches on all shards except `but`, where EXEC has already cleared them. */
  clear(but?: number): void {
    for (const [shard, proxy] of this.#sessions) {
      if (shard === but || proxy.isLost) continue;
      this.#routingContext.forwarder.ask(shard, unwatch, "parts").catch(() => {});
    }
    this.#sessions.clear();
    this.#keys = [];
    this.#routingContext.client.session.unwatch();
  }
}
