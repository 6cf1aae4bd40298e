/**
 * Implements KeysApi for one namespace. Every call is a separate transaction that looks up the
 * namespace by name.
 */
import type { Key } from "../../base/key.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { findLiveKeyHeader } from "../../models/keys/keys.ts";
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { CallGate } from "../common/call-gate.ts";
import type { TurnRequest } from "../keys/key-turns.ts";
import { abortableWait, withBlockingRetry } from "../keys/key-waits.ts";
import type { KeyWaitProvider, BlockingCallContext } from "../keys/key-waits.ts";
import type { KeyScanOptions, KeysApi } from "../keys/keys-api.ts";
import {
  createTransactionKeysApi,
  readKeyScanPage,
  keyScanStartPosition,
} from "../keys/keys-scope.ts";
import type { ScanPage } from "../keys/keys-scope.ts";
import type { SharedKeyspaceServices } from "../keys/shared-keyspace-services.ts";
import type { NamespacesService } from "../keys/namespaces-service.ts";
import type { SteppedKeyCall } from "../keys/stepped-call.ts";
import { findSteppedKeyCall } from "../keys/stepped-key-calls.ts";
import type { Bytes } from "../keys/zmap-api.ts";
import { toBinaryKey } from "../keys/zmap-scope.ts";
import { keyOperations } from "../operations/key-operations.ts";
import type { KeyOperation } from "../operations/key-operations.ts";
import { createApiFromOperations, createMethodInvoker } from "../operations/operation.ts";
import type { OperationArguments } from "../operations/operation.ts";
import { nextSlice } from "../../ports/scheduler.ts";
import { callKeyInSlices } from "../sessions/sliced-calls.ts";
import { copyArguments } from "./copy-arguments.ts";
import { forReading } from "./key-call-runner.ts";
import type { KeyCallRunner } from "./key-call-runner.ts";

export interface NamespaceKeysOptions {
  readonly clock: Clock;
  readonly keys: SharedKeyspaceServices;
  readonly namespaces: NamespacesService;
}

interface Target extends NamespaceKeysOptions, BlockingCallContext {
  readonly runner: KeyCallRunner;
  /** Returns the gate at which the caller's later calls wait, if a write may hold it now. */
  readonly gate?: (() => CallGate | undefined) | undefined;
}

export const createNamespaceKeysApi = createApiFromOperations<KeysApi, Target, KeyOperation>(
  keyOperations,
  (name, operation) => {
    if (name === "scan") return (target, [options = {}]) => scan(target, options as KeyScanOptions);
    const call = createMethodInvoker(name);
    const run = (target: Target, args: OperationArguments): Promise<unknown> => {
      const turn = findNeededTurn(target, operation, args);
      const gate = turn && target.gate?.();
      if (turn !== undefined && gate !== undefined) {
        const copied = copyArguments(args);
        // The result is wrapped, because the gate opens when the call has started, not when it ends.
        const { turns } = target.keys.slicedWriter;
        const started = turns.inTurn(turn, () => ({ result: run(target, copied) }));
        gate.hold(started);
        return started.then(({ result }) => result);
      }
      // A call with invalid arguments takes the usual path, which rejects it.
      const stepped = tryOrUndefined(() => findSteppedKeyCall(name, args));
      const isWrite = operation.writes(args);
      const used = isWrite ? target : forReading(target);
      if (stepped !== undefined) return runStepped(used, stepped);
      const writeGate = isWrite ? target.gate?.() : undefined;
      return execute(used, (tx, keys) => call(createTransactionKeysApi(tx, keys), args), writeGate);
    };
    return withBlockingRetry(name, run);
  },
);

function runStepped<T>(target: Target, call: SteppedKeyCall<T>): Promise<T> {
  const gate = "write" in call ? target.gate?.() : undefined;
  if (gate === undefined) return target.runner.inSession((it) => callKeyInSlices(it, call));
  return target.runner.inSession((session) => {
    const result = callKeyInSlices(session, call, true);
    if (result instanceof Promise) gate.hold(result);
    return result;
  }, gate);
}

/**
 * Returns a request if the call would make another client's sliced write start again, or would read
 * elements that blocked clients are taking.
 */
function findNeededTurn(
  { keys, namespaces, namespace }: Target,
  { reach, writes }: KeyOperation,
  args: OperationArguments,
): TurnRequest | undefined {
  const { turns } = keys.slicedWriter;
  if (turns.isIdle || !(writes(args) || turns.isServingBlockedClient)) return undefined;
  const found = namespaces.findNewest(namespace);
  if (found === undefined) return undefined;
  const space = keys.spaceOf(found);
  const used = (reach === "keys" ? args : args.slice(0, 1)) as readonly Bytes[];
  const rows = used.map((key) => space.header(toBinaryKey(key)));
  const request = writes(args) ? { rows } : { rows: [], readRows: rows };
  return turns.mustWait(request) ? request : undefined;
}

/** Implements blocking on keys for a database with a single shard. */
export function createLocalKeyWaitProvider(
  shard: Shard,
  parts: NamespaceKeysOptions,
): KeyWaitProvider {
  const until: KeyWaitProvider["until"] = async ({ namespace, key, type, timeoutMs, signal }) => {
    const context = (): KeyOperationContext => resolveKeyContext(shard.tip, parts, namespace);
    if (findLiveKeyHeader(shard.tip, context(), key) !== undefined) return;
    const awaited = { space: () => context().space, keys: [key], type, timeoutMs };
    await abortableWait(parts.keys.waiters.wait({ ...awaited, attempt: () => true }), signal);
  };
  return { clock: parts.clock, until };
}

async function* scan(target: Target, options: KeyScanOptions): AsyncGenerator<Buffer> {
  let from: Key | undefined = keyScanStartPosition(options);
  while (from !== undefined) {
    const start: Key = from;
    const page: ScanPage = await execute(forReading(target), (tx, keys) => {
      return readKeyScanPage(tx, keys, { from: start, options });
    });
    yield* page.keys;
    from = page.next;
    // Reading rows from memory never waits, so yield to the event loop after each page.
    if (from !== undefined) await nextSlice(target.clock);
  }
}

function execute<T>(
  target: Target,
  run: (tx: Transaction, keys: KeyOperationContext) => T,
  gate?: CallGate,
): Promise<T> {
  const { runner, namespace } = target;
  return runner.execute((tx) => run(tx, resolveKeyContext(tx, target, namespace)), gate);
}

/**
 * Returns the KeyOperationContext of a namespace. Throws NOT_FOUND if the namespace does not exist.
 */
export function resolveKeyContext(
  view: ReadView,
  { clock, keys, namespaces }: NamespaceKeysOptions,
  namespace: string,
): KeyOperationContext {
  const space = keys.spaceOf(namespaces.find(view, namespace));
  return { space, now: clock.now(), watcher: keys };
}
