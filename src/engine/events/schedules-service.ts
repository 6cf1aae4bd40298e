/**
 * Implements the recurring schedule methods of EventsApi. The schedules are run by
 * models/events/schedules/schedule-runner.ts.
 */
import { isDeepStrictEqual } from "node:util";
import type { Key } from "../../base/key.ts";
import { previewCronInstants } from "../../models/events/schedules/cron.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import { readSchedule, readSchedules } from "../../models/events/schedules/schedules.ts";
import { rejectTimeInSeconds } from "../../models/events/messages/time-in-seconds.ts";
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";
import { prefixUpperBound, scheduleKey } from "../../models/events/topics/rows.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { EventsApi, RunReceipt, Schedule, ScheduleInput } from "./events-api.ts";
import type { ReadView } from "../../store/base-tree.ts";

const PREVIEW_COUNT_DEFAULT = 10;

type PreviewOptions = Parameters<EventsApi["previewSchedule"]>[1];

export interface SchedulesServiceOptions {
  readonly shard: Shard;
  readonly model: EventsModel;
  readonly clock: Clock;
}

export class SchedulesService {
  readonly #shard: Shard;
  readonly #model: EventsModel;
  readonly #clock: Clock;

  constructor({ shard, model, clock }: SchedulesServiceOptions) {
    this.#shard = shard;
    this.#model = model;
    this.#clock = clock;
  }

  /** Creates or replaces a schedule, and creates its topic if needed. */
  async schedule(input: ScheduleInput, topic: TopicRef): Promise<Schedule> {
    const { catalog, schedules } = this.#model;
    this.#refuseSeconds(input);
    const calledAt = this.#clock.now();
    return this.#shard.execute((tx) => {
      catalog.findWhole(topic);
      const { id, namespaceId } = catalog.ensure(tx, topic);
      const key = scheduleKey(id, String(input.name));
      const before = readSchedule(tx, key);
      const bytesBefore = bytesOfSchedule(tx, key);
      const schedule = schedules.put(tx, id, { input, calledAt });
      // Check the namespace's quota only if the schedule is new or changed, since its runs would be
      // rejected over the quota. A program that only declares its schedules again must still be
      // able to start.
      if (!isDeepStrictEqual(before, readSchedule(tx, key))) {
        const runBytes = Math.max(0, bytesOfSchedule(tx, key) - bytesBefore);
        this.#model.onStored?.({ view: tx, namespaceId, pending: 0, bytes: 0, runBytes });
      }
      return schedule;
    });
  }

  /** Lists the schedules of a topic, or of all topics in the namespace. */
  async list(topic: TopicRef | undefined, namespaceId: number): Promise<readonly Schedule[]> {
    const { catalog, reads } = this.#model;
    const found = topic === undefined ? [...catalog.topicsIn(namespaceId)] : [catalog.find(topic)];
    const ids = found.flatMap((each) => (each?.isWhole !== true ? [] : [each.id]));
    // Opening the database may have advanced the schedules to the current time. Wait until those
    // writes are durable or rolled back.
    await this.#shard.tipDurable().catch(() => undefined);
    const sorted = ids.toSorted((a, b) => a - b);
    const all = await reads.run((view) =>
      reads.map(schedulesOfTopics(view, sorted), (each) => each),
    );
    return all.filter((each) => each !== undefined);
  }

  pause(topic: TopicRef, name: string, paused: boolean): Promise<Schedule> {
    const { catalog, schedules } = this.#model;
    const calledAt = this.#clock.now();
    return this.#shard.execute((tx) => {
      return schedules.setPaused(
        tx,
        { topicId: catalog.get(topic).id, name },
        { paused, calledAt },
      );
    });
  }

  async run(topic: TopicRef, name: string): Promise<RunReceipt> {
    const run = await this.#shard.execute((tx) => {
      return this.#model.runSchedule(tx, this.#model.catalog.get(topic), name);
    });
    return { ...run, duplicate: false };
  }

  delete(topic: TopicRef, name: string): Promise<boolean> {
    const { catalog, schedules } = this.#model;
    return this.#shard.execute((tx) => {
      const topicId = catalog.find(topic)?.id;
      return topicId !== undefined && schedules.delete(tx, { topicId, name });
    });
  }

  async preview(
    input: Parameters<EventsApi["previewSchedule"]>[0],
    options: PreviewOptions = {},
  ): Promise<readonly number[]> {
    const { cron, timeZone = "UTC", startAt, endAt } = input;
    const { count = PREVIEW_COUNT_DEFAULT, from = this.#clock.now() } = options;
    this.#refuseSeconds(input);
    rejectTimeInSeconds("Preview from", from, this.#clock.now());
    return previewCronInstants({ cron, timeZone, startAt, endAt }, { count, from });
  }

  #refuseSeconds({ startAt, endAt }: Pick<ScheduleInput, "startAt" | "endAt">): void {
    const now = this.#clock.now();
    rejectTimeInSeconds("Schedule startAt", startAt, now);
    rejectTimeInSeconds("Schedule endAt", endAt, now);
  }
}

/** Yields undefined after each topic, so that many topics without schedules can pause too. */
function* schedulesOfTopics(
  view: ReadView,
  ids: readonly number[],
): Iterable<Schedule | undefined> {
  for (const id of ids) {
    yield* readSchedules(view, id);
    yield undefined;
  }
}

function bytesOfSchedule(view: ReadView, key: Key): number {
  const rows = [...view.range(key, prefixUpperBound(key))];
  return rows.reduce((sum, [row, value]) => sum + row.length + value.length, 0);
}
