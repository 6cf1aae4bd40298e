/**
 * Validates the events of a batch one by one. Valid events go to the engine; each invalid event
 * becomes an error that has its position in the request.
 */
import { toCronosError } from "../../base/errors.ts";
import type { BatchError, BatchReceipt, EventInput } from "../../engine/events/events-api.ts";
import type { EventBodySchema } from "./event-json.ts";
import { eventInputFromBody } from "./event-json.ts";
import type { Validator, InferSchemaValue } from "./schema.ts";

export interface EventBatchValidationOptions {
  readonly topic: string;
  /** The current time in Unix ms, from which `delayMs` counts. */
  readonly now: number;
  readonly check: Validator<InferSchemaValue<typeof EventBodySchema>>;
}

export class ValidatedEventBatch {
  /** The valid events, to be passed to the engine. */
  readonly valid: EventInput[] = [];
  readonly #options: EventBatchValidationOptions;
  /** Positions of the valid events in the request. */
  readonly #positions: number[] = [];
  readonly #errors: BatchError[] = [];

  constructor(options: EventBatchValidationOptions) {
    this.#options = options;
  }

  add(event: unknown): void {
    const { topic, now, check } = this.#options;
    const index = this.valid.length + this.#errors.length;
    const field = `body.events.${index}`;
    try {
      this.valid.push(eventInputFromBody(check(event, field), { topic, now, field }));
      this.#positions.push(index);
    } catch (thrown) {
      const { kind, code, message } = toCronosError(thrown);
      if (kind !== "request") throw thrown;
      this.#errors.push({ index, code, message });
    }
  }

  /** Merges the engine's receipt for the valid events with the validation errors. */
  receipt(of: BatchReceipt): BatchReceipt {
    const refused = of.errors.map((error) => {
      return { ...error, index: this.#positions[error.index] ?? error.index };
    });
    const errors = [...this.#errors, ...refused].toSorted((a, b) => a.index - b.index);
    return { ...of, errors };
  }
}
