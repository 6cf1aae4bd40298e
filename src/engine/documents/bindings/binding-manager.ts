/**
 * Stores and runs the bindings that write a topic's events to a bucket. Bindings are started and
 * stopped when their definitions, their creators' permissions or the paths of namespaces change, and
 * when a new topic matches their pattern.
 *
 * A new binding starts by itself. After any other change, all bindings are rechecked in slices. A
 * binding that is about to start or to write rechecks itself first, so a revoked permission or a
 * deleted definition takes effect at once.
 */
import { CronosError } from "../../../base/errors.ts";
import { globMatches } from "../../../base/glob.ts";
import { invalidFieldError } from "../../../base/invalid-argument.ts";
import type { Key } from "../../../base/key.ts";
import { getOrCreate, pushToMapList } from "../../../base/maps.ts";
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { BsonArray, BsonDocument } from "../../../bson/types.ts";
import {
  bindingKey,
  eachTopicBinding,
  listTopicBindings,
  countTopicBindings,
  deleteTopicBinding,
  encodeTopicBinding,
  findTopicBinding,
  putTopicBinding,
} from "../../../models/documents/bindings.ts";
import type { TopicBucketBinding } from "../../../models/documents/bindings.ts";
import type { EventsModel } from "../../../models/events/events-model.ts";
import {
  topicRefName,
  topicRefNamespaceId,
  topicRef,
} from "../../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../../models/events/messages/topic-ref.ts";
import { backgroundPacerOf } from "../../../ports/background-pacer.ts";
import type { Clock } from "../../../ports/clock.ts";
import { SlicedPass } from "../../../ports/sliced-pass.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { UserStore } from "../../auth/user-store.ts";
import { fromBinaryString } from "../../auth/binary.ts";
import { BindingRunner } from "../../events/binding-runner.ts";
import type { BindingStart } from "../../events/binding-runner.ts";
import { documentBindingGroupName } from "../../events/bound-groups.ts";
import type { SessionCallContext } from "../../sessions/call-context.ts";
import type { Session } from "../../sessions/session.ts";
import type { DocumentService } from "../document-service.ts";
import { TopicToBucketWriter } from "./topic-to-bucket-writer.ts";
import { checkBindingUpdate } from "./check-binding.ts";
import { createEventToBucketWriter } from "./write-event.ts";
import type { WriterPlacement } from "./topic-to-bucket-writer.ts";
import type { Topic } from "../../../models/events/topics/topic.ts";

/** The maximum number of bindings in all namespaces. Replacing or deleting one rechecks them all. */
const BINDINGS_MAX = 10_000;
const NAME_BYTES_MAX = 200;
/** Checking or stopping a binding takes about as long as reading this many bytes of rows. */
const BINDING_COST = 1024;

export interface TopicToBucketBindingSpec {
  readonly name: string;
  /** The source topic. Exactly one of `topic` and the glob `pattern` must be set. */
  readonly topic?: string | undefined;
  readonly pattern?: string | undefined;
  readonly bucket: string;
  /** The namespace of the bucket. Defaults to the caller's namespace. */
  readonly namespace?: string | undefined;
  /** Selects the documents to update. Without a filter and an update, the payload is inserted. */
  readonly filter?: BsonDocument | undefined;
  readonly update?: BsonDocument | BsonArray | undefined;
  readonly isUpsert?: boolean | undefined;
  readonly isMulti?: boolean | undefined;
  /** The user that the binding runs as, as a binary string. If omitted, it runs as the server. */
  readonly user?: string | undefined;
}

export interface TopicToBucketBindingInfo extends TopicToBucketBindingSpec {
  /** Either "running", or "stopped: " followed by the reason. */
  readonly status: string;
}

/** The names of the topic and the bucket that a binding needs permissions for. */
export interface BindingTopicAndBucket {
  readonly topic: { readonly namespace: string; readonly name: string };
  readonly target: { readonly namespace: string; readonly bucket: string };
  /** Whether the binding updates existing documents instead of inserting payloads. */
  readonly isUpdate: boolean;
}

export interface BindingManagerDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly model: EventsModel;
  readonly documents: DocumentService;
  readonly users: Pick<UserStore, "onChange">;
  /** Returns why a binding may not run as this user, or undefined if it may. */
  readonly refusal: (
    user: string | undefined,
    resources: BindingTopicAndBucket,
  ) => string | undefined;
  readonly openSession: () => Session;
  /** Returns undefined if the namespace no longer exists. */
  readonly namespaceName: (id: number) => string | undefined;
  readonly warn: (message: string) => void;
}

/** What bindings need on a server with several shards. */
export interface BindingPlacement extends WriterPlacement {
  /** The definitions by their row keys, unless this is the meta shard, which stores them. */
  readonly copies: ReadonlyMap<Key, TopicBucketBinding> | undefined;
  /** Brings all partitions of a topic to one shard that can run bindings, if necessary. */
  gather(topic: Topic): void;
}

type WantedWriters = Map<string, BindingStart<TopicToBucketWriter>>;

/** The allowed bindings of one namespace. */
interface AllowedBindings {
  readonly patterns: TopicBucketBinding[];
  readonly byTopic: Map<string, TopicBucketBinding[]>;
}

interface WriterSearch {
  readonly wanted: WantedWriters;
  readonly meter: StepMeter;
}

export class TopicToBucketBindingManager {
  placement: BindingPlacement | undefined;
  /** Whether this process has ever written a definition. */
  wasPut = false;
  readonly #deps: BindingManagerDependencies;
  /** The running consumers, one for each pair of binding and topic. */
  readonly #runner: BindingRunner<TopicToBucketWriter>;
  readonly #pass: SlicedPass;
  /** Counts the changes that may stop a binding. */
  #changeCount = 0;
  /** The bindings that the passes since the last reconcile() have allowed, by namespace id. */
  #allowed = new Map<number, AllowedBindings>();
  /** The bindings that were created since the last pass began. */
  #newBindings: TopicBucketBinding[] = [];
  /** An upper bound of the number of bindings, so that only those near the limit are counted. */
  #countAtMost: number | undefined;
  /** The topics that were created since the last pass began. */
  #newTopics: TopicRef[] = [];
  /** Whether a consumer has ended since the last reconcile(), which would start it again. */
  #hasEnded = false;
  /** The stopped bindings that were already logged, with their reasons. */
  #stopped: ReadonlyMap<string, string> = new Map();
  /** The ids of the topics that bindings read, on any shard. */
  #boundTopicIds = new Set<number>();
  /** Those that were bound before the current pass, which has not found all of them yet. */
  #formerTopicIds: ReadonlySet<number> | undefined;
  /** The id of the topic that is about to leave this shard. */
  #movingTopicId: number | undefined;
  #isStarted = false;
  #isReconcileScheduled = false;
  #needsRecheck = false;
  #unwatchPermissions: (() => void) | undefined;

  constructor(deps: BindingManagerDependencies) {
    this.#deps = deps;
    this.#runner = new BindingRunner(backgroundPacerOf(deps.clock));
    this.#pass = new SlicedPass(deps.clock, "checking bindings", () => this.#update());
  }

  /** Starts the bindings. Must not be called on a follower. */
  start(): void {
    const { shard, users, model } = this.#deps;
    this.#isStarted = true;
    this.#unwatchPermissions = users.onChange(() => this.reconcileSoon());
    model.onTopicCreated.add((topic) => this.#topicCreated(topic));
    shard.attach({
      rebuild: () => {
        // Lost writes may have deleted bindings before they were counted.
        this.#countAtMost = undefined;
        this.reconcileSoon();
      },
    });
    this.reconcile();
  }

  /** Stops all bindings. Must be called before the shard is closed. */
  async close(): Promise<void> {
    this.#isStarted = false;
    this.#pass.close();
    this.#unwatchPermissions?.();
    // The links to other shards are closed already. A write that failed for that reason would
    // postpone its event, and later events would overtake it after the restart.
    for (const writer of this.#runner.running.values()) writer.stopWriting();
    await this.#runner.stopAll();
  }

  /** Stops the topic's bindings until resume(), and resolves when their writes have ended. */
  suspend(topicId: number): Promise<void> {
    const { catalog } = this.#deps.model;
    this.#movingTopicId = topicId;
    for (const [key, { topic }] of this.#runner.running) {
      if (catalog.find(topic)?.id === topicId) this.#runner.stop(key);
    }
    this.reconcile();
    return this.#runner.stopped();
  }

  /** Ends a suspension, and starts the bindings of topics that have moved to this shard. */
  resume(): void {
    this.#movingTopicId = undefined;
    this.reconcileSoon();
  }

  reads(topicId: number): boolean {
    return this.#boundTopicIds.has(topicId) || this.#formerTopicIds?.has(topicId) === true;
  }

  /** Lists the bindings in the caller's namespace. */
  list(context: SessionCallContext): readonly TopicToBucketBindingInfo[] {
    const { id } = context.namespace;
    return listTopicBindings(context.view(), id).map((binding) => this.#infoOf(binding));
  }

  /** Returns the binding with this name in the caller's namespace. */
  find(context: SessionCallContext, name: string): TopicToBucketBindingInfo | undefined {
    const binding = findTopicBinding(context.view(), context.namespace.id, name);
    return binding && this.#infoOf(binding);
  }

  /** Adds a binding, or replaces the one with this name. */
  put(context: SessionCallContext, request: TopicToBucketBindingSpec): TopicToBucketBindingInfo {
    const { id: namespaceId } = context.namespace;
    const binding = context.write((tx) => {
      const target = request.namespace ?? context.namespaceName;
      const { id } = context.namespaces.find(tx, target);
      const made = bindingOf(request, namespaceId, id);
      const isNew = findTopicBinding(tx, namespaceId, made.name) === undefined;
      if (isNew) this.#countNewBinding(tx);
      this.wasPut = true;
      putTopicBinding(tx, made);
      tx.onApplied(() => (isNew ? this.#bindingCreated(made) : this.reconcileSoon()));
      return made;
    });
    return this.#infoOf(binding);
  }

  #countNewBinding(view: ReadView): void {
    this.#countAtMost ??= countTopicBindings(this.#deps.shard.tip);
    if (this.#countAtMost++ >= BINDINGS_MAX && countTopicBindings(view) >= BINDINGS_MAX)
      throw new CronosError("TOO_LARGE", `Database must have at most ${BINDINGS_MAX} bindings`);
  }

  /** Returns false if the binding did not exist. */
  delete(context: SessionCallContext, name: string): boolean {
    const { id } = context.namespace;
    return context.write((tx) => {
      tx.onApplied(() => this.reconcileSoon());
      return deleteTopicBinding(tx, id, name);
    });
  }

  /** Returns true if the namespace has a binding with this name. */
  has(namespaceId: number, name: string): boolean {
    if (this.placement?.copies?.has(bindingKey(namespaceId, name)) === true) return true;
    return findTopicBinding(this.#deps.shard.tip, namespaceId, name) !== undefined;
  }

  #infoOf(binding: TopicBucketBinding): TopicToBucketBindingInfo {
    const { topic, isPattern, target, update, user, name } = binding;
    const refusal = this.#refusalOf(binding);
    return {
      name,
      ...(isPattern ? { pattern: topic } : { topic }),
      bucket: target.bucket,
      namespace: this.#deps.namespaceName(target.namespaceId),
      ...update,
      user: user && fromBinaryString(user),
      status: refusal === undefined ? "running" : `stopped: ${refusal}`,
    };
  }

  #resourcesOf({
    namespaceId,
    topic,
    target,
    update,
  }: TopicBucketBinding): BindingTopicAndBucket | undefined {
    const { namespaceName } = this.#deps;
    const own = namespaceName(namespaceId);
    const other = namespaceName(target.namespaceId);
    if (own === undefined || other === undefined) return undefined;
    return {
      topic: { namespace: own, name: topic },
      target: { namespace: other, bucket: target.bucket },
      isUpdate: update !== undefined,
    };
  }

  #refusalOf(binding: TopicBucketBinding): string | undefined {
    const resources = this.#resourcesOf(binding);
    if (resources === undefined) return "its namespace was removed";
    return this.#deps.refusal(binding.user, resources);
  }

  /** Returns true if the binding is still defined in this form, and allowed. */
  #isCurrent(binding: TopicBucketBinding): boolean {
    const { namespaceId, name } = binding;
    const copies = this.placement?.copies;
    const stored =
      copies === undefined
        ? findTopicBinding(this.#deps.shard.tip, namespaceId, name)
        : copies.get(bindingKey(namespaceId, name));
    if (stored === undefined || this.#refusalOf(binding) !== undefined) return false;
    return encodeTopicBinding(stored).equals(encodeTopicBinding(binding));
  }

  readonly reconcileSoon = (): void => {
    this.#changeCount++;
    if (this.#isReconcileScheduled || !this.#isStarted) return;
    this.#isReconcileScheduled = true;
    this.#deps.clock.soon(() => this.reconcile());
  };

  /** Runs exactly the bindings that are defined and allowed. If there are many, that takes slices. */
  reconcile(): void {
    this.#changeCount++;
    this.#isReconcileScheduled = false;
    this.#needsRecheck = true;
    if (this.#isStarted) this.#pass.request();
  }

  *#update(): Steps<void> {
    if (!this.#needsRecheck) {
      yield* this.#startNewBindings();
      return yield* this.#bindNewTopics();
    }
    // The recheck finds these too. Those that are created during it get a pass of their own.
    this.#newTopics = [];
    this.#newBindings = [];
    this.#needsRecheck = false;
    yield* this.#recheckAll();
  }

  *#recheckAll(): Steps<void> {
    const meter = new StepMeter();
    const wanted: WantedWriters = new Map();
    const stopped = new Map<string, string>();
    const copies = this.placement?.copies;
    this.#formerTopicIds = this.#boundTopicIds;
    this.#boundTopicIds = new Set();
    this.#allowed = new Map();
    this.#hasEnded = false;
    for (const binding of copies?.values() ?? eachTopicBinding(() => this.#deps.shard.tip)) {
      const refusal = this.#refusalOf(binding);
      if (refusal === undefined) yield* this.#allow(binding, { wanted, meter });
      else stopped.set(`"${binding.name}" of bucket "${binding.target.bucket}"`, refusal);
      if (meter.add(BINDING_COST)) yield;
    }
    this.#formerTopicIds = undefined;
    if (copies === undefined) yield* this.#logChanges(stopped, meter);
    for (const key of this.#runner.running.keys()) {
      if (wanted.has(key)) continue;
      this.#runner.stop(key);
      if (meter.add(BINDING_COST)) yield;
    }
    this.#runner.update(wanted);
  }

  *#allow(binding: TopicBucketBinding, search: WriterSearch): Steps<void> {
    const { namespaceId, topic, isPattern } = binding;
    const allowed = getOrCreate(this.#allowed, namespaceId, noBindings);
    if (isPattern) {
      allowed.patterns.push(binding);
      const topics = [...this.#deps.model.catalog.topicsIn(namespaceId)];
      yield* this.#wantMatching(binding, topics, search);
    } else {
      pushToMapList(allowed.byTopic, topic, binding);
      this.#want(binding, topicRef(namespaceId, topic), search.wanted);
    }
  }

  #bindingCreated(binding: TopicBucketBinding): void {
    if (this.#hasEnded || !this.#isStarted) return this.reconcileSoon();
    if (this.#newBindings.push(binding) === 1) this.#deps.clock.soon(() => this.#pass.request());
  }

  *#startNewBindings(): Steps<void> {
    const search = { wanted: new Map(), meter: new StepMeter() };
    for (const { namespaceId, name } of this.#newBindings.splice(0)) {
      const binding = findTopicBinding(this.#deps.shard.tip, namespaceId, name);
      // Only a recheck logs why a binding is stopped.
      if (binding === undefined || this.#refusalOf(binding) !== undefined) return this.reconcile();
      yield* this.#allow(binding, search);
      if (search.meter.add(BINDING_COST)) yield;
    }
    this.#runner.add(search.wanted);
  }

  #topicCreated({ ref, namespaceId }: Topic): void {
    if (this.#hasEnded) return this.reconcileSoon();
    if (!this.#allowed.has(namespaceId) && !this.#pass.isRunning) return;
    if (this.#newTopics.push(ref) === 1) this.#deps.clock.soon(() => this.#pass.request());
  }

  *#bindNewTopics(): Steps<void> {
    const created = new Map<number, Map<string, Topic>>();
    for (const ref of this.#newTopics.splice(0)) {
      const topic = this.#deps.model.catalog.find(ref);
      if (topic) getOrCreate(created, topic.namespaceId, () => new Map()).set(topic.name, topic);
    }
    const search = { wanted: new Map(), meter: new StepMeter() };
    for (const [namespaceId, topics] of created) {
      const { patterns, byTopic } = this.#allowed.get(namespaceId) ?? noBindings();
      for (const binding of patterns) yield* this.#wantMatching(binding, topics.values(), search);
      for (const { name, ref } of topics.values()) {
        for (const binding of byTopic.get(name) ?? []) {
          // A consumer that has created its topic must stop if the topic is not on this shard.
          if (!this.#claim(ref)) return this.reconcile();
          this.#want(binding, ref, search.wanted);
          if (search.meter.add(BINDING_COST)) yield;
        }
      }
    }
    this.#runner.add(search.wanted);
  }

  *#wantMatching(
    binding: TopicBucketBinding,
    topics: Iterable<Topic>,
    { wanted, meter }: WriterSearch,
  ): Steps<void> {
    for (const { name, ref } of topics) {
      const isMatch = globMatches(binding.topic, name);
      if (isMatch) this.#want(binding, ref, wanted);
      if (meter.add(isMatch ? BINDING_COST : 0)) yield;
    }
  }

  #want(binding: TopicBucketBinding, topic: TopicRef, wanted: WantedWriters): void {
    if (!this.#claim(topic)) return;
    const text = encodeTopicBinding(binding).toString("latin1");
    const key = JSON.stringify([
      topicRefNamespaceId(topic),
      topicRefName(topic),
      binding.name,
      text,
    ]);
    wanted.set(key, () => {
      // While the start was waiting, the binding may have changed, or the topic may have been
      // deleted or moved.
      const isGone = binding.isPattern && this.#deps.model.catalog.find(topic) === undefined;
      if (isGone || !this.#isCurrent(binding) || !this.#claim(topic)) return undefined;
      return this.#open(binding, topic, key);
    });
  }

  /** Notes that the topic is bound, and returns whether its bindings run on this shard. */
  #claim(ref: TopicRef): boolean {
    const topic = this.#deps.model.catalog.find(ref);
    // Subscribing creates a missing topic, which only the meta shard may do.
    if (topic === undefined) return this.placement?.copies === undefined;
    this.#boundTopicIds.add(topic.id);
    if (!topic.isWhole) this.placement?.gather(topic);
    return topic.isWhole && topic.id !== this.#movingTopicId;
  }

  #open(binding: TopicBucketBinding, topic: TopicRef, key: string): TopicToBucketWriter {
    const { documents, openSession, namespaceName, warn } = this.#deps;
    let checkedAt = this.#changeCount;
    return new TopicToBucketWriter({
      ...this.#deps,
      topic,
      group: documentBindingGroupName(binding.name),
      session: openSession(),
      placement: () => this.placement,
      targetNamespace: () => namespaceName(binding.target.namespaceId),
      write: createEventToBucketWriter({ documents, namespaceName }, binding),
      warn: (message) => warn(`Binding "${binding.name}": ${message}`),
      recheck: () => {
        if (checkedAt === this.#changeCount) return;
        checkedAt = this.#changeCount;
        if (!this.#isCurrent(binding)) this.#runner.stop(key);
      },
      onEnded: () => {
        this.#runner.running.delete(key);
        this.#hasEnded = true;
      },
    });
  }

  /** Logs a warning for each binding that has stopped or resumed. */
  *#logChanges(stopped: ReadonlyMap<string, string>, meter: StepMeter): Steps<void> {
    const { warn } = this.#deps;
    for (const [title, refusal] of stopped) {
      if (!this.#stopped.has(title)) warn(`Stopped binding ${title}: ${refusal}`);
      if (meter.add(BINDING_COST)) yield;
    }
    for (const title of this.#stopped.keys()) {
      if (!stopped.has(title)) warn(`Resumed binding ${title}, or it was deleted`);
      if (meter.add(BINDING_COST)) yield;
    }
    this.#stopped = stopped;
  }
}

function noBindings(): AllowedBindings {
  return { patterns: [], byTopic: new Map() };
}

/** Converts a request to a binding. Throws INVALID_ARGUMENT if the request is invalid. */
function bindingOf(
  request: TopicToBucketBindingSpec,
  namespaceId: number,
  targetId: number,
): TopicBucketBinding {
  const { name, topic, pattern, bucket, filter, update, user } = request;
  const bytes = Buffer.byteLength(name);
  if (bytes === 0 || bytes > NAME_BYTES_MAX) {
    throw invalidFieldError("name", name, `a name of 1 to ${NAME_BYTES_MAX} bytes`);
  }
  const source = topic ?? pattern;
  if (source === undefined || source === "" || (topic !== undefined && pattern !== undefined)) {
    throw invalidFieldError("topic", topic, "either a topic or a pattern");
  }
  if (update === undefined && filter !== undefined) {
    throw invalidFieldError("update", undefined, "an update for the filter");
  }
  const { isUpsert = false, isMulti = false } = request;
  const bound = update && { filter: filter ?? new Map(), update, isUpsert, isMulti };
  if (bound !== undefined) checkBindingUpdate(bound);
  return {
    namespaceId,
    name,
    topic: source,
    isPattern: pattern !== undefined,
    target: { namespaceId: targetId, bucket },
    update: bound,
    user,
  };
}
