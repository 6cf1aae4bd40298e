/** An application process for bench/orders.ts, on PostgreSQL with graphile-worker. */
import { EventEmitter } from "node:events";
import { Logger, run, runMigrations } from "graphile-worker";
import type { WorkerEvents } from "graphile-worker";
import pg from "pg";
import { must } from "../../src/base/assert.ts";
import { reportToParentProcess } from "./figures-process.ts";
import { INITIAL_STOCK, ITEM_COUNT, runOrderLoad } from "./order-loads.ts";
import type { OrderLoad, OrderSystem, OrderTotals } from "./order-loads.ts";

const statements = {
  take: "UPDATE stock SET remaining = remaining - 1 WHERE id = $1 AND remaining > 0",
  insert: "INSERT INTO orders VALUES ($1, $2, 'new')",
  addJob: "SELECT id FROM graphile_worker.add_job('ship', $1)",
  ship: "UPDATE orders SET state = 'shipped' WHERE id = $1",
  all: `
    WITH taken AS (
      UPDATE stock SET remaining = remaining - 1 WHERE id = $2 AND remaining > 0 RETURNING id
    ), placed AS (INSERT INTO orders SELECT $1, id, 'new' FROM taken RETURNING id)
    SELECT (graphile_worker.add_job('ship', $3)).id FROM placed`,
};

const logger = new Logger(() => () => {});

/** The driver prepares a statement once per connection if it has a name. */
function prepared(name: keyof typeof statements, ...values: unknown[]): pg.QueryConfig {
  return { name, text: statements[name], values };
}

function systemOn(pgPool: pg.Pool): OrderSystem {
  return {
    async reset() {
      await pgPool.query(`
        DROP SCHEMA IF EXISTS graphile_worker CASCADE;
        DROP TABLE IF EXISTS stock, orders;
        CREATE TABLE orders (id int PRIMARY KEY, item int, state text);
        CREATE TABLE stock (id int PRIMARY KEY, remaining int);
        INSERT INTO stock SELECT n, ${INITIAL_STOCK} FROM generate_series(0, ${ITEM_COUNT - 1}) n;
        ANALYZE stock`);
      await runMigrations({ pgPool, logger });
    },
    async order({ id, item }) {
      const client = await pgPool.connect();
      await client.query("BEGIN");
      if ((await client.query(prepared("take", item))).rowCount !== 1) throw new Error("Sold out");
      await client.query(prepared("insert", id, item));
      await client.query(prepared("addJob", { id }));
      await client.query("COMMIT");
      client.release();
    },
    async orderInOneRequest({ id, item }) {
      const { rowCount } = await pgPool.query(prepared("all", id, item, { id }));
      if (rowCount !== 1) throw new Error("Sold out");
    },
    async work({ callers: concurrency }, onShipped) {
      // Without statistics, the planner would choose slow plans for the new rows.
      await pgPool.query("ANALYZE");
      const events = new EventEmitter() as WorkerEvents;
      events.on("job:complete", onShipped);
      const ship = async (payload: unknown): Promise<void> => {
        await pgPool.query(prepared("ship", (payload as { id: number }).id));
      };
      const options = { pgPool, logger, events, concurrency, noHandleSignals: true };
      const runner = await run({ ...options, taskList: { ship }, crontab: "" });
      return () => runner.stop();
    },
    async totals() {
      const { rows } = await pgPool.query<OrderTotals>(`
        SELECT (SELECT sum(${INITIAL_STOCK} - remaining)::int FROM stock) AS sold,
          count(*)::int AS orders, count(*) FILTER (WHERE state = 'shipped')::int AS shipped
        FROM orders`);
      return must(rows[0]);
    },
  };
}

await reportToParentProcess((load: OrderLoad) => {
  // The worker needs a connection for notifications, in addition to those of its handlers.
  const pool = new pg.Pool({ connectionString: load.target, max: load.callers + 2 });
  const fail = (error: Error): never => {
    throw error;
  };
  pool.on("error", fail).on("connect", (client) => client.on("error", fail));
  return runOrderLoad(systemOn(pool), load);
});
