/**
 * Tracks the keys that a client watches. Each key is watched on its own shard, which EXEC then
 * checks.
 */
import { keyFromBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { runPerShard } from "../../../sharding/keys/several-keys.ts";
import type { LockPlan } from "../../../sharding/keys/several-keys.ts";
import type { SentCommand } from "../command.ts";
import type { RoutingContext } from "./routing-context.ts";
import { firstError } from "./read-reply.ts";
import type { SessionProxy } from "./session-proxy.ts";

const unwatch = { name: Buffer.from("unwatch"), args: [] };

export class WatchedKeys {
  readonly #parts: RoutingContext;
  readonly #sessions = new Map<number, SessionProxy>();
  #keys: (readonly [namespaceId: number, keys: readonly Key[]])[] = [];
  #mapVersion = 0;

  constructor(parts: RoutingContext) {
    this.#parts = parts;
  }

  get size(): number {
    return this.#keys.reduce((sum, [, keys]) => sum + new Set(keys).size, 0);
  }

  /**
   * Whether a slot move or a lost shard has made it impossible to know if a watched key changed.
   */
  get areLost(): boolean {
    if (this.#keys.length === 0) return false;
    const hasMoved = this.#mapVersion !== this.#parts.coordinator.map.version;
    return hasMoved || [...this.#sessions.values()].some(({ isLost }) => isLost);
  }

  /** Runs WATCH on the shards of its keys, and resolves with the reply. */
  async add(command: SentCommand): Promise<Buffer> {
    const parts = this.#parts;
    const { coordinator, client } = parts;
    if (this.#keys.length === 0) this.#mapVersion = coordinator.map.version;
    this.#keys.push([client.session.namespace.id, command.args.map(keyFromBytes)]);
    const items = {
      items: command.args,
      keyOf: (key: Buffer) => keyFromBytes(key),
      isWrite: false,
    };
    const replies = await runPerShard(coordinator, items, async (shard, args) => {
      await parts.links.whenUp(shard);
      if (shard !== parts.links.own && !this.#sessions.has(shard)) {
        this.#sessions.set(shard, parts.forwarder.sessionOn(shard));
      }
      return parts.runOnShard(shard, { ...command, args });
    });
    const all = replies.map(({ result }) => result);
    return firstError(all) ?? (all[0] as Buffer);
  }

  addTo(plan: LockPlan): void {
    for (const [namespaceId, keys] of this.#keys) plan.addKeys(namespaceId, keys);
  }

  /** Clears the watches on all shards except `but`, where EXEC has already cleared them. */
  clear(but?: number): void {
    for (const [shard, guest] of this.#sessions) {
      if (shard === but || guest.isLost) continue;
      this.#parts.forwarder.ask(shard, unwatch, "parts").catch(() => {});
    }
    this.#sessions.clear();
    this.#keys = [];
    this.#parts.client.session.unwatch();
  }
}
