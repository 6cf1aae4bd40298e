/**
 * Stores the subjects that have limits. Each has a row, and all are cached in memory.
 *
 *   row key                          value
 *   "L" + kind + ":" + name, UTF-8   JSON of LimitValues (limit-names.ts)
 *
 * Limits are attached to a name, as ACL rules are. They remain when the named object is deleted,
 * and apply to the next object with that name. A change becomes visible once it is durable.
 */
import { CronosError } from "../../base/errors.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { forEachInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { NAMESPACE_DEPTH_MAX } from "../../models/namespaces/namespace-path.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { toBinaryString } from "../auth/binary.ts";
import { ChangedEntries } from "./changed-entries.ts";
import { limitSubjectKindNames } from "./limit-names.ts";
import type { LimitName, LimitValues, LimitSubjectKind, LimitSubjectName } from "./limit-names.ts";
import { LimitSubject } from "./subject.ts";

const prefix: Key = "L";
export { prefix as limitsPrefix };
export const LIMIT_SUBJECTS_MAX = 10_000;
/** Reporting more changes one by one would cost more than a look at all subjects. */
const SINGLE_CHANGES_MAX = 16;
const NAME_BYTES_MAX = 1_800;

export interface LimitSubjectStoreDependencies {
  readonly shard: Shard;
  readonly clock: Pick<Clock, "monotonic">;
  /** Gets the subject that was changed or removed, if it is the only one. */
  readonly onChange: (subject?: LimitSubject) => void;
  readonly onRefused: (kind: LimitSubjectKind, limit: LimitName, count: number) => void;
}

export type PreloadedLimits = readonly {
  readonly key: Key;
  readonly subject: LimitSubject;
  readonly max: LimitValues;
}[];

export class LimitSubjectStore {
  readonly #deps: LimitSubjectStoreDependencies;
  /** All subjects, keyed by row key. */
  readonly #all = new Map<Key, LimitSubject>();
  readonly changed = new ChangedEntries(this.#all);
  /** The subjects by kind and name. User names are binary strings here, as in engine/auth. */
  readonly #byKind = new Map(
    limitSubjectKindNames.map((kind) => [kind, new Map<string, LimitSubject>()]),
  );

  constructor(deps: LimitSubjectStoreDependencies, preloaded?: PreloadedLimits) {
    this.#deps = deps;
    const now = deps.clock.monotonic();
    if (preloaded === undefined) this.#load(deps.shard.tip);
    else for (const { key, subject, max } of preloaded) this.#add(key, subject).change(max, now);
    deps.shard.attach({ rowPrefix: prefix, rebuild: (view) => this.reload(view) });
  }

  reload(view: ReadView): void {
    if (this.#load(view)) this.#deps.onChange();
  }

  /** Works like reload(), if only the rows at `keys` can have changed. */
  reloadRows(view: ReadView, keys: readonly Key[]): void {
    const changed = keys.flatMap((key) => this.#loadRow(key, view.get(key)) ?? []);
    if (changed.length > SINGLE_CHANGES_MAX) this.#deps.onChange();
    else for (const subject of changed) this.#deps.onChange(subject);
  }

  get size(): number {
    return this.#all.size;
  }

  /** All subjects, sorted by kind and then by name. */
  get all(): readonly LimitSubject[] {
    return limitSubjectKindNames.flatMap((kind) => {
      return [...this.of(kind).values()].toSorted((a, b) => (a.name < b.name ? -1 : 1));
    });
  }

  of(kind: LimitSubjectKind): ReadonlyMap<string, LimitSubject> {
    return this.#byKind.get(kind) ?? new Map();
  }

  find(name: LimitSubjectName): LimitSubject | undefined {
    return this.of(name.kind).get(lookupName(name));
  }

  /** Returns the subjects for the namespace and each of its ancestors that has limits. */
  forNamespace(namespace: string): LimitSubject[] {
    const limited = this.of("namespaces");
    const found: LimitSubject[] = [];
    for (
      let depth = 0, end = 0;
      limited.size > 0 && depth < NAMESPACE_DEPTH_MAX && end >= 0;
      depth++
    ) {
      end = namespace.indexOf(".", end + 1);
      const subject = limited.get(end < 0 ? namespace : namespace.slice(0, end));
      if (subject !== undefined) found.push(subject);
    }
    return found;
  }

  /** Replaces all limits of a subject. Resolves once that is durable. */
  async put(name: LimitSubjectName, max: LimitValues): Promise<LimitSubject> {
    const key = rowKey(name);
    const value = Buffer.from(JSON.stringify(max));
    await this.#deps.shard.execute((tx) => {
      if (tx.get(key) === undefined && this.size >= LIMIT_SUBJECTS_MAX) {
        throw new CronosError(
          "TOO_LARGE",
          `At most ${LIMIT_SUBJECTS_MAX} subjects can have limits`,
        );
      }
      // Use reserved disk space, so that a client can be limited even after it has filled the disk.
      tx.useReserve(key.length + value.length);
      tx.put(key, value);
    });
    const subject = this.#set(key, name, max);
    this.#deps.onChange(subject);
    return subject;
  }

  /** Removes a subject's limits. Once that is durable, resolves to true if it had any. */
  async delete(name: LimitSubjectName): Promise<boolean> {
    const key = rowKey(name);
    const wasThere = await this.#deps.shard.execute((tx) => {
      if (tx.get(key) === undefined) return false;
      tx.delete(key);
      return true;
    });
    this.#deps.onChange(this.#forget(key));
    return wasThere;
  }

  /** Loads the rows and returns true if anything changed. A follower calls this frequently. */
  #load(view: ReadView): boolean {
    const removedKeys = new Set(this.#all.keys());
    let hasChanged = false;
    for (const [key, value] of view.range(prefix, keyAfterPrefix(prefix))) {
      removedKeys.delete(key);
      if (this.#loadRow(key, value) !== undefined) hasChanged = true;
    }
    for (const key of removedKeys) this.#forget(key);
    return hasChanged || removedKeys.size > 0;
  }

  /** Returns the row's subject if it has changed. */
  #loadRow(key: Key, value: Uint8Array | undefined): LimitSubject | undefined {
    if (value === undefined) return this.#forget(key);
    const text = Buffer.from(value).toString();
    if (text === JSON.stringify(this.#all.get(key)?.max)) return undefined;
    const name = nameIn(key);
    // Skip subject kinds that were added by a later version.
    return name && this.#set(key, name, JSON.parse(text) as LimitValues);
  }

  #set(key: Key, name: LimitSubjectName, max: LimitValues): LimitSubject {
    const subject = this.#add(key, this.#all.get(key) ?? new LimitSubject(name));
    subject.change(max, this.#deps.clock.monotonic());
    return subject;
  }

  #add(key: Key, subject: LimitSubject): LimitSubject {
    this.#all.set(key, subject);
    this.#byKind.get(subject.kind)?.set(lookupName(subject), subject);
    subject.onRefused = (limit, count) => this.#deps.onRefused(subject.kind, limit, count);
    subject.noteUse = () => this.changed.add(key);
    subject.noteUse();
    return subject;
  }

  #forget(key: Key): LimitSubject | undefined {
    const subject = this.#all.get(key);
    if (subject === undefined) return undefined;
    this.#all.delete(key);
    this.changed.delete(key);
    this.#byKind.get(subject.kind)?.delete(lookupName(subject));
    return subject;
  }
}

export function* preloadLimits(view: ReadView): Steps<PreloadedLimits> {
  const rows: PreloadedLimits[number][] = [];
  yield* forEachInSteps(view.range(prefix, keyAfterPrefix(prefix)), ([key, value]) => {
    const name = nameIn(key);
    if (name === undefined) return 0;
    const max = JSON.parse(Buffer.from(value).toString()) as LimitValues;
    rows.push({ key, subject: new LimitSubject(name), max });
    return 0;
  });
  return rows;
}

function lookupName({ kind, name }: LimitSubjectName): string {
  return kind === "users" ? toBinaryString(name) : name;
}

function rowKey({ kind, name }: LimitSubjectName): Key {
  const bytes = toBinaryString(name);
  if (bytes.length <= NAME_BYTES_MAX) return `${prefix}${kind}:${bytes}`;
  const text = `Name must have at most ${NAME_BYTES_MAX} bytes to have limits: it has`;
  throw new CronosError("INVALID_ARGUMENT", `${text} ${bytes.length}`);
}

function nameIn(key: Key): LimitSubjectName | undefined {
  const colon = key.indexOf(":");
  const kind = limitSubjectKindNames.find((each) => each === key.slice(prefix.length, colon));
  return kind && { kind, name: Buffer.from(key.slice(colon + 1), "latin1").toString() };
}
