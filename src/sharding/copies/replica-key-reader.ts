/**
 * Serves stale reads of keys and ordered maps from this node's replica of the shard that owns them.
 */
import { hashSlotOfKey } from "../../base/crc16.ts";
import type { CronosError } from "../../base/errors.ts";
import { keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { notRunError } from "../../base/outcome.ts";
import type { ShardLinkManager, ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { leaderOnlyError } from "../../shard/follower-shard.ts";
import type { Session } from "../../engine/sessions/session.ts";
import type { ShardKeyUsage } from "../transactions/coordinator.ts";
import { keyOperations } from "../transactions/key-operations.ts";
import type {
  KeyOperationArguments,
  KeyOperationName,
  KeyOperationResult,
} from "../transactions/key-operations.ts";
import type { LocalShardDependencies } from "../links/local-shard.ts";
import type { ShardPlacement } from "../../engine/layout/placement.ts";
import { DryRunExecutor } from "../transactions/prepared-writes.ts";
import { createPlacementReader } from "../../engine/layout/rows.ts";
import type { CrossShardKeyClient } from "../keys/several-keys.ts";

const trials = new DryRunExecutor();

interface Calls {
  operate(
    version: number,
    namespace: string,
    name: KeyOperationName,
    args: readonly unknown[],
  ): unknown;
}

export class ReplicaKeyReader implements CrossShardKeyClient {
  readonly #deps: LocalShardDependencies & { readonly links: ShardLinkManager };
  readonly #service: ShardRpcClient<Calls>;
  readonly #placementIn = createPlacementReader();

  constructor(deps: LocalShardDependencies & { readonly links: ShardLinkManager }) {
    this.#deps = deps;
    const session = deps.openSession();
    this.#service = deps.links.offer<Calls>("copied keys", {
      operate: (...[, version, namespace, name, args]) => {
        return this.readLocal(session, version, (): unknown => {
          session.enterNamespace(namespace);
          return Reflect.apply(keyOperations[name], undefined, [session, ...args]);
        });
      },
    });
  }

  /** The slot map that is stored in this process's replica. */
  get map(): ShardPlacement {
    return this.#placementIn(this.#deps.shard.durable);
  }

  ownerOf(key: Key): number {
    return this.map.ownerOf(hashSlotOfKey(keyToBytes(key)));
  }

  ownerOfMap(namespace: string): number {
    const { namespaces, shard } = this.#deps;
    return this.map.ownerOfMap(namespaces.find(shard.tip, namespace).id);
  }

  async operate<Name extends KeyOperationName>(
    { shard, namespace, isWrite }: ShardKeyUsage,
    name: Name,
    ...args: KeyOperationArguments<Name>
  ): Promise<KeyOperationResult<Name>> {
    if (isWrite) throw leaderOnlyError();
    const { version } = this.map;
    return (await this.#service.call(shard, "operate", version, namespace, name, args)) as never;
  }

  fail(error: unknown): never {
    throw error;
  }

  /**
   * Runs `read` on this process's replica, without a lease or locks. Throws if slots are moving, or
   * if the caller routed the read with another `version` of the slot map.
   */
  readLocal<T>(session: Session, version: number, read: () => T): T {
    const { shard } = this.#deps;
    if (this.map.version !== version || this.map.isMoving) throw slotsMovingError();
    let result: T | undefined;
    trials.run(shard.now, shard.durable, (tx) => void (result = session.within(tx, read)));
    return result as T;
  }
}

function slotsMovingError(): CronosError {
  const text = "Slots are moving, so this node cannot serve stale reads: send it again";
  return notRunError(text);
}
