/**
 * Fails the deliveries that have timed out or lost their consumer. A crashed worker can leave tens
 * of thousands at once, so only the first are stored in this turn, and the others in slices.
 */
import { must } from "../../../base/assert.ts";
import { Fifo } from "../../../base/fifo.ts";
import type { Clock } from "../../../ports/clock.ts";
import { nextUpkeepSlice } from "../../../ports/scheduler.ts";
import type { Delivery } from "../groups/group.ts";
import type { DeliveryOutcomeWriter, FailureOutcome } from "./delivery-outcome-writer.ts";

export const FAILED_EVENTS_PER_SLICE = 64;

export class UnansweredDeliveries {
  readonly #clock: Clock;
  readonly #writer: Pick<DeliveryOutcomeWriter, "settle" | "storeNow">;
  /** They stay open while they wait, so a late response still counts. */
  readonly #waiting = new Fifo<readonly [Delivery, FailureOutcome]>();
  /** The number of events that this slice has failed. */
  #events = 0;
  #isClosed = false;

  constructor(clock: Clock, writer: Pick<DeliveryOutcomeWriter, "settle" | "storeNow">) {
    this.#clock = clock;
    this.#writer = writer;
  }

  fail(delivery: Delivery, outcome: FailureOutcome): void {
    if (this.#events === 0) void this.#continueInSlices();
    if (this.#events < FAILED_EVENTS_PER_SLICE) this.#settle(delivery, outcome);
    else this.#waiting.push([delivery, outcome]);
  }

  /** The events that are still waiting are delivered again after the next start. */
  close(): void {
    this.#isClosed = true;
  }

  async #continueInSlices(): Promise<void> {
    do {
      await nextUpkeepSlice(this.#clock, "failing unanswered deliveries");
      if (this.#isClosed) return;
      this.#events = 0;
      while (this.#events < FAILED_EVENTS_PER_SLICE && this.#waiting.size > 0) {
        this.#settle(...must(this.#waiting.shift()));
      }
      if (this.#events > 0) this.#writer.storeNow();
    } while (this.#events > 0);
  }

  #settle(delivery: Delivery, outcome: FailureOutcome): void {
    this.#events += Math.max(1, delivery.events.length);
    // The delivery may have ended meanwhile. If the write fails, it times out again.
    this.#writer.settle(delivery, outcome).catch(() => undefined);
  }
}
