/** Implements replay(): validates the options, and ends open replays when the database closes. */
import { CronosError } from "../../base/errors.ts";
import { KEY_U48_MAX } from "../../base/key.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import { ReplayRange } from "../../models/events/replay/replay-range.ts";
import type { ReplayDependencies } from "../../models/events/replay/replay.ts";
import { EventReplayIterator } from "../../models/events/replay/replay.ts";
import { decodeEvent } from "../../models/events/messages/stored-event.ts";
import { rejectTimeInSeconds } from "../../models/events/messages/time-in-seconds.ts";
import type { WithTopicRef } from "../../models/events/messages/topic-ref.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { EncodedEvent } from "./encoded-events.ts";
import type { ReplayOptions, StoredEvent } from "./events-api.ts";

export interface EventReplayServiceOptions {
  readonly shard: Shard;
  readonly model: EventsModel;
  readonly clock: Clock;
}

export class EventReplayService {
  readonly #model: EventsModel;
  readonly #source: ReplayDependencies;
  /** The replays whose consumers are waiting for the next event. */
  readonly #waiting = new Set<EventReplayIterator>();

  constructor({ shard, model, clock }: EventReplayServiceOptions) {
    this.#model = model;
    this.#source = { shard, clock, reads: model.reads, waiting: this.#waiting };
  }

  replay(options: WithTopicRef<ReplayOptions>): AsyncIterable<StoredEvent> {
    checkOptions(options);
    const now = this.#source.clock.now();
    rejectTimeInSeconds("Replay from", options.from, now);
    rejectTimeInSeconds("Replay to", options.to, now);
    return { [Symbol.asyncIterator]: () => new DecodedReplay(this.#start(options)) };
  }

  replayEncoded(options: WithTopicRef<ReplayOptions>): AsyncIterable<EncodedEvent> {
    checkOptions(options);
    return { [Symbol.asyncIterator]: () => this.#start(options) };
  }

  close(): void {
    for (const replay of this.#waiting) {
      replay.stop(new CronosError("CLOSED", "Replay ended: Database is closing"));
    }
  }

  #start(options: WithTopicRef<ReplayOptions>): EventReplayIterator {
    const { from = 0, to = KEY_U48_MAX + 1, startOffset = 0, partition, speed = 0 } = options;
    const { count = Number.POSITIVE_INFINITY } = options;
    const topic = this.#model.catalog.get(options.topic);
    const range = new ReplayRange(topic, { partition, from, to, startOffset });
    return new EventReplayIterator(this.#source, range, { speed, count });
  }
}

class DecodedReplay implements AsyncIterator<StoredEvent, undefined> {
  readonly #replay: EventReplayIterator;

  constructor(replay: EventReplayIterator) {
    this.#replay = replay;
  }

  async next(): Promise<IteratorResult<StoredEvent, undefined>> {
    const step = await this.#replay.next();
    return step.done === true ? step : { done: false, value: decodeEvent(step.value) };
  }

  async return(): Promise<IteratorResult<StoredEvent, undefined>> {
    await this.#replay.return();
    return { done: true, value: undefined };
  }
}

/** Throws INVALID_ARGUMENT naming the first option that is wrong. */
function checkOptions(options: WithTopicRef<ReplayOptions>): void {
  const { from = 0, to = 0, startOffset = 0, count = 1, speed = 0 } = options;
  checkInteger("from", from, { min: 0, what: "Unix milliseconds, 0 or more" });
  checkInteger("to", to, { min: 0, what: "Unix milliseconds, 0 or more" });
  checkInteger("startOffset", startOffset, { min: 0, what: "an offset, 0 or more" });
  checkInteger("count", count, { min: 1, what: "an integer, 1 or more" });
  if (Number.isFinite(speed) && speed >= 0) return;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Replay speed must be a number, 0 or more: got ${speed}`,
  );
}

function checkInteger(
  name: string,
  value: number,
  rule: { readonly min: number; readonly what: string },
): void {
  if (Number.isSafeInteger(value) && value >= rule.min) return;
  throw new CronosError("INVALID_ARGUMENT", `Replay ${name} must be ${rule.what}: got ${value}`);
}
