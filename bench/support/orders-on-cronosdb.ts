/** An application process for bench/orders.ts, on a CronosDB server. */
import { connect, defineJob } from "../../src/index.ts";
import type { RemoteDatabase } from "../../src/index.ts";
import { reportToParentProcess } from "./figures-process.ts";
import { INITIAL_STOCK, ITEM_COUNT, runOrderLoad } from "./order-loads.ts";
import type { OrderLoad, OrderSystem } from "./order-loads.ts";

interface Stock {
  _id: number;
  left: number;
}

const ship = defineJob<{ id: number }>("ship");

function systemOn(db: RemoteDatabase): OrderSystem {
  const stock = db.bucket<Stock>("stock");
  const orders = db.bucket("orders");
  return {
    async reset() {
      await Promise.all([stock.drop(), orders.drop(), db.events.deleteTopic(ship.topic)]);
      const items = Array.from({ length: ITEM_COUNT }, (_, _id) => ({ _id, left: INITIAL_STOCK }));
      await stock.insertMany(items);
    },
    order: ({ id, item }) =>
      db.transact(async (tx) => {
        const { matched } = await tx
          .bucket<Stock>("stock")
          .updateOne({ _id: item, left: { $gt: 0 } }, { $inc: { left: -1 } });
        if (matched !== 1) throw new Error("Sold out");
        await tx.bucket("orders").insert({ _id: id, item, state: "new" });
        await tx.jobs.add(ship, { id });
      }),
    async orderInOneRequest({ id, item }) {
      await db.atomic((tx) => [
        tx
          .bucket<Stock>("stock")
          .updateOne({ _id: item, left: { $gt: 0 } }, { $inc: { left: -1 } })
          .expect({ matched: 1 }),
        tx.bucket("orders").insert({ _id: id, item, state: "new" }),
        tx.jobs.add(ship, { id }),
      ]);
    },
    async work({ callers: concurrency, form }, onShipped) {
      const shipped = { $set: { state: "shipped" } };
      const worker = db.jobs.work(ship, { concurrency }, async ({ id }, { event }) => {
        if (form === "interactive") {
          await db.transact(async (tx) => {
            await tx.bucket("orders").updateOne({ _id: id }, shipped);
            await tx.events.ack(event);
          });
        } else {
          await db.atomic((tx) => [
            tx.bucket("orders").updateOne({ _id: id }, shipped),
            tx.events.ack(event),
          ]);
        }
        onShipped();
      });
      return () => worker.close();
    },
    async totals() {
      const items = await stock.find().toArray();
      return {
        sold: items.reduce((sum, { left }) => sum + INITIAL_STOCK - left, 0),
        orders: await orders.count(),
        shipped: await orders.count({ state: "shipped" }),
      };
    },
  };
}

await reportToParentProcess(async (load: OrderLoad) => {
  return runOrderLoad(systemOn(await connect(load.target)), load);
});
