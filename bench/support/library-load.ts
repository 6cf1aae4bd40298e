/**
 * Measures the embedded library with closed loops of publishBatch on an empty directory.
 * `measureLibrary` runs this file in a child process and returns its measurements.
 */
import { Histogram } from "../../src/cli/bench/histogram.ts";
import { libraryOf, thisCheckout } from "./checkout.ts";
import type { Checkout } from "./checkout.ts";
import { withDirectory } from "./cronosdb.ts";
import type { Measurements } from "./figures.ts";
import { measureInChildProcess, reportToParentProcess } from "./figures-process.ts";

const loops = 30;
const batch = 100;
const dueInMs = 3_600_000;
const payload = Buffer.alloc(256, "cronosdb");
const meta = { source: "bench", tenant: "tenant-07", trace: "0af7651916cd43dd8448eb211c80319c" };

interface LibraryOptions {
  readonly checkout: Checkout;
  readonly directory: string;
  readonly durationMs: number;
}

/** Publishes for `durationMs` and returns the throughput and latency. */
export function measureLibrary(durationMs: number, checkout = thisCheckout): Promise<Measurements> {
  return withDirectory((directory) => {
    const options: LibraryOptions = { checkout, directory, durationMs };
    return measureInChildProcess(import.meta.filename, options);
  });
}

async function publish({ checkout, directory, durationMs }: LibraryOptions): Promise<Measurements> {
  const { open } = await libraryOf(checkout);
  const db = await open(directory);
  const latency = new Histogram();
  const start = performance.now();
  let next = 0;
  let published = 0;
  const loop = async (): Promise<void> => {
    for (let now = start; now - start < durationMs; now = performance.now()) {
      const at = Date.now() + dueInMs;
      const events = Array.from({ length: batch }, () => {
        return { topic: "bench", id: `event-${next++}`, at, payload, meta };
      });
      const receipt = await db.events.publishBatch(events);
      published += receipt.published;
      latency.record(performance.now() - now);
    }
  };
  await Promise.all(Array.from({ length: loops }, loop));
  const publishedPerSecond = (published * 1000) / (performance.now() - start);
  await db.close();
  return { publishedPerSecond, callP99Ms: latency.percentile(0.99), wrong: next - published };
}

if (process.argv[1] === import.meta.filename) await reportToParentProcess(publish);
