/**
 * Serves stale reads of keys and ordered maps from this node's replica of the shard that owns them.
 */
import { must } from "../../base/assert.ts";
import { hashSlotOfKey } from "../../base/crc16.ts";
import type { CronosError } from "../../base/errors.ts";
import { keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { notRunError } from "../../base/outcome.ts";
import { createPerShardArray } from "../../cluster/shard-link-manager.ts";
import type { ShardLinkManager, ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import type { Clock } from "../../ports/clock.ts";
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
import {
  fetchPagedResult,
  isPagedResult,
  ResultPages,
  servePage,
} from "../transactions/result-pages.ts";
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
  resultPage(id: number, from: number): unknown[];
}

interface ReplicaKeyReaderDependencies extends LocalShardDependencies {
  readonly links: ShardLinkManager;
  readonly queryClock: Clock;
}

export class ReplicaKeyReader implements CrossShardKeyClient {
  readonly #deps: ReplicaKeyReaderDependencies;
  readonly #service: ShardRpcClient<Calls>;
  readonly #placementIn = createPlacementReader();

  constructor(deps: ReplicaKeyReaderDependencies) {
    this.#deps = deps;
    const session = deps.openSession();
    const { links } = deps;
    const pages = createPerShardArray(() => new ResultPages());
    this.#service = links.offer<Calls>("copied keys", {
      operate: async (...[from, version, namespace, name, args]) => {
        const result = await this.readLocal(session, version, (): unknown => {
          session.enterNamespace(namespace);
          return Reflect.apply(keyOperations[name], undefined, [session, ...args]);
        });
        return from === links.own ? result : must(pages[from]).offer(result);
      },
      resultPage: (from, id, start) => servePage(pages[from], { id, start }, deps.queryClock),
    });
    links.onDown((from) => void (pages[from] = new ResultPages()));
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
    const result = await this.#service.call(shard, "operate", version, namespace, name, args);
    if (!isPagedResult(result)) return result as never;
    const fetchPage = (id: number, from: number) =>
      this.#service.call(shard, "resultPage", id, from);
    return (await fetchPagedResult(result, fetchPage)) as never;
  }

  fail(error: unknown): never {
    throw error;
  }

  /**
   * Runs `read` on this process's replica, without a lease or locks. Throws if slots are moving, or
   * if the caller routed the read with another `version` of the slot map. A long read continues in
   * slices, on a snapshot.
   */
  readLocal<T>(session: Session, version: number, read: () => T): T {
    const { shard } = this.#deps;
    if (this.map.version !== version || this.map.isMoving) throw slotsMovingError();
    let result: T | undefined;
    trials.run(shard.now, shard.durable, (tx) => {
      result = session.context.withinReplica(tx, read);
    });
    return result as T;
  }
}

function slotsMovingError(): CronosError {
  const text = "Slots are moving, so this node cannot serve stale reads: send it again";
  return notRunError(text);
}
