/** The arguments of publish(). */

/** An event to publish. */
export interface EventInput {
  readonly topic: string;
  /** Identity for deduplication within the topic; 1 to 128 characters. */
  readonly id: string;
  /** Due time in Unix ms, 1 or more. A past time is due at once; Unix seconds are rejected. */
  readonly at: number;
  /** The content, 1 byte to 4 MB. A string is stored as UTF-8, a number as its decimal text. */
  readonly payload: Uint8Array | string | number | bigint;
  /** Small string tags; `partition_key` decides the partition instead of the id. */
  readonly meta?: Readonly<Record<string, string | number | bigint>>;
  /** Among due events, higher priorities are delivered first. From -9 to 9, default 0. */
  readonly priority?: number;
}

/** An event that is due after a delay, or immediately. */
export interface DelayedEventInput extends Omit<EventInput, "at"> {
  /** Delay in ms, by the database's clock (with `connect()`, the client's). Default 0. */
  readonly in?: number | undefined;
  readonly at?: undefined;
}

/** An event with a due time (`at`), a delay (`in`), or neither, in which case it is due now. */
export type AnyEventInput = EventInput | DelayedEventInput;

/** How publish() handles an event whose id was published before. */
export interface PublishOptions {
  /** Store the event even if its id was published before. */
  readonly allowDuplicate?: boolean;
  /**
   * Replace the unfinished event with this id, if any: it is cancelled by the same operation. With
   * "unless-running", an attempt in progress continues, and the new event waits for its end.
   */
  readonly replace?: boolean | "unless-running";
  /**
   * With `replace`, the event is due at most this long after the first replaced event was
   * published.
   */
  readonly maxWaitMs?: number;
  /** With `replace`, the event keeps the due time of the waiting event that it replaces. */
  readonly keepTime?: boolean;
}
