/**
 * Keys, ordered maps and namespaces over gRPC: the same types, results and errors as in one
 * process. Each call is one request that names the operation, one of those in
 * protocols/grpc/services/data-operations.ts.
 */
import { textOfNumber, textsOfNumbers } from "../base/number-text.ts";
import type { KeyScanOptions, KeysApi } from "../engine/keys/keys-api.ts";
import type { NamespacesApi } from "../engine/keys/namespaces-api.ts";
import type { Namespace } from "../engine/library/database-api.ts";
import type { Bytes, Promised, ZMapApi, ZMapNumbers } from "../engine/keys/zmap-api.ts";
import { decodeData, encodeData } from "../protocols/grpc/messages/data-values.ts";
import type { DataValue } from "../protocols/grpc/messages/data-values.ts";
import type { DataValueMessage } from "../protocols/grpc/messages/messages.ts";
import type { RemoteCalls } from "./remote-calls.ts";
import { watchMap } from "./watch-map.ts";

/**
 * Runs an operation of the table in a namespace. The caller says what the table says the answer is.
 */
type Call = <Answer>(operation: string, ...args: readonly DataValue[]) => Promise<Answer>;

/** Where the calls go: to the server, each as a transaction of its own, or into a transaction. */
type Calls = Pick<RemoteCalls, "call"> & Partial<Pick<RemoteCalls, "retryMs">>;

/** Stands for the user's home namespace, which is "global" unless a rule changes it. */
export const homeNamespace = "";

/** Keys and the ordered map of a namespace of the server. */
export function remoteNamespace(
  calls: Calls,
  name: string,
): Pick<Namespace, "name" | "keys" | "zmap"> {
  const call = callsIn(calls, name);
  return { name, keys: remoteKeys(call), zmap: remoteZMap(call, { calls, name }) };
}

/** The tree of namespaces of the server. */
export function remoteNamespaces(calls: RemoteCalls): NamespacesApi {
  const call = callsIn(calls, homeNamespace);
  return {
    create: (path) => call("namespaces.create", path),
    exists: (path) => call("namespaces.exists", path),
    list: (path) => call("namespaces.list", path),
    move: (from, to) => call("namespaces.move", from, to),
    remove: (path) => call("namespaces.remove", path),
    purge: (path) => call("namespaces.purge", path),
  };
}

function callsIn(calls: Calls, namespace: string): Call {
  return async <Answer>(operation: string, ...args: readonly DataValue[]) => {
    const request = { operation, namespace, arguments: args.map(encodeData) };
    return decodeData(await calls.call<DataValueMessage>("DataService", "Call", request)) as Answer;
  };
}

function remoteKeys(call: Call): KeysApi {
  return {
    get: (key) => call("keys.get", key),
    set: async (key, given, options = {}) => {
      const value = textOfNumber(given);
      const answer = await call<{ stored: boolean; old?: Buffer }>("keys.set", key, value, {
        ...options,
      });
      return { stored: answer.stored, old: answer.old };
    },
    delete: (...keys) => call("keys.delete", ...keys),
    exists: (...keys) => call("keys.exists", ...keys),
    expire: (key, ms) => call("keys.expire", key, ms),
    ttl: (key) => call("keys.ttl", key),
    persist: (key) => call("keys.persist", key),
    increment: async (key, by) => call("keys.increment", key, optionalInteger(by)),
    type: (key) => call("keys.type", key),
    hash: {
      get: (key, field) => call("keys.hash.get", key, field),
      set: async (key, fields) => call("keys.hash.set", key, textsOfNumbers(fields)),
      delete: (key, ...fields) => call("keys.hash.delete", key, ...fields),
      getAll: (key) => call("keys.hash.getAll", key),
      increment: async (key, field, by) => {
        return call("keys.hash.increment", key, field, optionalInteger(by));
      },
    },
    scan: (options = {}) => scan(call, options),
  };
}

async function* scan(call: Call, options: KeyScanOptions): AsyncGenerator<Buffer> {
  const { type, ...rest } = options;
  let { after } = options;
  let isEnd = false;
  while (!isEnd) {
    const page: { readonly keys: readonly Buffer[]; readonly isEnd: boolean } = await call(
      "keys.scan",
      { ...rest, after },
      type,
    );
    yield* page.keys;
    after = page.keys.at(-1);
    isEnd = page.isEnd;
  }
}

function remoteZMap(
  call: Call,
  { calls, name }: { readonly calls: Calls; readonly name: string },
): ZMapApi {
  return {
    get: (key) => call("zmap.get", key),
    set: async (key, value) => call("zmap.set", key, textOfNumber(value)),
    delete: (key) => call("zmap.delete", key),
    deleteRange: (bounds) => call("zmap.deleteRange", { ...bounds }),
    range: (range) => call("zmap.range", { ...range }),
    key: (key, selector) => call("zmap.key", key, selector),
    mutate: (key, kind, param) => call("zmap.mutate", key, kind, param),
    i64: numbers(call, "zmap.i64", (value: bigint | number) => BigInt(value)),
    f64: numbers(call, "zmap.f64", (value: number) => value),
    d128: numbers(call, "zmap.d128", (value: string | number | bigint) => textOfNumber(value)),
    watch: async (key: Bytes, { signal } = {}) => {
      const bytes = typeof key === "string" ? Buffer.from(key) : key;
      await watchMap(calls, { namespace: name, key: bytes }, signal);
    },
  };
}

/** `sent` converts a value of the type to its wire format. */
function numbers<T extends bigint | number | string, Taken>(
  call: Call,
  type: string,
  sent: (value: T | Taken) => T,
): Promised<ZMapNumbers<T, Taken>> {
  return {
    get: (key) => call(`${type}.get`, key),
    set: async (key, value) => call(`${type}.set`, key, sent(value)),
    increment: async (key, delta) => call(`${type}.increment`, key, sent(delta)),
  };
}

function optionalInteger(value: bigint | number | undefined): bigint | undefined {
  return value === undefined ? undefined : BigInt(value);
}
