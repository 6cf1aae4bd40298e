/**
 * Passes every call on an embedded database through one gate (common/call-gate.ts), so that none
 * overtakes an earlier write that runs in time slices. Deliveries, their acknowledgements and the
 * calls of a transaction that has begun do not come this way.
 */
import { timeStep } from "../../ports/step-timer.ts";
import { gatedIterator } from "../common/call-gate.ts";
import type { CallGate } from "../common/call-gate.ts";
import { globalNamespace } from "../common/session-namespace.ts";
import type { BucketApi } from "../documents/library/bucket-api.ts";
import type { EventsApi } from "../events/events-api.ts";
import type { KeysApi } from "../keys/keys-api.ts";
import type { NamespacesApi } from "../keys/namespaces-api.ts";
import type { NamespacesService } from "../keys/namespaces-service.ts";
import type { ZMapApi } from "../keys/zmap-api.ts";
import { libraryEventOperations } from "../operations/event-operations.ts";
import {
  keyOperations,
  namespaceOperations,
  orderedMapOperations,
} from "../operations/key-operations.ts";
import { createApiFromOperations, createMethodInvoker } from "../operations/operation.ts";
import type { OperationArguments, OperationRunner } from "../operations/operation.ts";
import type { SeriesApi } from "../series/statements/series-api.ts";
import type { EmbeddedDatabase } from "./checked-database.ts";
import { copyArguments } from "./copy-arguments.ts";
import type {
  CloseOptions,
  NamespaceWithoutJobs,
  SyncTransactionWithoutJobs,
} from "./database-api.ts";
import type { LibraryCallGate } from "./library-call-gate.ts";
import type { ScopedTransactOptions } from "./run-transaction.ts";
import type { EventCall } from "../events/timely-changes.ts";

/** A database whose long calls pause only if they are given a gate to hold. */
export interface SliceableDatabase extends EmbeddedDatabase {
  createGate(): LibraryCallGate;
  announceEventCall(namespace: string, call: EventCall, result: Promise<unknown>): void;
  delayDueWorkFor(namespace: string, call: EventCall, result: Promise<unknown>): void;
  namespace(name: string, gate?: CallGate): NamespaceWithoutJobs;
  namespacesFor: NamespacesService["apiFor"];
  bucket<T extends object>(name: string, gate?: CallGate): BucketApi<T>;
  zmap(name?: string, gate?: CallGate): ZMapApi;
  transact<T>(operation: (tx: SyncTransactionWithoutJobs) => T, gate?: CallGate): Promise<T>;
}

interface Target {
  readonly gate: LibraryCallGate;
  readonly api: object;
  /** Called for a call that waits behind others. */
  readonly onQueued?: (call: EventCall, result: Promise<unknown>) => void;
}

function inTurn(name: string) {
  const call = createMethodInvoker(name);
  return ({ gate, api, onQueued }: Target, args: OperationArguments, isCopy = false): unknown => {
    if (gate.isOpen) return gate.paced(gate.start(() => call(api, args)));
    // A delayed signal is recognized by its request, so that is copied only once.
    const copied = isCopy ? args : copyArguments(args);
    const result = gate.pass(async () => timeStep(`${name}()`, () => call(api, copied)));
    onQueued?.([name, ...copied], result);
    return result;
  };
}

/** For the models whose reads do not queue with their writes, which a paused transaction delays. */
function afterWrites(name: string): OperationRunner<Target> {
  const run = inTurn(name);
  return (target, args) => {
    const delayed = target.gate.delayedCalls();
    if (delayed === undefined) return target.gate.notingDelay(() => run(target, args));
    const copied = copyArguments(args);
    const result = delayed.then(() => run(target, copied, true));
    target.onQueued?.([name, ...copied], result);
    return result;
  };
}

/** For a function that returns an iterable, and does nothing until that is read. */
function iteratedInTurn(name: string): OperationRunner<Target> {
  const call = createMethodInvoker(name);
  return ({ gate, api }, args) => {
    const items = call(api, gate.isOpen ? args : copyArguments(args)) as AsyncIterable<unknown>;
    const iterate = () => gatedIterator(gate, () => items[Symbol.asyncIterator]());
    // A replay can be read several times, while a generator is its own iterator.
    return "next" in items ? iterate() : { [Symbol.asyncIterator]: iterate };
  };
}

/** For a function that returns a consumer at once. The consumer joins its group in turn. */
function joinedInTurn(name: string, argumentCount: number): OperationRunner<Target> {
  const call = createMethodInvoker(name);
  return ({ gate, api }, args) => call(api, [...args.slice(0, argumentCount), gate]);
}

const orderedKeys = createApiFromOperations<KeysApi, Target>(keyOperations, (name) =>
  name === "scan" ? iteratedInTurn(name) : inTurn(name),
);
const orderedZMap = createApiFromOperations<ZMapApi, Target>(orderedMapOperations, inTurn);
const orderedTree = createApiFromOperations<NamespacesApi, Target>(
  namespaceOperations,
  afterWrites,
);
const orderedEvents = createApiFromOperations<EventsApi, Target>(
  libraryEventOperations,
  (name, { shapes, isAtOnce }) => {
    if (!isAtOnce) return afterWrites(name);
    return name === "replay" ? iteratedInTurn(name) : joinedInTurn(name, shapes.length);
  },
);

function orderedSeries(target: Target): SeriesApi {
  const member = <Member>(run: OperationRunner<Target>): Member =>
    ((...args: OperationArguments) => run(target, args)) as Member;
  return {
    write: member(seriesCalls.write),
    query: member(seriesCalls.query),
    rows: member(seriesCalls.rows),
    promql: member(seriesCalls.promql),
    promqlRange: member(seriesCalls.promqlRange),
    stream: member(seriesCalls.stream),
    createDatabase: member(seriesCalls.createDatabase),
    keys: {
      create: member(seriesCalls.createKey),
      list: member(seriesCalls.listKeys),
      revoke: member(seriesCalls.revokeKey),
    },
    rules: {
      set: member(seriesCalls.setRule),
      load: member(seriesCalls.loadRules),
      remove: member(seriesCalls.removeRules),
      list: member(seriesCalls.listRules),
      alerts: member(seriesCalls.listAlerts),
    },
  };
}

const seriesCalls = {
  write: afterWrites("write"),
  query: afterWrites("query"),
  rows: iteratedInTurn("rows"),
  promql: afterWrites("promql"),
  promqlRange: afterWrites("promqlRange"),
  stream: afterWrites("stream"),
  createDatabase: afterWrites("createDatabase"),
  createKey: afterWrites("keys.create"),
  listKeys: afterWrites("keys.list"),
  revokeKey: afterWrites("keys.revoke"),
  setRule: afterWrites("rules.set"),
  loadRules: afterWrites("rules.load"),
  removeRules: afterWrites("rules.remove"),
  listRules: afterWrites("rules.list"),
  listAlerts: afterWrites("rules.alerts"),
};

export function withCallOrder(db: SliceableDatabase): EmbeddedDatabase {
  const gate = db.createGate();
  const eventsIn = (namespace: string, api: object): EventsApi =>
    orderedEvents({
      gate,
      api,
      // A burst of writes waits for storage only part of the time, and for time slices in between.
      onQueued: (...call) =>
        gate.isBehindStorage
          ? db.delayDueWorkFor(namespace, ...call)
          : db.announceEventCall(namespace, ...call),
    });
  const eventsOf = memoized((api) => eventsIn(globalNamespace.name, api));
  const treeOf = memoized(() => orderedTree({ gate, api: db.namespacesFor(undefined, gate) }));
  const keysOf = memoized(() => {
    return orderedKeys({ gate, api: db.namespace(globalNamespace.name, gate).keys });
  });
  const close = (options?: CloseOptions, waitingCalls?: Promise<unknown>): Promise<void> =>
    gate.passLast(() => db.close(options, waitingCalls));
  const beginInTurn = <T>(
    options: ScopedTransactOptions | undefined,
    begin: (options: ScopedTransactOptions) => Promise<T>,
  ): Promise<T> =>
    gate.isOpen ? begin(options ?? {}) : gate.pass(() => begin({ ...options, hasWaited: true }));
  return {
    clock: db.clock,
    get commandItemsMax() {
      return db.commandItemsMax;
    },
    // These are getters because the underlying ones throw when used inside a transaction function.
    get events() {
      return eventsOf(db.events);
    },
    get keys() {
      return keysOf(db.keys);
    },
    get namespaces() {
      return treeOf(db.namespaces);
    },
    namespace(name) {
      const { events, keys, zmap, bucket } = db.namespace(name, gate);
      return {
        name,
        events: eventsIn(name, events),
        keys: orderedKeys({ gate, api: keys }),
        zmap: orderedZMap({ gate, api: zmap }),
        bucket,
      };
    },
    bucket: (name) => db.bucket(name, gate),
    zmap: (name) => orderedZMap({ gate, api: db.zmap(name, gate) }),
    series: (name) => orderedSeries({ gate, api: db.series(name) }),
    transact: (operation) =>
      gate.paced(gate.pass(() => gate.notingDelay(() => db.transact(operation, gate)))),
    transactAsync: (operation, options) =>
      beginInTurn(options, (scoped) => db.transactAsync(operation, scoped)),
    transactAtomic: (bind, options) =>
      beginInTurn(options, (scoped) => db.transactAtomic(bind, scoped)),
    compact: (options) => gate.pass(() => db.compact(options)),
    nextSlice: () => db.nextSlice(),
    close,
    [Symbol.asyncDispose]: () => close(),
  };
}

/** Memoizes `wrap` for its latest argument. */
function memoized<Api>(wrap: (api: object) => Api): (api: object) => Api {
  let last: { readonly api: object; readonly wrapped: Api } | undefined;
  return (api) => {
    if (last?.api !== api) last = { api, wrapped: wrap(api) };
    return last.wrapped;
  };
}
