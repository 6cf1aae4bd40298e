/**
 * Checks a monitor user's permissions in a namespace. The monitor has no ACL rules of its own: each
 * view or task requires the permissions of the equivalent EventsApi operation.
 */
import { forEachInSteps, sortInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { Group } from "../../models/events/groups/group.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import type { AccessRequest } from "../auth/access-request.ts";
import type { UserPermissions } from "../auth/access.ts";
import { eventOperations } from "../operations/event-operations.ts";
import { requireAccess } from "../auth/request-auth.ts";
import { firstDenial, authorizeOperation } from "../operations/authorize.ts";
import { toBinaryString } from "../auth/binary.ts";
import { maySeePayloads } from "../operations/payload-permissions.ts";
import type { Account } from "../auth/user-store.ts";
import type { EventsApi } from "../events/events-api.ts";

export interface MonitorAccessFilterDependencies {
  readonly model: EventsModel;
  readonly namespace: string;
  /** Returns the namespace's id, or throws NOT_FOUND. */
  readonly namespaceId: () => number;
  /** The user's account, or undefined for unrestricted access. */
  readonly account: Account | undefined;
}

/** Operations that take a topic name as their first argument. The others take `{ topic }`. */
const byName: ReadonlySet<string> = new Set([
  "get",
  "listGroups",
  "listPartitions",
  "listSchedules",
]);

/** What checking the permissions for one topic counts toward a step. */
const TOPIC_BYTES = 1024;

function argumentsOf(name: keyof EventsApi, topic: string | undefined): unknown[] {
  if (name === "createGroup") return ["", topic];
  return [byName.has(name) ? topic : { topic }];
}

export class MonitorAccessFilter {
  readonly #deps: MonitorAccessFilterDependencies;

  constructor(deps: MonitorAccessFilterDependencies) {
    this.#deps = deps;
  }

  get namespace(): string {
    return this.#deps.namespace;
  }

  get namespaceId(): number {
    return this.#deps.namespaceId();
  }

  get userName(): string {
    return Buffer.from(this.#deps.account?.name ?? "", "latin1").toString("utf8");
  }

  /** The user's permissions, or undefined for unrestricted access. */
  get access(): UserPermissions | undefined {
    return this.#deps.account?.access;
  }

  allows(request: AccessRequest): boolean {
    return this.access?.denial(request) === undefined;
  }

  /** Throws PERMISSION_DENIED unless the request is allowed. */
  requireAccess(request: AccessRequest): void {
    if (this.#deps.account !== undefined) requireAccess(this.#deps.account, request);
  }

  /** Throws PERMISSION_DENIED unless the operation is allowed, on the topic if one is named. */
  require(name: keyof EventsApi, topic?: string): void {
    const { account, namespace } = this.#deps;
    authorizeOperation({ account, namespace }, eventOperations[name], argumentsOf(name, topic));
  }

  /** Whether the operation is allowed on the topic. */
  may(name: keyof EventsApi, topic: string): boolean {
    const { account, namespace } = this.#deps;
    if (account === undefined) return true;
    const needs = eventOperations[name].needs(argumentsOf(name, topic), { namespace });
    return firstDenial(account, needs) === undefined;
  }

  /** Returns true if the topic may appear in the results of this listing operation. */
  sees(name: keyof EventsApi, topic: string): boolean {
    const { account } = this.#deps;
    const { rule } = eventOperations[name];
    return account === undefined || account.access.mayShow(toBinaryString(topic), rule);
  }

  /** Whether the payloads of the topic are shown in searches. */
  seesPayloads(topic: string): boolean {
    return this.access === undefined || maySeePayloads(this.access, "replay", topic);
  }

  find(name: string): Topic | undefined {
    return this.#deps.model.catalog.find(topicRef(this.namespaceId, name));
  }

  /** Returns the topic with this name, or throws NOT_FOUND. */
  topic(name: string): Topic {
    return this.#deps.model.catalog.get(topicRef(this.namespaceId, name));
  }

  /** Returns the named topic or, without a name, all visible topics sorted by name. */
  *topics(operation: keyof EventsApi, name: string | undefined): Steps<Topic[]> {
    if (name !== undefined) return [this.topic(name)];
    const all = Array.from(this.#deps.model.catalog.topicsIn(this.namespaceId));
    const visible: Topic[] = [];
    yield* forEachInSteps(all, (topic) => {
      if (topic.awaited === undefined && this.sees(operation, topic.name)) visible.push(topic);
      return TOPIC_BYTES;
    });
    return yield* sortInSteps(visible, (a, b) => (a.name < b.name ? -1 : 1));
  }
}

/** Returns a topic's non-private groups, oldest first. */
export function nonPrivateGroupsOfTopic({ groups }: EventsModel, topic: Topic): Group[] {
  const all = Array.from(groups.of(topic).values());
  return all.filter(({ ephemeral }) => !ephemeral).sort((a, b) => a.id - b.id);
}

/**
 * Yields the same groups to a loop that pauses. Each is looked up when its turn comes, because it
 * may have been deleted meanwhile, or loaded again after lost writes.
 */
export function* currentGroupsOfTopic(model: EventsModel, topic: Topic): Iterable<Group> {
  for (const { name } of nonPrivateGroupsOfTopic(model, topic)) {
    const current = model.catalog.byId(topic.id);
    const group = current && model.groups.of(current).get(name);
    if (group !== undefined) yield group;
  }
}
