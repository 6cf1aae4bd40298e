/**
 * Runs etcd on a temporary directory, with two workloads over gRPC: durable puts, and transactions
 * that read two keys and write them if they have not changed meanwhile.
 *
 * Only these fields of etcd's messages are encoded and decoded:
 *
 *   PutRequest    1 key, 2 value
 *   TxnRequest    1 compare*, 2 success* (1 range { 1 key } | 2 put)
 *   compare       1 result (0 = equal), 2 target (2 = mod_revision), 3 key, 6 mod_revision
 *   TxnResponse   2 succeeded, 3 response* (1 range { 2 kvs* { 1 key, 3 mod_revision } })
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { promisify } from "node:util";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, credentials } from "@grpc/grpc-js";
import type { requestCallback } from "@grpc/grpc-js";
import { ProtobufReader, encodeBytesField, encodeVarintField } from "../../src/base/protobuf.ts";
import { findServer, freePort } from "../../test/support/real-server.ts";
import { withDirectory } from "./cronosdb.ts";
import type { Measurements } from "./figures.ts";
import { valueBytes } from "./redis-benchmark.ts";

const keys = 1_000_000;
const anyText = "x".repeat(valueBytes);
/**
 * The number of connections that all clients share, as is usual with gRPC. Using a single
 * connection is no faster.
 */
const connections = 4;
const startTimeoutMs = 60_000;
const COMPARE_MOD_REVISION = 2;

type Call = (method: string, request: Buffer) => Promise<Buffer>;

/** Calls `run` with a new etcd cluster. Returns undefined if etcd is not installed. */
export async function withEtcd<T>(
  run: (call: Call) => Promise<T>,
  members = 1,
): Promise<T | undefined> {
  const program = findServer("etcd");
  if (program === undefined) return undefined;
  return withDirectory(async (directory) => {
    const places: Member[] = [];
    for (let member = 0; member < members; member++) {
      const client = await freePort();
      const peer = await freePort();
      places.push({ name: `m${member}`, client, peer: `http://127.0.0.1:${peer}` });
    }
    const all = places.map(({ name, peer }) => `${name}=${peer}`).join(",");
    const children = places.map((place) => {
      const args = argumentsOf(place, all, join(directory, place.name));
      return spawn(program, args, { stdio: "ignore" });
    });
    const closed = children.map((child) => once(child, "close"));
    const grpc = Array.from({ length: connections }, (_, number) => {
      const { client } = places[number % members] as Member;
      // Distinct options prevent gRPC from reusing one connection for all clients.
      return new Client(`127.0.0.1:${client}`, credentials.createInsecure(), {
        "grpc.primary_user_agent": `bench-${number}`,
      });
    });
    try {
      const deadline = Date.now() + startTimeoutMs;
      await Promise.all(grpc.map((each) => promisify(each.waitForReady.bind(each))(deadline)));
      const call = callOf(grpc);
      while (
        !(await put(call, "ready").then(
          () => true,
          () => false,
        ))
      ) {
        if (Date.now() > deadline) throw new Error("etcd is not ready");
        await sleep(50);
      }
      return await run(call);
    } finally {
      for (const each of grpc) each.close();
      for (const child of children) child.kill();
      await Promise.all(closed);
    }
  });
}

interface Member {
  readonly name: string;
  /** The port that clients connect to. */
  readonly client: number;
  /** The URL that the other members connect to. */
  readonly peer: string;
}

function argumentsOf({ name, client, peer }: Member, all: string, directory: string): string[] {
  const url = `http://127.0.0.1:${client}`;
  const flags = {
    "data-dir": directory,
    name,
    "listen-client-urls": url,
    "advertise-client-urls": url,
    "listen-peer-urls": peer,
    "initial-advertise-peer-urls": peer,
    "initial-cluster": all,
  };
  return Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
}

function callOf(grpc: readonly Client[]): Call {
  let next = 0;
  const asIs = (bytes: Buffer): Buffer => bytes;
  return (method, request) => {
    return new Promise((resolve, reject) => {
      const answer: requestCallback<Buffer> = (error, response) => {
        if (response === undefined) reject(error ?? new Error("etcd did not answer"));
        else resolve(response);
      };
      const client = grpc[next++ % grpc.length] as Client;
      client.makeUnaryRequest(`/etcdserverpb.KV/${method}`, asIs, asIs, request, answer);
    });
  };
}

/** Measures puts to random keys out of a million, from `clients` concurrent clients. */
export async function etcdPuts(
  call: Call,
  { clients, durationMs }: { readonly clients: number; readonly durationMs: number },
): Promise<Measurements> {
  let puts = 0;
  const seconds = await inLoops(clients, durationMs, async () => {
    await put(call, `key:${Math.floor(Math.random() * keys)}`);
    puts++;
  });
  return { perSecond: puts / seconds };
}

/** Measures transactions that read two keys and write both if they are unchanged. */
export async function etcdTransactions(
  call: Call,
  { clients, durationMs }: { readonly clients: number; readonly durationMs: number },
): Promise<Measurements> {
  const counts = { committed: 0, conflicts: 0 };
  const seconds = await inLoops(clients, durationMs, async (client) => {
    const pair = [0, 1].map(() => `tx:${client}:${Math.floor(Math.random() * (keys / clients))}`);
    const reads = pair.map((key) =>
      encodeBytesField(2, encodeBytesField(1, encodeBytesField(1, key))),
    );
    const revisions = modRevisions(await call("Txn", Buffer.concat(reads)));
    const compares = pair.map((key) => {
      const revision = encodeVarintField(6, revisions.get(key) ?? 0);
      const target = encodeVarintField(2, COMPARE_MOD_REVISION);
      return encodeBytesField(1, Buffer.concat([target, encodeBytesField(3, key), revision]));
    });
    const writes = pair.map((key) => encodeBytesField(2, encodeBytesField(2, putRequest(key))));
    const answer = await call("Txn", Buffer.concat([...compares, ...writes]));
    if (succeeded(answer)) counts.committed++;
    else counts.conflicts++;
  });
  return { perSecond: counts.committed / seconds, conflicts: counts.conflicts };
}

async function inLoops(
  clients: number,
  durationMs: number,
  runOnce: (client: number) => Promise<void>,
): Promise<number> {
  const start = performance.now();
  const loop = async (client: number): Promise<void> => {
    while (performance.now() - start < durationMs) await runOnce(client);
  };
  await Promise.all(Array.from({ length: clients }, (_, client) => loop(client)));
  return (performance.now() - start) / 1000;
}

function put(call: Call, key: string): Promise<Buffer> {
  return call("Put", putRequest(key));
}

function putRequest(key: string): Buffer {
  return Buffer.concat([encodeBytesField(1, key), encodeBytesField(2, anyText)]);
}

function succeeded(response: Buffer): boolean {
  return fields(response, 2).some((field) => field === 1);
}

/** Returns the mod_revision of each key that a transaction response contains. */
function modRevisions(response: Buffer): ReadonlyMap<string, number> {
  const found = new Map<string, number>();
  for (const operation of messages(response, 3)) {
    for (const range of messages(operation, 1)) {
      for (const entry of messages(range, 2)) {
        const [key = new Uint8Array()] = messages(entry, 1);
        found.set(Buffer.from(key).toString("utf8"), Number(fields(entry, 3)[0] ?? 0));
      }
    }
  }
  return found;
}

function messages(bytes: Uint8Array, field: number): Uint8Array[] {
  return fields(bytes, field).filter((each) => typeof each !== "number");
}

/** Returns all values of a protobuf field, as varints or byte slices. */
function fields(bytes: Uint8Array, field: number): (number | Uint8Array)[] {
  const reader = new ProtobufReader(bytes);
  const found: (number | Uint8Array)[] = [];
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag >>> 3 !== field) reader.skip(tag);
    else found.push((tag & 7) === 2 ? reader.view() : reader.varint());
  }
  return found;
}
