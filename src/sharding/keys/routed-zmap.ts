/** The library's ordered map of a namespace, each call made where the map is. */
import type { Bytes, ZMapApi } from "../../engine/keys/zmap-api.ts";
import { keyOf } from "../../engine/keys/zmap-scope.ts";
import type { Coordinator } from "../transactions/coordinator.ts";
import type { MapMethod } from "../transactions/key-operations.ts";
import type { Entries } from "../transactions/lock-names.ts";
import type { WithCoordinator } from "./routed-keys.ts";

export interface MapRouting {
  readonly run: WithCoordinator;
  /** One for a watch, which takes too long for a change of the map to wait for it. */
  readonly apart: () => Promise<Coordinator>;
}

export function routedZMap({ run, apart }: MapRouting, namespace: string): ZMapApi {
  const call = (method: MapMethod, isWrite: boolean, entriesOf = firstKey) => {
    return (...args: unknown[]): Promise<never> => {
      return run(async (coordinator) => {
        const shard = coordinator.ownerOfMap(namespace);
        const use = { shard, namespace, keys: [], entries: entriesOf(args), isWrite };
        return (await coordinator.operate(use, "callMap", method, args)) as never;
      });
    };
  };
  const numbers = (type: "i64" | "f64" | "d128") => ({
    get: call(`${type}.get`, false),
    set: call(`${type}.set`, true),
    increment: call(`${type}.increment`, true),
  });
  return {
    get: call("get", false),
    set: call("set", true),
    delete: call("delete", true),
    deleteRange: call("deleteRange", true, () => "all"),
    range: call("range", false, () => "all"),
    key: call("key", false, () => "all"),
    mutate: call("mutate", true),
    i64: numbers("i64"),
    f64: numbers("f64"),
    d128: numbers("d128"),
    watch: async (key, { signal } = {}) => {
      const coordinator = await apart();
      const close = (): void => coordinator.close();
      signal?.addEventListener("abort", close, { once: true });
      try {
        signal?.throwIfAborted();
        await coordinator.watch(coordinator.ownerOfMap(namespace), { namespace, key: keyOf(key) });
      } finally {
        signal?.removeEventListener("abort", close);
        close();
        signal?.throwIfAborted();
      }
    },
  };
}

function firstKey([key]: readonly unknown[]): Entries {
  return [keyOf(key as Bytes)];
}
