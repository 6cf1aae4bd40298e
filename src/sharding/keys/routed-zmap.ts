/**
 * Implements the library's ordered map API for a namespace by routing each call to the shard that
 * owns the map.
 */
import type { Bytes, ZMapApi } from "../../engine/keys/zmap-api.ts";
import { toBinaryKey } from "../../engine/keys/zmap-scope.ts";
import { orderedMapOperations } from "../../engine/operations/key-operations.ts";
import type { KeyOperation } from "../../engine/operations/key-operations.ts";
import { createApiFromOperations } from "../../engine/operations/operation.ts";
import type { CrossShardCoordinator } from "../transactions/coordinator.ts";
import type { OrderedMapEntryKeys } from "../locks/lock-names.ts";
import type { CoordinatorRunner } from "./routed-keys.ts";

export interface OrderedMapRoutingContext {
  readonly namespace: string;
  readonly run: CoordinatorRunner;
  /**
   * Opens a separate coordinator for a watch. Unlike `run`, it does not make slot map changes wait
   * for the call, because a watch can last indefinitely.
   */
  readonly apart: () => Promise<CrossShardCoordinator>;
}

export const createRoutedZMap = createApiFromOperations<
  ZMapApi,
  OrderedMapRoutingContext,
  KeyOperation
>(orderedMapOperations, (name, { reach, writes }) => {
  if (name === "watch") return (routing, args) => watch(routing, args as WatchArguments);
  return ({ run, namespace }, args) => {
    return run(async (coordinator) => {
      const shard = coordinator.ownerOfMap(namespace);
      const entries: OrderedMapEntryKeys =
        reach === "key" ? [toBinaryKey(args[0] as Bytes)] : "all";
      const use = { shard, namespace, keys: [], entries, isWrite: writes(args) };
      return coordinator.operate(use, "callMap", name, args);
    });
  };
});

type WatchArguments = Parameters<ZMapApi["watch"]>;

async function watch(
  { apart, namespace }: OrderedMapRoutingContext,
  [key, { signal } = {}]: WatchArguments,
) {
  const coordinator = await apart();
  const close = (): void => coordinator.close();
  signal?.addEventListener("abort", close, { once: true });
  try {
    signal?.throwIfAborted();
    await coordinator.watch(coordinator.ownerOfMap(namespace), {
      namespace,
      key: toBinaryKey(key),
    });
  } finally {
    signal?.removeEventListener("abort", close);
    close();
    signal?.throwIfAborted();
  }
}
