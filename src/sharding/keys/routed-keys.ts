/** The library's keys of a namespace, each call made where its keys are. */
import { globMatches, globPrefix } from "../../base/glob.ts";
import { keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { KeyScanOptions, KeysApi } from "../../engine/keys/keys-api.ts";
import { scanStart } from "../../engine/keys/keys-scope.ts";
import type { Bytes } from "../../engine/keys/zmap-api.ts";
import { keyOf } from "../../engine/keys/zmap-scope.ts";
import type { KeyMethod, ListedSlice } from "../transactions/key-operations.ts";
import { countOver, sliceOver, together } from "./several-keys.ts";
import type { KeyCalls } from "./several-keys.ts";

const SLICE_KEYS = 256;

/** Runs work with a coordinator: that of a transaction, or one for this work alone. */
export type WithCoordinator = <T>(work: (coordinator: KeyCalls) => Promise<T>) => Promise<T>;

export function routedKeys(run: WithCoordinator, namespace: string): KeysApi {
  const call = (method: KeyMethod, isWrite: boolean) => {
    return (...args: [key: Bytes, ...rest: unknown[]]): Promise<never> => {
      return run(async (coordinator) => {
        const key = keyOf(args[0]);
        const use = { shard: coordinator.ownerOf(key), namespace, keys: [key], isWrite };
        return (await coordinator.operate(use, "call", method, args)) as never;
      });
    };
  };
  const count = (name: "delete" | "count") => {
    return (...given: Bytes[]): Promise<number> => {
      return run((coordinator) => {
        const keys = given.map(keyOf);
        const work = () => countOver(coordinator, name, { namespace, keys });
        if (new Set(keys.map((key) => coordinator.ownerOf(key))).size <= 1) return work();
        return together(coordinator, { namespace, keys, isWrite: name === "delete" }, work);
      });
    };
  };
  return {
    get: call("get", false),
    set: call("set", true),
    delete: count("delete"),
    exists: count("count"),
    expire: call("expire", true),
    ttl: call("ttl", false),
    persist: call("persist", true),
    increment: call("increment", true),
    type: call("type", false),
    hash: {
      get: call("hash.get", false),
      set: call("hash.set", true),
      delete: call("hash.delete", true),
      getAll: call("hash.getAll", false),
      increment: call("hash.increment", true),
    },
    scan: (options = {}) => scan(run, namespace, options),
  };
}

async function* scan(
  run: WithCoordinator,
  name: string,
  options: KeyScanOptions,
): AsyncGenerator<Buffer> {
  const match = options.match === undefined ? undefined : keyOf(options.match);
  const prefix = match === undefined ? "" : globPrefix(match);
  for (let from: Key | undefined = scanStart(options); from !== undefined;) {
    const request = { prefix, from, limit: SLICE_KEYS };
    const slice: ListedSlice = await run((coordinator) =>
      sliceOver(coordinator, { name }, request),
    );
    for (const { key, type } of slice.keys) {
      if (type !== (options.type ?? type)) continue;
      if (match === undefined || globMatches(match, key)) yield keyToBytes(key);
    }
    from = slice.next;
  }
}
