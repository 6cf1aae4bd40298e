/**
 * Implements the library's key API for a namespace by routing each call to the shards that own its
 * keys.
 */
import { assert } from "../../base/assert.ts";
import { globMatches, globPrefix } from "../../base/glob.ts";
import { keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { CallGate } from "../../engine/common/call-gate.ts";
import { withBlockingRetry } from "../../engine/keys/key-waits.ts";
import type { BlockingCallContext } from "../../engine/keys/key-waits.ts";
import type { KeyScanOptions, KeysApi } from "../../engine/keys/keys-api.ts";
import { keyScanStartPosition } from "../../engine/keys/keys-scope.ts";
import type { Bytes } from "../../engine/keys/zmap-api.ts";
import { toBinaryKey } from "../../engine/keys/zmap-scope.ts";
import { keyOperations } from "../../engine/operations/key-operations.ts";
import type { KeyOperation } from "../../engine/operations/key-operations.ts";
import { createApiFromOperations } from "../../engine/operations/operation.ts";
import type { OperationRunner } from "../../engine/operations/operation.ts";
import { FEW_ITEMS_MAX } from "../../models/keys/bulk-adds.ts";
import { CrossShardCoordinator } from "../transactions/coordinator.ts";
import type { KeyListSlice } from "../transactions/key-operations.ts";
import { deleteOrCountAcrossShards, listKeysAcrossShards, withKeysLocked } from "./several-keys.ts";
import type { CrossShardKeyClient } from "./several-keys.ts";

const SLICE_KEYS = 256;

/** Runs `work` with the coordinator of the current transaction, or with a temporary coordinator. */
export type CoordinatorRunner = <T>(
  work: (coordinator: CrossShardKeyClient) => Promise<T>,
) => Promise<T>;

interface Target extends BlockingCallContext {
  readonly run: CoordinatorRunner;
  /** Returns the gate at which the caller's later calls wait, if a call may hold it now. */
  readonly gate?: (() => CallGate | undefined) | undefined;
}

export function createRoutedKeysApi(
  run: CoordinatorRunner,
  namespace: string,
  { waits, gate }: Pick<Target, "waits" | "gate"> = {},
): KeysApi {
  return keysOf({ run, namespace, waits, gate });
}

const keysOf = createApiFromOperations<KeysApi, Target, KeyOperation>(
  keyOperations,
  (name, operation) => {
    if (name === "scan") {
      return ({ run, namespace }, [options = {}]) =>
        scan(run, namespace, options as KeyScanOptions);
    }
    if (name === "delete" || name === "exists") return countKeys(name);
    assert(
      operation.reach === "key",
      "An operation on several keys needs code that merges results",
    );
    return withBlockingRetry(name, ({ run, namespace }: Target, args) => {
      return run(async (coordinator) => {
        const key = toBinaryKey(args[0] as Bytes);
        const isWrite = operation.writes(args);
        const use = { shard: coordinator.ownerOf(key), namespace, keys: [key], isWrite };
        return coordinator.operate(use, "call", name, args);
      });
    });
  },
);

function countKeys(name: "delete" | "exists"): OperationRunner<Target> {
  const isWrite = name === "delete";
  return ({ run, namespace, gate: findGate }, args) => {
    const keys = (args as readonly Bytes[]).map(toBinaryKey);
    // Under locks, many keys are sent in parts with pauses. Later calls must not overtake those.
    const gate = keys.length > FEW_ITEMS_MAX ? findGate?.() : undefined;
    const count = run((coordinator) => {
      const work = () => {
        // An interactive transaction may receive further calls, which must not overtake this one.
        const isOwn = coordinator instanceof CrossShardCoordinator && coordinator.isLocked;
        const counted = { namespace, keys, pausing: isOwn ? coordinator : undefined };
        return deleteOrCountAcrossShards(coordinator, isWrite ? "delete" : "count", counted);
      };
      const first = coordinator.ownerOf(keys[0] ?? "");
      if (gate === undefined && keys.every((key) => coordinator.ownerOf(key) === first))
        return work();
      return withKeysLocked(coordinator, { namespace, keys, isWrite }, work);
    });
    gate?.hold(count);
    return count;
  };
}

async function* scan(
  run: CoordinatorRunner,
  name: string,
  options: KeyScanOptions,
): AsyncGenerator<Buffer> {
  const match = options.match === undefined ? undefined : toBinaryKey(options.match);
  const prefix = match === undefined ? "" : globPrefix(match);
  for (let from: Key | undefined = keyScanStartPosition(options); from !== undefined;) {
    const request = { prefix, from, limit: SLICE_KEYS };
    const slice: KeyListSlice = await run((coordinator) =>
      listKeysAcrossShards(coordinator, { name }, request),
    );
    for (const { key, type } of slice.keys) {
      if (type !== (options.type ?? type)) continue;
      if (match === undefined || globMatches(match, key)) yield keyToBytes(key);
    }
    from = slice.next;
  }
}
