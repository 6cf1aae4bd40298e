/**
 * The operations on events in an interactive transaction. They are checked at once and applied at
 * commit, so their arguments are copied: the caller may reuse its objects meanwhile.
 */
import { isRecordOrEmpty } from "../../base/is-record.ts";
import { isBytes } from "../../base/any-realm.ts";
import { stringifyIfNumber } from "../../base/number-text.ts";
import type { DeliveryOutcome } from "../../models/events/deliveries/delivery-outcome-writer.ts";
import { checkBatchEventCount } from "../events/batch-splitting.ts";
import type { AnyEventInput, EventSelector } from "../events/events-api.ts";
import type { DeliveryRef } from "../events/events-scope-api.ts";
import { ackOutcome, nackOutcome } from "../events/nack-options.ts";
import type { RemoteTransactionEvents } from "./async-transaction-api.ts";
import type { DeferredEventOperation } from "./deferred-event-operation.ts";
import type { RunCommand } from "../../models/events/run-data/run-requests.ts";
import { checkRunCommand } from "../events/run-request-shapes.ts";
import { withCallerTrace } from "../events/run-trace.ts";
import type { BatchInput } from "../events/results-api.ts";
import { invalidArgumentError } from "../../base/invalid-argument.ts";
import type { SignalOrCancel } from "./run-reply-predictor.ts";
import { SMALL_BATCH_CHILDREN_MAX } from "./reserved-batch.ts";

/** The approximate storage overhead of an event, excluding its payload. */
const EVENT_ROWS_BYTES = 512;

export interface DeferredEventsDependencies {
  /** Throws INVALID_ARGUMENT unless the event can be published. */
  checkEvent(event: AnyEventInput): void;
  /** Queues a change for commit. `heldBytes` estimates how much it will write. */
  atCommit(change: DeferredEventOperation, heldBytes: number): void;
  /** Queues a command like atCommit(), and returns the reply that it will have. */
  predictReply(command: SignalOrCancel, heldBytes: number): Promise<boolean>;
  /** Queues a large batch in time slices. Returns undefined if that is not possible. */
  startLargeBatch?(batch: BatchInput): Promise<void> | undefined;
}

export function createDeferredEventsApi(deps: DeferredEventsDependencies): RemoteTransactionEvents {
  const defer = async (change: DeferredEventOperation, bytes = 0): Promise<void> => {
    deps.atCommit(change, EVENT_ROWS_BYTES + bytes);
  };
  const settle = (delivery: DeliveryRef, outcome: DeliveryOutcome): Promise<void> => {
    const deliveryId = typeof delivery === "string" ? delivery : delivery.deliveryId;
    return defer({ kind: "settle", deliveryId, outcome }, outcome.ok ? outcome.result?.length : 0);
  };
  const checkedCopy = (event: AnyEventInput): AnyEventInput => {
    deps.checkEvent(event);
    const payload = isBytes(event.payload) ? Buffer.from(event.payload) : event.payload;
    // A copy of invalid meta would be an object, and so pass the check of the event.
    return { ...event, payload, ...(isRecordOrEmpty(event.meta) && { meta: { ...event.meta } }) };
  };
  return {
    publish: async (given, { ...options } = {}) => {
      const event = checkedCopy(given);
      await defer({ kind: "publish", event, options }, payloadBytes(event));
    },
    startBatch: async (given) => {
      checkBatchEventCount(given.children.length);
      const join = checkedCopy(given.join);
      const isLarge = given.children.length > SMALL_BATCH_CHILDREN_MAX;
      const started = isLarge ? deps.startLargeBatch?.({ ...given, join }) : undefined;
      if (started !== undefined) return started;
      const children = given.children.map(checkedCopy);
      const batch = { ...given, join, children };
      const bytes = children.reduce((sum, child) => sum + payloadBytes(child), payloadBytes(join));
      return defer({ kind: "batch", batch }, bytes);
    },
    cancel: async (given) => defer({ kind: "cancel", selector: copyOfSelector(given) }),
    reschedule: async (given, at) => {
      await defer({ kind: "reschedule", selector: copyOfSelector(given), at });
    },
    ack: async (delivery, options) => settle(delivery, ackOutcome(options)),
    nack: async (delivery, error, options) => settle(delivery, nackOutcome(error, options)),
    postpone: (delivery, delayMs) => {
      return settle(delivery, { ok: false, error: "", delayMs, isPostponed: true });
    },
    changeRun: async (given) => {
      checkRunCommand(given);
      const { wantsReply = false, ...rest } = withCallerTrace(given);
      const json = JSON.stringify({ ...rest, isDeferred: true });
      const command = JSON.parse(json) as RunCommand;
      const bytes = Buffer.byteLength(json);
      if (!wantsReply) return void (await defer({ kind: "run", command }, bytes));
      if (command.operation !== "signalRun" && command.operation !== "cancelRun")
        throw invalidArgumentError(
          "command.operation",
          command.operation,
          "signalRun or cancelRun",
        );
      return deps.predictReply(command, EVENT_ROWS_BYTES + bytes);
    },
  };
}

function payloadBytes({ payload }: AnyEventInput): number {
  return Buffer.byteLength(stringifyIfNumber(payload));
}

function copyOfSelector({ ids, meta, ...rest }: EventSelector): EventSelector {
  return { ...rest, ...(ids && { ids: [...ids] }), ...(meta && { meta: { ...meta } }) };
}
