/**
 * Groups the publishes of a transaction by topic, so that its commit stores them together. That
 * writes one block for each partition instead of one for each event.
 */
import { isBytes } from "../../base/any-realm.ts";
import { RUN_EVENT_TAG } from "../../models/events/run-data/run-types.ts";
import type { DuplicatePrediction } from "./duplicate-prediction.ts";
import type { TracedPublishOptions } from "./encoded-events.ts";
import type { AnyEventInput } from "./events-api.ts";
import { hasReplaceOption } from "./publish-options.ts";

/** A change of one event rewrites its block, so blocks must stay small. */
const CHUNK_EVENTS_MAX = 1000;
const CHUNK_PAYLOAD_BYTES_MAX = 1024 * 1024;
/** Fewer events are stored one by one, so that their blocks do not depend on how a topic is divided. */
export const GROUP_EVENTS_MIN = 16;

/** What the publishes of a group have in common. */
export interface PublishGroupTarget {
  readonly namespaceId: number;
  readonly topic: string;
  readonly options: TracedPublishOptions;
}

export interface GroupedPublish extends Omit<PublishGroupTarget, "topic"> {
  /** It must be valid, and pass mayJoinGroup(). */
  readonly event: AnyEventInput;
  /** The commit fails if this answer, which the client has received, turns out to be wrong. */
  readonly expected?: DuplicatePrediction | undefined;
}

/** The events of runs get tags that depend on the state at the commit. */
export function mayJoinGroup(event: AnyEventInput): boolean {
  return event.meta?.[RUN_EVENT_TAG] === undefined;
}

/** Consecutive publishes to one topic with the same options. */
export class PublishGroup implements PublishGroupTarget {
  readonly namespaceId: number;
  readonly topic: string;
  readonly options: TracedPublishOptions;
  readonly publishes: GroupedPublish[] = [];

  constructor({ namespaceId, event, options }: GroupedPublish) {
    this.namespaceId = namespaceId;
    this.topic = event.topic;
    this.options = options;
  }

  /** Returns the publishes without those that a later one of the group replaces. */
  surviving(): readonly GroupedPublish[] {
    const { publishes, options } = this;
    if (!hasReplaceOption(options.replace)) return publishes;
    const byId = new Map<string, GroupedPublish>();
    for (const publish of publishes) {
      const { id } = publish.event;
      const earlier = byId.get(id);
      byId.delete(id);
      const keepsTime = earlier !== undefined && options.keepTime === true;
      byId.set(id, keepsTime ? withTimeOf(earlier.event, publish) : publish);
    }
    return [...byId.values()];
  }

  /** Yields the publishes in the parts that are stored at a time. */
  *chunks(): Generator<readonly GroupedPublish[]> {
    const isSmall = this.publishes.length < GROUP_EVENTS_MIN;
    const publishes = isSmall ? this.publishes : this.surviving();
    const eventsMax = isSmall ? 1 : CHUNK_EVENTS_MAX;
    let start = 0;
    let bytes = 0;
    for (const [at, { event }] of publishes.entries()) {
      if (typeof event.payload === "string" || isBytes(event.payload))
        bytes += event.payload.length;
      const isFull = at + 1 - start === eventsMax || bytes >= CHUNK_PAYLOAD_BYTES_MAX;
      if (!isFull && at + 1 < publishes.length) continue;
      yield publishes.slice(start, at + 1);
      start = at + 1;
      bytes = 0;
    }
  }
}

/**
 * The group of each topic that further publishes may join. Publishes to different topics do not
 * depend on each other, so a group is applied at the position of its first event.
 */
export class OpenPublishGroups {
  readonly #byTopic = new Map<string, PublishGroup>();

  /** Returns the publish's group, which is new if it has only that publish. */
  add(publish: GroupedPublish): PublishGroup {
    const name = `${publish.namespaceId} ${publish.event.topic}`;
    let group = this.#byTopic.get(name);
    if (group === undefined || !areSameOptions(group.options, publish.options))
      this.#byTopic.set(name, (group = new PublishGroup(publish)));
    group.publishes.push(publish);
    return group;
  }

  /** Must be called for every other change of events, so that no later publish overtakes it. */
  close(): void {
    this.#byTopic.clear();
  }
}

function areSameOptions(a: TracedPublishOptions, b: TracedPublishOptions): boolean {
  return (
    a.allowDuplicate === b.allowDuplicate &&
    a.replace === b.replace &&
    a.maxWaitMs === b.maxWaitMs &&
    a.keepTime === b.keepTime &&
    (a.trace === b.trace || JSON.stringify(a.trace) === JSON.stringify(b.trace))
  );
}

function withTimeOf(earlier: AnyEventInput, publish: GroupedPublish): GroupedPublish {
  const { payload, meta = {}, priority = 0 } = publish.event;
  return { ...publish, event: { ...earlier, payload, meta, priority } };
}
