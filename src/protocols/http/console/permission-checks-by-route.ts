/**
 * Computes which routes a user may call, so that the console can hide forbidden actions. This file
 * only lists the permissions that each route requires; the user's access rules decide, as they do
 * for a real call. The tests in test/rights compare the result with real responses.
 */
import type { AccessRequest } from "../../../engine/auth/access-request.ts";
import { cacheChangeAccessRequest } from "../../../engine/auth/cache-request.ts";
import { adminAccessRequest } from "../../../engine/auth/admin-request.ts";
import { bindingAccessRequests } from "../../../engine/operations/binding-permissions.ts";
import { samplePermittedKeysAndChannels } from "../../../engine/auth/example-names.ts";
import {
  statisticsAccessRequest,
  serverStatisticsAccessRequest,
} from "../../../engine/auth/statistics-request.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { extractNoTopics } from "../../../engine/operations/define-event-operation.ts";
import {
  consumerAccessRequests,
  topicAccessRequests,
} from "../../../engine/operations/guarded-events.ts";
import { toBinaryString } from "../../../engine/auth/binary.ts";
import {
  deleteKeysAccessRequest,
  listKeysAccessRequest,
} from "../../../engine/operations/key-requests.ts";
import type { OperationDefinition } from "../../../engine/operations/operation.ts";
import { maySeePayloads } from "../../../engine/operations/payload-permissions.ts";
import type { Account } from "../../../engine/auth/user-store.ts";
import { requiredOperationByTaskAction } from "../../../engine/monitor/bulk-task.ts";
import { isWriteRoute } from "../route.ts";
import type { Route } from "../route.ts";
import {
  topicsForPermissionProbe,
  workflowAccessRequests,
} from "../workflows/workflow-access-requests.ts";
import type { WorkflowAction } from "../workflows/workflow-access-requests.ts";

export const seriesAccessLevels = ["none", "read", "write", "admin"] as const;
export type SeriesAccessLevel = (typeof seriesAccessLevels)[number];

export interface PermissionSubject {
  /** The user's account, or undefined if nobody is logged in. */
  readonly account: Account | undefined;
  readonly namespace: string;
  readonly series: SeriesAccessLevel;
  /** Whether the account is a time-series user, with or without grants. */
  readonly isKnownToSeries: boolean;
  readonly hasCommands: boolean;
  readonly isReadOnly: boolean;
}

interface PermissionProbe extends PermissionSubject {
  /** A sample topic, bucket or key name, used to test whether the user's rules allow a route. */
  readonly name: string;
  readonly allows: (...requests: readonly AccessRequest[]) => boolean;
}

type Requirement = (trial: PermissionProbe) => boolean;

const nothing: Requirement = () => true;
const all =
  (...needs: readonly Requirement[]): Requirement =>
  (trial) =>
    needs.every((need) => need(trial));
const any =
  (...needs: readonly Requirement[]): Requirement =>
  (trial) =>
    needs.some((need) => need(trial));
const admin =
  (command: string): Requirement =>
  ({ allows }) =>
    allows(adminAccessRequest(command));
const statistics: Requirement = ({ allows, namespace }) =>
  allows(statisticsAccessRequest(namespace));
const consuming: Requirement = ({ allows, name, namespace }) => {
  return allows(...consumerAccessRequests(name, namespace));
};

/**
 * Returns a requirement that the user may run `operation`, on a sample bucket or delivery or on the
 * whole namespace.
 */
function onOperation(operation: OperationDefinition, isNamed = false): Requirement {
  const isOnDelivery =
    operation.isUnlimited === true || operation === eventOperations.reportProgress;
  return ({ allows, name, namespace }) => {
    const bucket = isNamed ? name : undefined;
    const topicOfDelivery = () => ({ topic: name, namespace });
    const args = isOnDelivery ? [name] : [];
    return allows(...operation.needs(args, { namespace, bucket, topicOfDelivery }));
  };
}

function onTopic(operation: OperationDefinition): Requirement {
  return ({ allows, name, namespace }) => {
    return allows(...topicAccessRequests(operation, namespace, [toBinaryString(name)]));
  };
}

/**
 * Returns the requirement of a route that maps to one operation. List routes require no topic: they
 * return the topics that the user may read, possibly none.
 */
function requirementOf({ path }: Route, operation: OperationDefinition): Requirement {
  const takesTopic = "topics" in operation && operation.topics !== extractNoTopics;
  const isOnTopic = takesTopic && (path.includes("{topic}") || operation.writes([]));
  return isOnTopic ? onTopic(operation) : onOperation(operation, path.includes("{bucket}"));
}

function binding(isUpdate: boolean): Requirement {
  return ({ allows, name, namespace }) => {
    const endpoints = { topic: { namespace, name }, target: { namespace, bucket: name }, isUpdate };
    return allows(...bindingAccessRequests(endpoints));
  };
}

function onWorkflow(action: WorkflowAction): Requirement {
  return ({ allows, account, namespace }) => {
    const topics = account === undefined ? [] : topicsForPermissionProbe(account.access);
    return topics.some((topic) => allows(...workflowAccessRequests(action, topic, namespace)));
  };
}

const listing: Requirement = ({ allows, namespace }) => allows(listKeysAccessRequest(namespace));
const deleting: Requirement = ({ allows, name, namespace }) =>
  allows(deleteKeysAccessRequest(name, namespace));

const tasks = [
  ...Object.entries(requiredOperationByTaskAction).map(([action, operation]) => {
    const needs = [eventOperations[operation], eventOperations.replay].map(onTopic);
    return [`startTask:${action} startJob:${action}`, all(...needs)] as const;
  }),
  ["startTask:delete-keys startJob:delete-keys", all(listing, deleting)] as const,
];

/** Requires that at least one operation shows payloads to the user. */
const payloads = any(
  ...(["replay", "get", "listPending", "listDeadLetters", "listSchedules"] as const).map((each) => {
    return all(onTopic(eventOperations[each]), ({ account, name }) => {
      return account !== undefined && maySeePayloads(account.access, each, name);
    });
  }),
);

/**
 * The requirements of routes that do not map to one operation. Route names are separated by spaces.
 */
const table: readonly (readonly [names: string, need: Requirement])[] = [
  ["getSession createSession deleteSession getOpenApi", nothing],
  ["getHealth getLiveness getReadiness getMetrics", nothing],
  ["payloads", payloads],
  ["listTasks getTask listJobs getJob", any(onOperation(eventOperations.replay), listing)],
  ["listKeys", listing],
  ["listQueries", ({ isKnownToSeries }) => isKnownToSeries],
  ["putWebhook", all(onTopic(eventOperations.createGroup), consuming)],
  ...tasks,
  [
    "startTask pauseTask resumeTask stopTask startJob pauseJob resumeJob stopJob",
    any(...tasks.map(([, need]) => need)),
  ],
  ["listWorkflowRuns", onWorkflow("list")],
  ["getWorkflowRun listWorkflowSteps listWorkflowSignals", onWorkflow("read")],
  ["watchWorkflowOutput", onWorkflow("watch")],
  ["claimWorkflowRun listStoredWorkflowSteps", onWorkflow("claim")],
  ["saveWorkflowRun", onWorkflow("save")],
  ["forkWorkflowRun", onWorkflow("fork")],
  ["startWorkflowRun", onWorkflow("start")],
  ["signalWorkflowRun", onWorkflow("signal")],
  ["cancelWorkflowRun", onWorkflow("cancel")],
  ["retryWorkflowRun", onWorkflow("retry")],
  ["runCommand", ({ hasCommands }) => hasCommands],
  ["deleteBinding", onOperation(documentOperations.put, true)],
  ["putBinding", any(binding(false), binding(true))],
  ["createSeriesKey listSeriesKeys revokeSeriesKey", ({ series }) => series === "admin"],
  ["getStats getCache getCluster getClusterBrokers getCompaction", statistics],
  ["verifyReplicas", admin("failover")],
  ["divideBucket", admin("failover")],
  ["transferLeadership addShards drainShards moveShards rebalanceShards", admin("failover")],
  ["setReplicas", admin("failover")],
  ["startCompaction", admin("config")],
  ["getBackup", admin("bgsave")],
  ["getServer getShards", ({ allows }) => allows(serverStatisticsAccessRequest())],
  ["reloadSettings putLimits deleteLimits", admin("config|set")],
  ["putCache", ({ allows, namespace }) => allows(cacheChangeAccessRequest(namespace))],
  ["listLimits", ({ allows }) => allows()],
];

export const permissionChecksByRoute: ReadonlyMap<string, Requirement> = new Map(
  table.flatMap(([names, need]) => names.split(" ").map((name) => [name, need] as const)),
);

/**
 * Returns the names of the routes and sub-actions (such as startTask:cancel) that the user may call
 * for at least one topic or bucket.
 */
export function allowedOperations(
  subject: PermissionSubject,
  routes: readonly Route[],
): readonly string[] {
  const { account, isReadOnly } = subject;
  const allows = (...requests: readonly AccessRequest[]): boolean => {
    return account !== undefined && requests.every((each) => !account.access.denial(each));
  };
  const examples = account === undefined ? [""] : samplePermittedKeysAndChannels(account.access);
  const names = examples.map((name) => Buffer.from(name, "latin1").toString("utf8"));
  const refused = new Set(isReadOnly ? routes.filter(isWriteRoute).map(({ name }) => name) : []);
  const own = routes.flatMap((each): (readonly [string, Requirement])[] => {
    return each.operation === undefined ? [] : [[each.name, requirementOf(each, each.operation)]];
  });
  return [...permissionChecksByRoute, ...own].flatMap(([operation, need]) => {
    if (refused.has(operation)) return [];
    return names.some((name) => need({ ...subject, name, allows })) ? [operation] : [];
  });
}
