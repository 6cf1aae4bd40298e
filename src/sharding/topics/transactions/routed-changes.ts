/**
 * Collects the event changes of one transaction, in its coordinator's process. They are routed only
 * at commit, and topic moves wait for commits, so a move causes no conflict.
 *
 * A transaction that holds key locks must not wait for a move or for locked events, because these
 * may in turn be waiting for its keys. It restarts instead, and waits before it takes its locks
 * (discovered-locks.ts).
 */
import { must } from "../../../base/assert.ts";
import { isCronosError } from "../../../base/errors.ts";
import { pushToMapList } from "../../../base/maps.ts";
import { unknownOutcomeError } from "../../../base/outcome.ts";
import { finishSteps } from "../../../base/steps.ts";
import { SHARD_RESTART_WAIT_MS_MAX } from "../../../cluster/shard-link-manager.ts";
import type { ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { allSettledOrThrow } from "../../../engine/common/all-settled-or-throw.ts";
import { GROUP_EVENTS_MIN } from "../../../engine/events/publish-group.ts";
import type { AnyEventInput } from "../../../engine/events/publish-api.ts";
import type { BatchInput } from "../../../engine/events/results-api.ts";
import { decodeUnverifiedTopicPartition } from "../../../models/events/groups/delivery-id.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../../models/events/messages/topic-ref.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import { awaitWithTimeout } from "../../../ports/sleep.ts";
import { activeTraceFields } from "../../../ports/trace-context.ts";
import { invalidWriteSizeError } from "../../../shard/removal-allowance.ts";
import { isRunCheck } from "../../../engine/library/deferred-event-operation.ts";
import type { RuntimeDiscoveredLocks } from "../../keys/discovered-locks.ts";
import type { TopicLockRequest } from "../../keys/several-keys.ts";
import {
  convertUnknownOutcomeToAbort,
  convertAbortToNotRunError,
  abortReasonTopicsChanged,
  transactionAbortedError,
  abortReasonAlreadyEnded,
} from "../../links/local-shard.ts";
import type { LoadCollector } from "../../placement/load-collector.ts";
import type { CommitResult } from "../../transactions/branch-messages.ts";
import type { CrossShardCoordinator } from "../../transactions/coordinator.ts";
import type { ChangesDeferredToCommit } from "../../transactions/cross-shard-transaction.ts";
import type { EventTransactionParticipant } from "./event-transaction-participant.ts";
import { groupChanges } from "./group-changes.ts";
import { isRemoteTopic } from "../routing/topic-location-directory.ts";
import type { TopicLocationDirectory } from "../routing/topic-location-directory.ts";
import type { BatchHomes } from "../batches/batch-homes.ts";
import { TransactionBatches } from "./transaction-batches.ts";
import { batchOfChange, splitChangeByShard, topicNameOfChange } from "./topic-change.ts";
import type { PendingTopicChange, ShardTopicChange, TopicChange } from "./topic-change.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";
import { isUnassignedTopic, shardsOfTopic } from "../routing/topic-location.ts";
import type { TopicLocation } from "../routing/topic-location.ts";
import type { TopicPlacerCalls } from "../moves/movable-topics.ts";
import type { TopicCallGate } from "../routing/topic-call-gate.ts";
import type { ReservedBatch } from "../../../models/events/results/batches.ts";

/** The maximum size of the changes, which equals the write limit of any interactive transaction. */
const BYTES_MAX = 64 * 1024 * 1024;
const SLICED_CHANGES_MIN = 500;

export interface TopicChangeRouterDependencies extends TopicRoutingDependencies {
  readonly routes: TopicCallGate;
  readonly places: TopicLocationDirectory;
  readonly preparedEvents: EventTransactionParticipant;
  readonly batchHomes: BatchHomes;
  readonly loads: LoadCollector;
  readonly placement: ShardRpcClient<TopicPlacerCalls>;
}

type Shares = Map<number, (readonly [PendingTopicChange, ShardTopicChange])[]>;

export class TransactionTopicChangeRouter implements ChangesDeferredToCommit {
  readonly #deps: TopicChangeRouterDependencies;
  readonly #coordinator: CrossShardCoordinator;
  readonly #isLocked: boolean;
  readonly #needsMetaShard: boolean;
  readonly #names: TopicLockRequest["names"];
  #added: PendingTopicChange[] = [];
  readonly #checks: PendingTopicChange[] = [];
  /**
   * Changes that are not sent to any shard, but whose topics the commit also waits for, for example
   * while they move.
   */
  readonly #mentioned: TopicChange[] = [];
  readonly #batches: TransactionBatches;
  readonly #awaited: { shard: number; link: unknown; name: string; heard: Promise<true> }[] = [];
  #bytes = 0;

  constructor(
    deps: TopicChangeRouterDependencies,
    coordinator: CrossShardCoordinator,
    found?: RuntimeDiscoveredLocks,
  ) {
    this.#deps = deps;
    this.#coordinator = coordinator;
    this.#batches = new TransactionBatches(deps);
    this.#isLocked = coordinator.isLocked;
    this.#needsMetaShard = !deps.links.supports("topicRouting");
    this.#names = found?.topics?.names ?? new Map();
    if (found !== undefined) found.topics = { names: this.#names, ready: () => this.#ready() };
    coordinator.defer(this);
  }

  add(given: TopicChange, bytes = 0): PendingTopicChange {
    if ((this.#bytes += bytes) > BYTES_MAX)
      this.#fail(invalidWriteSizeError(this.#bytes, BYTES_MAX));
    const trace = given.kind === "publish" && activeTraceFields();
    const change = trace ? { ...given, options: { ...given.options, trace } } : given;
    const added = { change, results: new Map() };
    (isRunCheck(change) ? this.#checks : this.#added).push(added);
    return added;
  }

  /** Makes the commit create a batch, unless it already exists. */
  addBatch(namespaceId: number, batch: BatchInput | ReservedBatch): void {
    this.#batches.add(namespaceId, batch, this.#added.length);
  }

  mention(change: TopicChange): void {
    this.#mentioned.push(change);
  }

  /** Whether an event with this id would be a duplicate now. */
  async isKnown(namespaceId: number, event: AnyEventInput): Promise<boolean> {
    const { topic, id } = event;
    const {
      places,
      routes,
      preparedEvents: { service },
    } = this.#deps;
    const find = () => places.find(namespaceId, topic);
    const ref = topicRef(namespaceId, topic);
    const ask = (target: TopicLocation | undefined) => {
      return Promise.all(
        shardsOfTopic(target).map((shard) => service.call(shard, "isKnown", ref, id)),
      );
    };
    const known = this.#needsMetaShard ? find() : undefined;
    if (known !== undefined && isRemoteTopic(known)) {
      this.mention({ kind: "publish", namespaceId, event, options: {} });
      if (this.#isLocked) this.#fail();
      await this.#ready().catch((error: unknown) => this.#fail(error));
    }
    const replies = this.#isLocked ? ask(find()) : routes.at(find, ask);
    return (await replies.catch((error: unknown) => this.#fail(error))).includes(true);
  }

  /**
   * Computes the results of the newest change before the commit. The commit fails if the actual
   * results differ.
   */
  async predictResults(added: PendingTopicChange): Promise<void> {
    const name = topicNameOfChange(added.change);
    const related = this.#added.filter(
      ({ change }) => (topicNameOfChange(change) ?? name) === name,
    );
    const replies = Array.from(this.#shares(related) ?? this.#fail(), async ([shard, own]) => {
      if (own.at(-1)?.[0] !== added) return;
      await this.#coordinator.join(shard);
      added.results.set(shard, must((await this.#call(shard, "foresee", own)).result));
    });
    await allSettledOrThrow(replies).catch((error: unknown) => this.#fail(error));
    added.isForeseen = true;
  }

  async committing(commit: () => Promise<CommitResult>): Promise<CommitResult> {
    const { preparedEvents, placement } = this.#deps;
    try {
      if (!this.#batches.isEmpty) this.#added = await this.#batches.insertInto(this.#added);
      if (this.#mayGroup) await this.#group();
      if (this.#checks.length > 0) this.#added = [...this.#checks, ...this.#added];
      const created = this.#newTopics();
      const committed = await this.#route(commit);
      if (this.#awaited.length > 0) await this.#results();
      if (created.length > 0) await placement.call(META_SHARD, "settled", created).catch(() => {});
      return committed;
    } catch (error) {
      if (this.#coordinator.deferred === this) this.#coordinator.rollback();
      if (isCronosError(error, "ALREADY_EXISTS") && (await this.#batches.wereChangedMeanwhile()))
        throw transactionAbortedError(abortReasonTopicsChanged);
      throw this.#isLocked ? convertAbortToNotRunError(error) : error;
    } finally {
      for (const { name } of this.#awaited) preparedEvents.listeners.delete(name);
    }
  }

  /** An earlier release does not know groups, and a group could change a predicted offset. */
  get #mayGroup(): boolean {
    if (this.#added.length < GROUP_EVENTS_MIN) return false;
    const hasPrediction = this.#added.some(({ isForeseen }) => isForeseen);
    return !hasPrediction && this.#deps.links.supports("groupedEvents");
  }

  /** A transaction that holds key locks, or has few changes, does not pause. */
  async #group(): Promise<void> {
    const { clock } = this.#deps;
    const steps = groupChanges(this.#added, clock.now());
    const mayPause = !this.#isLocked && this.#added.length >= SLICED_CHANGES_MIN;
    this.#added = mayPause ? await runInSlices(steps, clock) : finishSteps(steps);
    this.#checkOpen();
  }

  async #route(commit: () => Promise<CommitResult>): Promise<CommitResult> {
    const { routes } = this.#deps;
    const target = { topics: this.#topics, isCommit: true };
    const work = async (): Promise<CommitResult | undefined> => {
      const shares = this.#shares(this.#added);
      if (shares === undefined) return undefined;
      await this.#send(shares).catch((error: unknown) =>
        Promise.reject(convertUnknownOutcomeToAbort(error)),
      );
      this.#checkOpen();
      return commit();
    };
    if (this.#isLocked && routes.mustWait(target)) this.#fail();
    const committed = await routes.run(target, work);
    if (committed !== undefined || this.#isLocked) return committed ?? this.#fail();
    await this.#ready();
    return (await routes.run(target, work)) ?? this.#fail();
  }

  async #send(shares: Shares): Promise<void> {
    const { links, preparedEvents } = this.#deps;
    const sent = Array.from(shares, async ([shard, own]) => {
      if (this.#isLocked) await this.#coordinator.join(shard);
      const answer = this.#call(shard, "atCommit", own);
      // Unless the transaction holds key locks, do not wait for the shard's reply, so that the
      // prepare request can follow immediately.
      if (!this.#isLocked) return void answer.catch(() => {});
      const name = `${shard} ${(await answer).id}`;
      if (!own.some(([{ wantsResult }]) => wantsResult)) return undefined;
      const received = new Promise<true>((resolve) => {
        preparedEvents.listeners.set(name, (results) => {
          for (const [at, [added]] of own.entries()) added.results.set(shard, must(results[at]));
          resolve(true);
        });
      });
      return void this.#awaited.push({
        shard,
        link: links.linkToken(shard),
        name,
        heard: received,
      });
    });
    await allSettledOrThrow(sent);
  }

  #call(shard: number, name: "atCommit" | "foresee", own: NonNullable<ReturnType<Shares["get"]>>) {
    this.#checkOpen();
    this.#coordinator.use(shard, true);
    const request = {
      client: this.#coordinator.client,
      changes: own.map(([, change]) => change),
      isLocked: this.#isLocked,
      wantsResults: own.some(([{ wantsResult }]) => wantsResult),
    };
    return this.#deps.preparedEvents.service.call(shard, name, request).then(
      (answer) => {
        if (answer.busy === undefined) return answer;
        this.#names.set(shard, answer.busy);
        throw transactionAbortedError(abortReasonTopicsChanged);
      },
      (error: unknown) => this.#fail(error),
    );
  }

  /**
   * Waits for the shards to send the results of the committed changes. A shard assigns event
   * offsets only when it applies the commit, so the results are lost if its process stops. This
   * then throws an unknown-outcome error.
   */
  async #results(): Promise<void> {
    const { clock, links } = this.#deps;
    for (const { shard, link, heard } of this.#awaited) {
      if (
        await awaitWithTimeout(
          clock,
          links.linkToken(shard) === link ? SHARD_RESTART_WAIT_MS_MAX : 0,
          heard,
        )
      )
        continue;
      const text = `Transaction was committed, but shard ${shard} did not send its results`;
      throw unknownOutcomeError(text);
    }
  }

  /**
   * Groups the changes by shard. Returns undefined if a topic must first be consolidated on one
   * shard.
   */
  #shares(some: readonly PendingTopicChange[]): Shares | undefined {
    const shares: Shares = new Map();
    for (const added of some) {
      const parts = this.#partsOf(added.change);
      const { isForeseen = false, results } = added;
      if (parts === undefined || (isForeseen && parts.length !== results.size)) return undefined;
      for (const [shard, change] of parts) {
        const own = isForeseen ? { ...change, foreseen: results.get(shard) ?? {} } : change;
        pushToMapList(shares, shard, [added, own]);
      }
    }
    return shares;
  }

  #partsOf(change: TopicChange) {
    const ofBatch = this.#batches.partsOf(change);
    if (ofBatch !== undefined) return ofBatch;
    const topic = this.#topicOf(change);
    if (topic !== undefined) this.#deps.loads.of("topic", topic.id).isTransacted = true;
    // During a rolling upgrade, require the topic to move to the meta shard first. The older
    // software version cannot apply prepared event changes.
    if (this.#needsMetaShard && topic !== undefined && isRemoteTopic(topic)) return undefined;
    if (change.avoidsMeta === true && shardsOfTopic(topic).includes(META_SHARD)) return undefined;
    return splitChangeByShard(change, topic, this.#deps.clock.now());
  }

  async #ready(): Promise<void> {
    const { routes, placement, links } = this.#deps;
    const divided = this.#all.filter((change) => this.#partsOf(change) === undefined);
    const ids = new Set(divided.flatMap((change) => this.#topicOf(change)?.id ?? []));
    const created = this.#newTopics();
    try {
      if (ids.size > 0 || created.length > 0) await links.whenUp(META_SHARD);
      for (const id of ids) await placement.call(META_SHARD, "gather", id);
      if (created.length > 0) await placement.call(META_SHARD, "settled", created);
      await this.#batches.whenAvailable(this.#all);
    } catch (error) {
      throw convertUnknownOutcomeToAbort(error);
    }
    await routes.run({ topics: this.#topics, isCommit: true }, async () => {});
  }

  #newTopics(): TopicRef[] {
    const refs = new Map<string, TopicRef>();
    for (const change of this.#all) {
      const name = topicNameOfChange(change);
      const { namespaceId } = change;
      if (name === undefined || !isUnassignedTopic(this.#topicOf(change))) continue;
      refs.set(`${namespaceId} ${name}`, topicRef(namespaceId, name));
    }
    return [...refs.values()];
  }

  get #all(): TopicChange[] {
    return [...this.#added.map(({ change }) => change), ...this.#mentioned];
  }

  readonly #topics = () => {
    const onTopics = this.#all.filter((change) => batchOfChange(change) === undefined);
    return [...new Set(onTopics.map((change) => this.#topicOf(change)))];
  };

  #topicOf(change: TopicChange): TopicLocation | undefined {
    const { places } = this.#deps;
    if (change.kind !== "settle") return places.find(change.namespaceId, topicNameOfChange(change));
    return places.byId(decodeUnverifiedTopicPartition(change.deliveryId)?.topicId ?? 0);
  }

  #checkOpen(): void {
    if (this.#coordinator.deferred !== this) throw transactionAbortedError(abortReasonAlreadyEnded);
  }

  #fail(error: unknown = transactionAbortedError(abortReasonTopicsChanged)): never {
    this.#checkOpen();
    return this.#coordinator.fail(convertUnknownOutcomeToAbort(error));
  }
}
