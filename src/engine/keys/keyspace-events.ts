/**
 * Publishes keyspace notifications over pub/sub, if they are enabled.
 *
 *   __keyspace@<space>__:<key>    message: the event      with K
 *   __keyevent@<space>__:<event>  message: the key        with E
 *
 * <space> is 0 for the namespace "global", 1 to 15 for a numbered database, and otherwise the name.
 * Subscribers only get notifications for keys that they may read. That check does not parse the
 * channel, because a namespace may be called "0" or contain "__:". The setting has one letter per
 * enabled event class; A stands for "g$lshzxetd".
 */
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import type { KeyHitCounters } from "../../models/keys/keys.ts";
import { databaseNumberFromId } from "../../models/namespaces/databases.ts";
import { ClientCacheTracker } from "./key-tracking.ts";
import type { PubSub } from "./pubsub.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";

/** The letter of each class of events. */
export const keyspaceEventClasses = {
  generic: "g",
  string: "$",
  list: "l",
  set: "s",
  hash: "h",
  zset: "z",
  expired: "x",
  evicted: "e",
  stream: "t",
  module: "d",
  miss: "m",
  new: "n",
} as const;
export type KeyspaceEventClass = keyof typeof keyspaceEventClasses;

/** The letters that "A" expands to: every class except "miss" and "new". */
const allLetters = "g$lshzxetd";
const settingLetters = "Ag$lshzxetdmnKE";

export interface KeyspaceEvent {
  readonly class: KeyspaceEventClass;
  /** The Redis name of the event, such as "set", "del" or "expire". */
  readonly event: string;
  readonly key: Key;
  readonly namespace: SessionNamespace;
}

export class KeyspaceEventPublisher {
  readonly pubsub: PubSub;
  /** The state of client-side caching (CLIENT TRACKING). */
  readonly tracking = new ClientCacheTracker();
  #setting = "";
  #letters = "";
  /** The number of keys that have expired, and were evicted, since startup or CONFIG RESETSTAT. */
  expiredKeys = 0;
  evictedKeys = 0;
  /** The key hits and misses since startup or CONFIG RESETSTAT. */
  readonly reads: KeyHitCounters = { hits: 0, misses: 0 };
  /** The server's CLIENT PAUSE state. Expired keys are not removed during a pause. */
  pause: { readonly over: Promise<void> | undefined } | undefined;

  constructor(pubsub: PubSub) {
    this.pubsub = pubsub;
  }

  /** True if notifications or tracking are active. Check this before building an event. */
  get enabled(): boolean {
    return this.#letters !== "" || this.tracking.isOn;
  }

  /** True if reads of missing keys are published. */
  get publishesMisses(): boolean {
    return this.#letters.includes("m");
  }

  /** The setting as CONFIG GET shows it. */
  get setting(): string {
    return this.#setting;
  }

  /** Sets which events are published. Throws INVALID_ARGUMENT for an unknown letter. */
  set setting(text: string) {
    for (const letter of text) {
      if (settingLetters.includes(letter)) continue;
      throw new CronosError("INVALID_ARGUMENT", `Invalid event class character: ${letter}`, {
        details: { field: "notify-keyspace-events", value: text },
      });
    }
    const letters = new Set(text.replace("A", allLetters));
    const isEnabled = letters.has("K") || letters.has("E");
    this.#letters = isEnabled ? [...letters].join("") : "";
    this.#setting = formatSetting(letters);
  }

  /** Publishes an event if its class is enabled. Call it when the change is durable. */
  notify(event: KeyspaceEvent): void {
    this.prepare(event)?.();
  }

  /** Works like notify() with the current setting, but leaves the sending to the returned function. */
  prepare(event: KeyspaceEvent): (() => void) | undefined {
    const letters = this.#letters;
    if (letters === "" || !letters.includes(keyspaceEventClasses[event.class])) return undefined;
    return () => this.#publish(event, letters);
  }

  #publish({ event, key, namespace }: KeyspaceEvent, letters: string): void {
    const name = Buffer.from(namespace.name).toString("latin1");
    const database = databaseNumberFromId(namespace.id);
    const space = namespace.id === 0 || database > 0 ? database : name;
    const about = { key, namespace: name };
    if (letters.includes("K")) {
      this.pubsub.publish(`__keyspace@${space}__:${key}`, Buffer.from(event), about);
    }
    if (letters.includes("E")) {
      this.pubsub.publish(`__keyevent@${space}__:${event}`, Buffer.from(key, "latin1"), about);
    }
  }
}

/** Formats the setting in canonical order, abbreviating with "A" where possible. */
function formatSetting(letters: ReadonlySet<string>): string {
  const all = [...allLetters].every((letter) => letters.has(letter));
  const shown = all ? "A" : [...allLetters].filter((letter) => letters.has(letter)).join("");
  return shown + [..."KEmn"].filter((letter) => letters.has(letter)).join("");
}
