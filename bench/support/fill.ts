/** Fills a server with data of each kind, as its usual clients would. */
import { PipelinedRespClient } from "../../src/cli/transfer/pipelined-resp-client.ts";
import { runInfluxQuery } from "../../src/cli/transfer/series-schema.ts";
import { TransferHttpClient } from "../../src/cli/transfer/transfer-http-client.ts";
import { connect } from "../../src/client/connect.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import type { ServerProcess } from "../../test/support/server-process.ts";
import { loadPending } from "../pending.ts";
import { lineBodies } from "./tsbs-data.ts";

const BATCH = 1_000;
const HOSTS = 100;
const ROWS_PER_HOST_AND_HOUR = 360;
const ROWS_PER_BODY = 10_000;
const WRITERS = 4;

export const dataKinds = ["events", "keys", "documents", "points"] as const;
export type DataKind = (typeof dataKinds)[number];

export const dataLoaders: Record<
  DataKind,
  (server: ServerProcess, count: number) => Promise<void>
> = {
  /** Publishes pending events with 256 bytes and three tags. */
  async events(server, count) {
    const db = await connect(server.ready.grpc ?? "");
    await loadPending(db, count).finally(() => db.close());
  },
  keys: (server, count) => setKeys(server, { count, bytes: 100 }),
  /** Inserts documents of about 400 bytes. */
  async documents(server, count) {
    const link = new TransferHttpClient({ server: server.url("") });
    const random = new SeededRandom(1);
    const headers = { "content-type": "application/x-ndjson" };
    for (const batch of batches(count)) {
      const lines = batch.map((n) => JSON.stringify({ n, text: randomText(random, 360) }));
      await link.text("/api/v1/buckets/b/documents", { headers, body: lines.join("\n") });
    }
  },
  points: (server, count) => writePoints(server, pointBodies(count)),
};

export function respLink({ ready }: ServerProcess): Promise<PipelinedRespClient> {
  return PipelinedRespClient.open({
    host: "127.0.0.1",
    port: Number(ready.resp?.split(":").at(-1)),
  });
}

/** Sets keys in random order, as is typical for keys that contain ids. */
export async function setKeys(
  server: ServerProcess,
  { count, bytes }: { readonly count: number; readonly bytes: number },
): Promise<void> {
  const link = await respLink(server);
  const random = new SeededRandom(bytes);
  for (const batch of batches(count)) {
    const keys = batch.map((n) => `key:${bytes}:${Math.imul(n, 2_654_435_761) >>> 0}`);
    await link.request(["MSET", ...keys.flatMap((key) => [key, randomText(random, bytes)])]);
  }
  link.close();
}

/** Yields TSBS points with ten tags and ten integer fields. `count` must be a multiple of 100. */
export function pointBodies(count: number): Generator<Buffer> {
  const hours = count / HOSTS / ROWS_PER_HOST_AND_HOUR;
  return lineBodies({ hosts: HOSTS, hours, seed: 1 }, ROWS_PER_BODY);
}

/** Writes the request bodies to the database "d" over several connections. */
export async function writePoints(
  server: ServerProcess,
  bodies: IterableIterator<Buffer>,
): Promise<void> {
  const link = new TransferHttpClient({ server: server.url("") });
  await runInfluxQuery(link, "CREATE DATABASE d");
  const write = async (): Promise<void> => {
    for (const body of bodies) await link.text("/write", { query: { db: "d" }, body });
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
}

function* batches(count: number): Generator<number[]> {
  for (let first = 0; first < count; first += BATCH) {
    yield Array.from({ length: Math.min(BATCH, count - first) }, (_, at) => first + at);
  }
}

function randomText(random: SeededRandom, length: number): string {
  return Buffer.from(random.bytes(length)).toString("base64").slice(0, length);
}
