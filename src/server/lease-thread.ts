/**
 * The worker thread that renews a leader's lease while its main thread is blocked
 * (stall-watchdog.ts).
 */
import { workerData } from "node:worker_threads";
import type { MessagePort } from "node:worker_threads";
import { must } from "../base/assert.ts";
import { StallWatchdog } from "../cluster/stall-watchdog.ts";
import type { LeaseHeartbeatMessage } from "../cluster/lease-renewer-thread.ts";
import { RealClock } from "../ports/real-clock.ts";

const port = workerData as MessagePort;
let last: LeaseHeartbeatMessage = null;

const clock = new RealClock();
const watch = new StallWatchdog({
  clock,
  processorMs: () => clock.processorMs(),
  // The NATS client is loaded on demand, because the thread rarely needs it.
  connect: async () => {
    const { place } = must(last);
    return (await import("../cluster/nats-lease-renewer.ts")).connectLeaseRenewer(place);
  },
  onRenewed: (renewal) => port.postMessage(renewal),
});

port.on("message", (message: LeaseHeartbeatMessage | "busy") => {
  if (message === "busy") return watch.busy();
  last = message;
  watch.beat(message?.held);
});
