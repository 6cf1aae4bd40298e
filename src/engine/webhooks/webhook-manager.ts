/**
 * Stores a database's webhooks and runs a worker for each. A webhook runs only while the operator
 * allows its host and its creator has the necessary permissions. While it is stopped, its events
 * wait in their group.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { redactUrlSecrets } from "../../base/redact-url.ts";
import { checkWellFormedUnicode } from "../../base/well-formed.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { Group } from "../../models/events/groups/group.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import {
  encodeJsonRowValue,
  prefixUpperBound,
  decodeJsonRowValue,
  decodeWebhookRowKey,
  webhookRowKey,
  webhookPrefix,
} from "../../models/events/topics/rows.ts";
import { CleanupQueue } from "../../ports/cleanup-queue.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Random } from "../../ports/random.ts";
import type { Shard } from "../../shard/shard.ts";
import { bindingRunAsUser, backgroundWorkDenialReason } from "../operations/binding-permissions.ts";
import { requireAccess } from "../auth/request-auth.ts";
import { consumerAccessRequests } from "../operations/guarded-events.ts";
import type { Account, UserStore } from "../auth/user-store.ts";
import type { WarningThrottle } from "../common/warning-throttle.ts";
import type { EventsApi, EventWorker } from "../events/events-api.ts";
import { MonitorAccessFilter } from "../monitor/access-filter.ts";
import { normalizeCustomHeaders } from "./custom-headers.ts";
import { postEventToWebhook } from "./post-event.ts";
import type { WebhookDeliveryContext } from "./post-event.ts";
import { checkWebhookSecretFormat, generateWebhookSecret } from "./signature.ts";
import { parseWebhookUrl } from "./webhook.ts";
import type { WebhookSender, WebhookInfo, WebhookDefinitionInput, WebhookRow } from "./webhook.ts";

const WEBHOOKS_MAX = 1000;
const defaults = { concurrency: 8, timeoutMs: 15_000 } as const;
const OLD_SECRET_MS = 86_400_000;
/**
 * The grace period for in-flight posts when a webhook stops. After it, they are redelivered as the
 * same attempt.
 */
const CLOSE_MS = 5000;
/** Most of a start follows in promises, so a slice is limited by count. */
export const STARTS_PER_SLICE = 32;

export interface WebhookManagerDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly random: Random;
  readonly model: EventsModel;
  readonly users: UserStore;
  readonly warnings: WarningThrottle;
  readonly warn: (message: string) => void;
  readonly eventsOf: (namespace: string) => EventsApi;
  readonly namespaceName: (id: number) => string | undefined;
  /** Returns a namespace's id, or throws NOT_FOUND. */
  readonly namespaceId: (name: string) => number;
}

export interface WebhookApiCaller {
  readonly namespace: string;
  /** The user's account, or undefined for unrestricted access. */
  readonly account: Account | undefined;
}

export interface TopicAndGroup {
  readonly topic: string;
  readonly group: string;
}

/** Identifies a webhook by its namespace, topic and group. */
export interface WebhookRef extends TopicAndGroup {
  readonly namespaceId: number;
}

type CheckedRequest = WebhookDefinitionInput & Pick<WebhookRow, "user">;

/** Stores webhooks on their topics' shards. The caller checks permissions. */
export interface WebhookStore {
  list(namespaceId: number): Promise<readonly (WebhookInfo & { readonly origin: string })[]>;
  put(webhookRef: WebhookRef, request: CheckedRequest): Promise<WebhookInfo>;
  delete(webhookRef: WebhookRef): Promise<boolean>;
}

interface Stored {
  readonly group: Group;
  readonly namespace: string;
  readonly row: WebhookRow;
}

export class WebhookManager {
  /** The store for the local shard's webhooks. */
  readonly localStore: WebhookStore = {
    list: async (namespaceId) => {
      const stored = this.#stored().filter(({ group }) => group.topic.namespaceId === namespaceId);
      return stored.map((each) => {
        return { ...this.#infoOf(each), origin: new URL(each.row.url).origin };
      });
    },
    put: (webhookRef, request) => this.#put(webhookRef, request),
    delete: (webhookRef) => this.#delete(webhookRef),
  };
  /**
   * The store in use. With several shards, it is replaced by one that routes to each topic's shard.
   */
  store = this.localStore;
  readonly #deps: WebhookManagerDependencies;
  /**
   * The running workers, keyed by group id and definition, so that a change restarts the worker.
   */
  readonly #running = new Map<string, EventWorker>();
  /** The webhooks that the last #reconcile() has allowed, and the keys of those in `#starts`. */
  #wanted = new Map<string, Stored>();
  readonly #queued = new Set<string>();
  readonly #starts: CleanupQueue;
  readonly #ending = new Set<Promise<void>>();
  /** The warnings already logged for stopped webhooks, so that each is logged only once. */
  #loggedStopped = new Set<string>();
  /** The HTTP client. While it is undefined, no webhook runs. */
  #outbound: WebhookSender | undefined;
  #isReconcileScheduled = false;
  /** Whether a webhook was stored since the last #reconcile(). */
  #hasNewRows = false;
  /** The id of the topic that is about to move to another shard. */
  #movingTopicId: number | undefined;

  constructor(deps: WebhookManagerDependencies) {
    this.#deps = deps;
    this.#starts = new CleanupQueue(deps.clock, {
      operation: "starting webhooks",
      costMax: STARTS_PER_SLICE,
    });
    deps.users.onChanges(() => this.#reconcileSoon());
    deps.model.consumers.onGroupEnded = () => this.#reconcileSoon();
    deps.shard.attach({ rebuild: () => this.#reconcileSoon() });
  }

  /**
   * Starts or restarts all workers. The leader calls this at startup and when the allowed hosts
   * change.
   */
  start(outbound: WebhookSender): void {
    this.#outbound = outbound;
    for (const key of this.#running.keys()) this.#end(key);
    this.#reconcile();
  }

  /** Restarts the webhooks of moved namespaces under their new paths, and stops those of removed ones. */
  followNamespaces(): void {
    this.#reconcileSoon();
  }

  async close(): Promise<void> {
    this.#outbound = undefined;
    this.#starts.close();
    for (const key of this.#running.keys()) this.#end(key);
    await Promise.all(this.#ending);
  }

  /**
   * Stops the topic's webhooks until resume(), and resolves when their in-flight posts have ended.
   */
  async suspend(topicId: number): Promise<void> {
    this.#movingTopicId = topicId;
    this.#reconcile();
    await Promise.all(this.#ending);
  }

  /** Ends a suspension, and starts the webhooks of topics that have moved to this shard. */
  resume(): void {
    this.#movingTopicId = undefined;
    this.#reconcileSoon();
  }

  async list(caller: WebhookApiCaller): Promise<WebhookInfo[]> {
    const viewer = this.#viewerOf(caller);
    viewer.require("listGroups");
    const all = await this.store.list(viewer.namespaceId);
    const shown = all.filter(({ topic }) => viewer.sees("listGroups", topic));
    return shown.map(({ origin, ...info }) => {
      // The path is hidden from read-only users, because for many receivers it is the only
      // credential.
      const mayChange = viewer.may("createGroup", info.topic);
      return mayChange ? info : { ...info, url: `${origin}/…` };
    });
  }

  /** Creates the group if it is new, and sets or changes its webhook. */
  async put(
    caller: WebhookApiCaller,
    name: TopicAndGroup,
    request: WebhookDefinitionInput,
  ): Promise<WebhookInfo> {
    const { namespace, account } = caller;
    const viewer = this.#allowedToChange(caller, name);
    if (account !== undefined) {
      for (const need of consumerAccessRequests(name.topic, namespace))
        requireAccess(account, need);
    }
    const refusal = this.#hostRefusal(parseWebhookUrl(request.url));
    if (refusal !== undefined) throw new CronosError("PERMISSION_DENIED", `Webhook: ${refusal}`);
    if (request.secret !== undefined) checkWebhookSecretFormat(request.secret);
    const headers = request.headers && normalizeCustomHeaders(request.headers);
    await this.#deps.eventsOf(namespace).createGroup(name.group, name.topic);
    const checked = { ...request, headers, user: bindingRunAsUser(account) };
    return this.store.put({ ...name, namespaceId: viewer.namespaceId }, checked);
  }

  /** Deletes a group's webhook but keeps the group. Resolves to false if it had no webhook. */
  async delete(caller: WebhookApiCaller, name: TopicAndGroup): Promise<boolean> {
    const { namespaceId } = this.#allowedToChange(caller, name);
    return this.store.delete({ ...name, namespaceId });
  }

  #put(webhookRef: WebhookRef, request: CheckedRequest): Promise<WebhookInfo> {
    const { shard, model, clock, random, namespaceName } = this.#deps;
    const ref = topicRef(webhookRef.namespaceId, webhookRef.topic);
    const namespace = namespaceName(webhookRef.namespaceId) ?? "";
    return shard.execute((tx) => {
      const topic = model.catalog.findWhole(ref) ?? model.catalog.get(ref);
      const group = model.groups.get(topic, webhookRef.group);
      const all = this.#stored();
      const old = all.find((each) => each.group === group)?.row;
      if (old === undefined && all.length >= WEBHOOKS_MAX) {
        throw new CronosError("TOO_LARGE", `Database must have at most ${WEBHOOKS_MAX} webhooks`);
      }
      const secret = request.secret ?? old?.secret ?? generateWebhookSecret(random);
      const replaced = old && { secret: old.secret, until: clock.now() + OLD_SECRET_MS };
      const row: WebhookRow = {
        url: request.url,
        secret,
        before: old?.secret === secret ? old.before : replaced,
        concurrency: request.concurrency ?? defaults.concurrency,
        timeoutMs: request.timeoutMs ?? defaults.timeoutMs,
        headers: request.headers,
        storeResult: request.storeResult,
        user: request.user,
      };
      tx.put(webhookRowKey(topic.id, group.name), encodeJsonRowValue(row));
      tx.onApplied(() => void (this.#hasNewRows = true));
      // One call covers all webhooks of a log record.
      tx.onDurable(() => {
        if (this.#hasNewRows) this.#reconcile();
      });
      const isMade = old === undefined && request.secret === undefined;
      return { ...this.#infoOf({ group, namespace, row }), secret: isMade ? secret : undefined };
    });
  }

  #delete(webhookRef: WebhookRef): Promise<boolean> {
    const { shard, model } = this.#deps;
    return shard.execute((tx) => {
      const topic = model.catalog.findOpen(topicRef(webhookRef.namespaceId, webhookRef.topic));
      const key = topic && webhookRowKey(topic.id, webhookRef.group);
      if (key === undefined || tx.get(key) === undefined) return false;
      tx.delete(key);
      tx.onApplied(() => this.#reconcileSoon());
      return true;
    });
  }

  #allowedToChange(caller: WebhookApiCaller, { topic, group }: TopicAndGroup): MonitorAccessFilter {
    const viewer = this.#viewerOf(caller);
    viewer.require("createGroup", topic);
    checkWellFormedUnicode("Group", group);
    return viewer;
  }

  #viewerOf(caller: WebhookApiCaller): MonitorAccessFilter {
    const { model, namespaceId } = this.#deps;
    return new MonitorAccessFilter({
      ...caller,
      model,
      namespaceId: () => namespaceId(caller.namespace),
    });
  }

  #stored(): Stored[] {
    const { shard, model, namespaceName } = this.#deps;
    const rows = Array.from(shard.tip.range(webhookPrefix, prefixUpperBound(webhookPrefix)));
    return rows.flatMap(([key, value]) => {
      const { topicId, name } = decodeWebhookRowKey(key);
      const topic = model.catalog.byId(topicId);
      const group = topic && model.groups.of(topic).get(name);
      const namespace = topic && namespaceName(topic.namespaceId);
      if (group === undefined || namespace === undefined) return [];
      return [{ group, namespace, row: decodeJsonRowValue<WebhookRow>(value) }];
    });
  }

  #infoOf(stored: Stored): WebhookInfo {
    const { group, row } = stored;
    const { url, concurrency, timeoutMs, user } = row;
    const refusal = this.#refusalOf(stored);
    return {
      topic: group.topic.name,
      group: group.name,
      url: redactUrlSecrets(url),
      concurrency,
      timeoutMs,
      ...(row.storeResult && { storeResult: true }),
      ...(row.headers && { headerNames: Object.keys(row.headers) }),
      user: user && Buffer.from(user, "latin1").toString("utf8"),
      status: refusal === undefined ? "running" : `stopped: ${refusal}`,
    };
  }

  #refusalOf({ group, namespace, row }: Stored): string | undefined {
    if (row.gone === true) return "the receiver answered 410 Gone; set the webhook again to resume";
    const needs = consumerAccessRequests(group.topic.name, namespace);
    return (
      this.#hostRefusal(new URL(row.url)) ??
      backgroundWorkDenialReason(this.#deps.users, row.user, needs)
    );
  }

  #hostRefusal(url: URL): string | undefined {
    const outbound = this.#outbound;
    return outbound === undefined ? "only the leader sends webhooks" : outbound.refusalOf(url);
  }

  #reconcileSoon(): void {
    if (this.#isReconcileScheduled || this.#outbound === undefined) return;
    this.#isReconcileScheduled = true;
    this.#deps.clock.soon(() => this.#reconcile());
  }

  /** Starts and stops workers to match the stored webhooks that are currently allowed to run. */
  #reconcile(): void {
    this.#isReconcileScheduled = this.#hasNewRows = false;
    if (this.#outbound === undefined) return;
    const wanted = (this.#wanted = new Map<string, Stored>());
    const stopped = new Set<string>();
    for (const stored of this.#stored()) {
      const { group, namespace, row } = stored;
      if (group.topic.id === this.#movingTopicId) continue;
      const refusal = this.#refusalOf(stored);
      if (refusal === undefined) wanted.set(JSON.stringify([group.id, namespace, row]), stored);
      else stopped.add(`${titleOf(group)} in namespace ${namespace} is stopped: ${refusal}`);
    }
    for (const text of stopped) if (!this.#loggedStopped.has(text)) this.#deps.warn(text);
    this.#loggedStopped = stopped;
    for (const key of this.#running.keys()) if (!wanted.has(key)) this.#end(key);
    for (const key of wanted.keys()) {
      if (this.#running.has(key) || this.#queued.has(key)) continue;
      this.#queued.add(key);
      this.#starts.add(() => this.#startIfWanted(key));
    }
  }

  #startIfWanted(key: string): void {
    this.#queued.delete(key);
    const stored = this.#wanted.get(key);
    const outbound = this.#outbound;
    // A scheduled #reconcile() may refuse the webhook, and otherwise queues it again.
    if (stored === undefined || outbound === undefined || this.#isReconcileScheduled) return;
    try {
      this.#running.set(key, this.#work(key, stored, outbound));
    } catch (error) {
      if (!isCronosError(error, "CLOSED"))
        this.#warn(stored.group, `cannot start: ${String(error)}`);
    }
  }

  #work(key: string, { group, namespace, row }: Stored, outbound: WebhookSender): EventWorker {
    const { clock, eventsOf } = this.#deps;
    const onFailure = (error: string): void => this.#warn(group, `failed: ${error}`);
    const posting: WebhookDeliveryContext = {
      namespace,
      group: group.name,
      row,
      outbound,
      clock,
      keyTag: () => group.limits.perKey?.tag,
      isStopped: () => this.#running.get(key) !== worker,
      onFailure,
      onGone: () => this.#markGone(group, row),
    };
    const { concurrency } = row;
    const options = { topic: group.topic.name, group: group.name, concurrency, onFailure() {} };
    const worker: EventWorker = eventsOf(namespace).work(
      { ...options, storeResults: row.storeResult === true },
      (event) => postEventToWebhook(event, posting),
    );
    worker.done.catch((error: unknown) => this.#warn(group, `has ended: ${String(error)}`));
    return worker;
  }

  async #markGone(group: Group, row: WebhookRow): Promise<void> {
    const key = webhookRowKey(group.topic.id, group.name);
    await this.#deps.shard.execute((tx) => {
      const stored = tx.get(key);
      // Ignore the 410 Gone response if the webhook was changed or deleted after the request was
      // sent.
      if (stored === undefined || !encodeJsonRowValue(row).equals(stored)) return;
      tx.put(key, encodeJsonRowValue({ ...row, gone: true }));
    });
    this.#reconcile();
  }

  #end(key: string): void {
    const closed = this.#running.get(key)?.close({ timeoutMs: CLOSE_MS });
    this.#running.delete(key);
    if (closed === undefined) return;
    const ended = closed.catch(() => {}).then(() => void this.#ending.delete(ended));
    this.#ending.add(ended);
  }

  #warn(group: Group, what: string): void {
    this.#deps.warnings.warn("webhooks", `${titleOf(group)} ${what}`);
  }
}

function titleOf({ name, topic }: Group): string {
  return `Webhook of group ${name} of ${topic.name}`;
}
