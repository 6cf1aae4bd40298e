/** The forms of a call of the library: embedded, or over gRPC with connect(). */
import { once } from "node:events";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mock } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { isCronosError } from "../../../src/base/errors.ts";
import { connect } from "../../../src/client/connect.ts";
import type { EventDelivery } from "../../../src/engine/events/events-api.ts";
import type { RemoteTransaction } from "../../../src/engine/library/async-transaction-api.ts";
import type { Database } from "../../../src/engine/library/database-api.ts";
import type { Case, Outcome, Sending } from "../case.ts";
import { topic } from "../datasets.ts";
import type { World } from "../world/world.ts";
import { errorOutcome } from "./error-outcome.ts";

export type Access = "library" | "grpc";
export type Statement = (tx: RemoteTransaction) => unknown;
export type Request = (sending: Sending) => Promise<Outcome>;

class Aborted extends Error {}

/** The gRPC library needs a real socket. A local one has passed its bytes on by the next turn. */
async function connectGrpc(world: World): Promise<Database> {
  const path = join(tmpdir(), `interruption-${process.pid}`);
  const server = createServer(async (socket) => {
    world.onEnd.push(() => socket.destroy());
    socket.on("error", () => {});
    const wire = await world.connect("grpc");
    wire.once("close", () => socket.destroySoon());
    socket.once("close", () => wire.destroy());
    socket.pipe(wire).pipe(socket);
  });
  await once(server.listen(path), "listening");
  world.onEnd.push(() => server.close());
  const db = await connect(`unix:${path}`, { retryMs: 30_000, timeoutMs: 600_000 });
  world.onEnd.push(() => db.close({ timeoutMs: 0 }));
  await db.namespaces.list();
  return db;
}

export function form(
  protocol: Access,
  prepare: (db: Database) => Promise<Request>,
): Pick<Case, "protocol" | "prepare" | "layouts"> {
  return {
    protocol,
    // open() consolidates all shards into one.
    ...(protocol === "library" && { layouts: ["one shard"] }),
    async prepare(world) {
      const request = await prepare(protocol === "grpc" ? await connectGrpc(world) : world.db);
      const killed = new Promise<Outcome>((resolve) => {
        if (protocol === "grpc") return;
        world.onKill.push(() => resolve({ kind: "unknown", reply: "The program was killed" }));
      });
      return (sending) => Promise.race([request(sending).catch(outcomeOfThrown), killed]);
    },
  };
}

/** Works like form() for a client that has found its namespace's home at the shard of the datasets. */
export function atHome(
  prepare: (db: Database) => Promise<Request>,
): Pick<Case, "protocol" | "prepare" | "layouts" | "entry"> {
  return {
    protocol: "grpc",
    layouts: ["three shards"],
    entry: 2,
    async prepare(world) {
      // The balancer is off, so that the datasets stay where they were put.
      world.meta.shards.loadBalancer.homeOf = () => 2;
      const db = await connectGrpc(world);
      const converse = mock.method(must(world.processes[2]).shards, "spread");
      while (converse.mock.callCount() === 0) {
        // The client locates the topic together with the namespace.
        await db.events.eventState(topic, "due");
        await db.atomic((tx) => [tx.bucket("docs").findOne({ _id: 0 })]);
        await world.stepper.sleep(10);
      }
      converse.mock.restore();
      const request = await prepare(db);
      return (sending) => request(sending).catch(outcomeOfThrown);
    },
  };
}

function outcomeOfThrown(error: unknown): Outcome {
  if (error instanceof Aborted) return { kind: "failed", reply: "Aborted by the client" };
  if (isCronosError(error) && error.code !== "INTERNAL") return errorOutcome(error);
  throw error;
}

export function alone(call: () => unknown): Request {
  return async () => ({ kind: "done", reply: await call() });
}

/**
 * A function that continues after failed statements, which the manual allows. To abort, it throws
 * while a statement is running.
 */
export function inTransaction(db: Database, statements: readonly Statement[]): Request {
  return ({ aborted, omitted }) => {
    const abortion = aborted.then(() => new Aborted());
    return db.transact(async (tx: RemoteTransaction): Promise<Outcome> => {
      const failedStatements: number[] = [];
      const reply: unknown[] = [];
      for (const [at, statement] of statements.entries()) {
        if (omitted.includes(at)) continue;
        try {
          reply.push(await Promise.race([statement(tx), abortion]));
        } catch (error) {
          if (!isCronosError(error) || error.code === "INTERNAL") throw error;
          failedStatements.push(at);
        }
        if (reply.at(-1) instanceof Aborted) throw reply.at(-1);
      }
      return { kind: "done", reply, failedStatements };
    });
  };
}

export function inSyncTransaction(db: Database, statements: readonly Statement[]): Request {
  return alone(() => db.transact((tx) => statements.forEach((statement) => statement(tx))));
}

/** Runs a worker until a handler's transaction has committed, or has failed for good. */
export function inWorker(
  db: Database,
  source: { readonly topic: string; readonly group: string },
  handle: (tx: RemoteTransaction, delivery: EventDelivery) => Promise<void>,
): Request {
  return alone(() => {
    return new Promise<void>((resolve, reject) => {
      const worker = db.events.work({ ...source, onFailure: () => {} }, async (delivery) => {
        try {
          resolve(await db.transact(async (tx: RemoteTransaction) => handle(tx, delivery)));
        } catch (error) {
          if (isCronosError(error, "TOO_LARGE")) reject(error);
          throw error;
        }
      });
      worker.done.then(() => reject(new Aborted()), reject);
    });
  });
}
