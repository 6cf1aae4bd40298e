/** The loads of bench/orders.ts, which are the same for every system. */
import type { Measurements } from "./figures.ts";
import { cpuMsWithChildren } from "./process-usage.ts";

export const ITEM_COUNT = 1_000;
export const INITIAL_STOCK = 1_000_000_000;

export interface OrderLoad {
  /** The address of the server. */
  readonly target: string;
  readonly serverPid: number;
  readonly form: "interactive" | "one request";
  /** Whether the workers' transactions are measured instead of the orders. */
  readonly isWorker: boolean;
  readonly callers: number;
  /** Whether all orders are for the same item. */
  readonly isHot: boolean;
  readonly warmUp: number;
  readonly count: number;
}

export interface Order {
  readonly id: number;
  readonly item: number;
}

export interface OrderTotals {
  readonly sold: number;
  readonly orders: number;
  readonly shipped: number;
}

export interface OrderSystem {
  /** Removes the data of earlier loads, and fills the stock. */
  reset(): Promise<void>;
  /** Takes one item from the stock, and stores the order and its job, in several round trips. */
  order(order: Order): Promise<void>;
  orderInOneRequest(order: Order): Promise<void>;
  /** Starts a worker that marks orders as shipped. Returns a function that stops it. */
  work(load: OrderLoad, onShipped: () => void): Promise<() => Promise<void>>;
  totals(): Promise<OrderTotals>;
}

export async function runOrderLoad(system: OrderSystem, load: OrderLoad): Promise<Measurements> {
  const total = load.warmUp + load.count;
  const meter = new Meter(load);
  await system.reset();
  if (load.isWorker) {
    await placeOrders(system, { ...load, form: "one request" }, () => {});
    const stop = await system.work(load, () => meter.countOne());
    await meter.finished;
    await stop();
  } else await placeOrders(system, load, () => meter.countOne());
  const found = JSON.stringify(await system.totals());
  const shipped = load.isWorker ? total : 0;
  const expected = JSON.stringify({ sold: total, orders: total, shipped });
  if (found !== expected) throw new Error(`The database has ${found}, and not ${expected}`);
  return meter.finished;
}

async function placeOrders(system: OrderSystem, load: OrderLoad, done: () => void): Promise<void> {
  let next = 0;
  const caller = async (): Promise<void> => {
    while (next < load.warmUp + load.count) {
      const id = next++;
      const order = { id, item: load.isHot ? 0 : id % ITEM_COUNT };
      await (load.form === "interactive" ? system.order(order) : system.orderInOneRequest(order));
      done();
    }
  };
  await Promise.all(Array.from({ length: load.callers }, caller));
}

/** Measures from the end of the warm-up until the last transaction. */
class Meter {
  readonly finished: Promise<Measurements>;
  readonly #load: OrderLoad;
  #finish: (figures: Measurements) => void = () => {};
  #done = 0;
  #start = { ms: 0, serverMs: 0, clientMs: 0 };

  constructor(load: OrderLoad) {
    this.#load = load;
    this.finished = new Promise((resolve) => (this.#finish = resolve));
  }

  countOne(): void {
    const { warmUp, count } = this.#load;
    if (++this.#done === warmUp) this.#start = this.#read();
    if (this.#done !== warmUp + count) return;
    const start = this.#start;
    const end = this.#read();
    this.#finish({
      perSecond: (count * 1000) / (end.ms - start.ms),
      serverUs: ((end.serverMs - start.serverMs) * 1000) / count,
      clientUs: ((end.clientMs - start.clientMs) * 1000) / count,
    });
  }

  #read(): { ms: number; serverMs: number; clientMs: number } {
    const { user, system } = process.cpuUsage();
    const clientMs = (user + system) / 1000;
    return { ms: performance.now(), serverMs: cpuMsWithChildren(this.#load.serverPid), clientMs };
  }
}
