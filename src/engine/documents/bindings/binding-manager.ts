/**
 * Stores and runs the bindings that write a topic's events to a bucket. Bindings are started and
 * stopped when their definitions, their creators' permissions or the paths of namespaces change, and
 * when a new topic matches their pattern.
 */
import { CronosError } from "../../../base/errors.ts";
import { globMatches } from "../../../base/glob.ts";
import { invalidFieldError } from "../../../base/invalid-argument.ts";
import { pushToMapList } from "../../../base/maps.ts";
import type { BsonArray, BsonDocument } from "../../../bson/types.ts";
import {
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
import type { Shard } from "../../../shard/shard.ts";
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

/** The maximum number of bindings in all namespaces. Every change of one rechecks them all. */
const BINDINGS_MAX = 10_000;
const NAME_BYTES_MAX = 200;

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
  /** The definitions, unless this is the meta shard, which stores them. */
  readonly copies: Iterable<TopicBucketBinding> | undefined;
  /** Brings all partitions of a topic to one shard that can run bindings, if necessary. */
  gather(topic: Topic): void;
}

type WantedWriters = Map<string, BindingStart<TopicToBucketWriter>>;

export class TopicToBucketBindingManager {
  placement: BindingPlacement | undefined;
  /** Whether this process has ever written a definition. */
  wasPut = false;
  readonly #deps: BindingManagerDependencies;
  /** The running consumers, one for each pair of binding and topic. */
  readonly #runner: BindingRunner<TopicToBucketWriter>;
  /** The bindings that the last reconcile() has allowed, by the id of their namespace. */
  #allowed = new Map<number, TopicBucketBinding[]>();
  /** The topics that were created in this turn of the event loop. */
  #newTopics: TopicRef[] = [];
  /** Whether a consumer has ended since the last reconcile(), which would start it again. */
  #hasEnded = false;
  /** The stopped bindings that were already logged, with their reasons. */
  #stopped: ReadonlyMap<string, string> = new Map();
  /** The ids of the topics that bindings read, on any shard. */
  readonly #boundTopicIds = new Set<number>();
  /** The id of the topic that is about to leave this shard. */
  #movingTopicId: number | undefined;
  #isStarted = false;
  #isReconcileScheduled = false;
  #unwatchPermissions: (() => void) | undefined;

  constructor(deps: BindingManagerDependencies) {
    this.#deps = deps;
    this.#runner = new BindingRunner(backgroundPacerOf(deps.clock));
  }

  /** Starts the bindings. Must not be called on a follower. */
  start(): void {
    const { shard, users, model } = this.#deps;
    this.#isStarted = true;
    this.#unwatchPermissions = users.onChange(() => this.reconcileSoon());
    model.onTopicCreated.add((topic) => this.#topicCreated(topic));
    shard.attach({ rebuild: () => this.reconcileSoon() });
    this.reconcile();
  }

  /** Stops all bindings. Must be called before the shard is closed. */
  async close(): Promise<void> {
    this.#isStarted = false;
    this.#unwatchPermissions?.();
    await this.#runner.stopAll();
  }

  /** Stops the topic's bindings until resume(), and resolves when their writes have ended. */
  suspend(topicId: number): Promise<void> {
    this.#movingTopicId = topicId;
    this.reconcile();
    return this.#runner.stopped();
  }

  /** Ends a suspension, and starts the bindings of topics that have moved to this shard. */
  resume(): void {
    this.#movingTopicId = undefined;
    this.reconcileSoon();
  }

  reads(topicId: number): boolean {
    return this.#boundTopicIds.has(topicId);
  }

  /** Lists the bindings in the caller's namespace. */
  list(context: SessionCallContext): readonly TopicToBucketBindingInfo[] {
    const { id } = context.namespace;
    return listTopicBindings(context.view(), id).map((binding) => this.#infoOf(binding));
  }

  /** Adds a binding, or replaces the one with this name. */
  put(context: SessionCallContext, request: TopicToBucketBindingSpec): TopicToBucketBindingInfo {
    const { id: namespaceId } = context.namespace;
    const binding = context.write((tx) => {
      const target = request.namespace ?? context.namespaceName;
      const { id } = context.namespaces.find(tx, target);
      const made = bindingOf(request, namespaceId, id);
      const isNew = findTopicBinding(tx, namespaceId, made.name) === undefined;
      if (isNew && countTopicBindings(tx) >= BINDINGS_MAX) {
        throw new CronosError("TOO_LARGE", `Database must have at most ${BINDINGS_MAX} bindings`);
      }
      this.wasPut = true;
      putTopicBinding(tx, made);
      tx.onApplied(() => this.reconcileSoon());
      return made;
    });
    return this.#infoOf(binding);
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
    for (const copy of this.placement?.copies ?? [])
      if (copy.namespaceId === namespaceId && copy.name === name) return true;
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

  readonly reconcileSoon = (): void => {
    if (this.#isReconcileScheduled || !this.#isStarted) return;
    this.#isReconcileScheduled = true;
    this.#deps.clock.soon(() => this.reconcile());
  };

  /** Runs exactly the bindings that are defined and allowed. */
  reconcile(): void {
    this.#isReconcileScheduled = false;
    if (!this.#isStarted) return;
    const wanted: WantedWriters = new Map();
    const stopped = new Map<string, string>();
    const copies = this.placement?.copies;
    this.#boundTopicIds.clear();
    this.#allowed = new Map();
    this.#hasEnded = false;
    for (const binding of copies ?? listTopicBindings(this.#deps.shard.tip)) {
      const refusal = this.#refusalOf(binding);
      if (refusal === undefined) {
        pushToMapList(this.#allowed, binding.namespaceId, binding);
        this.#want(binding, this.#topicsOf(binding), wanted);
      } else stopped.set(`"${binding.name}" of bucket "${binding.target.bucket}"`, refusal);
    }
    if (copies === undefined) this.#logChanges(stopped);
    this.#runner.update(wanted);
  }

  #topicCreated({ ref, namespaceId }: Topic): void {
    if (this.#hasEnded) return this.reconcileSoon();
    if (!this.#allowed.has(namespaceId)) return;
    if (this.#newTopics.push(ref) === 1) this.#deps.clock.soon(() => this.#bindNewTopics());
  }

  #bindNewTopics(): void {
    const topics = this.#newTopics.splice(0).filter((ref) => this.#deps.model.catalog.find(ref));
    if (!this.#isStarted || this.#isReconcileScheduled) return;
    const wanted: WantedWriters = new Map();
    for (const ref of topics) {
      const name = topicRefName(ref);
      for (const binding of this.#allowed.get(topicRefNamespaceId(ref)) ?? []) {
        if (binding.isPattern ? !globMatches(binding.topic, name) : binding.topic !== name)
          continue;
        // A consumer that has created its topic must stop if the topic is not on this shard.
        if (!this.#claim(ref) && !binding.isPattern) return this.reconcile();
        this.#want(binding, [ref], wanted);
      }
    }
    this.#runner.add(wanted);
  }

  #want(binding: TopicBucketBinding, topics: readonly TopicRef[], wanted: WantedWriters): void {
    const text = encodeTopicBinding(binding).toString("latin1");
    for (const topic of topics) {
      if (!this.#claim(topic)) continue;
      const key = JSON.stringify([
        topicRefNamespaceId(topic),
        topicRefName(topic),
        binding.name,
        text,
      ]);
      wanted.set(key, () => {
        // While the start was waiting, the topic may have been deleted or moved.
        const isGone = binding.isPattern && this.#deps.model.catalog.find(topic) === undefined;
        return isGone || !this.#claim(topic) ? undefined : this.#open(binding, topic, key);
      });
    }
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

  #topicsOf({ namespaceId, topic, isPattern }: TopicBucketBinding): readonly TopicRef[] {
    if (!isPattern) return [topicRef(namespaceId, topic)];
    const topics = [...this.#deps.model.catalog.topicsIn(namespaceId)];
    return topics.filter(({ name }) => globMatches(topic, name)).map(({ ref }) => ref);
  }

  #open(binding: TopicBucketBinding, topic: TopicRef, key: string): TopicToBucketWriter {
    const { documents, openSession, namespaceName, warn } = this.#deps;
    return new TopicToBucketWriter({
      ...this.#deps,
      topic,
      group: documentBindingGroupName(binding.name),
      session: openSession(),
      placement: () => this.placement,
      targetNamespace: () => namespaceName(binding.target.namespaceId),
      write: createEventToBucketWriter({ documents, namespaceName }, binding),
      warn: (message) => warn(`Binding "${binding.name}": ${message}`),
      onEnded: () => {
        this.#runner.running.delete(key);
        this.#hasEnded = true;
      },
    });
  }

  /** Logs a warning for each binding that has stopped or resumed. */
  #logChanges(stopped: ReadonlyMap<string, string>): void {
    const { warn } = this.#deps;
    for (const [title, refusal] of stopped) {
      if (!this.#stopped.has(title)) warn(`Stopped binding ${title}: ${refusal}`);
    }
    for (const title of this.#stopped.keys()) {
      if (!stopped.has(title)) warn(`Resumed binding ${title}, or it was deleted`);
    }
    this.#stopped = stopped;
  }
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
