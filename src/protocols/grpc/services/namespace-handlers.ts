/**
 * Dispatches each call to the handlers of its namespace. The `cronos-namespace` metadata names the
 * namespace, which defaults to the caller's home. Handlers are created on first use.
 */
import type {
  Metadata,
  ServerUnaryCall,
  StatusObject,
  UntypedServiceImplementation,
} from "@grpc/grpc-js";
import type { AdminApi } from "../../../engine/admin/admin-api.ts";
import { authenticateHeader, requireAccess } from "../../../engine/auth/request-auth.ts";
import { withEventPermissionChecks } from "../../../engine/operations/guarded-events.ts";
import { homeNamespace } from "../../../engine/auth/namespace-access.ts";
import { withEventAuditing } from "../../../engine/operations/audited-events.ts";
import type { Account } from "../../../engine/auth/user-store.ts";
import { globalNamespace } from "../../../engine/common/session-namespace.ts";
import { toGrpcStatus } from "../messages/grpc-status.ts";
import { operationOfRpc } from "../messages/rpc-operations.ts";
import type { GrpcEngine } from "./grpc-engine.ts";

export const namespaceHeader = "cronos-namespace";

/** The maximum number of cached handler sets. */
const CACHED_HANDLERS_MAX = 1000;

/** Returns the namespace in a call's metadata, or the caller's home if there is none. */
export function namespaceFromMetadata(metadata: Metadata, caller: Account | undefined): string {
  const [name = ""] = metadata.get(namespaceHeader);
  return name === "" ? homeNamespace(caller?.access) : String(name);
}

type Caller = Pick<ServerUnaryCall<unknown, unknown>, "metadata" | "getPeer">;

/** Returns the caller's account, or undefined on a server without users. Throws UNAUTHENTICATED. */
export function authenticateCaller(engine: GrpcEngine, call: Caller): Account | undefined {
  const { users } = engine;
  const [first] = call.metadata.get("authorization");
  const header = first === undefined ? undefined : String(first);
  return users && authenticateHeader(users, header, call.getPeer());
}

/**
 * Returns handlers that run each call in its namespace and with its user's permissions. `make`
 * creates the underlying handlers from an engine that is restricted accordingly.
 */
export function dispatchByNamespace(
  engine: GrpcEngine,
  make: (engine: GrpcEngine) => UntypedServiceImplementation,
): UntypedServiceImplementation {
  const open = make(engine);
  const kept = new Map<string, UntypedServiceImplementation>();
  const owners = new Map<string, Account | undefined>();
  const handlersOf = (call: Caller, isNoted: boolean): UntypedServiceImplementation => {
    const account = authenticateCaller(engine, call);
    const isFree = account === undefined || (account.access.isUnrestricted && !isNoted);
    const namespace = namespaceFromMetadata(call.metadata, account);
    if (isFree && (namespace === globalNamespace.name || engine.eventsOf === undefined)) {
      return open;
    }
    const key = `${isNoted} ${namespace} ${isFree ? "" : account.name}`;
    let handlers = kept.get(key);
    if (handlers === undefined || (!isFree && owners.get(key) !== account)) {
      const parts = scopedEngineFor(engine, namespace, isFree ? undefined : account);
      const changes = isNoted ? engine.users?.changes : undefined;
      const noting = account && changes && { changes, actor: account, namespace };
      handlers = make(
        noting ? { ...parts, events: withEventAuditing(parts.events, noting) } : parts,
      );
      if (kept.size >= CACHED_HANDLERS_MAX) {
        kept.clear();
        owners.clear();
      }
      kept.set(key, handlers);
      owners.set(key, isFree ? undefined : account);
    }
    return handlers;
  };
  const dispatching: UntypedServiceImplementation = {};
  for (const name of Object.keys(open)) {
    const isNoted = operationOfRpc(name).audit !== undefined;
    dispatching[name] = (call: AnyCall, ...rest: readonly unknown[]) => {
      let handlers: UntypedServiceImplementation;
      try {
        handlers = handlersOf(call, isNoted);
      } catch (thrown) {
        const [callback] = rest;
        if (typeof callback === "function") callback(toGrpcStatus(thrown));
        else call.emit("error", toGrpcStatus(thrown));
        return;
      }
      Reflect.apply(handlerIn(handlers, name), undefined, [call, ...rest]);
    };
  }
  return dispatching;
}

interface AnyCall extends Caller {
  emit(event: "error", status: StatusObject): void;
}

function scopedEngineFor(
  engine: GrpcEngine,
  namespace: string,
  account: Account | undefined,
): GrpcEngine {
  const scoped = engine.eventsOf?.(namespace);
  const events = scoped ?? engine.events;
  const encoded = scoped ?? engine.encoded;
  const admin = engine.admin === undefined ? {} : { admin: engine.admin };
  if (account === undefined) return { events, encoded, ...admin };
  const whose = { account, namespace };
  return {
    events: withEventPermissionChecks(events, whose),
    encoded: withEventPermissionChecks(encoded, whose),
    ...(engine.admin === undefined ? {} : { admin: guardedAdmin(engine.admin, account) }),
  };
}

/** Wraps the admin API so that operations on the whole database require the admin ACL category. */
function guardedAdmin(admin: AdminApi, account: Account): AdminApi {
  const check = (): void => {
    requireAccess(account, {
      command: "config",
      categories: ["admin", "dangerous", "slow"],
      keys: [],
      reads: true,
      writes: true,
      channels: [],
      arePatterns: false,
      namespaces: [],
    });
  };
  const { compaction } = admin;
  return {
    nodeId: admin.nodeId,
    wheel: admin.wheel,
    logStatus: async () => {
      check();
      return admin.logStatus();
    },
    segmentCount: async () => (await admin.logStatus()).segmentFiles.length,
    compact: async () => {
      check();
      return admin.compact();
    },
    compaction:
      compaction &&
      (async (request) => {
        check();
        return compaction(request);
      }),
  };
}

function handlerIn(handlers: UntypedServiceImplementation, name: string): () => unknown {
  return handlers[name] as () => unknown;
}
