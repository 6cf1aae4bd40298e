/**
 * Implements ZMapApi for one namespace. Every call is a separate transaction that looks up the
 * namespace by name.
 */
import type { Shard } from "../../shard/shard.ts";
import { ZMapKeyspace } from "../../models/zmap/rows.ts";
import type { NamespacesService } from "../keys/namespaces-service.ts";
import type { ZMapApi } from "../keys/zmap-api.ts";
import { toBinaryKey, createTransactionZMapApi } from "../keys/zmap-scope.ts";
import type { ZMapWatchRegistry } from "../keys/zmap-watch-registry.ts";
import { orderedMapOperations } from "../operations/key-operations.ts";
import { createApiFromOperations, createMethodInvoker } from "../operations/operation.ts";

export interface NamespaceZMapOptions {
  readonly shard: Pick<Shard, "execute" | "tip" | "tipDurable">;
  readonly namespaces: NamespacesService;
  readonly watches: ZMapWatchRegistry;
}

type WatchArguments = Parameters<ZMapApi["watch"]>;

interface Target extends NamespaceZMapOptions {
  readonly namespace: string;
}

export const createNamespaceZMapApi = createApiFromOperations<ZMapApi, Target>(
  orderedMapOperations,
  (name) => {
    if (name === "watch") return (target, args) => watch(target, ...(args as WatchArguments));
    const call = createMethodInvoker(name);
    return ({ shard, namespaces, namespace }, args) => {
      return shard.execute((tx) => {
        return call(
          createTransactionZMapApi(tx, new ZMapKeyspace(namespaces.find(tx, namespace).id)),
          args,
        );
      });
    };
  },
);

async function watch(target: Target, ...[key, { signal } = {}]: WatchArguments): Promise<void> {
  const { shard, namespaces, watches, namespace } = target;
  signal?.throwIfAborted();
  // Wait for earlier writes, so that they are part of the value that the watch starts from.
  await shard.tipDurable();
  const { id } = namespaces.find(shard.tip, namespace);
  const { changed, cancel } = watches.watch(new ZMapKeyspace(id).row(toBinaryKey(key)));
  if (signal === undefined) return changed;
  await new Promise<void>((resolve, reject) => {
    const abort = (): void => {
      cancel();
      reject(signal.reason);
    };
    signal.addEventListener("abort", abort, { once: true });
    changed.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
  });
}
