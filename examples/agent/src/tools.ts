/** The tools that the model can call, and the data on which they work. */
import type { Database, RemoteTransaction } from "cronosdb";

export interface Order {
  _id: string;
  price: number;
  isRefunded: boolean;
}

interface Tool {
  name: string;
  description: string;
  needsApproval: boolean;
  run(tx: RemoteTransaction, input: string): Promise<string>;
}

export const tools: readonly Tool[] = [
  {
    name: "findOrder",
    description: "Returns the price of an order. The input is the order's id.",
    needsApproval: false,
    async run(tx, id) {
      const order = await tx.bucket<Order>("orders").findOne({ _id: id });
      return order ? `Order ${id} cost ${order.price} euros.` : `There is no order ${id}.`;
    },
  },
  {
    name: "refund",
    description: "Refunds an order. The input is the order's id.",
    needsApproval: true,
    async run(tx, id) {
      const { matched } = await tx
        .bucket<Order>("orders")
        .updateOne({ _id: id, isRefunded: false }, { $set: { isRefunded: true } });
      return matched > 0 ? `Order ${id} is refunded.` : "There is nothing to refund.";
    },
  },
];

export async function addSampleOrder(db: Database): Promise<void> {
  const $setOnInsert = { price: 30, isRefunded: false };
  await db.bucket<Order>("orders").updateOne({ _id: "17" }, { $setOnInsert }, { upsert: true });
}
