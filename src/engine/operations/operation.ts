/**
 * Defines an entry (row) of the operation table. Each fact about an operation is stated once in its
 * entry, and is read by the library, all protocols, the remote client and sharding. See
 * docs/design/operations.md.
 */
import { callWithList, variadic } from "../../base/argument-lists.ts";
import type { AccessRequest, RequestedCommand } from "../auth/access-request.ts";
import { toBinaryString } from "../auth/binary.ts";
import type { AuditActor, AuditEntry } from "../auth/audit-log.ts";
import type { ListDescendantNamespaces } from "../auth/namespace-access.ts";
import type { DeliveryTopic } from "../events/encoded-events.ts";
import type { CallSignature } from "./check-calls.ts";
import { redisAclCategoriesByCommand } from "./redis-categories.ts";

/** An operation's arguments in the library's form. They may not have been validated yet. */
export type OperationArguments = readonly unknown[];

/** The scope in which an operation runs, with the lookups that its permission check may need. */
export interface OperationScope {
  readonly namespace: string;
  /** The bucket of a document operation. Undefined means all buckets of the namespace. */
  readonly bucket?: string | undefined;
  /** Lists a namespace's descendants, for operations on namespaces. */
  readonly namesBelow?: ListDescendantNamespaces | undefined;
  /** Looks up a delivery's topic, for operations on deliveries. */
  readonly topicOfDelivery?: ((id: string) => DeliveryTopic | undefined) | undefined;
}

/** The kind of data whose shard can run an operation without the meta shard. */
export type OperationOwner = "key" | "map" | "bucket" | "topic" | "delivery" | "namespace";

export interface OperationDefinition extends CallSignature {
  /** If set, every process accepts the operation, and connect() sends it to that data's shard. */
  readonly owner?: OperationOwner | undefined;
  /** The command name and categories that ACL rules match for this operation. */
  readonly rule: RequestedCommand;
  /**
   * Returns true if the call writes. This governs read-only mode, CLIENT PAUSE, stale reads and
   * retries.
   */
  readonly writes: (args: OperationArguments) => boolean;
  /**
   * Returns all permissions that the call needs, including those for data it accesses indirectly.
   */
  readonly needs: (args: OperationArguments, place: OperationScope) => readonly AccessRequest[];
  /** True if limits never reject the operation, because it releases a resource. */
  readonly isUnlimited?: boolean;
  /** Returns the call's audit log entry, or false if nothing changed or the call is routine. */
  readonly audit?: (
    args: OperationArguments,
    result: unknown,
    actor: AuditActor,
  ) => AuditEntry | false;
}

/** A table of operations, nested in the same way as the interface that it describes. */
export interface OperationTable<Kind extends OperationDefinition = OperationDefinition> {
  readonly [name: string]: Kind | OperationTable<Kind>;
}

export function isOperationDefinition<Kind extends OperationDefinition>(
  entry: Kind | OperationTable<Kind>,
): entry is Kind {
  return typeof entry.needs === "function";
}

/** Lists a table's operations under their dotted names, such as "hash.get". */
export function flattenOperations<Kind extends OperationDefinition>(
  table: OperationTable<Kind>,
  prefix = "",
): [string, Kind][] {
  return Object.entries(table).flatMap(([name, entry]): [string, Kind][] => {
    return isOperationDefinition(entry)
      ? [[prefix + name, entry]]
      : flattenOperations(entry, `${prefix}${name}.`);
  });
}

/** Runs an operation for a target, such as a namespace on a server. */
export type OperationRunner<Target> = (target: Target, args: OperationArguments) => unknown;

/**
 * Implements a table's interface, using `runOf` to supply each operation. The functions are created
 * lazily, because most of these objects live for only one call or transaction.
 */
export function createApiFromOperations<
  Api,
  Target,
  Kind extends OperationDefinition = OperationDefinition,
>(
  table: OperationTable<Kind>,
  runOf: (name: string, operation: Kind) => OperationRunner<Target>,
  prefix = "",
): (target: Target) => Api {
  class Implemented {
    readonly #target: Target;

    constructor(target: Target) {
      this.#target = target;
    }

    static {
      for (const [name, entry] of Object.entries(table)) {
        const memberOf = isOperationDefinition(entry)
          ? functionOf(runOf(prefix + name, entry))
          : createApiFromOperations(entry, runOf, `${prefix}${name}.`);
        const get = function (this: Implemented): unknown {
          return memberOf(this.#target);
        };
        Object.defineProperty(this.prototype, name, { get, enumerable: true });
      }
    }
  }
  // The cast is safe because the compiler checks that the table covers the whole interface.
  return (target) => new Implemented(target) as Api;
}

function functionOf<Target>(run: OperationRunner<Target>): (target: Target) => unknown {
  return (target) => variadic((args) => run(target, args));
}

/** Returns a function that calls the method with this dotted name on a given object. */
export function createMethodInvoker(name: string): OperationRunner<object> {
  const [first = "", ...rest] = name.split(".");
  if (rest.length === 0) {
    return (api, args) => callWithList(Reflect.get(api, first), api, args);
  }
  const inner = createMethodInvoker(rest.join("."));
  return (api, args) => inner(Reflect.get(api, first) as object, args);
}

/**
 * Parses a command and its categories, such as "zget read zmap fast". Redis commands need only the
 * name.
 */
export function parseCommandRule(text: string): RequestedCommand {
  const [command = "", ...categories] = text.split(" ");
  return { command, categories: redisAclCategoriesByCommand.get(command) ?? categories };
}

/** Builds the access request for running a command in a namespace, without any keys. */
export function namespaceAccessRequest(namespace: string, rule: RequestedCommand): AccessRequest {
  const writes = rule.categories.includes("write");
  const nothing = { keys: [], channels: [], arePatterns: false };
  return { ...rule, ...nothing, reads: !writes, writes, namespaces: [toBinaryString(namespace)] };
}

/** Safely reads a field of an argument that has not been validated yet. */
export function readUnvalidatedField(argument: unknown, name: string): unknown {
  const isObject = typeof argument === "object" && argument !== null;
  return isObject ? Reflect.get(argument, name) : undefined;
}
