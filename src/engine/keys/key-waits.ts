/**
 * take() and wait() outside of transactions. The waiting itself removes nothing: when the key has
 * an element, the operation runs again as an ordinary call. So a timeout, an abort or a connection
 * that breaks during the wait cannot lose an element, but callers are not served in order.
 */
import type { Key } from "../../base/key.ts";
import { keyTypeCodes } from "../../models/keys/header.ts";
import type { KeyType } from "../../models/keys/header.ts";
import type { Clock } from "../../ports/clock.ts";
import type { KeyWaitOptions } from "./collections-api.ts";
import type { KeyWaitHandle } from "./key-waiter-registry.ts";
import type { Bytes } from "./zmap-api.ts";
import { toBinaryKey } from "./zmap-scope.ts";

/**
 * The longest single wait. Longer waits are split, so that a server does not keep the call of a
 * vanished client forever.
 */
const POLL_MS_MAX = 30_000;

export interface SingleKeyWaitRequest {
  readonly namespace: string;
  readonly key: Key;
  readonly type: KeyType;
  /** The name of the operation that waits for this key type, such as "list.wait". */
  readonly operation: string;
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

export interface KeyWaitProvider {
  readonly clock: Clock;
  /** Resolves as soon as the key exists, or when the timeout expires. */
  readonly until: (awaited: SingleKeyWaitRequest) => Promise<unknown>;
}

export interface BlockingCallContext {
  readonly namespace: string;
  /** Provides blocking. It is absent inside a transaction, where calls return immediately. */
  readonly waits?: KeyWaitProvider | undefined;
}

const list = { type: keyTypeCodes.list, operation: "list.wait" };
const sorted = { type: keyTypeCodes.zset, operation: "sorted.wait" };
const awaitedBy: Readonly<Record<string, Pick<SingleKeyWaitRequest, "type" | "operation">>> = {
  "list.take": list,
  "list.wait": list,
  "sorted.take": sorted,
  "sorted.wait": sorted,
};

/**
 * Wraps a blocking operation so that `run` is retried until it has a result. Other operations are
 * returned unchanged.
 */
export function withBlockingRetry<Target extends BlockingCallContext>(
  name: string,
  run: (target: Target, args: readonly unknown[]) => unknown,
): typeof run {
  const awaited = awaitedBy[name];
  if (awaited === undefined) return run;
  return async (target, args) => {
    const [key, { waitMs = Infinity, signal } = {}] = args as [Bytes, KeyWaitOptions?];
    const { namespace, waits } = target;
    const deadline = (waits?.clock.monotonic() ?? 0) + waitMs;
    for (;;) {
      signal?.throwIfAborted();
      const result = await run(target, [key, { waitMs: 0 }]);
      if (waits === undefined || (result !== undefined && result !== false)) return result;
      const timeoutMs = Math.min(Math.ceil(deadline - waits.clock.monotonic()), POLL_MS_MAX);
      if (timeoutMs <= 0) return result;
      signal?.throwIfAborted();
      const alive = waits.clock.keepAlive();
      try {
        await waits.until({ ...awaited, namespace, key: toBinaryKey(key), timeoutMs, signal });
      } finally {
        alive.cancel();
      }
    }
  };
}

/** Returns the wait's result, and cancels the wait if `signal` aborts. */
export function abortableWait(
  wait: KeyWaitHandle<unknown>,
  signal: AbortSignal | undefined,
): Promise<unknown> {
  const cancel = (): void => wait.cancel();
  signal?.addEventListener("abort", cancel, { once: true });
  return wait.result.finally(() => signal?.removeEventListener("abort", cancel));
}
