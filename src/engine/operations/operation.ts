/**
 * A row of the table of operations. Each fact about an operation is written here once, and the
 * library, all protocols, the remote client and sharding read it: docs/design/operations.md.
 */
import type { AccessRequest, RequestedCommand } from "../auth/access-request.ts";
import { binary } from "../auth/binary.ts";
import type { Actor, AuditEntry } from "../auth/change-log.ts";
import type { NamesBelow } from "../auth/namespace-access.ts";
import type { DeliveryTopic } from "../events/encoded-events.ts";
import type { Row } from "./check-calls.ts";
import { categoriesByName } from "./redis-categories.ts";

/** As the library's function takes them. They may not have been checked yet. */
export type Arguments = readonly unknown[];

/** Where an operation runs. */
export interface Place {
  readonly namespace: string;
  /** Of operations on documents. Undefined: all buckets of the namespace. */
  readonly bucket?: string | undefined;
  /** Of operations on namespaces. */
  readonly namesBelow?: NamesBelow | undefined;
  /** Of operations on deliveries. */
  readonly topicOfDelivery?: ((id: string) => DeliveryTopic | undefined) | undefined;
}

export interface Operation extends Row {
  /** The command and the categories by which permission rules name it. */
  readonly rule: RequestedCommand;
  /** Decides read-only mode, CLIENT PAUSE, stale reads, and whether a client may retry. */
  readonly writes: (args: Arguments) => boolean;
  /** All permissions that it needs, including those for what it reaches indirectly. */
  readonly needs: (args: Arguments, place: Place) => readonly AccessRequest[];
  /** Limits never reject it, because it ends the use of something. */
  readonly isUnlimited?: boolean;
  /** Its entry in the list of changes. False: nothing changed, or programs do it all the time. */
  readonly audit?: (args: Arguments, result: unknown, actor: Actor) => AuditEntry | false;
}

/** Rows, nested like the functions of an interface. */
export interface Table<Kind extends Operation = Operation> {
  readonly [name: string]: Kind | Table<Kind>;
}

export function isOperation<Kind extends Operation>(entry: Kind | Table<Kind>): entry is Kind {
  return typeof entry.needs === "function";
}

/** The rows by their dotted names, such as "hash.get". */
export function flatten<Kind extends Operation>(table: Table<Kind>, prefix = ""): [string, Kind][] {
  return Object.entries(table).flatMap(([name, entry]): [string, Kind][] => {
    return isOperation(entry) ? [[prefix + name, entry]] : flatten(entry, `${prefix}${name}.`);
  });
}

/** Runs an operation for a target, such as a namespace on a server. */
export type Run<Target> = (target: Target, args: Arguments) => unknown;

/**
 * Implements the interface of a table with what `runOf` returns for each row. Its functions are
 * created on demand, because most objects live for one call or one transaction.
 */
export function implement<Api, Target, Kind extends Operation = Operation>(
  table: Table<Kind>,
  runOf: (name: string, operation: Kind) => Run<Target>,
  prefix = "",
): (target: Target) => Api {
  class Implemented {
    readonly #target: Target;

    constructor(target: Target) {
      this.#target = target;
    }

    static {
      for (const [name, entry] of Object.entries(table)) {
        const memberOf = isOperation(entry)
          ? functionOf(runOf(prefix + name, entry))
          : implement(entry, runOf, `${prefix}${name}.`);
        const get = function (this: Implemented): unknown {
          return memberOf(this.#target);
        };
        Object.defineProperty(this.prototype, name, { get, enumerable: true });
      }
    }
  }
  // The compiler checks that a table has a row for each function of its interface.
  return (target) => new Implemented(target) as Api;
}

function functionOf<Target>(run: Run<Target>): (target: Target) => unknown {
  return (target) =>
    (...args: Arguments) =>
      run(target, args);
}

/** Calls the function that has this dotted name. */
export function invoker(name: string): Run<object> {
  const [first = "", ...rest] = name.split(".");
  if (rest.length === 0) {
    return (api, args) => Reflect.apply(Reflect.get(api, first) as () => unknown, api, args);
  }
  const inner = invoker(rest.join("."));
  return (api, args) => inner(Reflect.get(api, first) as object, args);
}

/** From a command and its categories, such as "zget read zmap fast"; Redis' own are known. */
export function ruleOf(text: string): RequestedCommand {
  const [command = "", ...categories] = text.split(" ");
  return { command, categories: categoriesByName.get(command) ?? categories };
}

/** The request to run a command in a namespace. It names no key. */
export function requestIn(namespace: string, rule: RequestedCommand): AccessRequest {
  const writes = rule.categories.includes("write");
  const nothing = { keys: [], channels: [], arePatterns: false };
  return { ...rule, ...nothing, reads: !writes, writes, namespaces: [binary(namespace)] };
}

/** A field of an argument that has not been checked yet. */
export function fieldOf(argument: unknown, name: string): unknown {
  const isObject = typeof argument === "object" && argument !== null;
  return isObject ? Reflect.get(argument, name) : undefined;
}
