/**
 * Implements ZMapApi for one namespace. Every call is a separate transaction that looks up the
 * namespace by name.
 */
import type { Shard } from "../../shard/shard.ts";
import { ZMapKeyspace } from "../../models/zmap/rows.ts";
import type { CallGate } from "../common/call-gate.ts";
import type { NamespacesService } from "../keys/namespaces-service.ts";
import type { ZMapApi } from "../keys/zmap-api.ts";
import { isSteppedZMapRead, toBinaryKey, createTransactionZMapApi } from "../keys/zmap-scope.ts";
import type { ZMapWatchRegistry } from "../keys/zmap-watch-registry.ts";
import { orderedMapOperations } from "../operations/key-operations.ts";
import { createApiFromOperations, createMethodInvoker } from "../operations/operation.ts";
import type { OperationArguments } from "../operations/operation.ts";
import { readZMapInSlices } from "../sessions/sliced-calls.ts";
import { copyArguments } from "./copy-arguments.ts";
import { forReading } from "./key-call-runner.ts";
import type { KeyCallRunner } from "./key-call-runner.ts";

export interface NamespaceZMapOptions {
  readonly shard: Pick<Shard, "tip" | "tipDurable" | "reservations">;
  readonly namespaces: NamespacesService;
  readonly watches: ZMapWatchRegistry;
}

type WatchArguments = Parameters<ZMapApi["watch"]>;

interface Target extends NamespaceZMapOptions {
  readonly namespace: string;
  readonly runner: KeyCallRunner;
  /** Returns the gate that a write holds while it waits. Without one, it ignores reservations. */
  readonly gate?: () => CallGate | undefined;
}

export const createNamespaceZMapApi = createApiFromOperations<ZMapApi, Target>(
  orderedMapOperations,
  (name, { writes }) => {
    if (name === "watch") return (target, args) => watch(target, ...(args as WatchArguments));
    if (isSteppedZMapRead(name)) {
      return (target, args) =>
        forReading(target).runner.inSession((session) => readZMapInSlices(session, { name, args }));
    }
    const call = createMethodInvoker(name);
    const run = (target: Target, args: OperationArguments) => {
      const { runner, namespaces, namespace } = writes(args) ? target : forReading(target);
      return runner.execute((tx) => {
        return call(
          createTransactionZMapApi(tx, new ZMapKeyspace(namespaces.find(tx, namespace).id)),
          args,
        );
      });
    };
    return (target, args) => {
      const gate = target.shard.reservations.isEmpty || !writes(args) ? undefined : target.gate?.();
      const reserved = gate && whenUnreserved(target);
      if (gate === undefined || reserved === undefined) return run(target, args);
      const copied = copyArguments(args);
      return gate.after(reserved, () => run(target, copied));
    };
  },
);

function whenUnreserved({ shard, namespaces, namespace }: Target): Promise<void> | undefined {
  const found = namespaces.findNewest(namespace);
  return found && shard.reservations.whenNamespaceFree(found.id);
}

async function watch(target: Target, ...[key, { signal } = {}]: WatchArguments): Promise<void> {
  const { shard, namespaces, watches, namespace } = target;
  signal?.throwIfAborted();
  // Wait for earlier writes, so that they are part of the value that the watch starts from.
  await shard.tipDurable();
  const { id } = namespaces.find(shard.tip, namespace);
  const row = new ZMapKeyspace(id).row(toBinaryKey(key));
  const { changed, cancel } = namespaces.bindWatch(namespace, watches.watch(row));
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
