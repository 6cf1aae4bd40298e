/**
 * Implements ZMapApi for one namespace. Every call is a separate transaction that looks up the
 * namespace by name.
 */
import type { Shard } from "../../shard/shard.ts";
import { ZMapKeyspace } from "../../models/zmap/rows.ts";
import type { NamespacesService } from "../keys/namespaces-service.ts";
import type { ZMapApi, ZMapRange } from "../keys/zmap-api.ts";
import { toBinaryKey, createTransactionZMapApi } from "../keys/zmap-scope.ts";
import type { ZMapWatchRegistry } from "../keys/zmap-watch-registry.ts";
import { orderedMapOperations } from "../operations/key-operations.ts";
import { createApiFromOperations, createMethodInvoker } from "../operations/operation.ts";
import { readZMapInSlices } from "../sessions/sliced-calls.ts";
import type { KeyCallRunner } from "./key-call-runner.ts";

export interface NamespaceZMapOptions {
  readonly shard: Pick<Shard, "tip" | "tipDurable">;
  readonly namespaces: NamespacesService;
  readonly watches: ZMapWatchRegistry;
}

type WatchArguments = Parameters<ZMapApi["watch"]>;

interface Target extends NamespaceZMapOptions {
  readonly namespace: string;
  readonly runner: KeyCallRunner;
}

export const createNamespaceZMapApi = createApiFromOperations<ZMapApi, Target>(
  orderedMapOperations,
  (name) => {
    if (name === "watch") return (target, args) => watch(target, ...(args as WatchArguments));
    if (name === "range") {
      return ({ runner }, [range]) =>
        runner.inSession((session) => readZMapInSlices(session, range as ZMapRange));
    }
    const call = createMethodInvoker(name);
    return ({ runner, namespaces, namespace }, args) => {
      return runner.execute((tx) => {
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
