/**
 * Measures a consumer that takes single events with `for await` and acknowledges each, either
 * embedded or connected to a server. All events are published and due before it starts.
 * `measureWork` runs this file in a child process and returns its measurements.
 */
import { connect } from "../../src/index.ts";
import type { Database } from "../../src/index.ts";
import { EventDeliveryCounter } from "../../src/cli/bench/event-delivery-counter.ts";
import { libraryOf, thisCheckout } from "./checkout.ts";
import type { Checkout } from "./checkout.ts";
import { withDirectory, withServer } from "./cronosdb.ts";
import type { Measurements } from "./figures.ts";
import { measureInChildProcess, reportToParentProcess } from "./figures-process.ts";

const topic = "work";
const batch = 1000;
/** The remaining events count as lost after this long without progress. */
const stallTimeoutMs = 15_000;
const payload = Buffer.alloc(256, "cronosdb");
const meta = { source: "bench", tenant: "tenant-07", trace: "0af7651916cd43dd8448eb211c80319c" };

/** A database to open, or a server to connect to. */
type DatabaseLocation = { readonly directory: string } | { readonly address: string };

interface WorkOptions {
  readonly checkout: Checkout;
  readonly place: DatabaseLocation;
  readonly events: number;
  /** Whether each acknowledgement must be durable before the next event is taken. */
  readonly isAwaited: boolean;
}

/** Measures events per second, embedded and connected, with and without awaiting each ack. */
export async function measureWork(scale: number, checkout = thisCheckout): Promise<Measurements> {
  const run = async (place: DatabaseLocation, isAwaited: boolean): Promise<Measurements> => {
    const events = Math.max(200, Math.round((isAwaited ? 5_000 : 100_000) * scale));
    return measureInChildProcess(import.meta.filename, { checkout, place, events, isAwaited });
  };
  const embedded = (isAwaited: boolean): Promise<Measurements> =>
    withDirectory((directory) => run({ directory }, isAwaited));
  const connected = (isAwaited: boolean): Promise<Measurements> =>
    withServer(({ ready }) => run({ address: ready.grpc ?? "" }, isAwaited), checkout);
  const all = {
    embeddedPerSecond: await embedded(false),
    embeddedAwaitedPerSecond: await embedded(true),
    connectedPerSecond: await connected(false),
    connectedAwaitedPerSecond: await connected(true),
  };
  const speeds = Object.entries(all).map(([name, { perSecond }]) => [name, perSecond ?? 0]);
  const wrong = Object.values(all).reduce((sum, figures) => sum + (figures["wrong"] ?? 0), 0);
  return { ...Object.fromEntries(speeds), wrong };
}

async function work(options: WorkOptions): Promise<Measurements> {
  const { checkout, place, events } = options;
  const open = async (directory: string): Promise<Database> =>
    (await libraryOf(checkout)).open(directory);
  const db = await ("address" in place ? connect(place.address) : open(place.directory));
  await publish(db, events);
  const counts: Counts = { tally: new EventDeliveryCounter(), durable: 0, refused: 0 };
  counts.tally.markStored(counts.tally.take(events), events);
  const start = performance.now();
  const isDone = await Promise.race([consume(db, options, counts), stalled(counts)]);
  const perSecond = isDone ? (events * 1000) / (performance.now() - start) : 0;
  if (isDone) await db.close();
  const { tally, durable } = counts;
  const notAcked = tally.received - durable;
  return { perSecond, wrong: tally.lost() + tally.duplicates + tally.foreign + notAcked };
}

interface Counts {
  readonly tally: EventDeliveryCounter;
  /** The numbers of durable and of rejected acknowledgements. */
  durable: number;
  refused: number;
}

/** Consumes until every event is received and every acknowledgement has completed. */
async function consume(
  db: Database,
  { events, isAwaited }: WorkOptions,
  counts: Counts,
): Promise<true> {
  let last: () => void = () => undefined;
  const allAnswered = new Promise<void>((resolve) => (last = resolve));
  const answered = (how: "durable" | "refused"): void => {
    counts[how]++;
    if (counts.durable + counts.refused >= events) last();
  };
  for await (const event of db.events.subscribe({ topic, group: "workers" })) {
    counts.tally.markReceived(Number(event.id), false);
    const ack = event.ack().then(
      () => answered("durable"),
      () => answered("refused"),
    );
    if (isAwaited) await ack;
    if (counts.tally.received < events) continue;
    // Wait first, because leaving the loop requeues the events that are not yet acknowledged.
    await allAnswered;
    break;
  }
  return true;
}

/** Resolves when the counts stop changing. */
function stalled(counts: Counts): Promise<false> {
  let before = -1;
  return new Promise((resolve) => {
    const look = (): void => {
      const now = counts.tally.received + counts.durable + counts.refused;
      if (now === before) resolve(false);
      before = now;
    };
    setInterval(look, stallTimeoutMs).unref();
  });
}

/** Publishes `count` events that are due immediately. */
async function publish(db: Database, count: number): Promise<void> {
  for (let first = 0; first < count; first += batch) {
    const length = Math.min(batch, count - first);
    const events = Array.from({ length }, (_, i) => {
      return { topic, id: String(first + i), at: 1, payload, meta };
    });
    await db.events.publishBatch(events);
  }
}

if (process.argv[1] === import.meta.filename) await reportToParentProcess(work);
